//! Counts the cores that queries use, so that scans take only idle ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The cores of a node.
pub struct Cores {
    total: usize,
    queries: Arc<AtomicUsize>,
    /// The worker threads of all scans. Their number also limits the data that is read ahead.
    workers: Arc<AtomicUsize>,
    /// The workers that are not waiting.
    active_workers: Arc<AtomicUsize>,
}

/// One unit of a count of [`Cores`], returned on drop.
pub struct CorePermit(Arc<AtomicUsize>);

impl Drop for CorePermit {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl Default for Cores {
    fn default() -> Cores {
        Cores::new(std::thread::available_parallelism().map_or(1, usize::from))
    }
}

impl Cores {
    /// The workers of one scan. Its consumer, or the memory, cannot keep up with more.
    pub const MAX_WORKERS: usize = 7;

    /// With a `total` of 1, no scan starts a thread.
    pub fn new(total: usize) -> Cores {
        Cores { total, queries: Arc::default(), workers: Arc::default(), active_workers: Arc::default() }
    }

    /// Counts a running query. It never waits: a worker pauses after its current chunk instead.
    pub fn occupy(&self) -> CorePermit {
        self.queries.fetch_add(1, Relaxed);
        CorePermit(self.queries.clone())
    }

    /// Calls `work` once for each number below `parts`, on this thread and on up to `workers` idle cores. Returns the
    /// accumulator of each thread. A worker ends early when a query needs its core.
    pub fn fold<T: Send>(
        &self,
        parts: usize,
        workers: usize,
        init: impl Fn() -> T + Sync,
        work: impl Fn(&mut T, usize) + Sync,
    ) -> Vec<T> {
        let next = AtomicUsize::new(0);
        let take = || Some(next.fetch_add(1, Relaxed)).filter(|part| *part < parts);
        let serve = &|_worker: CorePermit| {
            let mut accumulator = init();
            while let Some(_core) = self.try_activate()
                && let Some(part) = take()
            {
                work(&mut accumulator, part);
            }
            accumulator
        };

        std::thread::scope(|scope| {
            let start = |_| {
                let permit = self.try_add_worker()?;
                std::thread::Builder::new().name("scan".to_owned()).spawn_scoped(scope, move || serve(permit)).ok()
            };
            let workers: Vec<_> = (0..workers.min(Cores::MAX_WORKERS)).map_while(start).collect();

            let mut accumulators = vec![init()];
            while let Some(part) = take() {
                work(&mut accumulators[0], part);
            }
            for worker in workers {
                accumulators.push(worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            }
            accumulators
        })
    }

    pub(super) fn try_add_worker(&self) -> Option<CorePermit> {
        self.try_take(&self.workers)
    }

    pub(super) fn try_activate(&self) -> Option<CorePermit> {
        self.try_take(&self.active_workers)
    }

    fn try_take(&self, count: &Arc<AtomicUsize>) -> Option<CorePermit> {
        // The consumer of a scan needs a core even if it is not a query.
        let idle = self.total.saturating_sub(self.queries.load(Relaxed).max(1));
        count.try_update(Relaxed, Relaxed, |taken| (taken < idle).then_some(taken + 1)).ok()?;
        Some(CorePermit(count.clone()))
    }
}
