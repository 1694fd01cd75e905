//! Tailable cursors on capped collections.

use jettra_client::wire::ErrorCode;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::dialect::Find;
use crate::document::Collate;
use crate::error::{Error, Result};
use crate::mongo::batch::Batch;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::fields::Fields;
use crate::mongo::request::{Reply, Request};
use crate::mongo::tail_state::TailableCursor;
use crate::query::Budget;
use crate::query::logical::Scan;
use crate::service::Namespace;
use crate::service::budgets::work::MAX_INLINE_DOCUMENT_BYTES;
use crate::service::watch::tail::Tail;

pub fn is_requested(fields: &Fields<'_>) -> Result<bool> {
    if fields.is_set("awaitData")? && !fields.is_set("tailable")? {
        return Err(fail(Cause::FAILED_TO_PARSE, "awaitData requires tailable"));
    }
    fields.is_set("tailable")
}

pub async fn open(request: &Request<'_>, namespace: Namespace, find: Find, size: usize) -> Result<Reply> {
    if !find.scan.sort.is_natural() || !find.scan.sort.is_by_id() || request.fields.is_set("singleBatch")? {
        return Err(Error::bad_request(
            "a tailable cursor takes neither singleBatch nor a sort other than {$natural: 1}",
        ));
    }
    if find.scan.bounds.is_some() {
        return Err(Error::bad_request("a tailable cursor takes neither min nor max"));
    }

    let mut cursor = TailableCursor {
        tail: Tail::new(namespace.clone()),
        namespace,
        find,
        position: None,
        awaits_data: request.fields.is_set("awaitData")?,
    };
    let (mut batch, name) = (Batch::first(request.server), cursor.name());
    // As in MongoDB, a cursor on an empty or missing collection is closed at once.
    let stays_open = match cursor.fill(request, &mut batch, size, Instant::now()).await {
        Err(error) if error.code() == ErrorCode::NotFound => false,
        has_documents => has_documents?,
    };
    let random = &request.service.environment().random;
    let id = stays_open.then(|| request.server.tails.insert(&request.context, cursor, random)).transpose()?;
    batch.finish(&name, id, b"{}")
}

pub async fn more(request: &Request<'_>, (id, cursor): (i64, &Mutex<TailableCursor>), size: usize) -> Result<Reply> {
    let mut cursor = cursor.try_lock().map_err(|_| Error::busy(format!("cursor {id} is in use by another request")))?;
    // A node without a leader would never see another document. The query reports that.
    if !request.server.has_leader() {
        cursor.tail.refresh();
    }

    let deadline = request.await_deadline()?;
    let stays_open = cursor.find.scan.limit != Some(0);
    let until = if cursor.awaits_data && stays_open { deadline } else { Instant::now() };
    let mut batch = Batch::next(request.server);
    let filled = cursor.fill(request, &mut batch, size, until).await;
    if filled.is_err() || !stays_open {
        request.server.tails.remove(&request.context.principal, id);
    }
    filled.and_then(|_| batch.finish(&cursor.name(), stays_open.then_some(id), b"{}"))
}

impl TailableCursor {
    pub(super) fn name(&self) -> String {
        format!("{}.{}", self.namespace.0, self.namespace.1)
    }

    /// Adds up to `size` documents to an empty batch. Returns whether the collection has any documents.
    async fn fill(&mut self, request: &Request<'_>, batch: &mut Batch, size: usize, until: Instant) -> Result<bool> {
        let Find { scan, fields, .. } = &mut self.find;
        loop {
            let wanted = size.min(scan.limit.unwrap_or(usize::MAX)).saturating_add(scan.offset);
            let next = Scan { offset: 0, limit: Some(wanted), ..scan.clone() };
            let found = self.tail.poll(request.service, &request.context, &next, self.position, until).await?;
            let default = request.service.cluster.state()?.collation(&self.namespace.0, self.namespace.1.as_str());
            let filter = scan.collated(&default).filter.clone();
            fields.collate(scan.collation.as_ref().unwrap_or(&default));
            for (position, document) in &found.documents {
                if scan.offset > 0 {
                    scan.offset -= 1;
                } else {
                    let is_short = fields.is_plain() && document.len() <= MAX_INLINE_DOCUMENT_BYTES;
                    let deadline = Instant::now() + request.service.config.request_timeout;
                    let project = |_: &Budget| fields.apply(document.clone(), &filter);
                    let row = request.service.evaluate_unless(is_short, deadline, project).await?;
                    if !batch.add(&row, scan.filter.model())? {
                        return Ok(true);
                    }
                    scan.limit = scan.limit.map(|limit| limit - 1);
                }
                self.position = Some(*position);
            }
            self.position = Some(found.through);
            if batch.rows() > 0 || found.documents.is_empty() {
                return Ok(!found.is_collection_empty);
            }
        }
    }
}
