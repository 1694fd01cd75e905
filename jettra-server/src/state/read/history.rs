//! The recovery window, and the size and retention of each collection.

use jettra_client::wire::{CollectionUsage, RecoveryWindow};

use crate::state::machine::State;
use crate::state::model::Permission;
use crate::state::view::View;
use crate::storage::keys::CollectionId;

/// A recovery window that `recoveryWindowBytes` keeps shorter than `recoveryWindowMs`.
pub struct ShortenedWindow {
    /// The database and the collection with the shortest window; `None` if all are affected.
    pub collection: Option<(String, String)>,
    pub start_ms: u64,
}

impl State {
    /// The extent and the limits of the recovery window; `None` until an old directory is upgraded.
    pub fn recovery_window(&self) -> Option<RecoveryWindow> {
        let view = self.view();
        view.meta.window.as_ref().map(|window| RecoveryWindow {
            oldest_restorable_time: window.common_floor().time_ms,
            oldest_restorable_rev: window.common_floor().rev,
            length_ms: view.core.settings.window_ms(),
            bytes: window.bytes(),
            max_bytes: view.core.settings.window_bytes(),
        })
    }

    /// The part of the recovery window that its size limit has shortened, if any.
    pub(crate) fn shortened_window(&self) -> Option<ShortenedWindow> {
        let view = self.view();
        let window = view.meta.window.as_ref()?;
        if self.is_window_limited_by_size() {
            return Some(ShortenedWindow { collection: None, start_ms: window.floor.time_ms });
        }

        let collections = view.core.catalog.databases().filter(|_| !window.own_floors().is_empty());
        let collections = collections.flat_map(|(db, database)| database.collections.iter().map(move |one| (db, one)));
        let shortened = collections.map(|(db, (col, id))| (window.floor_of(*id), db, col));
        let (floor, db, col) =
            shortened.filter(|(floor, ..)| *floor != window.floor).max_by_key(|(floor, ..)| floor.rev)?;

        let is_short = floor.time_ms + view.core.settings.window_ms() > view.meta.time_ms;
        is_short
            .then(|| ShortenedWindow { collection: Some((db.to_string(), col.to_string())), start_ms: floor.time_ms })
    }

    /// Whether the recovery window is shorter than its setting, and full enough for its size to be the cause.
    pub fn is_window_limited_by_size(&self) -> bool {
        let view = self.view();
        let settings = &view.core.settings;
        view.meta.window.as_ref().is_some_and(|window| {
            !settings.is_window_locked()
                && window.floor.rev > window.opened.rev
                && window.floor != window.purged
                && window.floor.time_ms + settings.window_ms() > view.meta.time_ms
                && window.bytes() > settings.window_bytes() / 3 * 2
        })
    }

    /// The users who lost their access when the database with this id was dropped, and who cannot access `target`.
    pub fn users_without_access(&self, database: u64, target: &str) -> Vec<String> {
        let users = self.users();
        let locked_out = users
            .iter()
            .filter(|(_, user)| user.revoked.contains(&database) && !user.roles.allows(Permission::Read, target));
        locked_out.map(|(name, _)| name.clone()).collect()
    }

    /// The revision of the last erasure of documents in a stored collection, or 0.
    pub fn last_erasure(&self, collection: CollectionId) -> u64 {
        self.view().core.policies.of(collection).erased
    }

    /// Whether the recovery window retains at least `bytes`.
    pub fn window_holds(&self, bytes: u64) -> bool {
        let (view, ledger) = (self.view(), self.ledger().lock());
        // A drop counts only its documents in the window, but also retains their history.
        let dropped = view.core.policies.dropped().filter_map(|(id, _)| ledger.accounts.get(&id));
        let history: u64 = dropped.map(|account| account.bytes()).sum();
        view.meta.window.as_ref().is_some_and(|window| window.bytes() + history >= bytes)
    }

    /// Whether an entry at `now_ms` would release history. Cluster time stands still while nothing is written.
    pub fn is_history_due(&self, now_ms: u64) -> bool {
        let view = self.view();
        let Some(window) = &view.meta.window else { return false };
        let has_expired = self.ledger().lock().has_expiry_between(view.meta.time_ms, now_ms);
        has_expired
            || window.due_ms(&view.core.settings).is_some_and(|due_ms| due_ms <= now_ms)
            || !view.core.policies.releasable(&view.core.settings, window, now_ms).is_empty()
    }

    /// The sizes and the retention of a collection, if it exists.
    pub fn collection_usage(&self, db: &str, col: &str) -> Option<CollectionUsage> {
        let view = self.view();
        view.core.catalog.collection(db, col).map(|id| self.usage_of(&view, id, db, col))
    }

    /// The collections of the databases that are `wanted`, followed by the dropped ones that are retained. `wanted` receives
    /// the name of a database and whether it still exists.
    pub fn usage(&self, wanted: impl Fn(&str, bool) -> bool) -> Vec<CollectionUsage> {
        let view = self.view();
        let (mut all, mut names) = (Vec::new(), std::collections::BTreeMap::new());
        for (db, database) in view.core.catalog.databases() {
            names.insert(database.id, db.as_str());
            if wanted(db.as_str(), true) {
                let collections = database.collections.iter();
                all.extend(collections.map(|(col, id)| self.usage_of(&view, *id, db.as_str(), col.as_str())));
            }
        }
        for (id, dropped) in view.core.policies.dropped() {
            let name = names.get(&dropped.database).copied();
            let db = name.unwrap_or(&dropped.db);
            if wanted(db, name.is_some()) {
                let mut usage = self.usage_of(&view, id, db, &dropped.col);
                usage.history_bytes += std::mem::take(&mut usage.document_bytes);
                all.push(CollectionUsage {
                    dropped_time: Some(dropped.at.time_ms),
                    dropped_rev: Some(dropped.at.rev),
                    ..usage
                });
            }
        }
        all
    }

    fn usage_of(&self, view: &View, id: CollectionId, db: &str, col: &str) -> CollectionUsage {
        let (stats, indexes) = (view.stats.get(id), view.core.catalog.indexes(id));
        CollectionUsage {
            db: db.to_owned(),
            col: col.to_owned(),
            documents: stats.count,
            document_bytes: stats.bytes,
            index_bytes: indexes.iter().map(|index| view.stats.get(index.id).bytes).sum(),
            history_bytes: self.ledger().lock().accounts.get(&id).map_or(0, |account| account.bytes()),
            retention: view.core.policies.of(id).own,
            dropped_time: None,
            dropped_rev: None,
        }
    }
}
