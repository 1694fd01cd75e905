//! The child process of a replay. It notes each entry in a trace, and prints an error to standard output.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;

use crate::raft::Trace;
use crate::raft::offline::{self, Skips};
use crate::state::State;
use crate::storage::{Options, Store, detect_engine};
use crate::sys::environment::Environment;
use crate::sys::stdio::say;

/// The hidden subcommand that runs a worker.
pub const COMMAND: &str = "replay-worker";

/// What a worker replays.
#[derive(Debug, Clone, Args)]
pub struct WorkerArgs {
    #[arg(long)]
    workshop: PathBuf,
    #[arg(long)]
    log: PathBuf,
    #[arg(long)]
    cache_bytes: usize,
    #[arg(long)]
    skip: Vec<u64>,
    #[arg(long)]
    undecoded: Vec<u64>,
}

/// The log under whose name a worker traces, so that the original directory stays unchanged.
pub(super) fn traced_log(workshop: &Path) -> PathBuf {
    workshop.join("log")
}

/// Returns the exit code: 0 if the whole log is applied, 1 after a panic, and 2 after an error.
pub fn run(args: WorkerArgs) -> u8 {
    std::thread::spawn(|| {
        while matches!(std::io::stdin().read(&mut [0]), Ok(1..)) {}
        std::process::exit(1);
    });

    // The main thread has a larger stack than those on which a node applies entries.
    match std::thread::spawn(move || replay(&args)).join() {
        Ok(Ok(())) => 0,
        Ok(Err(why)) => {
            say!("{why}");
            2
        }
        Err(_) => 1,
    }
}

fn replay(args: &WorkerArgs) -> Result<(), String> {
    let path = args.workshop.join("state/1");
    let engine = detect_engine(&path).ok_or_else(|| format!("there is no store in {}", path.display()))?;
    let options = Options { engine, cache_bytes: args.cache_bytes, ..Options::default() };
    let store = Store::open(&path, &options).map_err(|e| e.to_string())?;
    let state = State::open(Arc::new(store)).map_err(|e| e.to_string())?;

    let trace = Trace::open(&traced_log(&args.workshop), u64::MAX, &Environment::system().disk);
    let trace = trace.map_err(|e| format!("{}: {e}", args.workshop.display()))?;
    let skips =
        Skips { entries: args.skip.iter().copied().collect(), undecoded: args.undecoded.iter().copied().collect() };
    let replayed = offline::replay_traced(&state, &args.log, Some(&trace), &skips);

    // A salvage also uses the part of a log that precedes an error.
    let written = state.durable_point().map_err(|e| e.to_string());
    replayed.and(written).map(drop)
}
