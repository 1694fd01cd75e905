//! The simulations that `cargo test` runs: the tests of the simulator itself, some scenarios, and one short random run.
//! `main.rs` has all of them.
#![allow(clippy::unwrap_used, clippy::expect_used)]
#![allow(dead_code, unused_imports, reason = "the other scenarios and campaigns use the remaining helpers")]

#[path = "../workload/mod.rs"]
mod workload;

mod clients;
mod disk;
mod faults;
mod knobs;
mod liveness;
mod network;
mod operator;
mod runner;
mod safety;
mod transport;
mod upkeep;
mod world;

mod campaign {
    pub mod run;
}

mod scenarios {
    mod elections;
    mod failover;
    mod harness;
    mod stale_reads;
}

#[test]
fn a_short_random_run_passes() {
    let every_kind = faults::Selection::default().text;
    let run = campaign::run::Run::with_three_voters(&every_kind, 5).next().unwrap();
    let outcome = run.execute();

    if let Some(failure) = outcome.failure() {
        panic!("{failure}\nreplay: {}\n{}", run.replay_command(), outcome.timeline());
    }
    assert!(outcome.recording.counts.contains_key("fault"), "no fault took effect\n{}", outcome.timeline());
}
