//! Recovers unreadable documents from the log entries that precede the checkpoint.
//!
//! Those entries cannot be applied again, because the state before them is gone, and the log does not say which of them
//! were rejected. Their writes are therefore repeated document by document, and a result needs one of two proofs:
//!
//! - The change log confirms a write that does not depend on the previous version.
//! - With all results, the collection matches its digest.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::logged_writes::{Address, LoggedWrites};
use super::sources::{Recovered, Sources};
use crate::document::ValueModel;
use crate::state::command::Command;
use crate::state::model::{
    Change, ClockReading, Content, EntrySpans, Envelope, Halt, HistorySummary, InsertPosition, Stats, StoredOptions,
    created_revision, system,
};
use crate::state::view::Core;
use crate::storage::keys::{self, CollectionId};

/// The readable parts of the replicas' logs.
#[derive(Default)]
pub struct SalvagedLog {
    /// The encoded commands by log index, including purged ones whose file still exists.
    pub commands: BTreeMap<u64, Bytes>,
    /// The indexes of the entries that can be applied to the salvaged state.
    pub replayable: std::ops::Range<u64>,
}

/// The results for one collection.
#[derive(Default)]
struct Candidates {
    latest: Recovered,
    /// The last versions that the change log confirms.
    confirmed: Recovered,
}

/// Adds the proven versions to `sources`, and returns the documents that have no proof.
pub(super) fn recover(
    sources: &mut Sources,
    core: &Core,
    log: &SalvagedLog,
) -> Result<BTreeMap<CollectionId, Vec<Bytes>>, Halt> {
    let mut replay = Replay { sources, core, collections: BTreeMap::new(), time_ms: 0 };
    for collection in core.catalog.collection_ids().into_iter().filter(|id| !system::is_system(*id)) {
        if !sources.base.remains.is_intact(&keys::current_prefix(collection)) && !is_complete(sources, collection)? {
            replay.collections.insert(collection, Candidates::default());
        }
    }
    if !replay.collections.is_empty() {
        for (index, command) in log.commands.range(..=sources.base.index()) {
            replay.repeat(sources.base.meta.base + index, command)?;
        }
    }

    let mut unconfirmed = BTreeMap::<_, Vec<_>>::new();
    let collections = replay.collections;
    for (collection, mut candidates) in collections {
        if let Some(order) = core.catalog.insertion_order(collection) {
            adopt_positions(sources, collection, order, &mut candidates)?;
        }

        let Candidates { latest, mut confirmed } = candidates;
        sources.recovered.extend(latest.clone());
        if is_complete(sources, collection)? {
            continue;
        }

        for (key, version) in latest {
            let fallback = confirmed.remove(&key);
            if fallback.as_ref() != Some(&version) {
                unconfirmed.entry(collection).or_default().extend(version.and_then(Envelope::into_body));
            }
            match fallback {
                Some(version) => sources.recovered.insert(key, version),
                None => sources.recovered.remove(&key),
            };
        }
    }
    Ok(unconfirmed)
}

/// Takes the positions of recovered documents from the readable entries of `order`. The log only approximates them, and
/// index entries that are kept must agree with their documents.
fn adopt_positions(
    sources: &Sources,
    collection: CollectionId,
    order: CollectionId,
    candidates: &mut Candidates,
) -> Result<(), Halt> {
    for record in sources.base.remains.scan(&keys::entry(order, &[], "")) {
        let (entry, remnant) = record?;
        let is_live = remnant.value.is_some_and(|value| EntrySpans::decode(&value).is_ok_and(|lives| lives.is_alive()));
        let Some((position, id)) = InsertPosition::split_first(&entry[keys::ENTRY_KEY..]).filter(|_| is_live) else {
            continue;
        };

        let key = keys::current(collection, &String::from_utf8_lossy(id));
        for versions in [&mut candidates.latest, &mut candidates.confirmed] {
            if let Some(Some(version)) = versions.get_mut(&key)
                && position.created() <= version.rev
            {
                version.created = position.created();
                version.ordinal = position.ordinal();
            }
        }
    }
    Ok(())
}

