//! Verifies all data on this node's disk once per `scrubIntervalMs`. Corruption starts a repair.

use std::time::Duration;

use tokio::time::Instant;

use super::store_job::{Input, Next, POLL, StoreJob};
use crate::state::{Halt, SCRUB_STEP, Scrub, Scrubbed, State};
use crate::sys::scheduler::JobKind;

/// The pause after the start of the node and after each pass, unless the interval is shorter.
const REST: Duration = Duration::from_secs(60);
/// A pass that is behind its schedule makes up at most this much time.
const MAX_CATCH_UP: Duration = Duration::from_secs(1);
const MIN_KEYS_PER_SECOND: f64 = 200.0;
/// The bytes of a file that count as one key.
const BYTES_PER_KEY: usize = 16 << 10;
/// The most previous versions per document that the estimate assumes.
const MAX_VERSIONS: u32 = 10;

/// The keys per second at which a pass takes half of the interval.
fn rate(keys: u64, interval: Duration) -> f64 {
    (2.0 * keys as f64 / interval.as_secs_f64()).max(MIN_KEYS_PER_SECOND)
}

/// Schedules the passes and their steps.
pub(super) struct Passes {
    scrub: Option<Scrub>,
    /// The start of the latest pass.
    began: Option<Instant>,
    last_step: Step,
    /// The keys that the latest pass has checked.
    read: u64,
    /// An estimate of all keys.
    expected: u64,
}

struct Step {
    /// Its time in the schedule.
    at: Instant,
    keys: usize,
}

impl Default for Passes {
    fn default() -> Self {
        let last_step = Step { at: Instant::now(), keys: 0 };
        Passes { scrub: None, began: None, last_step, read: 0, expected: 0 }
    }
}

impl Passes {
    /// When the next step is due; `None` if the scrub is turned off.
    fn next_step(&self, interval: Duration) -> Option<Instant> {
        let Step { at, keys } = self.last_step;
        if interval.is_zero() {
            return None;
        }
        if self.scrub.is_none() {
            return Some(at + REST.min(interval)).max(self.began.map(|began| began + interval));
        }

        Some(at + Duration::from_secs_f64(keys as f64 / rate(self.expected, interval)))
    }

    fn begin(&mut self, state: &State) -> Scrub {
        let per_document = u64::from(state.settings().max_versions.min(MAX_VERSIONS) + 2);
        self.expected = self.read.max(state.scrub_records(per_document));
        self.read = 0;
        self.began = Some(Instant::now());
        Scrub::new(state)
    }

    fn record(&mut self, scrubbed: Scrubbed, due: Instant) {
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
        self.last_step = Step { at: due + due.elapsed().saturating_sub(MAX_CATCH_UP), keys };
        metrics::gauge!("jettra_scrub_progress").set((self.read as f64 / self.expected.max(1) as f64).min(1.0));
    }
}

impl StoreJob for Passes {
    const KIND: JobKind = JobKind::Scrub;
    const NAME: &'static str = "the scrub";

    fn step(&mut self, Input { state, job, .. }: &Input) -> Result<Next, Halt> {
        // A new member has no data until its snapshot is installed.
        if state.applied().index.is_none() {
            return Ok(Next::Idle(POLL));
        }

        let Some(due) = self.next_step(state.settings().scrub_interval()) else { return Ok(Next::Idle(POLL)) };
        let pause = due.saturating_duration_since(Instant::now()).min(POLL);
        if !pause.is_zero() {
            return Ok(if self.scrub.is_some() { Next::Wait(pause) } else { Next::Idle(pause) });
        }

        let mut scrub = self.scrub.take().unwrap_or_else(|| self.begin(state));
        let scrubbed = scrub.step(SCRUB_STEP)?;
        if scrubbed == Scrubbed::Pass {
            self.record(scrubbed, Instant::now());
            return Ok(Next::Idle(Duration::ZERO));
        }

        self.scrub = Some(scrub);
        self.record(scrubbed, due);
        job.set_done(self.read);
        job.set_total(self.expected);
        Ok(Next::Continue)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::storage::Store;
    use crate::sys::environment::Environment;
    use crate::sys::scheduler::Scheduler;

    const DAY: Duration = Duration::from_secs(24 * 60 * 60);

    #[test]
    fn a_pass_fits_into_its_interval_however_large_the_store_is() {
        assert_eq!(rate(0, DAY), 200.0);
        for keys in [1_000_000, 100_000_000, 10_000_000_000] {
            assert!(keys as f64 / rate(keys, DAY) < DAY.as_secs_f64());
        }
    }

    #[test]
    fn a_member_without_data_starts_no_pass() {
        let state = State::open(Arc::new(Store::in_memory())).unwrap();
        let input = Input {
            state,
            job: Scheduler::new(&Environment::system()).start(JobKind::Scrub, ""),
            is_disk_tight: false,
            is_disk_low: false,
        };
        let mut passes = Passes::default();
        passes.last_step.at -= REST;

        assert_eq!(passes.step(&input).unwrap(), Next::Idle(POLL));
        assert_eq!(passes.began, None);
    }

    #[test]
    fn the_interval_schedules_the_passes_and_zero_turns_them_off() {
        let mut passes = Passes::default();
        let start = passes.last_step.at;
        assert_eq!(passes.next_step(Duration::ZERO), None);
        assert_eq!(passes.next_step(DAY), Some(start + REST));
        assert_eq!(passes.next_step(POLL), Some(start + POLL));

        passes.began = Some(start);
        assert_eq!(passes.next_step(DAY), Some(start + DAY));
    }
}
