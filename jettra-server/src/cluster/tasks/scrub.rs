//! Verifies all data on this node's disk about once a day. Corruption starts a repair.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::raft::Consensus;
use crate::state::{SCRUB_STEP, Scrubbed};

/// A node that has just started has better things to do.
const FIRST: Duration = Duration::from_secs(60);
/// From the beginning of one pass to that of the next.
const EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// Keys that a second of a pass reads, at least and at most.
const RATE: (f64, f64) = (200.0, 20_000.0);
/// States of a document that are expected, at most: few are written so often.
const MOST_VERSIONS: u32 = 10;
/// Between two looks at an engine that is busy with something long.
const BUSY: Duration = Duration::from_millis(500);

/// Keys a second, so that a pass over so many takes half a day.
fn rate(keys: u64) -> f64 {
    (keys as f64 / (EVERY.as_secs_f64() / 2.0)).clamp(RATE.0, RATE.1)
}

/// How far the pass that is under way has come.
pub(super) struct Passes {
    /// Before the next step.
    pause: Duration,
    began: Instant,
    /// Keys that were read.
    read: u64,
    /// Keys that there are, about: as the last pass read, or documents with all the states that are kept, if that is more.
    expected: u64,
}

impl Default for Passes {
    fn default() -> Self {
        Passes { pause: FIRST, began: Instant::now(), read: 0, expected: 0 }
    }
}

impl PeriodicTask for Passes {
    const NAME: &'static str = "the scrub";

    fn due(&self) -> Due {
        Due::After(self.pause)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        // An installed snapshot is another state, whose pass begins at its beginning.
        let state = consensus.state();
        if state.is_busy() {
            self.pause = BUSY;
            return;
        }
        if self.read == 0 {
            self.began = Instant::now();
            let kept = u64::from(state.settings().max_versions.min(MOST_VERSIONS) + 2);
            self.expected = self.expected.max(state.scrub_records(kept));
        }
        let step = tokio::task::spawn_blocking(move || state.scrub(SCRUB_STEP)).await;
        match step {
            Ok(Ok(Scrubbed::Keys(keys))) => {
                self.read += keys as u64;
                metrics::counter!("jettra_scrub_keys_total").increment(keys as u64);
                metrics::gauge!("jettra_scrub_progress").set((self.read as f64 / self.expected.max(1) as f64).min(1.0));
                self.pause = Duration::from_secs_f64(keys as f64 / rate(self.expected));
            }
            Ok(Ok(Scrubbed::Pass)) => {
                let took = self.began.elapsed();
                tracing::info!(keys = self.read, took = ?took, "scrub complete; no corruption found");
                metrics::counter!("jettra_scrub_passes_total").increment(1);
                metrics::gauge!("jettra_scrub_last_pass_seconds").set(took.as_secs_f64());
                self.pause = EVERY.saturating_sub(took).max(FIRST);
                (self.expected, self.read) = (self.read, 0);
            }
            Ok(Err(halt)) => {
                consensus.store().fail(&halt);
                self.pause = EVERY;
            }
            Err(e) => cx.local.lifecycle.fail(e.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_takes_a_day_at_most_where_it_can_and_costs_little() {
        assert_eq!(rate(0), 200.0);
        for documents in [1_000_000, 100_000_000] {
            assert!(documents as f64 / rate(documents) < 24.0 * 3600.0);
        }
        assert_eq!(rate(u64::MAX), 20_000.0);
    }
}
