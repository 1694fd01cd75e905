//! The background tasks of this node that keep failing, for the metrics and the doctor.
//!
//! The record is in memory and travels in the node's report, so it works while nothing can be written.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::task_table::Task;

/// A task keeps failing after this many consecutive failures that span this time. An election causes fewer, or shorter ones.
const MIN_FAILURES: u64 = 3;
const MIN_DURATION: Duration = Duration::from_secs(10);
/// An error may quote the response of another server.
const MAX_ERROR_CHARS: usize = 500;

/// A task that keeps failing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailingTask {
    /// See [`Task::name`].
    pub task: String,
    /// The time of the first failure, in milliseconds since 1970.
    pub since_ms: u64,
    /// The last error.
    pub error: String,
}

/// Consecutive failures of one task.
struct Streak {
    first: Instant,
    /// `first` on the wall clock. It is fixed by the first report, so that the notice keeps its time.
    first_ms: Option<u64>,
    last: Instant,
    failures: u64,
    error: String,
}

impl Streak {
    fn has_lapsed(&self, task: &Task) -> bool {
        task.lapse.is_some_and(|lapse| self.last.elapsed() >= lapse)
    }

    fn is_persistent(&self, task: &Task) -> bool {
        self.failures >= MIN_FAILURES && self.last.duration_since(self.first) >= MIN_DURATION && !self.has_lapsed(task)
    }
}

/// The current failures by task.
#[derive(Default)]
pub struct TaskFailures(Mutex<BTreeMap<&'static str, Streak>>);

impl TaskFailures {
    /// Records the outcome of an attempt, and returns it.
    ///
    /// # Errors
    /// That of `outcome`.
    pub fn track<T, E: Display>(&self, task: &Task, outcome: Result<T, E>) -> Result<T, E> {
        match &outcome {
            Ok(_) => self.clear(task),
            Err(error) => self.fail(task, error),
        }
        outcome
    }

    /// Records a failed attempt.
    pub fn fail(&self, task: &Task, error: &dyn Display) {
        debug_assert!(Task::ALL.iter().any(|listed| listed.name == task.name), "Task::ALL lacks {}", task.name);
        metrics::counter!("jettra_task_failures_total", "task" => task.name).increment(1);

        let error = error.to_string().chars().take(MAX_ERROR_CHARS).collect();
        let now = Instant::now();
        let mut streaks = self.0.lock();
        let earlier = streaks.get(task.name).filter(|streak| !streak.has_lapsed(task));
        let first = earlier.map_or(now, |streak| streak.first);
        let first_ms = earlier.and_then(|streak| streak.first_ms);
        let failures = earlier.map_or(0, |streak| streak.failures) + 1;
        streaks.insert(task.name, Streak { first, first_ms, last: now, failures, error });
    }

    /// Records that a task has succeeded, or has no work on this node.
    pub fn clear(&self, task: &Task) {
        self.0.lock().remove(task.name);
    }

    /// Forgets the failures of the tasks that need a leader. Their work may have passed to the new one.
    pub fn clear_for_new_leader(&self) {
        Task::ALL.iter().filter(|task| task.needs_leader).for_each(|task| self.clear(task));
    }

    /// The tasks that keep failing. `now_ms` is the wall clock.
    pub fn current(&self, now_ms: u64) -> Vec<FailingTask> {
        let mut streaks = self.0.lock();
        let mut failing = Vec::new();
        for task in Task::ALL {
            let Some(streak) = streaks.get_mut(task.name).filter(|streak| streak.is_persistent(task)) else { continue };
            let elapsed_ms = u64::try_from(streak.first.elapsed().as_millis()).unwrap_or(u64::MAX);
            let since_ms = *streak.first_ms.get_or_insert(now_ms.saturating_sub(elapsed_ms));
            failing.push(FailingTask { task: task.name.to_owned(), since_ms, error: streak.error.clone() });
        }
        failing
    }

    /// Sets the gauge of every task.
    pub fn update_gauges(&self) {
        let streaks = self.0.lock();
        for task in Task::ALL {
            let streak = streaks.get(task.name).filter(|streak| streak.is_persistent(task));
            let seconds = streak.map_or(0, |streak| streak.first.elapsed().as_secs());
            metrics::gauge!("jettra_task_failing_seconds", "task" => task.name).set(seconds as f64);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    async fn fail_every(failures: &TaskFailures, task: &Task, seconds: u64, times: u32) {
        for attempt in 1..=times {
            advance(Duration::from_secs(seconds)).await;
            failures.fail(task, &format!("attempt {attempt}"));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn few_or_brief_failures_are_not_reported() {
        let failures = TaskFailures::default();
        fail_every(&failures, &Task::EXPIRY, 1, 10).await;
        fail_every(&failures, &Task::INDEX_BUILD, 30, 2).await;
        assert_eq!(failures.current(60_000), []);

        // Each of these lapses before the next.
        fail_every(&failures, &Task::EVENT_LOG, 600, 5).await;
        assert_eq!(failures.current(60_000), []);
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_leader_ends_only_the_failures_of_writes() {
        let failures = TaskFailures::default();
        for task in [&Task::EVENT_LOG, &Task::AUTOPILOT, &Task::BACKUP_EXPIRY] {
            fail_every(&failures, task, 5, 3).await;
        }
        assert_eq!(failures.current(60_000).len(), 3);

        failures.clear_for_new_leader();
        let remaining: Vec<_> = failures.current(60_000).into_iter().map(|failing| failing.task).collect();
        assert_eq!(remaining, ["backup_expiry"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_is_reported_until_it_succeeds_or_its_failure_lapses() {
        let failures = TaskFailures::default();
        fail_every(&failures, &Task::BUCKET_EXPIRY, 5, 3).await;
        let expected =
            FailingTask { task: "bucket_expiry".to_owned(), since_ms: 50_000, error: "attempt 3".to_owned() };
        assert_eq!(failures.current(60_000), [expected]);

        fail_every(&failures, &Task::EXPIRY, 5, 3).await;
        assert_eq!(failures.current(60_000).len(), 2);
        advance(Duration::from_secs(3_600)).await;
        assert_eq!(failures.current(60_000).len(), 1);

        assert_eq!(failures.track(&Task::BUCKET_EXPIRY, Ok::<_, String>(7)), Ok(7));
        assert_eq!(failures.current(60_000), []);
    }
}