fn is_complete(sources: &Sources, collection: CollectionId) -> Result<bool, Halt> {
    let sum: Stats = sources.sums(&keys::current_prefix(collection))?.remove(&collection).unwrap_or_default();
    sources.is_complete(collection, sum)
}

struct Replay<'a> {
    sources: &'a Sources,
    core: &'a Core,
    /// The collections with losses.
    collections: BTreeMap<CollectionId, Candidates>,
    /// Cluster time at the current entry.
    time_ms: u64,
}

/// A document that an entry may have written.
struct Target {
    collection: CollectionId,
    address: Address,
    evidence: Evidence,
}

/// The change log's record of a write.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    Saved,
    Deleted,
    /// The record is unreadable or no longer retained.
    Unknown,
}

impl Replay<'_> {
    /// Repeats the writes of one entry to unreadable documents.
    fn repeat(&mut self, rev: u64, command: &Bytes) -> Result<(), Halt> {
        let Ok((command, head)) = Command::decode(command) else { return Ok(()) };
        self.time_ms = self.time_ms.max(head.time_ms.unwrap_or(0));
        let level = self.core.feature_level;
        let clock = ClockReading { cluster_ms: self.time_ms, clock_ms: head.time_ms.unwrap_or(self.time_ms) };
        let writes = LoggedWrites::new(command.op, rev, clock.present_ms_at(level), level);

        let mut ordinals = BTreeMap::<CollectionId, u32>::new();
        for Target { collection, address, evidence } in self.targets(rev, &writes)? {
            let Some(candidates) = self.collections.get_mut(&collection) else { continue };
            let key = keys::current(collection, &address.id);
            let old = match candidates.latest.get(&key) {
                Some(version) => version.clone(),
                None => self.sources.document(&key)?,
            };

            let has_order = self.core.catalog.options(collection).and_then(StoredOptions::order).is_some();
            let ordinal = *ordinals.entry(collection).and_modify(|next| *next += u32::from(has_order)).or_default();
            if old.as_ref().is_some_and(|old| old.rev >= rev) || self.sources.certain_until(&key)? >= rev {
                continue;
            }

            let old = old.filter(|old| old.body().is_some());
            let body = match evidence {
                Evidence::Deleted => Some(None),
                Evidence::Unknown if !writes.passes_condition(&address, old.as_ref()) => None,
                _ => writes.result(
                    &address,
                    old.as_ref(),
                    self.core.catalog.model(&address.db).unwrap_or(ValueModel::Json),
                ),
            };
            let Some(body) = body else { continue };

            let (created, ordinal) = old.map_or((rev, ordinal), |old| (old.created, old.ordinal));
            let version = body.map(|body| {
                let content = Content::Live(body);
                Envelope { rev, time_ms: self.time_ms, created, ordinal, kept: HistorySummary::default(), content }
            });
            if evidence == Evidence::Deleted || evidence == Evidence::Saved && writes.replaces(&address) {
                candidates.confirmed.insert(key.clone(), version.clone());
            }
            candidates.latest.insert(key, version);
        }
        Ok(())
    }

    /// The documents that the change log names for `rev`, each with its last change; or else those of the command.
    fn targets(&self, rev: u64, writes: &LoggedWrites) -> Result<Vec<Target>, Halt> {
        let Some(changes) = self.sources.changes_at(rev)? else {
            let target = |address: Address| {
                let collection = self.core.catalog.collection(&address.db, &address.col)?;
                (created_revision(collection.0) <= rev).then_some(Target {
                    collection,
                    address,
                    evidence: Evidence::Unknown,
                })
            };
            return Ok(writes.addresses().filter_map(target).collect());
        };

        let mut targets = Vec::new();
        let mut seen = BTreeSet::new();
        for (collection, changed) in changes.into_iter().rev() {
            let (id, evidence) = match changed.change {
                Change::Saved { id } => (id, Evidence::Saved),
                Change::Deleted { id } | Change::Expired { id } => (id, Evidence::Deleted),
                Change::Erased | Change::Defined | Change::Dropped | Change::Renamed { .. } => continue,
            };
            if seen.insert((collection, id.clone())) {
                targets.push(Target {
                    collection,
                    address: Address { db: changed.db, col: changed.col, id },
                    evidence,
                });
            }
        }
        targets.reverse();
        Ok(targets)
    }
}
