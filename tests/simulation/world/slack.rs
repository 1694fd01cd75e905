//! Timer slack: an idle process runs only in some ticks, because empty ticks would take much of a run's CPU time.
//!
//! tokio does not tell when its next timer is due, so timers fire late, as they do on a real machine. A process that the
//! network or another process wakes runs at once.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use tokio::runtime::RuntimeMetrics;
use tokio::task::LocalSet;

use super::time::TICK;

/// A timer is late by at most one part in so many of the time for which its process has been idle.
const IDLE_DIVISOR: u32 = 3;

pub struct Slack {
    max: Duration,
    local: Arc<LocalTasks>,
    /// The time since a task last ran.
    idle: Duration,
    polls: u64,
}

/// The activity of the main future and the local tasks, which the runtime's metrics omit.
#[derive(Default)]
struct LocalTasks {
    is_woken: AtomicBool,
    polls: AtomicU64,
    waker: AtomicWaker,
}

impl Wake for LocalTasks {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Relaxed);
        self.waker.wake();
    }
}

impl Slack {
    pub fn new(max: Duration) -> Self {
        Slack { max, local: Arc::default(), idle: Duration::ZERO, polls: 0 }
    }

    /// Wraps the main future of the process.
    pub fn observe<F: Future>(&self, main: F) -> impl Future<Output = F::Output> + use<F> {
        let local = self.local.clone();
        async move {
            let tasks = LocalSet::new();
            let mut main = pin!(tasks.run_until(main));
            let waker = Waker::from(local.clone());
            poll_fn(|context| {
                local.waker.register(context.waker());
                local.is_woken.store(false, Relaxed);
                local.polls.fetch_add(1, Relaxed);
                main.as_mut().poll(&mut Context::from_waker(&waker))
            })
            .await
        }
    }

    /// Whether a process that has not run for `missed` may also miss this tick.
    pub fn may_skip(&mut self, runtime: &RuntimeMetrics, missed: Duration) -> bool {
        let polls = runtime.worker_poll_count(0) + self.local.polls.load(Relaxed);
        let has_run = std::mem::replace(&mut self.polls, polls) != polls;
        self.idle = if has_run { Duration::ZERO } else { self.idle + TICK };

        let queued = runtime.global_queue_depth() + runtime.worker_local_queue_depth(0);
        let is_runnable = queued > 0 || self.local.is_woken.load(Relaxed);
        !is_runnable && missed + TICK <= self.max.min(self.idle / IDLE_DIVISOR)
    }
}
