//! The catalog and the documents as they were at a moment in the recovery window.

use std::ops::Bound;
use std::sync::Arc;

use super::backup::Saved;
use super::documents::{Doc, DocScan, doc};
use crate::document::date::Moment;
use crate::document::extended::id::for_report;
use crate::document::{DatabaseName, DocumentId};
use crate::error::{Error, Result};
use crate::state::machine::State;
use crate::state::model::{
    ApplyError, Content, Envelope, Halt, HistorySummary, RestorePoint, VIEW_LEVEL_DOC, When, system,
};
use crate::state::pins::Pin;
use crate::state::versions::Versions;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Order, Scan};

/// The state at a past moment. It holds a pin, so retention cannot overtake a reader.
#[derive(Clone)]
pub struct AsOf {
    state: State,
    pin: Pin,
    when: When,
    /// Every write after `when` is later than this time.
    time_ms: u64,
}

impl State {
    /// The start of the recovery window; `None` until an old directory is upgraded.
    pub fn oldest_restorable(&self) -> Option<RestorePoint> {
        self.view().meta.window.as_ref().map(|window| window.floor)
    }

    /// The state at `when`. A time after the last write gives the newest state. Blocks.
    ///
    /// # Errors
    /// `bad_request` outside the recovery window, and `conflict` if the cluster has none.
    pub fn as_of(&self, when: When) -> Result<AsOf> {
        let pin = self.pin();
        let Some(window) = &pin.view().meta.window else {
            return Err(Error::conflict("the cluster has no recovery window yet: restore a backup"));
        };
        let RestorePoint { rev, time_ms } = window.floor;
        if window.floor.is_after(when) {
            let time = Moment::of_ms(time_ms as i64).map_or_else(String::new, |time| time.to_string());
            let cause = if self.is_window_limited_by_size() { ", which recoveryWindowBytes has shortened" } else { "" };
            return Err(Error::bad_request(format!(
                "at: that point is before the recovery window{cause}; the oldest restorable time is {time} \
                 (revision {rev}): choose a later point, or restore a backup"
            )));
        }
        let time_ms = match when {
            When::Rev(rev) if rev > pin.rev() => {
                return Err(Error::bad_request(format!("at: revision {rev} is after the newest one, {}", pin.rev())));
            }
            When::Rev(rev) => window.time_before(rev),
            When::Time(ms) => ms,
        };
        Ok(AsOf { state: self.clone(), pin, when, time_ms })
    }
}

impl AsOf {
    /// The databases, collections and indexes of that moment, under their names of then, in the order of their creation.
    /// Retention has no history, so each collection has its latest.
    pub fn catalog(&self) -> Result<Vec<Saved>> {
        let mut entries = self.documents(system::CATALOG)?.collect::<Result<Vec<_>>>()?;
        entries.sort_by(|a, b| a.id.as_str().cmp(b.id.as_str()));
        let mut catalog = Vec::with_capacity(entries.len());
        for Doc { id, rev, time_ms, body, .. } in entries {
            let entry = Envelope {
                rev,
                time_ms,
                created: rev,
                ordinal: 0,
                kept: HistorySummary::default(),
                content: Content::Live(body),
            };
            let saved = Saved::of(&keys::current(system::CATALOG, id.as_str()).into(), &entry.encode());
            catalog.extend(Some(saved.map_err(|halt| failed(halt.into()))?).filter(|saved| !saved.is_staging()));
        }
        let policies = &self.pin.view().core.policies;
        let retention = |collection| {
            let policy = policies.of(collection);
            Saved::Retention { collection, retention: policy.own, erased: policy.erased }
        };
        catalog.extend(policies.ids().into_iter().map(retention));
        catalog.extend(self.view_level().map_err(|halt| failed(halt.into()))?);
        Ok(catalog)
    }

    /// The [`Saved::ViewLevel`] of the cluster, which never changes.
    fn view_level(&self) -> std::result::Result<Option<Saved>, Halt> {
        let key = keys::current(system::SETTINGS, VIEW_LEVEL_DOC);
        let Some(record) = self.state.store().get(&key)? else { return Ok(None) };
        Saved::of(&key.into(), &record).map(Some)
    }

    /// The present name of the database with this id; `None` if it was dropped.
    pub fn current_database_name(&self, id: u64) -> Option<DatabaseName> {
        let mut databases = self.pin.view().core.catalog.databases();
        databases.find(|(_, database)| database.id == id).map(|(name, _)| name.clone())
    }

