//! Writes and reads previous versions from [`crate::replay::HISTORY`] on. A write only adds a version; the background sweep
//! deletes those that the retention rule no longer admits.

use std::ops::Bound;

use bytes::Bytes;

use super::Stage;
use crate::replay;
use crate::state::command::Version;
use crate::state::model::{
    ApplyError, Envelope, Halt, HistorySummary, Note, ReplacedVersion, RestorePoint, RetentionRule, StoredVersion,
    Verdict, Window, system,
};
use crate::state::versions::{Records, Versions};
use crate::storage::ChunkLimit;
use crate::storage::keys::{self, CollectionId};

/// The bytes that a version counts in the recovery window in addition to its body.
const VERSION_OVERHEAD: u64 = 64;
/// Steps to pass one newer version in a search, in addition to one per eight of its bytes.
const VERSION_STEPS: u64 = 200;
const SEARCH_CHUNK: ChunkLimit = ChunkLimit { pairs: 128, bytes: 1 << 20 };

impl Records for Stage<'_> {
    fn record(&self, key: &[u8]) -> Result<Option<Bytes>, Halt> {
        self.get(key)
    }
}

impl Stage<'_> {
    /// The revision and time of this entry.
    pub fn now(&self) -> RestorePoint {
        RestorePoint { rev: self.rev, time_ms: self.now_ms() }
    }

    /// Whether the recovery window covers a collection.
    pub(super) fn has_window(&self, collection: CollectionId) -> bool {
        self.meta.window.is_some() && system::is_versioned(collection)
    }

    fn retention(&self, collection: CollectionId) -> RetentionRule {
        RetentionRule::new(&self.meta, &self.core.settings, &self.core.policies, collection)
    }

    /// See [`RetentionRule::has_expired`].
    pub fn has_expired(&self, collection: CollectionId, newest: &Envelope) -> bool {
        newest.body().is_none() && self.retention(collection).has_expired(newest)
    }

    /// Adds the finished entry to the recovery window, or opens the window.
    pub(super) fn advance_window(&mut self, bytes: u64) {
        let now = self.now();
        match &mut self.meta.window {
            Some(window) => {
                window.add(now, bytes, &self.replaced, &self.core.settings, self.core.feature_level);
                let floor = window.changes_floor(0, &self.core.settings);
                self.meta.changes_floor = self.meta.changes_floor.max(floor);
            }
            None if self.core.has(replay::HISTORY) => self.meta.window = Some(Window::starting_at(now)),
            None => {}
        }
        self.replaced.clear();

        if let Some(window) = &mut self.meta.window
            && self.core.has(replay::EXTENDED_WINDOW)
        {
            window.extend();
        }
    }

    /// Stores `old` as a previous version, and returns the `kept` of its successor, whose body is `new`.
    pub(super) fn archive(
        &mut self,
        collection: CollectionId,
        id: &str,
        old: &Envelope,
        new: Option<&[u8]>,
    ) -> Result<HistorySummary, Halt> {
        let successor = new.map(|body| (self.rev, body));
        if old.rev == self.rev {
            self.rebase(collection, id, old, successor)?;
            return Ok(old.kept);
        }
        let (key, length) = (keys::history(collection, id, old.rev), old.body().map_or(0, |body| body.len() as u64));
        if collection != system::CATALOG {
            self.replaced.push(ReplacedVersion { collection, rev: old.rev, bytes: length + VERSION_OVERHEAD });
        }

        let retains_nothing =
            collection != system::CATALOG && self.core.policies.of(collection).retains_nothing(&self.core.settings);
        if retains_nothing || self.has_expired(collection, old) {
            let is_needed = self.is_needed_by_pin(old);
            if is_needed {
                self.create(key, StoredVersion::encode(old, None));
            }
            if is_needed || old.kept.oldest > 0 {
                self.note_garbage(&Note::Versions { collection, id: id.to_owned(), rev: old.rev });
            }
            return Ok(HistorySummary::default());
        }
        let oldest = if old.kept.oldest == 0 { old.rev } else { old.kept.oldest };
        let kept = HistorySummary { oldest, ..old.kept.extended(length) };
        let record = StoredVersion::encode(old, successor.filter(|_| kept.count > 0));
        if collection == system::CATALOG || !self.core.policies.of(collection).is_lowered(&self.core.settings) {
            self.window_bytes += length + VERSION_OVERHEAD;
        }
        *self.archived.entry(collection).or_default() += (key.len() + record.len()) as u64;
        self.create(key, record);
        Ok(kept)
    }

    /// Whether a pin sees the version that this entry replaces, or an older pin may need it as the base of a delta.
    pub(super) fn is_needed_by_pin(&self, old: &Envelope) -> bool {
        self.is_pinned_in((old.rev, self.rev)) || (self.pinned && old.kept.oldest > 0)
    }

    /// An entry keeps only its last write of a document, so a delta against the `overwritten` one needs a new base.
    fn rebase(
        &mut self,
        collection: CollectionId,
        id: &str,
        overwritten: &Envelope,
        successor: Option<(u64, &[u8])>,
    ) -> Result<(), Halt> {
        let (from, to) = (keys::history(collection, id, self.rev), keys::history(collection, id, 0));
        let staged = [&self.entry, &self.run].into_iter().find_map(|batch| {
            let (key, write) = batch.range(Bound::Included(&from), Bound::Included(&to)).next()?;
            Some((key.to_vec(), write.value()?.clone()))
        });
        let Some((key, record)) = staged else { return Ok(()) };
        let stored = StoredVersion::decode(&record)?;
        if stored.base == Some(self.rev) {
            self.put(key, StoredVersion::encode(&stored.expand(Some(overwritten))?, successor));
        }
        Ok(())
    }

    /// The retained predecessor of `newest` with the given revision and time.
    pub fn previous_version(
        &self,
        collection: CollectionId,
        id: &str,
        newest: &Envelope,
        version: Version,
    ) -> Result<Option<Envelope>, ApplyError> {
        let written = RestorePoint { rev: version.rev, time_ms: version.time_ms };
        let rule = self.retention(collection);
        if !newest.may_follow(written.rev) || rule.has_expired(newest) {
            return Ok(None);
        }
        if !rule.protects(written) {
            let (mut walk, end) = (rule.walk(newest), keys::history(collection, id, written.rev - 1));
            while walk.replaced.rev > written.rev {
                let from = Bound::Excluded(keys::history(collection, id, walk.replaced.rev));
                let chunk = self.chunk(from, &end, SEARCH_CHUNK)?;
                if chunk.is_empty() {
                    return Ok(None);
                }
                for (_, record) in &chunk {
                    let stored = StoredVersion::decode(record)?;
                    // An expired version is not charged, because other replicas may have deleted it.
                    if walk.judge(&stored) == Verdict::Expired {
                        return Ok(None);
                    }
                    self.budget.charge(VERSION_STEPS + stored.length.unwrap_or(0) / 8)?;
                }
            }
        }
        let version = Versions { records: self, collection, id }.written_at(written.rev)?;
        Ok(version.filter(|version| version.written() == written && version.body().is_some()))
    }
}
