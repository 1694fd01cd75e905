//! The bulk copy of collections.

use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, TryStreamExt, stream};
use mongodb::raw_batch_cursor::RawBatch;

use super::catalog;
use super::context::Context;
use super::document::Id;
use super::error::{Error, Result, code};
use super::journal::{Journal, Record, Stage};
use super::scan::{Order, Scan, documents, total_bytes};
use super::scope::Namespace;
use super::screen::Meter;
use super::write::{Write, rejection};

const CONCURRENT_COLLECTIONS: usize = 3;
const CONCURRENT_INSERTS: usize = 4;
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);

struct Copier<'a> {
    context: &'a Context<'a>,
    journal: &'a Journal<'a>,
    meter: Meter<'a>,
}

/// Takes collections from [`Stage::Copying`] to [`Stage::Copied`].
pub async fn run(context: &Context<'_>, journal: &Journal<'_>, records: Vec<&mut Record>) -> Result<()> {
    let size = catalog::total_size(&context.source, records.iter().map(|record| &record.namespace)).await?;
    let copied: u64 = records.iter().map(|record| progress(record).1).sum();
    let meter = Meter::new(context.screen, "copy", size.bytes.saturating_sub(copied));
    let copier = Copier { context, journal, meter };

    let copies = stream::iter(records).map(|record| copier.collection(record));
    copies.buffer_unordered(CONCURRENT_COLLECTIONS).try_collect::<()>().await?;
    copier.meter.finish("copied");
    Ok(())
}

fn progress(record: &Record) -> (Option<Id>, u64) {
    match &record.stage {
        Stage::Copying { after, bytes } => (after.clone(), *bytes),
        _ => (None, 0),
    }
}

impl Copier<'_> {
    async fn collection(&self, record: &mut Record) -> Result<()> {
        let namespace = &record.namespace.clone();
        let (after, mut bytes) = progress(record);
        let order = if record.keeps_order { Order::Natural } else { Order::Id { after } };
        let concurrency = if record.keeps_order { 1 } else { CONCURRENT_INSERTS };

        let scan = Scan::new(&self.context.source, namespace, order).await?;
        let batches = stream::try_unfold(scan, |mut scan| async move {
            let Some(batch) = scan.next().await? else { return Ok::<_, Error>(None) };
            let permit = self.context.target.admit(batch.as_raw_document().as_bytes().len()).await;
            Ok(Some(((batch, permit), scan)))
        });
        let inserts = batches.map_ok(|(batch, permit)| async move {
            let _permit = permit;
            self.insert(namespace, batch).await
        });

        // Results arrive in the order of the scan, so everything before a checkpoint has been written.
        let mut inserts = pin!(inserts.try_buffered(concurrency));
        let mut saved = Instant::now();
        while let Some((last, batch_bytes)) = inserts.try_next().await? {
            bytes += batch_bytes as u64;
            if last.is_some() && !record.keeps_order {
                record.stage = Stage::Copying { after: last, bytes };
            }
            if saved.elapsed() >= CHECKPOINT_INTERVAL {
                self.journal.save(record).await?;
                saved = Instant::now();
            }
        }

        record.stage = Stage::Copied;
        self.journal.save(record).await
    }

    /// Returns the last id and the size of the batch.
    async fn insert(&self, namespace: &Namespace, batch: RawBatch) -> Result<(Option<Id>, usize)> {
        let documents = documents(&batch)?;
        let rejected = self.context.target.write(namespace, Write::Insert, &documents).await?;

        // There is no unique index yet, so a duplicate is an earlier copy. If it is outdated, an event follows.
        if let Some((n, error)) = rejected.into_iter().find(|(_, error)| !error.has_code(code::DUPLICATE_KEY)) {
            return Err(rejection(namespace, &Id::of(documents[n])?, error));
        }

        let bytes = total_bytes(&documents);
        self.meter.add(namespace, documents.len(), bytes);
        Ok((documents.last().copied().map(Id::of).transpose()?, bytes))
    }
}
