//! Receives a result while the output is blocked.
//!
//! A node closes an idle cursor or a stalled download, and a restart ends both. A separate task therefore receives the
//! result at the node's speed, into a queue of spools.

use std::collections::VecDeque;
use std::io::{self, IsTerminal as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jettra_client::{Download, RowStream};
use tokio::sync::{Notify, oneshot};

use crate::failure::Failure;
use crate::output::Spool;

/// Receiving pauses while this many bytes wait for the output.
const MAX_BACKLOG_BYTES: usize = 256 << 20;
/// The limit if temporary files cannot be written.
const MAX_MEMORY_BACKLOG_BYTES: usize = 64 << 20;
/// The size of a full spool. Disk space is released one spool at a time.
const SPOOL_BYTES: u64 = 16 << 20;

/// A result that arrives as records: rows, or chunks of a file.
pub enum Source {
    Rows(RowStream),
    Download(Box<Download>),
}

impl Source {
    /// Visits the records in order. `visit` may block; its second argument says that it should flush its output.
    ///
    /// # Errors
    /// That of `visit`, or that of the source after the records before it.
    pub async fn for_each(self, mut visit: impl FnMut(&[u8], bool) -> Result<(), Failure>) -> Result<(), Failure> {
        // A backlog for a terminal would only delay Ctrl-C.
        let backlog = Arc::new(Backlog::new(if io::stdout().is_terminal() { 1 } else { MAX_BACKLOG_BYTES }));

        // The sender is also dropped if this future is cancelled.
        let (stop, stopped) = oneshot::channel();
        let mut receiving = tokio::spawn(self.receive(backlog.clone(), stopped));

        let mut received = None;
        loop {
            if let Some(spool) = backlog.pop() {
                if let Err(failure) = backlog.consume(&spool, &mut visit) {
                    drop(stop);
                    if received.is_none() {
                        // The query must end on the node before the shell exits.
                        receiving.await.ok();
                    }
                    return Err(failure);
                }
                // Lets the caller notice Ctrl-C, even if the backlog is never empty.
                tokio::task::yield_now().await;
            } else if let Some(outcome) = received.take() {
                return outcome;
            } else {
                tokio::select! {
                    () = backlog.has_records.notified() => {}
                    ended = &mut receiving => received = Some(ended.map_err(io::Error::other)?),
                }
            }
        }
    }

    async fn receive(mut self, backlog: Arc<Backlog>, stopped: oneshot::Receiver<()>) -> Result<(), Failure> {
        let outcome = tokio::select! {
            outcome = self.fill(&backlog) => outcome,
            _ = stopped => Ok(()),
        };
        if let Source::Rows(rows) = self {
            rows.close().await;
        }
        outcome
    }

    async fn fill(&mut self, backlog: &Backlog) -> Result<(), Failure> {
        loop {
            while backlog.is_full() {
                backlog.has_space.notified().await;
            }

            match self {
                Source::Rows(rows) => {
                    let Some(batch) = rows.next_batch().await.map_err(Failure::incomplete)? else { return Ok(()) };
                    backlog.push(batch.iter().map(|row| row.as_str().as_bytes()))?;
                }
                Source::Download(download) => {
                    let Some(chunk) = download.next().await? else { return Ok(()) };
                    backlog.push([&chunk[..]])?;
                }
            }
        }
    }
}

/// The records between one receiver and one consumer.
struct Backlog {
    /// Never locked while the output is written.
    queue: Mutex<Queue>,
    has_records: Notify,
    has_space: Notify,
}

struct Queue {
    /// Oldest first. Only a lone batch stays in memory, if files can be written.
    spools: VecDeque<Spool>,
    /// The bytes that have not been visited, including those of a popped spool.
    bytes: usize,
    max_bytes: usize,
}

impl Backlog {
    fn new(max_bytes: usize) -> Backlog {
        let queue = Mutex::new(Queue { spools: VecDeque::new(), bytes: 0, max_bytes });
        Backlog { queue, has_records: Notify::new(), has_space: Notify::new() }
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_full(&self) -> bool {
        let queue = self.queue();
        queue.bytes >= queue.max_bytes
    }

    fn push<'a>(&self, records: impl IntoIterator<Item = &'a [u8]>) -> Result<(), Failure> {
        let mut queue = self.queue();
        let has_backlog = !queue.spools.is_empty();
        let is_last_open = queue.spools.back().is_some_and(|spool| spool.bytes() < SPOOL_BYTES);
        let mut spool = if is_last_open { queue.spools.pop_back().unwrap_or_default() } else { Spool::default() };
        for record in records {
            spool.push_bytes(record)?;
            queue.bytes += record.len();
        }

        // A consumer that keeps up needs no file.
        if has_backlog && !spool.release_memory() {
            queue.max_bytes = queue.max_bytes.min(MAX_MEMORY_BACKLOG_BYTES);
        }
        queue.spools.push_back(spool);
        self.has_records.notify_one();
        Ok(())
    }

    fn pop(&self) -> Option<Spool> {
        self.queue().spools.pop_front()
    }

    fn consume(&self, spool: &Spool, mut visit: impl FnMut(&[u8], bool) -> Result<(), Failure>) -> Result<(), Failure> {
        let mut remaining = spool.count();
        spool.for_each_bytes(|record| {
            remaining -= 1;
            visit(record, remaining == 0)?;

            // Space returns with each record, so that a full backlog keeps the cursor as active as its reader.
            let mut queue = self.queue();
            queue.bytes -= record.len();
            if queue.bytes < queue.max_bytes {
                self.has_space.notify_one();
            }
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_backlog_keeps_its_order_and_has_space_after_one_record() {
        const RECORD_BYTES: usize = 1 << 20;
        let backlog = Backlog::new(40 * RECORD_BYTES);
        for number in 0..40 {
            backlog.push([&vec![number; RECORD_BYTES][..]]).unwrap();
        }

        let mut visited = Vec::new();
        while let Some(spool) = backlog.pop() {
            let visit = |record: &[u8], _| {
                assert_eq!(backlog.is_full(), visited.is_empty());
                visited.push(record[0]);
                Ok(())
            };
            backlog.consume(&spool, visit).unwrap();
        }
        assert!(visited.into_iter().eq(0..40));
    }
}
