//! Does a cluster lose, double or show stale data, whatever happens to it?
//!
//! Real processes on real disks, from a seed and a number of minutes: clients write and read and remember what they
//! were told, faults happen to machines, network, disks and clocks, and in the end checks read what was remembered.
//! `docs/internals/fault-tests.md` is the guide.
//!
//! # Layout
//!
//! - `apart`: the harness in namespaces of its own
//! - `network`: the network between nodes, which does what it is told: of packets, or of streams
//! - `machines`: the nodes of a run; `places`: what single ones have for themselves
//! - `environment`: latencies, slow disks and other conditions that last for a whole run
//! - `world`: what faults are done to, and who has what
//! - `faults`: what can happen, each kind a file or a row
//! - `timeline`: what was done, and when
//! - `starvation`: how busy the machine is with other things
//! - `availability`: writes during faults; `liveness`: recovery after them; `resources`: memory, files and log size
//! - `run`: a cluster, clients, faults from a seed, and what must hold in the end
//! - `report`: what a run says; `figures`: what many say together
//! - `planted`: bugs on purpose, which must be found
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

/// A number that nobody has chosen.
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

/// The table of all runs that wrote their figures into the file `FAULTS_FIGURES`.
#[test]
#[ignore = "prints what runs have left"]
fn manual_table_of_figures() {
    let path = std::env::var_os("FAULTS_FIGURES").expect("FAULTS_FIGURES names the file that runs wrote to");
    println!("{}", Figures::read(path.as_ref()).unwrap());
}