    /// Whether documents of a collection were erased after that moment.
    pub fn has_later_erasure(&self, collection: CollectionId) -> bool {
        let policy = self.pin.view().core.policies.of(collection);
        RestorePoint { rev: policy.erased, time_ms: policy.erased_ms }.is_after(self.when)
    }

    /// Why the documents of a collection cannot be restored, if that is known without reading them.
    pub fn obstacle(&self, collection: CollectionId) -> Option<&'static str> {
        let view = self.pin.view();
        if !view.core.stored_collections().contains(&collection) {
            return Some("it was dropped and its documents are no longer retained");
        }
        view.retention(collection).obstacle(self.when, self.time_ms)
    }

    /// The documents of a collection: first those that still exist, then those that were deleted since.
    ///
    /// # Errors
    /// `bad_request` if a purge or the collection's own retention has removed a version of that moment.
    pub fn documents(&self, collection: CollectionId) -> Result<impl Iterator<Item = Result<Doc>> + use<>> {
        if let Some(obstacle) = self.obstacle(collection) {
            return Err(self.unavailable(collection, obstacle));
        }
        let documents = self.clone().surviving(collection).chain(self.clone().deleted(collection));
        Ok(documents.filter_map(|found| found.map_err(failed).transpose()))
    }

    fn surviving(self, collection: CollectionId) -> impl Iterator<Item = Found> {
        let (store, all) = (Arc::clone(self.state.store()), (Bound::Unbounded, Bound::Unbounded));
        DocScan::new(store, Some(collection), all, Order::Ascending, self.pin.clone()).map(move |current| {
            let current = current?;
            if (RestorePoint { rev: current.rev, time_ms: current.time_ms }).is_after(self.when) {
                return self.rewind(collection, current.id.as_str(), false);
            }
            Ok(Some(current))
        })
    }

    /// Tombstones move during a scan, so deleted documents are found by their versions, which do not.
    fn deleted(self, collection: CollectionId) -> impl Iterator<Item = Found> {
        let (from, to) = (keys::history_prefix(collection), keys::history_end(collection));
        let scan =
            Scan::new(Arc::clone(self.state.store()), Bound::Included(from), Bound::Excluded(to), Order::Ascending);
        let mut previous = None;
        scan.map(move |pair| {
            let (key, _) = pair?;
            let (_, id, _) = keys::history_parts(&key).ok_or_else(|| Halt::damage("a version's key is invalid"))?;
            if previous.as_deref() == Some(id) {
                return Ok(None);
            }
            previous = Some(id.to_owned());
            self.rewind(collection, id, true)
        })
    }

    /// The document at that moment, if it was written since and `is_deleted` describes it at the pin.
    fn rewind(&self, collection: CollectionId, id: &str, is_deleted: bool) -> Found {
        let versions = Versions::of(self.state.store(), collection, id);
        let is_wanted =
            |newest: &Envelope| newest.body().is_none() == is_deleted && newest.written().is_after(self.when);
        let Some(newest) = versions.at(self.pin.rev())?.filter(is_wanted) else { return Ok(None) };
        let max_rev = if let When::Rev(rev) = self.when { rev } else { u64::MAX };
        let mut reached = newest.rev;
        for stored in versions.before(&newest, max_rev) {
            let stored = stored?;
            reached = stored.written().rev;
            if !stored.written().is_after(self.when) {
                match versions.written_at(reached)? {
                    Some(version) => return Ok(doc(DocumentId::parse(id)?, version)),
                    // The sweep has just deleted it.
                    None => reached = newest.rev,
                }
                break;
            }
        }
        let first = newest.kept.oldest;
        if first == 0 || first == reached || first > max_rev {
            return Ok(None);
        }
        let id = for_report(id, None);
        Err(self.unavailable(collection, &format!("its retention has removed that version of document {id:?}")).into())
    }

    fn unavailable(&self, collection: CollectionId, why: &str) -> Error {
        Error::bad_request(format!(
            "at: cannot restore {} because {why}: choose a later point, omit its documents with skip, or \
             restore a backup",
            self.state.collection_name(collection)
        ))
    }
}

type Found = std::result::Result<Option<Doc>, ApplyError>;

fn failed(failure: ApplyError) -> Error {
    match failure {
        ApplyError::Answer(error) => error,
        ApplyError::Halt(halt) => Error::internal(halt.to_string()),
    }
}
