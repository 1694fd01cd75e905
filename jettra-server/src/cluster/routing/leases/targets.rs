//! Predicts which leased documents a `modify` will leave alone, although only `apply` determines its target.

use std::collections::BTreeSet;

use crate::document::budget::steps::StepBudget;
use crate::document::filter::MeteredFilter;
use crate::state::{Modify, State};
use crate::sys::environment::Blocking;

/// The leased documents that are tested for one command. It waits for the leases on any further ones.
pub(super) const MAX_TESTED: usize = 64;

/// The documents among `leased` that do not match the command's filter now. A wrong prediction costs a holder a retry.
pub(super) async fn unaffected(
    state: State,
    modify: &Modify,
    mut leased: BTreeSet<String>,
    blocking: &Blocking,
) -> BTreeSet<String> {
    if leased.is_empty() {
        return leased;
    }

    let modify = modify.clone();
    let test = blocking.spawn(move || {
        let level = state.feature_level();
        let budget = StepBudget::at_level(level);
        let environment = modify.extension.map(|extension| extension.environment).unwrap_or_default();
        let filter = MeteredFilter::parse(&modify.filter, &environment, level, modify.model, &budget).ok()?;
        let collection = state.collection_at(&modify.db, modify.col.as_str(), &state.pin());

        leased.retain(|id| match collection.document_with_rev(id) {
            Ok(Some((_, body))) => filter.matches(&body, &budget).is_ok_and(|matches| !matches),
            Ok(None) => modify.upsert_id.is_none(),
            Err(_) => false,
        });
        Some(leased)
    });
    test.await.ok().flatten().unwrap_or_default()
}
