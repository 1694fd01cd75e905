//! The catalog of a restore's source: selects the collections, and creates them in the staging area.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use jettra_client::wire::Retention;

use super::options::{RestoreOptions, Restored};
use super::target::Target;
use crate::cluster::Call;
use crate::document::names::quote_truncated;
use crate::document::options::CollectionOptions;
use crate::document::{CollectionName, IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::service::frame::Writing;
use crate::service::shared::Service;
use crate::state::{CollectionId, RestoreSelection, Saved, State, created_revision};

/// The names that one message lists.
pub(super) const MAX_NAMES: usize = 10;

// The fields of the following four types are described at `Saved`.

#[derive(Clone)]
struct Database {
    id: u64,
    named_at: u64,
    engine: String,
    model: ValueModel,
    insertion_order: Option<bool>,
}

struct Collection {
    database: u64,
    name: String,
    named_at: u64,
}

struct Index {
    collection: CollectionId,
    definition: Box<IndexDefinition>,
    is_ready: bool,
    ttl_set_at: u64,
}

struct Options {
    options: Arc<CollectionOptions>,
    changed_at: u64,
}

/// The catalog of a backup or of a point in the recovery window.
#[derive(Default)]
pub(super) struct SourceCatalog {
    /// The restore point, if the records may be later.
    rev: Option<u64>,
    /// The collections of the restore point that have no record any more.
    dropped: BTreeSet<String>,
    database: Option<Database>,
    other_databases: Vec<String>,
    collections: BTreeMap<CollectionId, Collection>,
    indexes: BTreeMap<u64, Index>,
    options: BTreeMap<CollectionId, Options>,
    /// The feature level of the views that were stored before the revision `views_until`.
    view_level: u64,
    views_until: u64,
    retention: BTreeMap<CollectionId, Retention>,
    /// The last erasure in each collection that the source reflects.
    erasures: BTreeMap<CollectionId, u64>,
    warnings: Vec<String>,
    /// The indexes whose TTL at the restore point is unknown, as `collection.index`.
    unknown_ttls: Vec<String>,
    /// The collections whose documents are restored. [`Self::begin`] sets them.
    pub copied: BTreeMap<CollectionId, CollectionName>,
}

impl SourceCatalog {
    /// An empty catalog for a restore of the revision `rev`.
    pub fn at(rev: u64, dropped: BTreeSet<String>) -> SourceCatalog {
        SourceCatalog { rev: Some(rev), dropped, ..SourceCatalog::default() }
    }

    pub fn warn(&mut self, warning: &str) {
        self.warnings.push(warning.to_owned());
    }

    fn is_later(&self, rev: u64) -> bool {
        self.rev.is_some_and(|point| rev > point)
    }

    /// Adds a record, which replaces an earlier record of the same object. `from` is the database to restore.
    pub fn take(&mut self, saved: Saved, from: &str) {
        match saved {
            Saved::Database { id, named_at, name, engine, model, insertion_order } if name == from => {
                self.database = Some(Database { id, named_at, engine, model, insertion_order });
            }
            Saved::Database { name, .. } => self.other_databases.push(name),
            Saved::Collection { id: CollectionId(id), .. }
            | Saved::Options { id: CollectionId(id), .. }
            | Saved::Index { id, .. }
                if self.is_later(created_revision(id)) => {}
            Saved::Collection { id, named_at, database, name } => {
                self.collections.insert(id, Collection { database, name, named_at });
            }
            Saved::Index { id, collection, definition, is_ready, ttl_set_at } => {
                self.indexes.insert(id, Index { collection, definition, is_ready, ttl_set_at });
            }
            Saved::Options { collection, options, changed_at, .. } => {
                self.options.insert(collection, Options { options, changed_at });
            }
            Saved::ViewLevel { level, until } => {
                self.view_level = level;
                self.views_until = until;
            }
            Saved::Retention { collection, retention, erased } => {
                self.erasures.insert(collection, erased);
                self.retention.insert(collection, retention);
            }
            Saved::Document { .. } | Saved::Other => {}
        }
    }

    pub fn database_id(&self) -> Option<u64> {
        self.database.as_ref().map(|database| database.id)
    }

    /// The ids and names of the collections in the source database.
    fn own(&self) -> impl Iterator<Item = (CollectionId, &str)> {
        let own = self.collections.iter().filter(|(_, collection)| Some(collection.database) == self.database_id());
        own.map(|(id, collection)| (*id, collection.name.as_str()))
    }

    pub fn has_collection(&self, name: &str) -> bool {
        self.own().any(|(_, own)| own == name)
    }

    /// The collections whose documents are requested.
    pub fn wanted(&self, options: &RestoreOptions) -> RestoreSelection {
        let wanted = self.own().filter(|(_, name)| options.selects(name) && !options.skip.contains(*name));
        RestoreSelection { collections: wanted.map(|(id, _)| id).collect() }
    }

    /// Fails if `obstacle` gives a reason why the documents of any requested collection cannot be restored.
    pub fn check_obstacles(
        &self,
        options: &RestoreOptions,
        obstacle: impl Fn(CollectionId) -> Option<&'static str>,
    ) -> Result<()> {
        let describe = |id| {
            Some(format!("the collection {} because {}", quote_truncated(&self.collections[&id].name), obstacle(id)?))
        };
        let blocked: Vec<String> = self.wanted(options).collections.into_iter().filter_map(describe).collect();
        if blocked.is_empty() {
            return Ok(());
        }

        let remedy = if options.collection.is_some() { "" } else { ", or restore the other collections with skip" };
        Err(Error::bad_request(format!("at: cannot restore {}: use an earlier backup{remedy}", listed(&blocked))))
    }

    /// Creates the staging area with its collections and indexes.
    pub fn begin(
        &mut self,
        service: &Arc<Service>,
        writing: Writing,
        call: &Call,
        options: &RestoreOptions,
        from: &str,
        is_cancelled: Arc<AtomicBool>,
    ) -> Result<Target> {
        let Some(Database { named_at, engine, model, .. }) = self.database.clone() else {
            let others = self.other_databases.join(", ");
            let hint =
                self.rev.map_or("", |_| "; if it was dropped or renamed after that point, use an earlier backup");
            let message =
                format!("the backup contains no database {}; it contains {others}{hint}", quote_truncated(from));
            return Err(Error::not_found(message));
        };
        self.check_named_before("database", from, named_at)?;
        let mut selected = self.select(options, from)?;
        let state = service.cluster.state()?;

        let mut target =
            Target::begin(service.clone(), writing, call.clone(), options, Some(engine), model, is_cancelled)?;
        let created = self.create_collections(&mut target, &selected);
        if let Err(error) = created.and_then(|()| self.create_indexes(&mut target, &selected, options)) {
            target.give_up();
            return Err(error);
        }

        selected.retain(|_, name| !options.skip.contains(name.as_str()));
        self.copied = selected;
        self.report_erasures(&state);
        Ok(target)
    }

    fn report_erasures(&mut self, state: &State) {
        let known = |id| self.erasures.get(&id).copied().unwrap_or(0);
        let missing = self.copied_names(|id| self.is_later(known(id)));
        let returning = self.copied_names(|id| state.last_erasure(id) > known(id));

        self.warn_of_erased(&missing);
        if !returning.is_empty() {
            self.warn(&format!(
                "the source precedes an erasure of documents in {}, so it may bring them back: erase them again",
                listed(&returning)
            ));
        }
    }

    /// The quoted names of the restored collections that pass a test.
    pub fn copied_names(&self, test: impl Fn(CollectionId) -> bool) -> Vec<String> {
        self.copied.iter().filter(|(id, _)| test(**id)).map(|(_, name)| quote_truncated(name.as_str())).collect()
    }

    /// Reports the collections that lack documents of the restore point.
    pub fn warn_of_erased(&mut self, names: &[String]) {
        if !names.is_empty() {
            self.warn(&format!("documents of {} were erased after that point, and are not restored", listed(names)));
        }
    }

    /// An object that got its name after the restore point may have been an incomplete staging area then.
    fn check_named_before(&self, kind: &str, name: &str, named_at: u64) -> Result<()> {
        if !self.is_later(named_at) {
            return Ok(());
        }
        Err(Error::not_found(format!(
            "at: the {kind} {} was created, recreated, renamed or restored after that point: use an earlier backup",
            quote_truncated(name)
        )))
    }

    /// The collections to create, including the skipped ones.
    fn select(&self, options: &RestoreOptions, from: &str) -> Result<BTreeMap<CollectionId, CollectionName>> {
        let names: Vec<&str> = self.own().map(|(_, name)| name).collect();
        let lacks = |name: &str| format!("has no collection {}; it has {}", quote_truncated(name), names.join(", "));
        if let Some((name, _)) = options.collection.as_ref().filter(|(name, _)| !names.contains(&name.as_str())) {
            return Err(Error::not_found(format!("{} of the backup {}", quote_truncated(from), lacks(name.as_str()))));
        }
        if let Some(name) = options.skip.difference(&self.dropped).find(|name| !names.contains(&name.as_str())) {
            return Err(Error::not_found(format!("skip: at that point, {} {}", quote_truncated(from), lacks(name))));
        }

        let mut selected = BTreeMap::new();
        for (id, name) in self.own().filter(|(_, name)| options.selects(name)) {
            if !options.skip.contains(name) {
                self.check_named_before("collection", name, self.collections[&id].named_at)?;
            }
            selected.insert(id, CollectionName::parse(name)?);
        }
        Ok(selected)
    }

    /// The options that give the copy of a collection the meaning of the source.
    fn options_of(&self, collection: CollectionId) -> Result<Option<Arc<CollectionOptions>>> {
        let Some(own) = self.options.get(&collection) else { return Ok(None) };
        if own.changed_at < self.views_until
            && let Some(carried) = own.options.carried_over(self.view_level)?
        {
            return Ok(Some(Arc::new(carried)));
        }
        Ok(Some(own.options.clone()))
    }

    fn create_collections(
        &mut self,
        target: &mut Target,
        selected: &BTreeMap<CollectionId, CollectionName>,
    ) -> Result<()> {
        target.set_default_order(self.database.as_ref().and_then(|database| database.insertion_order))?;

        let mut changed = Vec::new();
        for (id, col) in selected {
            match self.options_of(*id)? {
                Some(options) => target.collection_with(col, &options)?,
                None => target.collection(col)?,
            }
            if self.options.get(id).is_some_and(|own| self.is_later(own.changed_at)) {
                changed.push(quote_truncated(col.as_str()));
            }
            if let Some(retention) = self.retention.get(id) {
                target.set_retention(col, *retention)?;
            }
        }

        if !changed.is_empty() {
            self.warn(&format!(
                "the validator, view or cap of {} was changed after the restore point, and the backup has only the \
                 later definition: correct it with collMod, or use an earlier backup",
                listed(&changed)
            ));
        }
        Ok(())
    }

    fn create_indexes(
        &mut self,
        target: &mut Target,
        selected: &BTreeMap<CollectionId, CollectionName>,
        options: &RestoreOptions,
    ) -> Result<()> {
        for mut index in std::mem::take(&mut self.indexes).into_values() {
            let Some(col) = selected.get(&index.collection) else { continue };

            // The later TTL may be the mistake that is being undone.
            if options.keeps_ttl && self.is_later(index.ttl_set_at) {
                index.definition.expire_after = None;
                self.unknown_ttls.push(format!("{col}.{}", index.definition.name));
            }

            if index.is_ready {
                target.index(col, &index.definition)?;
            } else {
                target.unbuilt.push((col.clone(), index.definition));
            }
        }

        if !self.unknown_ttls.is_empty() {
            self.warn(&format!(
                "the TTL of {} was changed after the restore point, and the backup lacks the earlier value: nothing \
                 expires until you set it with collMod",
                listed(&self.unknown_ttls)
            ));
        }
        target.index_for_rules_there()
    }

    /// Completes the restore.
    pub fn finish(&mut self, target: Target) -> Result<Restored> {
        let mut restored = Restored::from(target.finish()?);
        restored.ttl_left_out.append(&mut self.unknown_ttls);
        restored.warnings.append(&mut self.warnings);
        Ok(restored)
    }

    /// Names the users who lost their access when the source was dropped. Only an administrator can restore from a
    /// dropped database, so no other user learns the names.
    pub fn report_access(&self, state: &State, options: &RestoreOptions, restored: &mut Restored) {
        let Some(id) = self.database_id() else { return };
        restored.users_without_access = state.users_without_access(id, options.db.as_str());
        if !restored.users_without_access.is_empty() {
            restored.warnings.push(format!(
                "dropping the database revoked the access of {}: add {} to their allowed_dbs",
                listed(&restored.users_without_access),
                options.db
            ));
        }
    }
}

fn listed(items: &[String]) -> String {
    match items.len() {
        0..=MAX_NAMES => items.join(", "),
        count => format!("{} and {} more", items[..MAX_NAMES].join(", "), count - MAX_NAMES),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The level that a view of revision 5 is restored with.
    fn restored_level(level: u64, until: u64) -> Option<u64> {
        let options = CollectionOptions::parse_stored(ValueModel::Bson.value(br#"{"viewOn":"c"}"#), None).unwrap();
        let collection = CollectionId(1);

        let mut catalog = SourceCatalog::default();
        catalog.take(Saved::Options { id: CollectionId(2), collection, changed_at: 5, options: options.into() }, "db");
        catalog.take(Saved::ViewLevel { level, until }, "db");
        catalog.options_of(collection).unwrap().unwrap().stored_level()
    }

    #[test]
    fn only_a_view_that_was_stored_at_level_9_is_restored_with_that_level() {
        assert_eq!([9, 10, 14].map(|level| restored_level(level, u64::MAX)), [Some(9), None, None]);
        assert_eq!([6, 4].map(|raised_at| restored_level(9, raised_at)), [Some(9), None]);
    }
}
