//! The catalog and the retention in a backup of all databases, for a point-in-time restore.

use std::collections::{BTreeSet, HashSet};

use bytes::Bytes;

use super::backup::Saved;
use crate::state::model::{
    Envelope, Halt, META_APPLIED, Meta, Policies, RetentionRule, SETTINGS_DOC, Settings, SettingsDoc, When, Window,
    parse_id, system,
};
use crate::storage::Pair;
use crate::storage::keys::{self, CollectionId};

#[derive(Debug)]
pub(super) struct PastCatalog {
    when: When,
    meta: Meta,
    settings: Settings,
    policies: Policies,
    /// The ids in the catalog at the end of the backup.
    existing: BTreeSet<u64>,
    /// The entries that were written after the restore point, until their version of then is read.
    rewritten: HashSet<String>,
}

impl PastCatalog {
    pub fn new(when: When) -> PastCatalog {
        let (meta, settings, policies, existing, rewritten) = Default::default();
        PastCatalog { when, meta, settings, policies, existing, rewritten }
    }

    /// The backup's recovery window, if it contains the restore point.
    pub fn window(&self) -> Option<&Window> {
        self.meta.window.as_ref().filter(|window| !window.floor.is_after(self.when))
    }

    /// Whether the backup has all index definitions and collection options of the revision `rev`, given the time of a
    /// write up to it.
    pub fn has_definitions(&self, rev: u64, known_ms: u64) -> bool {
        let floor = self.meta.window.as_ref().and_then(Window::catalog_floor);
        let time_ms = if let When::Time(ms) = self.when { ms } else { known_ms };
        self.window().is_some() || floor.is_some_and(|floor| floor.rev <= rev && floor.time_ms < time_ms)
    }

    /// Whether deletions after the restore point were noted under `EXPIRY`, which the conversion to a recovery window empties.
    pub fn lacks_deletion_notes(&self) -> bool {
        self.meta.window.as_ref().is_some_and(|window| window.opened.is_after(self.when))
    }

    pub fn note(&mut self, key: &Bytes, value: &Bytes) -> Result<(), Halt> {
        if key.first() == Some(&keys::META) && *key == keys::meta(META_APPLIED) {
            self.meta = Meta::decode(value).ok_or_else(|| Halt::damage("the backup's position cannot be read"))?;
        }
        let Some((collection, id)) = document(key)?.filter(|(id, _)| system::is_system(*id) && is_newest(key)) else {
            return Ok(());
        };
        let Some(body) = Envelope::decode(value)?.into_body() else { return Ok(()) };
        match (collection, id) {
            (system::CATALOG, _) => self.existing.extend(parse_id(id)),
            (system::RETENTION, _) => self.policies.load(id, &body)?,
            (system::SETTINGS, SETTINGS_DOC) => {
                self.settings = system::parse::<SettingsDoc>(&body, "the settings")?.settings
            }
            _ => {}
        }
        Ok(())
    }

    /// Turns the version that a catalog entry had at the restore point into its current one, and drops its other versions.
    pub fn rewind(&mut self, key: &Bytes, value: &Bytes) -> Result<Option<Pair>, Halt> {
        let Some((system::CATALOG, id)) = document(key)? else {
            return Ok(Some((key.clone(), value.clone())));
        };
        let is_later = Envelope::decode(value)?.written().is_after(self.when);
        if is_later && is_newest(key) {
            self.rewritten.insert(id.to_owned());
        }
        if self.window().is_none() {
            return self.rewind_definition(id, key, value, is_later);
        }

        if is_later || !(is_newest(key) || self.rewritten.remove(id)) {
            return Ok(None);
        }
        let key = keys::current(system::CATALOG, id).into();
        Ok((!Saved::of(&key, value)?.is_staging()).then(|| (key, value.clone())))
    }

    /// Before the window, names stay as they are, and the history of indexes and options may be incomplete. Each of
    /// their versions back to the restore point becomes the current one in turn, so the last is the closest.
    fn rewind_definition(
        &mut self,
        id: &str,
        key: &Bytes,
        value: &Bytes,
        is_later: bool,
    ) -> Result<Option<Pair>, Halt> {
        if is_newest(key) {
            return Ok(Some((key.clone(), value.clone())));
        }

        let is_needed = if is_later { self.rewritten.contains(id) } else { self.rewritten.remove(id) };
        let key = keys::current(system::CATALOG, id).into();
        let is_shown = is_needed && matches!(Saved::of(&key, value)?, Saved::Index { .. } | Saved::Options { .. });
        Ok(is_shown.then(|| (key, value.clone())))
    }

    /// Why a collection cannot be restored, if so. `known_ms` is the time of a write up to the restore point.
    pub fn obstacle(&self, collection: CollectionId, known_ms: u64) -> Option<&'static str> {
        if !self.existing.contains(&collection.0) && self.policies.of(collection).dropped.is_none() {
            return Some("it was dropped and its documents were not retained");
        }
        let time_ms = if let When::Time(ms) = self.when { ms } else { known_ms };
        RetentionRule::new(&self.meta, &self.settings, &self.policies, collection).obstacle(self.when, time_ms)
    }
}

/// Whether a document's record in a backup is its newest version.
pub(super) fn is_newest(key: &[u8]) -> bool {
    key[0] == keys::CURRENT || keys::history_parts(key).is_some_and(|(_, _, rev)| rev == keys::TOMBSTONE_REV)
}

/// The collection and id of the document that a record stores, if any.
pub(super) fn document(key: &Bytes) -> Result<Option<(CollectionId, &str)>, Halt> {
    let broken = || Halt::damage(format!("the record at {key:?} is invalid"));
    Ok(match key.first() {
        Some(&keys::CURRENT) => {
            Some((keys::collection(key).ok_or_else(broken)?, keys::current_id(key).ok_or_else(broken)?))
        }
        Some(&keys::HISTORY) => keys::history_parts(key).map(|(collection, id, _)| (collection, id)),
        _ => None,
    })
}
