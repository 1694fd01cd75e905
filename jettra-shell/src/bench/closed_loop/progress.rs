//! Progress messages on standard error. Write errors are ignored, so that the benchmark continues without a reader.

use std::io::{IsTerminal, Write, stderr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use super::Plan;

/// Announces the start of the measurement, and updates a progress line on a terminal. Returns when the measurement ends.
pub async fn follow(plan: &Plan, clients: usize, from: Instant, done: &AtomicU64) {
    rewrite("warming up");
    tokio::time::sleep_until(from.into()).await;
    rewrite("");
    // The scripts in `bench/` detect the start of the measurement by this line.
    writeln!(stderr(), "measuring {} for {} s, clients: {clients}", plan.what, plan.seconds).unwrap_or_default();
    let mut before = done.load(Ordering::Relaxed);
    for second in 1..=plan.seconds {
        tokio::time::sleep_until((from + Duration::from_secs(second)).into()).await;
        let now = done.load(Ordering::Relaxed);
        rewrite(&format!("{second} of {} s: {} in the last second", plan.seconds, now - before));
        before = now;
    }
    rewrite("");
}

/// Replaces the terminal's current line. Does nothing if standard error is not a terminal.
fn rewrite(line: &str) {
    if stderr().is_terminal() {
        // Move to the start of the line and erase it.
        write!(stderr(), "\r\x1b[K{line}").unwrap_or_default();
    }
}
