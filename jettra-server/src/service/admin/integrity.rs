//! Scrubs one collection on request.

use std::sync::Arc;

use crate::error::{Error, Result};
use crate::query::Budget;
use crate::service::access;
use crate::service::activity::subject::Subject;
use crate::service::context::{Context, Namespace};
use crate::service::query::view::{self, Scope};
use crate::service::shared::{Service, internal};
use crate::state::{CollectionId, Halt, SCRUB_STEP, Scrub, Scrubbed};

/// The result of a check of this node's copy.
pub struct IntegrityReport {
    pub documents: u64,
    /// The name and the number of entries of each ready secondary index.
    pub indexes: Vec<(String, u64)>,
    /// The first corruption that was found.
    pub corruption: Option<String>,
}

/// Checks the documents and indexes of a collection while writes continue. Corruption starts a repair of this node,
/// as it does in the periodic scrub.
///
/// # Errors
/// `not_found` if the collection does not exist, and the errors of a query.
pub async fn check(service: &Service, context: &Context, (db, col): Namespace) -> Result<IntegrityReport> {
    access::check_schema_change(&context.principal, &db, &col)?;
    let consensus = service.cluster.consensus()?;
    let scope = Scope { is_full_scan: true, is_inspection: true, ..Scope::new((db.clone(), col.clone())) };
    let subject = Subject::Collection("validate", col.clone());

    let checking = view::compute(service, context, scope, subject, move |_, executor| {
        let state = consensus.state();
        state.check_stored(&db, &col)?;
        let id = state.primary_index(db.as_str(), col.as_str());
        let id = id.ok_or_else(|| Error::not_found(format!("database {db} has no collection {col}")))?;

        let failure = run(Scrub::of_collection(&state, CollectionId(id)), &executor.budget)?;
        if !Arc::ptr_eq(state.store(), consensus.state().store()) {
            return Err(Error::unavailable("a snapshot replaced this node's data during the check: try again"));
        }
        match &failure {
            Some(halt) if halt.is_damage() => consensus.store().fail(halt),
            Some(halt) => return Err(internal(halt)),
            None => {}
        }

        let mut indexes = state.indexes(&db, &col);
        indexes.retain(|(index, _)| {
            index.is_ready() && !index.definition.is_built_in() && index.definition.vector().is_none()
        });
        Ok(IntegrityReport {
            documents: state.count(&db, &col),
            indexes: indexes.into_iter().map(|(index, entries)| (index.definition.name.clone(), entries)).collect(),
            corruption: failure.map(|halt| halt.to_string()),
        })
    });
    Ok(checking.await?.value)
}

/// Runs a pass until it ends or fails. An error means that the request was canceled.
fn run(mut scrub: Scrub, budget: &Budget) -> Result<Option<Halt>> {
    loop {
        budget.check()?;
        match scrub.step(SCRUB_STEP) {
            Ok(Scrubbed::Pass) => return Ok(None),
            Ok(_) => {}
            Err(halt) => return Ok(Some(halt)),
        }
    }
}
