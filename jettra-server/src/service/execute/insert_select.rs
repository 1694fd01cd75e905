//! `INSERT … SELECT`: a query at one revision, and then one atomic batch.
//!
//! Outside a transaction the rows are not validated again, as under PostgreSQL's default isolation level. A retry may
//! therefore compute other rows than the attempt that was applied, or fail to compute any. It gets the first result.

use bytes::Bytes;

use crate::dialect::{InsertSelect, Returning};
use crate::document::{Collate, CollectionName, DatabaseName, Document, DocumentId, ValueModel};
use crate::error::{Error, Result};
use crate::query::exec;
use crate::service::activity::subject::Subject;
use crate::service::context::Context;
use crate::service::documents::{self, Written};
use crate::service::query::view::{self, Scope, View};
use crate::service::shared::Service;
use crate::service::updates::update_writes;
use crate::service::{access, frame};
use crate::state::{Action, CLUSTERNODES, Condition, Write};
use crate::sys::environment::Environment;

/// A statement with its destination.
struct Insertion {
    statement: InsertSelect,
    returning: Option<Returning>,
    db: DatabaseName,
    model: ValueModel,
    /// The limit for all documents together, which is that of a bulk request.
    max_bytes: usize,
}

#[derive(Default)]
struct Batch {
    writes: Vec<Write>,
    /// The rows of `RETURNING`.
    rows: Vec<Bytes>,
}

/// Returns the result of the write, and the rows if there is a `returning`.
pub(super) async fn run(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    model: ValueModel,
    statement: InsertSelect,
    returning: Option<Returning>,
) -> Result<(Written, Option<Vec<Bytes>>)> {
    let permission = if statement.is_replacing { access::WRITE } else { access::INSERT };
    access::check_change(&context.principal, permission, &db, &statement.collection)?;
    access::check_read(&context.principal, &db)?;

    let has_returning = returning.is_some();
    let insertion = Insertion { statement, returning, db, model, max_bytes: service.config.max_body_bytes };
    let batch = read(service, context, insertion).await;

    // The read has waited for all earlier writes. Under the same key, an empty batch gets the stored result.
    let Batch { writes, rows } = if frame::was_applied(service, context).await? { Batch::default() } else { batch? };

    // An empty batch is written too, so that a retry cannot insert rows that have appeared since.
    let context = context.renewed(service);
    let written = documents::write_batch(service, &context, writes).await?;

    if has_returning && written.is_replayed && !written.results.is_empty() {
        return Err(rows_not_stored(written.results.len() as u64));
    }
    let rows = if written.is_replayed { Vec::new() } else { rows };
    Ok((written, has_returning.then_some(rows)))
}

/// The error for the retry of a write with `RETURNING` that has affected `count` documents.
pub(super) fn rows_not_stored(count: u64) -> Error {
    let message =
        "an earlier attempt of this request was applied, and its RETURNING rows were not stored: read the documents";
    Error::conflict(message).with("applied", true).with("count", count)
}

async fn read(service: &Service, context: &Context, insertion: Insertion) -> Result<Batch> {
    let context = context.for_copying();
    // A query may read any collection, and this is the only one with an overlay.
    let scope = Scope::parsed_in(insertion.model, (insertion.db.clone(), CollectionName::parse(CLUSTERNODES)?));
    let subject = Subject::Select(insertion.statement.select.clone());

    let environment = service.environment().clone();
    let batch = view::compute(service, &context, scope, subject, move |view, _| insertion.batch(view, &environment));
    Ok(batch.await?.value)
}

impl Insertion {
    fn batch(mut self, view: &View, environment: &Environment) -> Result<Batch> {
        let executor = &view.executor;
        let col = &self.statement.collection;
        let condition = (!self.statement.is_replacing).then_some(Condition::Absent);
        if let Some(returning) = &mut self.returning {
            returning.collate(&executor.default_collation(col.as_str()));
        }

        let fresh_id = |model| DocumentId::generate(model, environment);
        let mut batch = Batch::default();
        let mut bytes = 0;
        for row in exec::run(self.statement.select.plan(executor)?, executor)? {
            update_writes::check_count(batch.writes.len() + 1)?;
            let json = self.statement.document(row?, self.model);
            bytes += json.len();
            self.check_size(bytes)?;
            executor.budget.take(json.len(), "the documents of INSERT")?;

            let document = Document::parse(&json, self.max_bytes, self.model)?.with_own_id(fresh_id)?;
            if let Some(returning) = &self.returning {
                batch.rows.push(returning.row(&document.json, &executor.budget)?);
            }
            batch.writes.push(Write {
                db: self.db.clone(),
                col: col.clone(),
                action: Action::Save(document),
                condition,
            });
        }
        Ok(batch)
    }

    fn check_size(&self, bytes: usize) -> Result<()> {
        let limit = self.max_bytes;
        if bytes <= limit {
            return Ok(());
        }
        let message = format!(
            "the statement inserts more than {limit} bytes, the limit of one atomic write: split it, for example by ranges of _id"
        );
        Err(Error::too_large(message).with("limit", limit as u64))
    }
}
