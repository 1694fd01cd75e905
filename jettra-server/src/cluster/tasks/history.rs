//! Advances the recovery window of an idle cluster, and shortens it while the disk of any member is nearly full.
//!
//! Shortening cannot be undone, so each member first frees its garbage and its log (see `local::disk_pressure`).

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::raft::Consensus;
use crate::state::{Command, HistoryOp, Op, State};

const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);
/// The time that members get to free space before the window is shortened again.
const DISK_INTERVAL: Duration = Duration::from_secs(3);
/// A disk that has rejected writes counts as low for this long, so that a drop in response frees its space.
const LOW_AFTER_FULL: Duration = Duration::from_secs(20);
const SIZE_WARNING_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Giving up a smaller window would not help a full disk.
const MIN_WINDOW_BYTES: u64 = 64 << 10;

#[derive(Default)]
pub(super) struct WindowKeeper {
    last_disk_check: Option<Instant>,
    is_shortening: bool,
    last_size_warning: Option<Instant>,
    last_full: Option<Instant>,
}

impl PeriodicTask for WindowKeeper {
    const NAME: &'static str = "the recovery window task";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        self.warn_if_limited_by_size(&consensus.state());

        // An idle cluster must record a clock error too, for later restores by time.
        let is_due = |state: State, now_ms| state.is_history_due(now_ms) || state.is_clock_record_due(now_ms);
        let op = if self.must_shorten(cx, consensus).await {
            HistoryOp::Shorten
        } else if is_due(consensus.state(), cx.clock.time_ms()) {
            HistoryOp::Advance
        } else {
            return cx.local.failures.clear(&Task::RECOVERY_WINDOW);
        };
        let submitted = cx.writer.commit_or_recall(&Call::internal(TIMEOUT), &Command::new(Op::History(op))).await;
        if let Err(error) = cx.local.failures.track(&Task::RECOVERY_WINDOW, submitted) {
            tracing::debug!(%error, "the recovery window was not advanced; retrying");
        }
    }
}

impl WindowKeeper {
    fn warn_if_limited_by_size(&mut self, state: &State) {
        let is_due = self.last_size_warning.is_none_or(|last| last.elapsed() >= SIZE_WARNING_INTERVAL);
        if is_due && state.shortened_window().is_some() {
            self.last_size_warning = Some(Instant::now());
            tracing::warn!("the recovery window is shorter than recoveryWindowMs: raise recoveryWindowBytes");
        }
    }

    async fn must_shorten(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) -> bool {
        let has_deficit = cx.disk.deficit_bytes() > 0;
        let is_full = has_deficit && cx.disk.is_full();
        self.last_full = is_full.then(Instant::now).or(self.last_full.filter(|at| at.elapsed() < LOW_AFTER_FULL));
        if self.last_disk_check.is_some_and(|last| last.elapsed() < DISK_INTERVAL)
            || consensus.state().settings().is_window_locked()
            || !consensus.state().window_holds(MIN_WINDOW_BYTES)
        {
            return false;
        }
        self.last_disk_check = Some(Instant::now());
        let members = consensus.state().members();
        let is_low = self.last_full.is_some() || has_deficit || {
            let reports = cx.reports.all(consensus, &members).await;
            reports.values().filter_map(|peer| peer.report.as_ref()).any(|report| report.disk_deficit > 0)
        };
        if is_low && !self.is_shortening {
            tracing::warn!("shortening the recovery window because the disk of a member is nearly full");
        }
        self.is_shortening = is_low;
        is_low
    }
}
