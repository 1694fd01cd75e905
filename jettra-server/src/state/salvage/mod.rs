//! Builds a consistent state from the readable records of corrupt replicas.
//!
//! - `sources`: chooses the best version of each document
//! - `from_log`, `logged_writes`: recover further versions from the log
//! - `losses`: compares the result with the recorded digests
//!
//! Documents come from any replica, and everything else from the checkpoint of one. Digests are computed again.
//! Indexes that the corruption may have affected are rebuilt, and affected documents lose their previous versions.

mod from_log;
mod logged_writes;
mod losses;
mod sources;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

pub use self::from_log::SalvagedLog;
pub use self::losses::Loss;
use self::sources::Sources;
use super::apply;
use super::machine::State;
use super::model::{
    Content, EntrySpans, Envelope, FEATURE_DOC, FeatureDoc, Halt, HistorySummary, META_APPLIED, META_FORMAT, MemberDoc,
    Meta, STATE_FORMAT, Stats, StoredOptions, system,
};
use super::stage::Stage;
use super::view::View;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, Remains, Store};

/// Fills the empty `store` from `replicas`, and returns its state and the collections with losses. `feature_level` applies if
/// the stored one is lost. `orphan` receives the documents of collections whose catalog record is lost. Blocks.
///
/// # Errors
/// I/O errors; nothing is readable.
pub fn salvage(
    replicas: Vec<Remains>,
    log: &SalvagedLog,
    store: Arc<Store>,
    feature_level: u64,
    mut orphan: impl FnMut(CollectionId, &[u8]) -> Result<(), Halt>,
) -> Result<(State, Vec<Loss>), Halt> {
    let mut sources = Sources::new(replicas, &log.replayable)?;
    let mut builder = Builder { sources: &sources, store: &store, stats: BTreeMap::new() };
    builder.copy_system(feature_level)?;
    let core = View::load(&store)?.core;
    let stats = builder.stats;

    let mut unconfirmed = from_log::recover(&mut sources, &core, log)?;
    let mut builder = Builder { sources: &sources, store: &store, stats };
    let collections = core.catalog.collection_ids();
    let has_catalog = builder.is_intact(system::CATALOG)?;
    sources.for_each_document(&[keys::CURRENT], |collection, id, version| match version.body() {
        _ if system::is_system(collection) => Ok(()),
        _ if collections.contains(&collection) => builder.add_document(collection, id, version),
        _ if core.policies.of(collection).dropped.is_some() => Ok(()),
        // A dropped collection that is no longer retained has no digest.
        Some(body) if !has_catalog && sources.recorded_stats(collection)? != Some(Stats::default()) => {
            orphan(collection, body)
        }
        _ => Ok(()),
    })?;
    builder.copy_history(&collections)?;
    let mut unindexed = Vec::new();
    for collection in collections {
        let indexes = core.catalog.indexes(collection);
        let ids = indexes.iter().filter(|index| index.is_maintained()).flat_map(|index| [Some(index.id), index.due]);
        let order = core.catalog.options(collection).and_then(StoredOptions::order);
        let ids: Vec<CollectionId> = ids.flatten().chain(order).collect();
        if has_catalog && builder.is_intact(collection)? && builder.has_entries(&ids)? {
            builder.copy_entries(&ids)?;
        } else {
            unindexed.push((collection, order.is_some()));
        }
    }
    builder.stats.iter().try_for_each(|(id, stats)| builder.put(&keys::stats(*id), stats.encode()))?;
    let state = State::open(store)?;
    let losses = losses::find(&sources, &state)?.into_iter();
    let losses =
        losses.map(|(id, loss)| Loss { unconfirmed: unconfirmed.remove(&id).unwrap_or_default(), ..loss }).collect();
    for (collection, has_order) in unindexed {
        state.reindex(collection)?;
        if has_order {
            state.restore_order(&sources, collection)?;
        }
    }
    Ok((state, losses))
}

