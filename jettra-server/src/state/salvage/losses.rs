//! Finds the collections that a salvage has not recovered exactly, and names their lost documents.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use serde::Serialize;

use super::sources::Sources;
use crate::document::extended::id::for_report;
use crate::state::machine::State;
use crate::state::model::{Change, Changed, EntrySpans, Halt};
use crate::storage::keys::{self, CollectionId};

/// Ids that are listed per collection.
const MAX_IDS: usize = 100_000;

/// How a salvaged document differs from the original.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Defect {
    /// No version is readable.
    Missing,
    /// Only an earlier version is readable.
    Outdated,
    /// The document had been deleted.
    Undeleted,
}

/// A collection that differs from its digest, or whose digest is unreadable too.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Loss {
    /// `database/collection`.
    pub collection: String,
    /// The number of documents at the checkpoint, if known.
    pub expected: Option<u64>,
    pub salvaged: u64,
    /// Pairs of ids between which a block is unreadable. `None` is the start or the end of the collection.
    pub id_ranges: Vec<[Option<String>; 2]>,
    /// The affected documents that an index or the change log names.
    pub documents: BTreeMap<String, Defect>,
    /// Later versions that follow from the log, but whose writes may have been rejected or had another result.
    #[serde(skip)]
    pub unconfirmed: Vec<Bytes>,
}

impl Loss {
    fn set(&mut self, id: &str, defect: Option<Defect>) {
        let id = for_report(id, None).into_owned();
        match defect.filter(|_| self.documents.len() < MAX_IDS) {
            Some(defect) => self.documents.insert(id, defect),
            None => self.documents.remove(&id),
        };
    }
}

/// Compares the salvaged `state` with the digests in `sources`.
pub(super) fn find(sources: &Sources, state: &State) -> Result<BTreeMap<CollectionId, Loss>, Halt> {
    let (view, remains, mut losses) = (state.view(), &sources.base.remains, BTreeMap::new());
    for collection in view.core.catalog.collection_ids() {
        let (prefix, salvaged) = (keys::current_prefix(collection), view.stats.get(collection));
        if sources.is_complete(collection, salvaged)? {
            continue;
        }
        let id = |bound: &Bound<Vec<u8>>| match bound {
            Bound::Included(key) | Bound::Excluded(key) if key.starts_with(&prefix) => {
                Some(for_report(&String::from_utf8_lossy(&key[prefix.len()..]), None).into_owned())
            }
            _ => None,
        };
        let mut loss = Loss {
            collection: state.collection_name(collection),
            expected: sources.recorded_stats(collection)?.map(|recorded| recorded.count),
            salvaged: salvaged.count,
            id_ranges: remains.gaps(&prefix).map(|(from, to)| [id(from), id(to)]).collect(),
            documents: BTreeMap::new(),
            unconfirmed: Vec::new(),
        };
        for index in view.core.catalog.indexes(collection).iter().filter(|index| index.is_maintained()) {
            name_from_index(sources, collection, index.id, &mut loss)?;
        }
        if let Some(order) = view.core.catalog.insertion_order(collection) {
            name_from_index(sources, collection, order, &mut loss)?;
        }
        losses.insert(collection, loss);
    }
    name_from_changes(sources, &mut losses)?;
    Ok(losses)
}

fn name_from_index(
    sources: &Sources,
    collection: CollectionId,
    index: CollectionId,
    loss: &mut Loss,
) -> Result<(), Halt> {
    for record in sources.base.remains.scan(&keys::entry(index, &[], "")) {
        let (key, remnant) = record?;
        let lives = remnant.value.filter(|_| remnant.is_certain).and_then(|value| EntrySpans::decode(&value).ok());
        if let Some(id) = lives.filter(EntrySpans::is_alive).and_then(|lives| keys::entry_id(&key, lives.id_length))
            && sources.document(&keys::current(collection, id))?.is_none_or(|found| found.body().is_none())
        {
            loss.set(id, Some(Defect::Missing));
        }
    }
    Ok(())
}

/// The last readable change of each document decides.
fn name_from_changes(sources: &Sources, losses: &mut BTreeMap<CollectionId, Loss>) -> Result<(), Halt> {
    for record in sources.base.remains.scan(&[keys::CHANGES]) {
        let (key, remnant) = record?;
        let Some((collection, changes)) = remnant.value.and_then(|value| Changed::decode(&key, &value).ok()) else {
            continue;
        };
        let Some(loss) = losses.get_mut(&collection) else { continue };
        for Changed { position, change, .. } in changes {
            let (Change::Saved { id } | Change::Deleted { id } | Change::Expired { id }) = &change else { continue };
            let found = sources.document(&keys::current(collection, id))?;
            let is_live = found.as_ref().is_some_and(|found| found.body().is_some());
            let defect = match (matches!(change, Change::Saved { .. }), is_live) {
                (true, false) => Some(Defect::Missing),
                (true, true) => Some(Defect::Outdated),
                (false, true) => Some(Defect::Undeleted),
                (false, false) => None,
            };
            if found.is_none_or(|found| found.rev < position.rev) {
                loss.set(id, defect);
            }
        }
    }
    Ok(())
}
