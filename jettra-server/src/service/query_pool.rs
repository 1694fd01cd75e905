//! The threads that queries run on. Most queries take hardly longer than it takes to wake a thread, and a thread for each would
//! push the others out of the processors' caches. So they wait in one queue, which one thread a processor works off without
//! sleeping in between: a lane. A query that turns out to be long keeps its thread, and another thread takes the lane over.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// A job that has run so long is waited for no longer.
const LONG: Duration = Duration::from_millis(4);

type Job = Box<dyn FnOnce() + Send>;

/// The lanes of a node. A clone is the same ones.
#[derive(Clone)]
pub struct QueryPool(Arc<Mutex<Inner>>);

struct Inner {
    /// Jobs that have not begun, with their numbers: one for each caller who waits.
    queue: VecDeque<(u64, Job)>,
    /// `None` where no thread has the lane.
    lanes: Vec<Option<Runner>>,
    /// The last number that a job or a runner was given.
    numbers: u64,
}

/// The thread that has a lane.
#[derive(Clone, Copy)]
struct Runner {
    number: u64,
    /// When it took its job; `None` while it is being woken, which would take another thread no less long.
    since: Option<Instant>,
}

impl Default for QueryPool {
    fn default() -> Self {
        QueryPool::new(std::thread::available_parallelism().map_or(1, usize::from))
    }
}

impl QueryPool {
    fn new(count: usize) -> Self {
        QueryPool(Arc::new(Mutex::new(Inner { queue: VecDeque::new(), lanes: vec![None; count], numbers: 0 })))
    }

    /// Has `job` run on a thread that may block, and waits for what is `told` by it. Where this is dropped before the job has
    /// begun, the job is dropped too.
    pub(super) async fn run<T>(
        &self,
        job: impl FnOnce() + Send + 'static,
        mut told: impl Future<Output = T> + Unpin,
    ) -> T {
        let queued = self.enqueue(Box::new(job));
        while queued.waits() {
            // Setting the timer wakes another thread, which costs as much as a short query.
            if self.staff() == Some(queued.number) {
                break;
            }
            if let Ok(told) = tokio::time::timeout(LONG, &mut told).await {
                return told;
            }
        }
        told.await
    }

    fn enqueue(&self, job: Job) -> Queued<'_> {
        let mut inner = self.0.lock();
        let number = inner.next_number();
        inner.queue.push_back((number, job));
        Queued { lanes: self, number }
    }

    /// Gives a lane to another thread, if one is free or held up. Returns the number of the job that is then sure to start.
    fn staff(&self) -> Option<u64> {
        let mut inner = self.0.lock();
        let is_held_up = |runner: Runner| runner.since.is_some_and(|since| since.elapsed() >= LONG);
        let is_open = |lane: &Option<Runner>| lane.is_none_or(is_held_up);
        let lane = inner.lanes.iter().position(is_open)?;
        let first = inner.queue.front().map(|(number, _)| *number);
        let number = inner.next_number();
        inner.lanes[lane] = Some(Runner { number, since: None });
        drop(inner);
        let lanes = self.clone();
        tokio::task::spawn_blocking(move || {
            while let Some(job) = lanes.next_job(lane, number) {
                job();
            }
        });
        first
    }

    /// What the runner `number` does next; nothing where none waits, or the lane is another runner's now.
    fn next_job(&self, lane: usize, number: u64) -> Option<Job> {
        let mut inner = self.0.lock();
        inner.lanes[lane].take_if(|runner| runner.number == number)?;
        let (_, job) = inner.queue.pop_front()?;
        inner.lanes[lane] = Some(Runner { number, since: Some(Instant::now()) });
        Some(job)
    }
}

impl Inner {
    fn next_number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    fn place_of(&self, number: u64) -> Option<usize> {
        self.queue.binary_search_by_key(&number, |(number, _)| *number).ok()
    }
}

/// A job that somebody waits for.
struct Queued<'a> {
    lanes: &'a QueryPool,
    number: u64,
}

impl Queued<'_> {
    fn waits(&self) -> bool {
        self.lanes.0.lock().place_of(self.number).is_some()
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        let mut inner = self.lanes.0.lock();
        let job = inner.place_of(self.number).and_then(|place| inner.queue.remove(place));
        // What the job holds goes without the lock.
        drop((inner, job));
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Barrier;

    use tokio::sync::oneshot;

    use super::*;

    async fn result_of<T: Send + 'static>(lanes: &QueryPool, job: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (tell, told) = oneshot::channel();
        let done = lanes.run(move || drop(tell.send(job())), told);
        tokio::time::timeout(Duration::from_secs(60), done).await.unwrap().ok()
    }

    #[tokio::test]
    async fn jobs_that_block_or_die_hold_up_no_other() {
        let (lanes, all_run) = (QueryPool::new(1), Arc::new(Barrier::new(8)));
        assert_eq!(result_of(&lanes, || panic!("a bug")).await, None::<()>);
        let jobs = vec![all_run; 8].into_iter().map(|all_run| result_of(&lanes, move || all_run.wait()));
        assert!(futures_util::future::join_all(jobs).await.iter().all(Option::is_some));
    }

    #[tokio::test]
    async fn a_job_that_nobody_waits_for_leaves_the_queue() {
        let (lanes, held) = (QueryPool::new(0), Arc::new(()));
        let own = held.clone();
        tokio::time::timeout(Duration::ZERO, result_of(&lanes, move || drop(own))).await.unwrap_err();
        assert_eq!(Arc::strong_count(&held), 1);
    }
}
