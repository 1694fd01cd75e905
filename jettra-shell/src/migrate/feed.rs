//! The source's changes in order.
//!
//! A copy or an index build can take longer than the source retains its oplog. Meanwhile the stream is therefore read
//! into a backlog in the journal, which is applied first afterwards.

use std::ops::Range;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use mongodb::bson::Document;
use tokio_util::sync::CancellationToken;

use super::changes::{BATCH_EVENTS, Batch, Changes, Position};
use super::context::Context;
use super::document::Id;
use super::error::{Result, code};
use super::journal::{Checkpoint, Journal};
use super::scope::Namespace;

const SPOOL_INTERVAL: Duration = Duration::from_secs(2);

pub struct Feed<'a> {
    journal: &'a Journal<'a>,
    stream: Changes<'a>,
    /// The sequence numbers of the stored batches that have not been returned.
    backlog: Range<i64>,
    /// The batches before this one have been deleted.
    first_stored: i64,
    /// Continues after the last batch that was returned.
    resume: Document,
    spooled: Instant,
}

impl<'a> Feed<'a> {
    /// `None` for a standalone source.
    pub async fn open(context: &'a Context<'a>, journal: &'a Journal<'a>, from: &Checkpoint) -> Result<Option<Self>> {
        let Some(resume) = from.resume.clone() else { return Ok(None) };
        // Reads must include the changes in the backlog.
        context.source.operation_time().await?;

        let backlog = from.backlog_start..journal.backlog_end().await?.max(from.backlog_start);
        let latest = if backlog.is_empty() { resume.clone() } else { journal.batch(backlog.end - 1).await?.resume };
        let stream = Changes::new(&context.source, &context.scope, latest);
        Ok(Some(Feed { journal, stream, backlog, first_stored: 0, resume, spooled: Instant::now() }))
    }

    pub async fn now(&self) -> Result<Position> {
        self.stream.now().await
    }

    pub fn has_reached(&self, end: Position) -> bool {
        self.backlog.is_empty() && self.stream.has_reached(end)
    }

    pub async fn next(&mut self) -> Result<Batch> {
        let batch = match self.backlog.next() {
            Some(sequence) => self.journal.batch(sequence).await?,
            None => self.read().await?,
        };
        self.resume = batch.resume.clone();

        if !self.backlog.is_empty() && self.spooled.elapsed() >= SPOOL_INTERVAL {
            self.spool().await?;
        }
        Ok(batch)
    }

    /// Records that every returned batch has been applied, except for the `deferred` documents.
    pub async fn checkpoint(&mut self, deferred: Vec<(Namespace, Id)>) -> Result<()> {
        let checkpoint = Checkpoint { resume: Some(self.resume.clone()), backlog_start: self.backlog.start, deferred };
        self.journal.update_header(|header| header.checkpoint = checkpoint).await?;

        if self.first_stored < self.backlog.start {
            self.journal.delete_batches_before(self.backlog.start).await?;
            self.first_stored = self.backlog.start;
        }
        Ok(())
    }

    /// Appends the changes up to now to the backlog. A batch without events still advances the resume token.
    async fn spool(&mut self) -> Result<()> {
        let end = self.now().await?;
        while !self.stream.has_reached(end) {
            let mut batch = self.read().await?;
            while batch.events.len() < BATCH_EVENTS && !self.stream.has_reached(end) {
                let more = self.read().await?;
                batch.events.extend(more.events);
                batch.resume = more.resume;
                batch.time = more.time.or(batch.time);
            }

            self.journal.save_batch(self.backlog.end, &batch).await?;
            self.backlog.end += 1;
        }
        self.spooled = Instant::now();
        Ok(())
    }

    async fn read(&mut self) -> Result<Batch> {
        match self.stream.next().await {
            Err(error) if error.has_code(code::HISTORY_LOST) || error.has_code(code::STREAM_FATAL) => {
                Err(error.with_hint("enlarge the source's oplog or recovery window, and start again with --restart"))
            }
            result => result,
        }
    }
}

/// Runs `work`, and adds the changes that happen meanwhile to the backlog.
pub async fn spool_during<T>(feed: &mut Option<Feed<'_>>, work: impl Future<Output = Result<T>>) -> Result<T> {
    let done = CancellationToken::new();
    // A batch that has been read must be saved, so spooling is not cancelled halfway.
    let spool = async {
        while let Some(feed) = feed
            && tokio::time::timeout(SPOOL_INTERVAL, done.cancelled()).await.is_err()
        {
            feed.spool().await?;
        }
        Ok(())
    };
    tokio::try_join!(work.inspect(|_| done.cancel()).boxed_local(), spool).map(|(value, ())| value)
}
