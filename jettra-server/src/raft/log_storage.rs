//! Implements openraft's log storage traits on [`LogStore`].

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use tokio::sync::watch;

use super::leaderships::Leaderships;
use super::log::{Entry, LogId, LogStore, Vote};
use super::types::TypeConfig;
use super::{batch_limit, deferred};
use crate::probes::probe;

/// The log, for openraft.
#[derive(Clone)]
pub struct LogStorage {
    pub(super) log: LogStore,
    /// Publishes the commit index.
    pub(super) committed: watch::Sender<u64>,
    /// The storage suite has none, because it applies entries that it never appended.
    pub(super) leaderships: Option<Arc<Leaderships>>,
}

impl LogStorage {
    fn clamp(&self, range: &impl RangeBounds<u64>) -> (u64, u64) {
        let (first, next) = self.log.bounds();
        let start = match range.start_bound() {
            Bound::Included(i) => *i,
            Bound::Excluded(i) => i + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(i) => i + 1,
            Bound::Excluded(i) => *i,
            Bound::Unbounded => next,
        };
        (start.max(first), end.min(next))
    }
}

impl RaftLogReader<TypeConfig> for LogStorage {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let (start, end) = self.clamp(&range);
        self.log.read(start, end, usize::MAX).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.log.read(start, end, batch_limit::MAX_BYTES).await
    }

    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (start, end) = self.clamp(&range);
        let pieces = stream::unfold((self.log.clone(), start), move |(log, at)| async move {
            if at >= end {
                return None;
            }
            match log.read(at, end, deferred::READ_BYTES).await {
                Ok(entries) if entries.is_empty() => None,
                Ok(entries) => {
                    let next = at + entries.len() as u64;
                    Some((entries.into_iter().map(Ok).collect::<Vec<_>>(), (log, next)))
                }
                Err(e) => Some((vec![Err(e)], (log, end))),
            }
        });

        let mut budget =
            deferred::Budget::for_entries(end.saturating_sub(start), self.log.tunables().committed_range_bytes);
        Box::pin(pieces.flat_map(stream::iter).map_ok(move |entry| budget.admit(entry)))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.log.vote())
    }
}

impl RaftLogStorage<TypeConfig> for LogStorage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let (last_purged_log_id, last_log_id) = self.log.ends();
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        // openraft requires votes and appends to reach the disk in the order of its calls, so queued appends go first.
        self.log.drain().await?;
        self.log.save_vote(*vote).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        self.log.submit_committed(committed)?;

        // openraft reads these entries for `apply` next, so no truncation or append of them is still queued. The commit
        // index in its metrics does not promise that.
        self.committed.send_replace(committed.index);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.log.drain().await?;
        Ok(self.log.committed())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut entries: Vec<Entry> = entries.into_iter().collect();
        if let Some(leaderships) = &self.leaderships {
            leaderships.admit(&mut entries)?;
        }
        self.log.submit_append(entries, Box::new(|written| callback.io_completed(written))).await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        // A queued append that ran after the truncation would bring conflicting entries back.
        self.log.drain().await?;
        if let Some(leaderships) = &self.leaderships {
            probe!(FirstEntryTruncated if leaderships.history().leaderships.iter().any(|first| Some(first.index) > last.map(|id| id.index)));
            leaderships.retain(|index| last.is_some_and(|last| index <= last.index));
        }
        self.log.truncate_after(last).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        if let Some(leaderships) = &self.leaderships {
            leaderships.retain(|index| index > upto.index);
        }
        self.log.submit_purge(upto).await
    }
}
