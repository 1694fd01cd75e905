//! Schedules and supervises periodic tasks.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::context::TaskContext;
use crate::cluster::local::lifecycle::Stop;
use crate::raft::{Consensus, ServerState};

/// Work that a node repeats for as long as it is a member.
pub(super) trait PeriodicTask: Send + 'static {
    /// The name in the fatal error if a run panics.
    const NAME: &'static str;
    /// Whether only the leader runs it. Other nodes call [`Self::reset`] instead.
    const LEADER_ONLY: bool = false;
    /// Whether it continues on a fenced node. Such a task must write nothing: no entry, file or backup.
    const RUNS_WHEN_FENCED: bool = false;
    /// Whether the upgrade of an old data directory needs it. Other tasks start when that is complete.
    const RUNS_DURING_UPGRADE: bool = false;

    /// When to run next. Called before each run, including the first.
    fn due(&self) -> Due;

    /// Does the pending work, or a bounded part of it. The next run retries whatever fails.
    fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) -> impl Future<Output = ()> + Send;

    /// Discards state that is valid only on the leader.
    fn reset(&mut self) {}

    /// Runs once after the last run, when the node stops. It runs on a fenced node too.
    fn finish(&mut self, _cx: &TaskContext, _consensus: &Arc<Consensus>) -> impl Future<Output = ()> + Send {
        async {}
    }
}

/// When a task is due.
#[derive(Debug, Clone, Copy)]
pub(super) enum Due {
    /// This long after the previous run began. The first run starts immediately.
    Every(Duration),
    /// After a pause.
    After(Duration),
    /// When Raft's status changes, or after this time at the latest.
    Change(Duration),
}

/// Starts a task. If it panics, the node stops.
pub(super) fn spawn<T: PeriodicTask>(cx: &Arc<TaskContext>, consensus: &Arc<Consensus>, task: T) {
    cx.local.supervise(T::NAME, run_to_end(task, cx.clone(), consensus.clone()));
}

/// Runs a task until the node stops.
async fn run_to_end<T: PeriodicTask>(mut task: T, cx: Arc<TaskContext>, consensus: Arc<Consensus>) {
    if T::RUNS_WHEN_FENCED {
        repeat(&mut task, &cx, &consensus).await;
    } else {
        // A node at a new URL may be a copy, which is fenced as soon as it has looked for its original.
        let checked = async {
            if let Some(gatekeeper) = cx.local.peers.gatekeeper() {
                cx.local.lifecycle.unless_stopped(gatekeeper.wait_for_self_check()).await;
            }
            repeat(&mut task, &cx, &consensus).await;
        };
        cx.local.split_brain.unless_fenced(checked).await;
    }

    cx.local.lifecycle.stopped().wait_for(|stop| *stop != Stop::Running).await.map(drop).ok();
    task.finish(&cx, &consensus).await;
}

/// Repeats a task until the node stops.
async fn repeat<T: PeriodicTask>(task: &mut T, cx: &TaskContext, consensus: &Arc<Consensus>) {
    if !T::RUNS_DURING_UPGRADE && cx.local.upgrade.is_pending() {
        let Some(()) = cx.local.lifecycle.unless_stopped(cx.local.upgrade.completed()).await else { return };
    }

    let mut stopped = cx.local.lifecycle.stopped();
    let mut began: Option<Instant> = None;
    loop {
        let due = task.due();
        let due = async {
            match due {
                Due::Every(period) => sleep_until(began.map_or_else(Instant::now, |began| began + period)).await,
                Due::After(pause) => sleep(pause).await,
                Due::Change(limit) => consensus.changed(limit).await,
            }
        };
        tokio::select! {
            () = due => {}
            _ = stopped.wait_for(|stop| *stop != Stop::Running) => return,
        }
        began = Some(Instant::now());
        if T::LEADER_ONLY && consensus.raft_status().state != ServerState::Leader {
            task.reset();
        } else {
            task.run(cx, consensus).await;
        }
    }
}
