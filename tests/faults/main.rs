//! Fault tests: check that a cluster never loses or duplicates a write, or serves a stale read, while things fail.
//!
//! A run starts real server processes and is defined by a seed and a duration. Clients record their requests and responses
//! while the harness injects faults into processes, the network, disks and clocks. The recorded history is then checked.
//! `docs/internals/fault-tests.md` is the guide.
//!
//! # Layout
//!
//! - `apart`: runs a test in its own Linux namespaces
//! - `network`: the controllable network between nodes, at the level of packets or TCP streams
//! - `machines`: the nodes of a run; `places`: the special disks and clocks of individual nodes
//! - `environment`: latencies, slow disks and other conditions that last for a whole run
//! - `world`: the targets of faults, and the claims that keep faults from interfering with each other
//! - `faults`: the kinds of faults
//! - `timeline`: the log of injected faults
//! - `starvation`: measures the load on the test machine, to extend time limits
//! - `availability`: writes during faults; `liveness`: recovery after them; `resources`: memory, files and log size
//! - `run`: drives a run from the start of the cluster to the final checks
//! - `report`: the result of one run; `figures`: statistics over many runs
//! - `planted`: injected bugs, which the checks must detect
//! - `workload`: the clients and checks that the simulator shares; `transport`: their sockets
//! - `clients`: the other clients; `digests`: the final comparison of the nodes
//! - `archive`: continuous backup to S3, and its checks
//! - `checks`: tests of the checks
//! - `small`, `compose`, `restarted_voter`: single scenarios; `measurements`: failover times
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../common/mod.rs"]
mod common;
#[path = "../common/mongo/mod.rs"]
mod mongo;
#[path = "../common/s3.rs"]
#[allow(dead_code, reason = "shared with the system tests")]
mod s3;
#[path = "../workload/mod.rs"]
mod workload;

mod apart;
mod archive;
mod availability;
mod checks;
mod clients;
mod compose;
mod digests;
mod environment;
mod faults;
mod figures;
mod liveness;
mod machines;
mod measurements;
mod network;
mod places;
mod planted;
mod report;
mod resources;
mod restarted_voter;
mod run;
mod small;
mod starvation;
mod timeline;
mod transport;
mod world;

use std::time::Duration;

use environment::Environment;
use figures::Figures;
use run::Options;

/// The value of an environment variable.
fn setting<T: std::str::FromStr<Err: std::fmt::Display>>(name: &str, default: T) -> T {
    let Ok(value) = std::env::var(name) else { return default };
    value.parse().unwrap_or_else(|error| panic!("invalid {name} {value:?}: {error}"))
}

/// Derives an arbitrary seed from the clock and the process id.
fn fresh_seed() -> u64 {
    u64::from(std::time::UNIX_EPOCH.elapsed().unwrap().subsec_nanos()) ^ u64::from(std::process::id())
}

async fn holds(options: Options) {
    let Options { environment, seed, nodes, length, .. } = &options;
    println!("seed {seed} in {}: {nodes} nodes, {} s of faults", environment.name(), length.as_secs());
    let verdict = run::run(&options).await;
    println!("{verdict}");
    if let Some(path) = std::env::var_os("FAULTS_FIGURES") {
        Figures::from(&verdict).keep(path.as_ref()).unwrap();
    }
    assert!(verdict.holds(), "seed {} failed, see above", verdict.seed);
}

/// The same faults every time; `.ci/long explore` tries new seeds.
#[test]
#[ignore = "needs root, /dev/net/tun and libfaketime"]
fn short_run() {
    apart::run("short_run", async || holds(Options::default()).await);
}

/// A run that is described by `FAULTS_*` variables; `docs/internals/fault-tests.md` lists them.
#[test]
#[ignore = "takes as long as FAULTS_MINUTES says; needs root, /dev/net/tun and libfaketime"]
fn soak_run() {
    apart::run("soak_run", async || {
        let minutes: f64 = setting("FAULTS_MINUTES", 5.0);
        let environment = setting("FAULTS_ENVIRONMENT", Environment::Local);
        let (seed, nodes) = (setting("FAULTS_SEED", fresh_seed()), setting("FAULTS_NODES", environment.nodes()));
        let only = std::env::var("FAULTS_ONLY").unwrap_or_default();
        let only = only.split(',').map(|only| only.trim().to_owned()).filter(|only| !only.is_empty()).collect();
        let length = Duration::from_secs_f64(minutes * 60.0);
        holds(Options { environment, seed, nodes, length, long: true, only, ..Options::default() }).await;
    });
}

#[test]
#[ignore = "takes as long as FAULTS_MINUTES says; needs root, /dev/net/tun and libfaketime"]
fn soak_bit_flips() {
    apart::run("soak_bit_flips", async || {
        let (seed, length) =
            (setting("FAULTS_SEED", fresh_seed()), Duration::from_secs_f64(60.0 * setting("FAULTS_MINUTES", 4.0)));
        let verdict =
            run::run(&Options { seed, length, only: vec!["bit flips".to_owned()], ..Options::default() }).await;
        println!("{}\n{verdict}", verdict.timeline);
        assert!(verdict.holds(), "seed {seed} failed, see above");
        for target in ["RunningTables", "Manifest", "Log", "Tables", "SmallFile"] {
            assert!(
                verdict.timeline.contains(&format!("has repaired {target}")),
                "{target} was never repaired: run longer"
            );
        }
    });
}

/// Prints a summary of all runs that were recorded in the file `FAULTS_FIGURES`.
#[test]
#[ignore = "prints what runs have left"]
fn manual_table_of_figures() {
    let path = std::env::var_os("FAULTS_FIGURES").expect("FAULTS_FIGURES names the file that runs wrote to");
    println!("{}", Figures::read(path.as_ref()).unwrap());
}