/// The last log index that a replica has applied, and its readable member documents. Blocks.
///
/// # Errors
/// I/O errors.
pub fn members_in(replica: &Remains) -> Result<(u64, Vec<MemberDoc>), Halt> {
    let meta = replica.get(&keys::meta(META_APPLIED))?.value.as_ref().and_then(Meta::decode);

    let mut members = Vec::new();
    for record in replica.scan(&keys::current_prefix(system::CLUSTERNODES)) {
        let version = record?.1.value.and_then(|value| Envelope::decode_owned(value).ok());
        members.extend(version.and_then(|version| serde_json::from_slice::<MemberDoc>(version.body()?).ok()));
    }
    Ok((meta.and_then(|meta| meta.index).unwrap_or(0), members))
}

/// Writes the records of the new store, and adds up their digests.
struct Builder<'a> {
    sources: &'a Sources,
    store: &'a Store,
    stats: BTreeMap<CollectionId, Stats>,
}

impl Builder<'_> {
    fn put(&self, key: &[u8], value: Bytes) -> Result<(), Halt> {
        let mut batch = Batch::default();
        batch.put(key, value);
        Ok(self.store.apply(batch)?)
    }

    /// Whether the documents that were added to a collection are those of the checkpoint.
    fn is_intact(&self, collection: CollectionId) -> Result<bool, Halt> {
        self.sources.is_complete(collection, self.stats.get(&collection).copied().unwrap_or_default())
    }

    fn copy_system(&mut self, level: u64) -> Result<(), Halt> {
        let sources = self.sources;
        self.put(&keys::meta(META_FORMAT), Bytes::from_static(STATE_FORMAT))?;
        self.put(&keys::meta(META_APPLIED), sources.base.meta.encode())?;
        for collection in system::ALL {
            sources.for_each_document(&keys::current_prefix(collection), |_, id, version| match version.body() {
                Some(body) if collection == system::CATALOG && !has_parents(sources, body)? => Ok(()),
                _ => self.add_document(collection, id, version),
            })?;
        }
        if !self.is_intact(system::SETTINGS)?
            && self.store.get(&keys::current(system::SETTINGS, FEATURE_DOC))?.is_none()
        {
            let body = serde_json::to_vec(&FeatureDoc { id: FEATURE_DOC.to_owned(), level });
            let content = Content::Live(body.map_err(|e| Halt::Misuse { what: e.to_string() })?.into());
            let (rev, time_ms) = (sources.base.rev(), sources.base.meta.time_ms);
            self.add_document(
                system::SETTINGS,
                FEATURE_DOC,
                Envelope { rev, time_ms, created: rev, ordinal: 0, kept: HistorySummary::default(), content },
            )?;
        }
        Ok(())
    }

    fn add_document(&mut self, collection: CollectionId, id: &str, mut version: Envelope) -> Result<(), Halt> {
        if !self.has_history(collection, id)? {
            version.kept = HistorySummary::default();
        }
        if let Some(body) = version.body() {
            self.stats.entry(collection).or_default().add(id, version.rev, body);
        }
        self.put(&keys::current(collection, id), version.encode())
    }

    /// Whether all versions of a document are readable. Versions depend on each other, so they are copied all or not at all.
    fn has_history(&self, collection: CollectionId, id: &str) -> Result<bool, Halt> {
        let (remains, key) = (&self.sources.base.remains, keys::history(collection, id, 0));
        Ok(remains.is_intact(&key[..key.len() - 8]) && remains.get(&keys::current(collection, id))?.is_certain)
    }

    /// Copies previous versions, the change log and the notes of pending deletions.
    fn copy_history(&self, collections: &BTreeSet<CollectionId>) -> Result<(), Halt> {
        for space in [keys::HISTORY, keys::CHANGES, keys::GARBAGE, keys::EXPIRY] {
            for record in self.sources.base.remains.scan(&[space]) {
                let (key, remnant) = record?;
                let is_usable = match (space, keys::history_parts(&key)) {
                    (keys::HISTORY, Some((collection, id, _))) => {
                        collections.contains(&collection) && self.has_history(collection, id)?
                    }
                    // A change is never rewritten, and transactions in the log are validated against it.
                    (keys::CHANGES, _) => true,
                    _ => space != keys::HISTORY && remnant.is_certain,
                };
                if let Some(value) = remnant.value.filter(|_| is_usable) {
                    self.put(&key, value)?;
                }
            }
        }
        Ok(())
    }

    /// Whether the readable entries of each of `indexes` match its digest.
    fn has_entries(&self, indexes: &[CollectionId]) -> Result<bool, Halt> {
        for index in indexes {
            if self.sources.recorded_stats(*index)? != Some(self.for_each_entry(*index, |_, _| Ok(()))?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn copy_entries(&mut self, indexes: &[CollectionId]) -> Result<(), Halt> {
        for index in indexes {
            let stats = self.for_each_entry(*index, |key, value| self.put(key, value))?;
            self.stats.extend((stats.count > 0).then_some((*index, stats)));
        }
        Ok(())
    }

    /// Visits the live entries of an index, and returns their digest.
    fn for_each_entry(
        &self,
        index: CollectionId,
        visit: impl Fn(&[u8], Bytes) -> Result<(), Halt>,
    ) -> Result<Stats, Halt> {
        let mut stats = Stats::default();
        for record in self.sources.base.remains.scan(&keys::entry(index, &[], "")) {
            let (key, remnant) = record?;
            if let Some(value) =
                remnant.value.filter(|value| EntrySpans::decode(value).is_ok_and(|lives| lives.is_alive()))
            {
                stats.add("", 0, &key[keys::ENTRY_KEY..]);
                visit(&key, value)?;
            }
        }
        Ok(stats)
    }
}

/// Whether the collection and the database to which a catalog document belongs are readable.
fn has_parents(sources: &Sources, body: &[u8]) -> Result<bool, Halt> {
    let mut document: serde_json::Value = system::parse(body, "a document of the catalog")?;
    for field in ["collection", "database"] {
        let Some(id) = document[field].as_str() else { continue };
        let Some(parent) = sources.document(&keys::current(system::CATALOG, id))?.and_then(Envelope::into_body) else {
            return Ok(false);
        };
        document = system::parse(&parent, "a document of the catalog")?;
    }
    Ok(true)
}

impl State {
    /// Builds the indexes of a collection that has no entries.
    fn reindex(&self, collection: CollectionId) -> Result<(), Halt> {
        for index in self.view().core.catalog.indexes(collection).iter().filter(|index| index.is_maintained()) {
            self.amend_last_entry(|stage| apply::salvage::restart_build(stage, index))?;
            while self.amend_last_entry(|stage| apply::salvage::advance_build(stage, index))? {}
        }
        Ok(())
    }

    /// Builds the insertion order of a collection.
    fn restore_order(&self, sources: &Sources, collection: CollectionId) -> Result<(), Halt> {
        let append = |id: &str| self.amend_last_entry(|stage| apply::salvage::append(stage, collection, id));
        let documents = keys::current_prefix(collection);
        if self.view().core.catalog.insertion_order(collection).is_some() {
            return sources.for_each_document(&documents, |_, id, _| append(id));
        }

        // A capped collection numbers its documents as they arrive.
        let mut order = BTreeSet::new();
        sources.for_each_document(&documents, |_, id, version| {
            order.extend(version.body().map(|_| (version.position(), id.to_owned())));
            Ok(())
        })?;
        order.iter().try_for_each(|(_, id)| append(id))
    }

    /// Ends a salvage after the log was replayed. The history may have holes, so change streams and restores start here.
    ///
    /// # Errors
    /// I/O errors; the result is inconsistent.
    pub(crate) fn finish_salvage(&self) -> Result<(), Halt> {
        self.amend_last_entry(|stage| {
            stage.meta.changes_floor = stage.rev + 1;
            apply::salvage::clear_window(stage)
        })?;
        self.verify().map(drop)
    }

    /// Writes at the revision that was applied last, so that the log still continues the state.
    fn amend_last_entry<T>(&self, write: impl FnOnce(&mut Stage<'_>) -> Result<T, Halt>) -> Result<T, Halt> {
        self.staged(|stage| {
            let (index, position) = (stage.meta.index.take().unwrap_or(0), stage.meta.position.clone());
            stage.begin(index, &position)?;
            let result = write(stage)?;
            stage.commit();
            Ok(result)
        })
    }
}
