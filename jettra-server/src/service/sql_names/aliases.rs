//! Decides whether names mean column aliases in another case.

use crate::dialect::diagnostics::{AliasCandidate, AliasDecisions};
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::Result;
use crate::service::activity::subject::Subject;
use crate::service::context::Context;
use crate::service::query::view::{self, Scope};
use crate::service::shared::Service;
use crate::state::CLUSTERNODES;

/// Searches for the fields with the permission, the consistency and the transaction of the statement.
pub async fn decide(
    service: &Service,
    context: &Context,
    db: &DatabaseName,
    model: ValueModel,
    candidates: Vec<AliasCandidate>,
) -> Result<AliasDecisions> {
    // A `SELECT` may read any collection, and this is the only one with an overlay.
    let namespace = (db.clone(), CollectionName::parse(CLUSTERNODES)?);
    let scope = Scope { is_full_scan: true, ..Scope::parsed_in(model, namespace) };

    let decided = view::compute(service, context, scope, Subject::Other("select"), move |view, executor| {
        let mut decisions = AliasDecisions::new();
        for candidate in candidates {
            let means_alias = candidate.means_alias(&view.database, &executor.budget)?;
            decisions.insert(candidate, means_alias);
        }
        Ok(decisions)
    });
    Ok(decided.await?.value)
}
