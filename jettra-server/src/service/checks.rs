//! Runs the [checks](crate::dialect::checks) of the SQL writes that search no documents on this node: an `INSERT` of
//! values, `CREATE INDEX`, and a write by id, which `apply` evaluates. Other statements run their checks themselves.
//!
//! A statement that this node's copy agrees with passes without a barrier. Only a current copy can reject one.

use std::sync::Arc;

use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;
use tokio::time::Instant;

use super::access;
use super::budgets::inline::TIME_SLICE;
use super::context::Context;
use super::frame::{self, Barrier, Extent, Need, Writing};
use super::shared::Service;
use crate::cluster::Consistency;
use crate::dialect::Statement;
use crate::dialect::checks::Checks;
use crate::document::{CollectionName, DatabaseName, DocumentId, ValueModel};
use crate::error::{Error, Result};
use crate::query::Budget;
use crate::state::{Access, Modify};

struct LocalCheck<'a> {
    service: &'a Service,
    context: &'a Context,
    writing: Writing,
    db: &'a DatabaseName,
    col: &'a CollectionName,
    model: ValueModel,
    checks: &'a Checks,
    /// The documents that the write may select.
    ids: Vec<String>,
}

/// Checks a statement that adds documents or an index.
///
/// # Errors
/// `bad_request` with the findings; those of a read.
pub(super) async fn verify(
    service: &Service,
    context: &Context,
    (db, model): (&DatabaseName, ValueModel),
    statement: &Statement,
    checks: &Checks,
) -> Result<()> {
    let statement = if let Statement::Returning(write, _) = statement { &**write } else { statement };
    let (permission, col) = match statement {
        Statement::Insert { collection, .. } | Statement::Replace { collection, .. } => (access::INSERT, collection),
        Statement::CreateIndex { collection, .. } => (access::CHANGE_SCHEMA, collection),
        _ => return Ok(()),
    };
    // The statement itself reports a missing permission.
    let Ok(writing) = service.write(context, Need::Change(permission, db, col)) else { return Ok(()) };

    let check = LocalCheck { service, context, writing, db, col, model, checks, ids: Vec::new() };
    if !is_rejection(check.run().await)? {
        return Ok(());
    }
    if context.transaction.is_none() {
        writing.documents(service, context, Extent::Exempt, Barrier::Linearizable).boxed().await?;
    }

    // An earlier attempt may have changed the evidence, and a retry must get its result.
    if frame::was_applied(service, context).boxed().await? { Ok(()) } else { check.run().boxed().await }
}

/// Whether the checks may reject a command. If so, this node must evaluate its statement.
pub(super) async fn may_reject(
    service: &Service,
    context: &Context,
    writing: Writing,
    checks: &Checks,
    command: &Modify,
) -> Result<bool> {
    let mut ids = match &command.access {
        Access::Id(id) => vec![id.clone()],
        Access::EitherId(first, second) => vec![first.clone(), second.clone()],
        _ => return Ok(true),
    };
    // An invalid id matches no document.
    ids.retain(|id| DocumentId::parse(id).is_ok());

    let Modify { db, col, model, .. } = command;
    is_rejection(LocalCheck { service, context, writing, db, col, model: *model, checks, ids }.run().await)
}

fn is_rejection(result: Result<()>) -> Result<bool> {
    match result {
        Err(error) if error.code() == ErrorCode::BadRequest => Ok(true),
        other => other.map(|()| false),
    }
}

impl LocalCheck<'_> {
    async fn run(&self) -> Result<()> {
        let LocalCheck { service, context, writing, db, col, model, .. } = *self;
        let extent = Extent::Collection(db, col.as_str());
        let session = writing.enter(service, context, [extent]).await?;

        // This node may not have the collection yet, or a field's new type. A leader with a lease does not wait here.
        let needs_barrier = self.checks.is_harmed_by_mismatch() || !service.cluster.state()?.has_collection(db, col);
        if needs_barrier && session.is_none() {
            let barrier = service.cluster.ready_to_read(&context.call, Consistency::Lease, None);
            // A node that is far behind must still forward writes.
            tokio::time::timeout(service.brief_wait(context), barrier).boxed().await.ok();
        }

        let documents = writing.lookup(&service.cluster, extent)?;
        if let Some(actual) = documents.value_model(db).filter(|actual| *actual != model && session.is_none()) {
            return Err(actual.mismatch(db.as_str()));
        }
        let own = session.as_ref().map(|session| Arc::new(session.database(db.clone(), model)));

        // A registered pin would cost the writer. Without one a document may be missed, which only ends this attempt.
        if !documents.is_cold() && !documents.is_busy() {
            let unpinned = || Arc::new(documents.database(db.clone(), documents.approximate_pin(), model));
            let budget = Budget::inline(&service.query_memory, Instant::now() + TIME_SLICE);
            if self.checks.begin_with(&own.clone().unwrap_or_else(unpinned), &budget, &self.ids).is_ok() {
                return Ok(());
            }
        }

        let deadline = context.deadline.of_search(&context.call, &service.config);
        let budget = Budget::new(&service.query_memory, move || match Instant::now() > deadline {
            true => Err(Error::timeout(
                "the checks of the statement timed out; nothing was written: allow more time with timeout=",
            )),
            false => Ok(()),
        });
        let db = db.clone();
        let checks = self.checks.clone();
        let ids = self.ids.clone();
        let checked = service.blocking(move || {
            let database = own.unwrap_or_else(|| Arc::new(documents.database(db, documents.pin(), model)));
            checks.begin_with(&database, &budget, &ids).map(drop)
        });
        checked.boxed().await
    }
}
