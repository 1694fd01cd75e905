//! The threads that run queries.
//!
//! Most queries take little longer than waking a thread, and a thread for each would evict the others from the CPU caches.
//! Queries therefore wait in one queue, which one thread per core serves: a *lane*. A long query keeps its thread, and
//! another thread takes over the lane.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::time::Instant;

use crate::sys::environment::{Blocking, Environment};

/// A job that has run this long loses its lane.
const LONG: Duration = Duration::from_millis(4);
/// An idle thread keeps its lane this long. The runtime would give each query the thread that has been idle longest, whose
/// stack and heap have left the CPU caches.
const LINGER: Duration = Duration::from_millis(50);

type Job = Box<dyn FnOnce() + Send>;

/// The lanes of a node. Clones share them.
#[derive(Clone)]
pub struct QueryPool(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    /// One for the idle thread of each lane.
    wakeups: Vec<Condvar>,
    blocking: Blocking,
    /// How long an idle thread keeps its lane.
    linger: Duration,
}

struct State {
    /// The jobs that have not started, by number. Each has a waiting caller.
    queue: VecDeque<(u64, Job)>,
    /// `None` for a lane without a thread.
    lanes: Vec<Option<Runner>>,
    /// The last number of a job or a runner.
    numbers: u64,
}

/// The thread that serves a lane.
#[derive(Clone, Copy)]
struct Runner {
    number: u64,
    activity: Activity,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    Idle,
    /// It has been woken, and another thread would start no sooner.
    Starting,
    RunningSince(Instant),
}

impl QueryPool {
    pub fn new(environment: &Environment) -> Self {
        let linger = match environment.blocking {
            Blocking::Threads => LINGER,
            // The runner shares the thread of the callers, so no job can arrive while it waits.
            Blocking::Inline(_) => Duration::ZERO,
        };
        QueryPool::with_lanes(environment.host.cores(), linger, environment.blocking.clone())
    }

    fn with_lanes(count: usize, linger: Duration, blocking: Blocking) -> Self {
        let state = Mutex::new(State { queue: VecDeque::new(), lanes: vec![None; count], numbers: 0 });
        let wakeups = (0..count).map(|_| Condvar::new()).collect();
        QueryPool(Arc::new(Shared { state, wakeups, blocking, linger }))
    }

    /// Runs `job` on a thread that may block, and waits for its `result`. Dropping the future drops a job that has not started.
    pub(in crate::service) async fn run<T>(
        &self,
        job: impl FnOnce() + Send + 'static,
        mut result: impl Future<Output = T> + Unpin,
    ) -> T {
        let queued = self.enqueue(Box::new(job));
        while queued.waits() {
            // Setting the timer wakes another thread, which costs as much as a short query.
            if self.staff() == Some(queued.number) {
                break;
            }
            if let Ok(result) = tokio::time::timeout(LONG, &mut result).await {
                return result;
            }
        }
        result.await
    }

    /// Whether jobs are waiting for a lane.
    pub(in crate::service) fn has_backlog(&self) -> bool {
        !self.0.state.lock().queue.is_empty()
    }

    fn enqueue(&self, job: Job) -> Queued<'_> {
        let mut state = self.0.state.lock();
        let number = state.next_number();
        state.queue.push_back((number, job));
        Queued { pool: self, number }
    }

    /// Starts the first lane that is idle or has a long job. Returns the number of the job that is then sure to start.
    fn staff(&self) -> Option<u64> {
        let mut state = self.0.state.lock();
        let is_open = |runner: Runner| match runner.activity {
            Activity::Idle => true,
            Activity::Starting => false,
            Activity::RunningSince(since) => since.elapsed() >= LONG,
        };
        let lane = state.lanes.iter().position(|lane| lane.is_none_or(is_open))?;
        let first = state.queue.front().map(|(number, _)| *number);
        if let Some(Runner { activity: activity @ Activity::Idle, .. }) = &mut state.lanes[lane] {
            *activity = Activity::Starting;
            drop(state);
            self.0.wakeups[lane].notify_one();
            return first;
        }
        let number = state.next_number();
        state.lanes[lane] = Some(Runner { number, activity: Activity::Starting });
        drop(state);
        let pool = self.clone();
        self.0.blocking.spawn(move || {
            while let Some(job) = pool.next_job(lane, number) {
                job();
            }
        });
        first
    }

    /// The next job of the runner `number`. `None` if it has lost its lane, or has been idle for [`LINGER`].
    fn next_job(&self, lane: usize, number: u64) -> Option<Job> {
        let mut state = self.0.state.lock();
        loop {
            state.lanes[lane].filter(|runner| runner.number == number)?;
            if let Some((_, job)) = state.queue.pop_front() {
                state.lanes[lane] = Some(Runner { number, activity: Activity::RunningSince(Instant::now()) });
                return Some(job);
            }
            state.lanes[lane] = Some(Runner { number, activity: Activity::Idle });
            if self.0.linger.is_zero() || self.0.wakeups[lane].wait_for(&mut state, self.0.linger).timed_out() {
                state.lanes[lane].take_if(|runner| runner.activity == Activity::Idle);
            }
        }
    }
}

impl State {
    fn next_number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    fn position(&self, number: u64) -> Option<usize> {
        self.queue.binary_search_by_key(&number, |(number, _)| *number).ok()
    }
}

/// A caller's job, which leaves the queue when this is dropped.
struct Queued<'a> {
    pool: &'a QueryPool,
    number: u64,
}

impl Queued<'_> {
    fn waits(&self) -> bool {
        self.pool.0.state.lock().position(self.number).is_some()
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        let mut state = self.pool.0.state.lock();
        let job = state.position(self.number).and_then(|position| state.queue.remove(position));
        // The job's resources are released outside the lock.
        drop((state, job));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use tokio::sync::oneshot;

    use super::*;

    fn pool(lanes: usize) -> QueryPool {
        QueryPool::with_lanes(lanes, LINGER, Blocking::Threads)
    }

    async fn result_of<T: Send + 'static>(lanes: &QueryPool, job: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (tell, told) = oneshot::channel();
        let done = lanes.run(move || drop(tell.send(job())), told);
        tokio::time::timeout(Duration::from_secs(60), done).await.unwrap().ok()
    }

    #[tokio::test]
    async fn jobs_that_block_or_die_hold_up_no_other() {
        let lanes = pool(1);
        let all_run = Arc::new(Barrier::new(8));
        assert_eq!(result_of(&lanes, || panic!("a bug")).await, None::<()>);
        let jobs = vec![all_run; 8].into_iter().map(|all_run| result_of(&lanes, move || all_run.wait()));
        assert!(futures_util::future::join_all(jobs).await.iter().all(Option::is_some));
    }

    #[tokio::test]
    async fn a_lane_serves_jobs_before_and_after_its_thread_has_left() {
        let pool = pool(1);
        for _ in 0..3 {
            for n in 0..100 {
                assert_eq!(result_of(&pool, move || n).await, Some(n));
            }
            let left = async {
                while pool.0.state.lock().lanes[0].is_some() {
                    tokio::time::sleep(LONG).await;
                }
            };
            tokio::time::timeout(Duration::from_secs(60), left).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_job_that_nobody_waits_for_leaves_the_queue() {
        let lanes = pool(0);
        let held = Arc::new(());
        let own = held.clone();
        tokio::time::timeout(Duration::ZERO, result_of(&lanes, move || drop(own))).await.unwrap_err();
        assert_eq!(Arc::strong_count(&held), 1);
    }
}
