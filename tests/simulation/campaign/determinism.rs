//! A seed gives the same trace in any process.

use std::ops::Range;
use std::process::{Command, Stdio};

use super::run::Run;
use crate::knobs;

/// Runs each seed here, after other runs, and concurrently in a new process, which has other hash keys and addresses.
fn check(seeds: Range<u64>, seconds: Option<u64>) {
    for seed in seeds {
        let run = Run { seconds, ..Run::short(seed) };
        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--ignored", "--nocapture", "--exact", "campaign::manual_replay"])
            .env("JETTRA_SIM_SEED", seed.to_string())
            .env("JETTRA_SIM_SECONDS", seconds.map(|seconds| seconds.to_string()).unwrap_or_default())
            .env_remove("JETTRA_SIM_FAULTS")
            .env_remove("JETTRA_SIM_ONLY")
            .env_remove("JETTRA_SIM_SHRINK")
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();

        let outcome = run.execute();
        let trace = format!("seed {seed}: trace {:016x}", outcome.recording.hash);
        let output = String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap();
        assert!(
            output.contains(&trace),
            "the traces differ\nreplay: {}\n{trace}\n{}\nin a new process:{output}",
            run.replay_command(),
            outcome.timeline()
        );
        println!("{trace} twice");
    }
}

#[test]
fn seeds_give_the_same_trace_in_another_process() {
    check(101..103, Some(10));
}

#[test]
#[ignore = "takes minutes"]
fn soak_100_seeds_give_the_same_trace_in_another_process() {
    let first: u64 = knobs::get("SEED").unwrap_or(1);
    check(first..first + knobs::get("SEEDS").unwrap_or(100), knobs::get("SECONDS"));
}
