//! Advances index builds and deletes expired documents.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::routing::call::Call;
use crate::limits;
use crate::raft::Consensus;
use crate::state::{Command, Op};
use crate::sys::throttle::Throttle;

/// Between two looks while there is nothing to build.
const IDLE: Duration = Duration::from_millis(100);
/// Between two looks for documents whose time is over.
const OVERDUE: Duration = Duration::from_secs(1);
/// How long one look goes on.
const LOOK: Duration = Duration::from_secs(1);
/// Beside many writes, which wait during a step, builds take one part in so many of the time.
const SHARE: u32 = 4;
/// How long one step may take.
const LIMIT: Duration = Duration::from_secs(10);

/// Proposes steps of builds, and expiries.
#[derive(Default)]
pub(super) struct Indexes {
    /// When it was last looked for documents whose time is over.
    looked: Option<Instant>,
    /// Whether there was more to build at the last look.
    is_building: bool,
}

impl PeriodicTask for Indexes {
    const NAME: &'static str = "the index build and expiry task";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::After(if self.is_building { Duration::ZERO } else { IDLE })
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let began = Instant::now();
        self.is_building = true;
        let rev = || consensus.state().applied().rev;
        let mut throttle = Throttle::new(SHARE, rev());
        while began.elapsed() < LOOK {
            let step = Instant::now();
            let mut builds = consensus.state().builds();
            builds.truncate(limits::INDEX_BUILDS);
            let steps = builds
                .iter()
                .map(|(collection, index)| propose(cx, Op::BuildIndex { collection: *collection, index: *index }));
            let done = futures_util::future::join_all(steps).await;
            if !done.contains(&true) {
                self.is_building = false;
                break;
            }
            let rest = throttle.rest(step.elapsed(), rev(), done.len() as u64);
            if !rest.is_zero() {
                tokio::time::sleep(rest).await;
            }
        }
        if self.looked.is_none_or(|looked| looked.elapsed() >= OVERDUE) {
            self.looked = Some(Instant::now());
            let (state, now_ms) = (consensus.state().clone(), cx.clock.time_ms());
            let is_overdue = tokio::task::spawn_blocking(move || state.has_overdue(now_ms)).await;
            // A store that fails ends the node by itself.
            let (began, mut is_level) = (Instant::now(), !matches!(is_overdue, Ok(Ok(true))));
            while !is_level && began.elapsed() < LOOK {
                is_level = !propose(cx, Op::Expire).await;
            }
            if !is_level {
                self.looked = None;
            }
        }
    }
}

/// Whether it did something.
async fn propose(cx: &TaskContext, op: Op) -> bool {
    let done = cx.writer.submit(&Call::internal(LIMIT), &Command::new(op)).await;
    match done.and_then(|done| done.outcome.into_result()) {
        Ok(crate::state::Answer::Done { changed }) => changed,
        Ok(_) => false,
        Err(e) => {
            tracing::debug!(error = %e, "an index build or expiry step failed; retrying");
            false
        }
    }
}
