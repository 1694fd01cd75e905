//! Passes the proposals of a busy leader to Raft in batches.
//!
//! tokio runs a task that was just woken before all others. Without batches, Raft's task would therefore run after every
//! request, and append its single entry. A batch waits only for tasks that are ready to run, never for a timer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::alias::WriteResponderOf;
use openraft::errors::Fatal;
use openraft::raft::WriteOption;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Consensus, Raft};
use crate::raft::log::{Proposal, Term};
use crate::raft::types::TypeConfig;
use crate::sys::task;

/// Batching starts at this many unapplied entries. Until then, a proposal goes to Raft immediately.
const MIN_UNAPPLIED: u64 = 2;
/// How often a growing batch lets the other tasks run.
const MAX_YIELDS: u64 = 12;
/// A batch of this age yields no more, because the other tasks may be slow.
const MAX_AGE: Duration = Duration::from_millis(8);

/// A proposal on its way to Raft.
pub(super) struct Submission {
    pub proposal: Proposal,
    pub responder: WriteResponderOf<TypeConfig>,
    /// The only term in which it may be appended.
    pub term: Option<u64>,
}

type Batch = Vec<Submission>;

fn write_option(term: Option<u64>) -> WriteOption<TypeConfig> {
    term.map_or_else(WriteOption::default, |term| WriteOption::expect_leader(Term::new(term)))
}

/// The proposals that Raft has not received yet. They count against the limit of bytes in flight.
#[derive(Default)]
pub(super) struct Batcher {
    /// `None` unless [`Batcher::flush`] is running.
    waiting: Mutex<Option<Batch>>,
    /// Whether the last batch had several proposals. Their clients tend to return together, when all entries are applied.
    was_shared: AtomicBool,
}

impl Consensus {
    /// Submits a proposal. Once this returns, no later proposal can precede it.
    pub(super) async fn submit(&self, submission: Submission) -> Result<(), Fatal<TypeConfig>> {
        {
            let mut waiting = self.batcher.waiting.lock();
            if waiting.is_none() && self.is_busy_leader() {
                *waiting = Some(Batch::new());
                task::spawn(self.batcher.clone().flush(self.raft.clone()));
            }
            if let Some(batch) = &mut *waiting {
                batch.push(submission);
                return Ok(());
            }
        }

        // Boxed, because openraft's large message would otherwise be a part of every waiting write.
        let Submission { proposal, responder, term } = submission;
        Box::pin(self.raft.write(proposal).responder(responder).with_option(write_option(term)).into_future()).await
    }

    fn is_busy_leader(&self) -> bool {
        let (_, next_index) = self.log.bounds();
        let has_backlog = next_index > self.applied_index() + MIN_UNAPPLIED;
        (has_backlog || self.batcher.was_shared.load(Ordering::Relaxed)) && self.raft.is_leader()
    }
}

impl Batcher {
    /// Sends batches until no proposal waits.
    async fn flush(self: Arc<Self>, raft: Raft) {
        loop {
            let batch = self.gather().await;
            self.was_shared.store(batch.len() > 1, Ordering::Relaxed);
            send(&raft, batch).await;

            // Only now may proposals bypass the batcher again, or they could overtake this batch.
            if self.waiting.lock().take_if(|next| next.is_empty()).is_some() {
                return;
            }
        }
    }

    /// Takes the batch once it has stopped growing.
    async fn gather(&self) -> Batch {
        let count = || self.waiting.lock().as_ref().map_or(0, Vec::len);
        let started = Instant::now();
        for _ in 0..MAX_YIELDS {
            let before = count();
            tokio::task::yield_now().await;
            if count() == before || started.elapsed() >= MAX_AGE {
                break;
            }
        }
        self.waiting.lock().replace(Batch::new()).unwrap_or_default()
    }
}

/// Sends a batch in order. Only proposals with the same condition can share a message.
async fn send(raft: &Raft, batch: Batch) {
    let mut batch = batch.into_iter().peekable();
    while let Some(term) = batch.peek().map(|first| first.term) {
        let mut run = Vec::with_capacity(batch.len());
        while let Some(next) = batch.next_if(|next| next.term == term) {
            run.push((next.proposal, Some(next.responder)));
        }

        // If Raft has stopped, the proposers learn it from their dropped responders.
        raft.write_many(run).with_option(write_option(term)).await.ok();
    }
}
