//! Decides which queries run *inline*: on the async worker that has received them.
//!
//! Passing a short query to a thread and back costs as much as running it. A query therefore runs inline if the recent
//! queries of its shape were short. If this one is not, its [budget](crate::query::Budget::inline) ends the run, and it starts
//! again on a thread. The history affects only the choice of thread, never a plan or a result.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::sys::environment::{Blocking, Environment};

/// An inline run is abandoned after this time.
pub(in crate::service) const TIME_SLICE: Duration = Duration::from_millis(2);
/// A longer query gains little from running inline.
const SHORT: Duration = Duration::from_micros(600);
/// A run with less work that still took up to [`MAX_PREEMPTION`] has probably waited for a core.
const SMALL_WORK: usize = 64;
const MAX_PREEMPTION: Duration = Duration::from_millis(8);
/// The short runs on a thread that must follow a long run, and an abandoned one.
const PROBATION_AFTER_LONG: u64 = 16;
const PROBATION_AFTER_ABANDONED: u64 = 4;
/// The number of shapes that are remembered.
const SLOTS: u64 = 2_048;

/// The inline runs of a node, and its history of shapes.
pub struct InlineRuns {
    /// Half of the workers always remain for consensus and for other requests.
    workers: Semaphore,
    /// A shape's hash modulo [`SLOTS`] selects its slot. The slot has the hash with the remaining probation in place of
    /// that remainder. Concurrent updates may overwrite each other.
    slots: Vec<AtomicU64>,
}

impl InlineRuns {
    pub fn new(environment: &Environment) -> Self {
        InlineRuns::with_workers(match environment.blocking {
            Blocking::Threads => environment.host.cores() / 2,
            // Time stands still during the work, so no slice would end.
            Blocking::Inline(_) => 0,
        })
    }

    fn with_workers(count: usize) -> Self {
        InlineRuns { workers: Semaphore::new(count), slots: (0..SLOTS).map(|_| AtomicU64::new(0)).collect() }
    }

    /// Admits an inline run if the shape is known to be short and a worker can be spared.
    pub(in crate::service) fn try_admit(&self, shape: u64) -> Option<SemaphorePermit<'_>> {
        if self.probation(shape)? > 0 {
            return None;
        }
        self.workers.try_acquire().ok()
    }

    /// Records a complete run on any thread, with its [work](crate::query::Budget::work).
    pub(in crate::service) fn record(&self, shape: u64, elapsed: Duration, work: usize) {
        let limit = if work < SMALL_WORK { MAX_PREEMPTION } else { SHORT };
        match self.probation(shape) {
            _ if elapsed > limit => self.set_probation(shape, PROBATION_AFTER_LONG),
            Some(0) => {}
            Some(runs) => self.set_probation(shape, runs - 1),
            None => self.set_probation(shape, 0),
        }
    }

    pub(in crate::service) fn record_abandoned(&self, shape: u64) {
        self.set_probation(shape, PROBATION_AFTER_ABANDONED);
    }

    /// `None` for an unknown shape.
    fn probation(&self, shape: u64) -> Option<u64> {
        let slot = self.slots[(shape % SLOTS) as usize].load(Relaxed);
        (slot / SLOTS == shape / SLOTS).then_some(slot % SLOTS)
    }

    fn set_probation(&self, shape: u64, runs: u64) {
        debug_assert!(runs < SLOTS);
        self.slots[(shape % SLOTS) as usize].store(shape - shape % SLOTS + runs, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHAPE: u64 = 0x1234_5678_9ABC;

    #[test]
    fn only_a_known_shape_runs_inline_and_only_on_the_spare_workers() {
        let runs = InlineRuns::with_workers(1);
        assert!(runs.try_admit(SHAPE).is_none());

        runs.record(SHAPE, SHORT, SMALL_WORK);
        assert!(runs.try_admit(SHAPE + SLOTS).is_none());
        let _running = runs.try_admit(SHAPE).unwrap();
        assert!(runs.try_admit(SHAPE).is_none());
    }

    #[test]
    fn a_long_run_starts_a_probation_and_a_preempted_one_does_not() {
        let runs = InlineRuns::with_workers(1);
        runs.record(SHAPE, MAX_PREEMPTION, 1);
        assert!(runs.try_admit(SHAPE).is_some());

        for (elapsed, work) in [(2 * SHORT, SMALL_WORK), (2 * MAX_PREEMPTION, 1)] {
            runs.record(SHAPE, elapsed, work);
            for _ in 0..PROBATION_AFTER_LONG {
                assert!(runs.try_admit(SHAPE).is_none());
                runs.record(SHAPE, SHORT, SMALL_WORK);
            }
            assert!(runs.try_admit(SHAPE).is_some());
        }
    }
}
