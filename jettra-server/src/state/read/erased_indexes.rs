//! Finds erased ids in the catalog, where an index build records its position and the documents at which it has failed.

use std::collections::BTreeSet;
use std::ops::Bound;

use crate::state::command::ErasureStep;
use crate::state::machine::State;
use crate::state::model::{CatalogDoc, ErasedIds, Halt, parse_id, system};
use crate::state::pins::Pin;
use crate::state::versions::Versions;
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};

/// The steps that remove the ids from the indexes of `collections`, and whether a build must first advance past one.
pub(super) fn index_steps(
    state: &State,
    collections: &[CollectionId],
    ids: &ErasedIds,
) -> Result<(Vec<ErasureStep>, bool), Halt> {
    let pin = state.pin_without_changes();
    let core = &pin.view().core;
    let mut steps = Vec::new();
    let mut is_building = false;

    for index in core.catalog.all_indexes().filter(|index| collections.contains(&index.collection)) {
        if !ids.is_named_by(&index.state, index.backfill.as_deref()) {
            continue;
        }
        if index.is_maintained() {
            is_building = true;
        } else {
            steps.push(ErasureStep::IndexFailure { collection: index.collection, index: index.id });
        }
    }

    // A released collection has no name any more, and nothing can restore its indexes.
    let mut others = core.stored_collections();
    others.retain(|id| !collections.contains(id));

    let end = keys::history_end(system::CATALOG);
    let mut after = keys::history_prefix(system::CATALOG);
    while let Some((key, _)) = state.store().first(Bound::Excluded(&after), Bound::Excluded(&end), Order::Ascending)? {
        let broken = || Halt::damage("the key of a version of the catalog is invalid");
        let (_, id, _) = keys::history_parts(&key).ok_or_else(broken)?;
        if let Some(oldest) = oldest_clean_version(state, &pin, id, &others, ids)? {
            steps.push(ErasureStep::IndexHistory { index: CollectionId(parse_id(id).ok_or_else(broken)?), oldest });
        }
        after = keys::history(system::CATALOG, id, 0);
    }
    Ok((steps, is_building))
}

/// The revision that replaced the newest version of a catalog document which names one of the ids, if there is one.
fn oldest_clean_version(
    state: &State,
    pin: &Pin,
    id: &str,
    others: &BTreeSet<CollectionId>,
    ids: &ErasedIds,
) -> Result<Option<u64>, Halt> {
    let versions = Versions::of(state.store(), system::CATALOG, id);
    let Some(mut successor) = versions.at(pin.rev())? else { return Ok(None) };

    for stored in versions.before(&successor, u64::MAX) {
        let stored = stored?;
        // The sweep is deleting these versions.
        if stored.base.is_some_and(|base| base != successor.rev) {
            break;
        }
        let version = stored.expand(Some(&successor))?;

        if let Some(body) = version.body() {
            let document: CatalogDoc = system::parse(body, "a document of the catalog")?;
            let CatalogDoc::Index { collection, progress, backfill, .. } = document else { break };
            if parse_id(&collection).is_some_and(|collection| others.contains(&CollectionId(collection))) {
                break;
            }
            if ids.is_named_by(&progress, backfill.as_deref()) {
                return Ok(Some(successor.rev));
            }
        }
        successor = version;
    }
    Ok(None)
}
