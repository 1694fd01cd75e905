//! Reads documents: a whole collection with a cursor that survives failures, or a list of ids.

use std::collections::HashMap;

use futures_util::TryStreamExt;
use mongodb::bson::raw::cstr;
use mongodb::bson::{RawArrayBuf, RawDocument, RawDocumentBuf, rawdoc};
use mongodb::raw_batch_cursor::{RawBatch, RawBatchCursor};

use super::catalog;
use super::document::Id;
use super::endpoint::Endpoint;
use super::error::{Error, Result};
use super::scope::Namespace;

/// The intended size of a batch. With documents far above the average, a server returns up to 16 MiB.
const BATCH_BYTES: u64 = 2 << 20;
const MAX_BATCH_DOCUMENTS: u64 = 4_000;
const MAX_LOOKUP_IDS: usize = 1_000;
const MAX_LOOKUP_BYTES: usize = 16 << 20;

pub enum Order {
    /// By `_id`. A lost cursor continues after the last document.
    Id { after: Option<Id> },
    /// As stored. This order has no position that is valid on another member, so a lost cursor starts again.
    Natural,
}

pub struct Scan<'a> {
    endpoint: &'a Endpoint<'a>,
    namespace: &'a Namespace,
    order: Order,
    batch_size: u32,
    cursor: Option<RawBatchCursor>,
}

impl<'a> Scan<'a> {
    pub async fn new(endpoint: &'a Endpoint<'a>, namespace: &'a Namespace, order: Order) -> Result<Self> {
        let size = catalog::size(endpoint, namespace).await?;
        let average = size.bytes / size.documents.max(1);
        let batch_size = (BATCH_BYTES / average.max(1)).clamp(1, MAX_BATCH_DOCUMENTS) as u32;
        Ok(Scan { endpoint, namespace, order, batch_size, cursor: None })
    }

    /// The next batch, which may be empty.
    pub async fn next(&mut self) -> Result<Option<RawBatch>> {
        let endpoint = self.endpoint;
        endpoint.retry(async || self.try_next().await).await
    }

    async fn try_next(&mut self) -> Result<Option<RawBatch>> {
        // After an error, the cursor may have skipped a batch, so it is put back only on success.
        let mut cursor = match self.cursor.take() {
            Some(cursor) => cursor,
            None => self.open().await?,
        };
        let batch = cursor.try_next().await?;
        self.cursor = Some(cursor);

        if let (Order::Id { after }, Some(batch)) = (&mut self.order, &batch)
            && let Some(last) = documents(batch)?.last()
        {
            *after = Some(Id::of(last)?);
        }
        Ok(batch)
    }

    async fn open(&self) -> Result<RawBatchCursor> {
        let mut command = find(self.endpoint, self.namespace, self.batch_size as usize);
        if let Order::Id { after } = &self.order {
            command.append(cstr!("sort"), rawdoc! { "_id": 1 });
            if let Some(id) = after {
                // The query operator `$gt` would skip the ids of all other types.
                command.append(cstr!("filter"), rawdoc! { "$expr": { "$gt": ["$_id", { "$literal": id.value() }] } });
            }
        }

        let db = self.endpoint.client.database(&self.namespace.db);
        Ok(db.run_raw_cursor_command(command).batch_size(self.batch_size).batch().await?)
    }
}

fn find(endpoint: &Endpoint<'_>, namespace: &Namespace, batch_size: usize) -> RawDocumentBuf {
    rawdoc! { "find": namespace.name.as_str(), "batchSize": batch_size as i64, "readConcern": endpoint.read_concern() }
}

pub fn documents(batch: &RawBatch) -> Result<Vec<&RawDocument>> {
    let values = batch.doc_slices()?.into_iter();
    values.map(|value| value?.as_document().ok_or_else(|| Error::new("a result is not a document"))).collect()
}

pub fn total_bytes(documents: &[&RawDocument]) -> usize {
    documents.iter().map(|document| document.as_bytes().len()).sum()
}

/// The current documents of as many leading ids as fit the limits, and at least of one. The ids must be distinct.
pub async fn lookup(endpoint: &Endpoint<'_>, namespace: &Namespace, ids: &[Id]) -> Result<Vec<Option<RawDocumentBuf>>> {
    debug_assert!(!ids.is_empty());
    let db = endpoint.client.database(&namespace.db);
    let mut ids = &ids[..ids.len().min(MAX_LOOKUP_IDS)];
    let attempt = async || {
        'request: loop {
            let values: RawArrayBuf = ids.iter().map(Id::value).collect();
            let mut command = find(endpoint, namespace, ids.len() + 1);
            command.append(cstr!("filter"), rawdoc! { "_id": { "$in": values } });
            let mut cursor = db.run_raw_cursor_command(command).batch().await?;

            let mut found = HashMap::new();
            let mut bytes = 0;
            while let Some(batch) = cursor.try_next().await? {
                for document in documents(&batch)? {
                    bytes += document.as_bytes().len();
                    if bytes > MAX_LOOKUP_BYTES && !found.is_empty() {
                        ids = &ids[..found.len()];
                        continue 'request;
                    }
                    if found.insert(Id::of(document)?, document.to_owned()).is_some() && endpoint.is_sharded {
                        return Err(Error::new(format!("{namespace} has {} on several shards", Id::of(document)?)));
                    }
                }
            }
            return Ok(ids.iter().map(|id| found.remove(id)).collect());
        }
    };
    endpoint.retry(attempt).await
}
