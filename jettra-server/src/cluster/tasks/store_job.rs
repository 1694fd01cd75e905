//! Runs a recurring job on this node's store: in short slices on a blocking thread, within the scheduler's budget.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{self, Due, PeriodicTask};
use crate::raft::Consensus;
use crate::state::{Halt, State};
use crate::storage::Store;
use crate::sys::scheduler::{Job, JobKind};

/// The usual pause of a job that has nothing to do.
pub(super) const POLL: Duration = Duration::from_secs(1);
/// A slice starts no further step after this time.
const SLICE: Duration = Duration::from_millis(4);
/// Ends a slice even if the clock does not advance while it runs.
const MAX_SLICE_STEPS: usize = 4_096;
/// The shortest pause while the store delays writes.
const BUSY_PAUSE: Duration = Duration::from_millis(20);

/// Recurring work on one store. It starts again from its default if a snapshot replaces the store.
pub(super) trait StoreJob: Default + Send + 'static {
    const KIND: JobKind;
    /// See [`PeriodicTask::NAME`].
    const NAME: &'static str;

    /// Does one bounded step, and reports its progress to `input.job`. Blocks.
    fn step(&mut self, input: &Input) -> Result<Next, Halt>;
}

pub(super) struct Input {
    pub state: State,
    pub job: Job,
    /// A low disk is also tight.
    pub is_disk_tight: bool,
    pub is_disk_low: bool,
}

/// When a job wants its next step. The budget may delay it further.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Continue,
    /// The work is unfinished, but cannot or need not proceed for this time.
    Wait(Duration),
    /// There is no work. The operator does not see the job until it has some again.
    Idle(Duration),
}

pub(super) fn spawn<J: StoreJob>(cx: &Arc<TaskContext>, consensus: &Arc<Consensus>) {
    let task = Slices { work: J::default(), store: Weak::new(), job: None, pause: Duration::ZERO };
    runner::spawn(cx, consensus, task);
}

struct Slices<J> {
    work: J,
    /// The store to which `work` belongs.
    store: Weak<Store>,
    job: Option<Job>,
    pause: Duration,
}

/// Runs one slice. Returns the job if it is unfinished, and the pause before the next slice.
fn run_slice(work: &mut impl StoreJob, input: Input) -> Result<(Option<Job>, Duration), Halt> {
    let started = Instant::now();
    let mut next = work.step(&input)?;
    for _ in 1..MAX_SLICE_STEPS {
        if next != Next::Continue || started.elapsed() >= SLICE {
            break;
        }
        next = work.step(&input)?;
    }

    let mut rest = input.job.rest(started.elapsed());
    if input.state.is_busy() && !input.is_disk_low {
        rest = rest.max(BUSY_PAUSE);
    }

    Ok(match next {
        Next::Continue => (Some(input.job), rest),
        Next::Wait(pause) => (Some(input.job), pause.max(rest)),
        Next::Idle(pause) => (None, pause.max(rest)),
    })
}

impl<J: StoreJob> PeriodicTask for Slices<J> {
    const NAME: &'static str = J::NAME;

    fn due(&self) -> Due {
        Due::After(self.pause)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let state = consensus.state();
        if !std::ptr::eq(self.store.as_ptr(), Arc::as_ptr(state.store())) {
            self.store = Arc::downgrade(state.store());
            self.job = None;
            // This may close the replaced store, which blocks.
            let outdated = std::mem::take(&mut self.work);
            cx.blocking().spawn(move || drop(outdated));
        }

        let job = self.job.take().unwrap_or_else(|| cx.local.scheduler.start(J::KIND, ""));
        let input =
            Input { state, job, is_disk_tight: cx.disk.wanted_bytes() > 0, is_disk_low: cx.disk.missing_bytes() > 0 };
        let mut work = std::mem::take(&mut self.work);
        self.pause = POLL;
        match cx.blocking().spawn(move || run_slice(&mut work, input).map(|next| (work, next))).await {
            Ok(Ok((work, (job, pause)))) => {
                self.work = work;
                self.job = job;
                self.pause = pause;
            }
            Ok(Err(halt)) => consensus.store().fail(&halt),
            Err(error) => cx.local.lifecycle.fail(error.to_string()),
        }
    }
}
