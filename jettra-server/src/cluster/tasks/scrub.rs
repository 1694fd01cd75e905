//! Verifies all data on this node's disk once per `scrubIntervalMs`. Corruption starts a repair.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::raft::Consensus;
use crate::state::{SCRUB_STEP, Scrub, Scrubbed, State};

/// The pause after the start of the node and after each pass, unless the interval is shorter.
const REST: Duration = Duration::from_secs(60);
/// The longest sleep, after which a changed setting takes effect.
const POLL: Duration = Duration::from_secs(1);
const MIN_KEYS_PER_SECOND: f64 = 200.0;
const MAX_KEYS_PER_SECOND: f64 = 20_000.0;
/// The bytes of a file that count as one key.
const BYTES_PER_KEY: usize = 16 << 10;
/// The pause after a step is at least this multiple of its duration, which limits the scrub to a fifth of a core.
const PAUSE_FACTOR: u32 = 4;
/// The most previous versions per document that the estimate assumes.
const MAX_VERSIONS: u32 = 10;

/// The keys per second at which a pass takes half of the interval.
fn rate(keys: u64, interval: Duration) -> f64 {
    (2.0 * keys as f64 / interval.as_secs_f64()).clamp(MIN_KEYS_PER_SECOND, MAX_KEYS_PER_SECOND)
}

/// Schedules the passes and their steps.
pub(super) struct Passes {
    scrub: Option<Scrub>,
    /// The start of the latest pass.
    began: Option<Instant>,
    last_step: Step,
    pause: Duration,
    /// The keys that the latest pass has checked.
    read: u64,
    /// An estimate of all keys.
    expected: u64,
}

struct Step {
    ended: Instant,
    took: Duration,
    keys: usize,
}

impl Default for Passes {
    fn default() -> Self {
        let last_step = Step { ended: Instant::now(), took: Duration::ZERO, keys: 0 };
        Passes { scrub: None, began: None, last_step, pause: POLL, read: 0, expected: 0 }
    }
}

impl Passes {
    /// When the next step is due; `None` if the scrub is turned off.
    fn next_step(&self, interval: Duration) -> Option<Instant> {
        let Step { ended, took, keys } = self.last_step;
        if interval.is_zero() {
            return None;
        }
        if self.scrub.is_none() {
            return Some(ended + REST.min(interval)).max(self.began.map(|began| began + interval));
        }

        let paced = Duration::from_secs_f64(keys as f64 / rate(self.expected, interval));
        Some(ended + paced.max((PAUSE_FACTOR * took).min(REST)))
    }

    fn begin(&mut self, state: &State) -> Scrub {
        let per_document = u64::from(state.settings().max_versions.min(MAX_VERSIONS) + 2);
        self.expected = self.read.max(state.scrub_records(per_document));
        self.read = 0;
        self.began = Some(Instant::now());
        Scrub::new(state)
    }

    fn record(&mut self, scrubbed: Scrubbed, took: Duration) {
        let keys = match scrubbed {
            Scrubbed::Bytes(bytes) => {
                metrics::counter!("jettra_scrub_bytes_total").increment(bytes as u64);
                bytes.div_ceil(BYTES_PER_KEY)
            }
            Scrubbed::Keys(keys) => {
                metrics::counter!("jettra_scrub_keys_total").increment(keys as u64);
                keys
            }
            Scrubbed::Pass => {
                let took = self.began.map(|began| began.elapsed()).unwrap_or_default();
                tracing::info!(keys = self.read, took = ?took, "scrub complete; no corruption found");
                metrics::counter!("jettra_scrub_passes_total").increment(1);
                metrics::gauge!("jettra_scrub_last_pass_seconds").set(took.as_secs_f64());
                self.expected = self.read;
                0
            }
        };

        self.read += keys as u64;
        self.last_step = Step { ended: Instant::now(), took, keys };
        metrics::gauge!("jettra_scrub_progress").set((self.read as f64 / self.expected.max(1) as f64).min(1.0));
    }
}

impl PeriodicTask for Passes {
    const NAME: &'static str = "the scrub";

    fn due(&self) -> Due {
        Due::After(self.pause)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let state = consensus.state();
        if let Some(outdated) = self.scrub.take_if(|scrub| !scrub.is_of(&state)) {
            // This may close the replaced store, which blocks.
            tokio::task::spawn_blocking(move || drop(outdated));
            self.began = None;
        }

        let due = self.next_step(state.settings().scrub_interval()).filter(|_| !state.is_busy());
        self.pause = due.map_or(POLL, |due| due.saturating_duration_since(Instant::now()).min(POLL));
        if !self.pause.is_zero() {
            return;
        }

        let mut scrub = self.scrub.take().unwrap_or_else(|| self.begin(&state));
        let started = Instant::now();
        match tokio::task::spawn_blocking(move || scrub.step(SCRUB_STEP).map(|scrubbed| (scrub, scrubbed))).await {
            Ok(Ok((scrub, scrubbed))) => {
                self.scrub = (scrubbed != Scrubbed::Pass).then_some(scrub);
                self.record(scrubbed, started.elapsed());
            }
            Ok(Err(halt)) => {
                consensus.store().fail(&halt);
                self.pause = REST;
            }
            Err(e) => cx.local.lifecycle.fail(e.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 60 * 60);

    #[test]
    fn a_pass_fits_into_its_interval_within_the_limits_of_the_rate() {
        assert_eq!(rate(0, DAY), 200.0);
        for keys in [1_000_000, 100_000_000] {
            assert!(keys as f64 / rate(keys, DAY) < DAY.as_secs_f64());
        }
        assert_eq!(rate(u64::MAX, DAY), 20_000.0);
    }

    #[test]
    fn the_interval_schedules_the_passes_and_zero_turns_them_off() {
        let mut passes = Passes::default();
        let start = passes.last_step.ended;
        assert_eq!(passes.next_step(Duration::ZERO), None);
        assert_eq!(passes.next_step(DAY), Some(start + REST));
        assert_eq!(passes.next_step(POLL), Some(start + POLL));

        passes.began = Some(start);
        assert_eq!(passes.next_step(DAY), Some(start + DAY));
    }
}
