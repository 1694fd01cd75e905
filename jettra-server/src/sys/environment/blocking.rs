//! Where a node runs work that would block an async task.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use tokio::task::JoinHandle;

use crate::sys::task;

/// The resource for which blocking work mainly waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    /// Computation, and reads that are usually cached.
    Processor,
    /// Writes and syncs.
    Disk,
}

/// Decides how long blocking work takes when it has no thread of its own.
pub trait InlineDelay: std::fmt::Debug + Send + Sync {
    /// Completes when work that needs `resource` may run.
    fn wait(&self, resource: Resource) -> BoxFuture<'static, ()>;

    /// The time that the next batch of log entries takes to apply, if any.
    fn apply_delay(&self) -> Option<Duration> {
        None
    }

    /// The further time that this command takes to apply. Every call must return the same.
    fn command_time(&self, _command: &[u8]) -> Duration {
        Duration::ZERO
    }
}

/// Runs blocking work. The work must not wait for another task of the node, because it may share that task's thread.
#[derive(Debug, Clone)]
pub enum Blocking {
    /// On the runtime's blocking pool.
    Threads,
    /// In an ordinary task, after a delay.
    Inline(Arc<dyn InlineDelay>),
}

impl Blocking {
    /// Starts work that computes or reads.
    pub fn spawn<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
        self.start(Resource::Processor, Box::new(work))
    }

    /// Starts work that writes to the disk.
    pub fn spawn_write<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
        self.start(Resource::Disk, Box::new(work))
    }

    /// Waits for the simulated duration of a batch of log entries. A node with threads does not wait.
    pub(crate) async fn delay_apply(&self, command_times: Duration) {
        let Blocking::Inline(delay) = self else { return };
        if let Some(duration) = delay.apply_delay() {
            tokio::time::sleep(duration).await;
        }
        if !command_times.is_zero() {
            tokio::time::sleep(command_times).await;
        }
    }

    /// The simulated time that a command takes to apply; zero on a node with threads.
    pub(crate) fn command_time(&self, command: &[u8]) -> Duration {
        match self {
            Blocking::Threads => Duration::ZERO,
            Blocking::Inline(delay) => delay.command_time(command),
        }
    }

    /// The CPU time that the node has used. It is unknown, and counts as zero, if the node shares its thread.
    pub(crate) fn process_cpu_time(&self) -> Duration {
        let Blocking::Threads = self else { return Duration::ZERO };
        let Ok(usage) = getrusage(UsageWho::RUSAGE_SELF) else { return Duration::ZERO };
        Duration::from_micros((usage.user_time() + usage.system_time()).num_microseconds().unsigned_abs())
    }

    fn start<T: Send + 'static>(&self, resource: Resource, work: Box<dyn FnOnce() -> T + Send>) -> JoinHandle<T> {
        match self {
            Blocking::Threads => tokio::task::spawn_blocking(work),
            Blocking::Inline(delay) => {
                let turn = delay.wait(resource);
                task::spawn(async move {
                    turn.await;
                    work()
                })
            }
        }
    }
}
