//! The catalog of databases, collections, options and indexes.
//!
//! Each is a document of the hidden collection `_catalog`, from which the in-memory form is rebuilt at startup. Ids are
//! never reused: the n-th object created at revision `rev` gets `rev << 16 | n`. Keys contain only ids, so a rename is
//! one write.
//!
//! - `index`: indexes and their entries; [`options`], `insertion`: the options of a collection, and insertion order
//! - `rules`: the compiled validation rules; `stats`: the count, size and digest of each collection
//! - `shared_map`: the copy-on-write map of the catalog and the statistics

pub(super) mod index;
pub(super) mod insertion;
pub mod options;
pub(super) mod rules;
pub(super) mod shared_map;
pub(super) mod stats;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use serde::{Deserialize, Serialize};

use self::index::{Index, IndexState};
use self::options::StoredOptions;
use self::shared_map::SharedMap;
use super::cluster::settings::Settings;
use super::envelope::Envelope;
use super::halt::Halt;
use super::{staging_name, system};
use crate::document::Collation;
use crate::document::ValueModel;
use crate::document::index::contents::Contents;
use crate::document::index::multikey::{ArrayPaths, Multikey};
use crate::document::names::{SYSTEM_DATABASE, is_reserved};
use crate::document::options::CollectionOptions;
use crate::document::{CollectionName, DatabaseName};
use crate::planted::inject;
use crate::replay;
use crate::storage::keys::CollectionId;

/// The default engine name of a database. It is only stored and reported, and does not select a storage engine.
pub const DEFAULT_ENGINE: &str = "JettraBasicStore";
/// The only other valid engine name, which `_system` reports.
pub const OTHER_ENGINE: &str = "JettraEngineStore";

/// The revision that created the object with this id.
pub fn created_revision(id: u64) -> u64 {
    id >> 16
}

/// The revision that created or last renamed the database or collection with this record in the catalog.
pub fn named_at(record: &Envelope) -> Result<u64, Halt> {
    match record.body().map(|body| system::parse(body, "a document of the catalog")).transpose()? {
        Some(CatalogDoc::Database { named_at: Some(rev), .. }) => Ok(rev),
        _ => Ok(record.rev),
    }
}

/// All databases by name. A clone is cheap.
#[derive(Debug, Clone)]
pub struct Catalog {
    databases: SharedMap<DatabaseName, Arc<Database>>,
    /// The number of collections outside `_system`.
    collections: usize,
    /// The indexes of each indexed collection, oldest first.
    indexes: SharedMap<CollectionId, Arc<[Arc<Index>]>>,
    /// The options of each collection that has some.
    options: SharedMap<CollectionId, StoredOptions>,
    /// The collection of each index that is being built or backfilled.
    builds: SharedMap<CollectionId, CollectionId>,
    definition_bytes: u64,
}

/// Identifies one version of the catalog without retaining it. The default identifies none.
#[derive(Debug, Default)]
pub struct CatalogVersion(Weak<Catalog>);

impl CatalogVersion {
    /// Moves to `catalog`, and returns whether that is another version.
    pub(in crate::state) fn update(&mut self, catalog: &Arc<Catalog>) -> bool {
        // `Arc::make_mut` moves a value that has weak references, so a change always gives another address.
        let previous = std::mem::replace(&mut self.0, Arc::downgrade(catalog));
        !previous.ptr_eq(&self.0)
    }
}

/// The index that orders the documents of a TTL index by their deadline.
#[derive(Debug, Clone)]
pub struct ExpiryIndex {
    pub id: CollectionId,
    pub db: DatabaseName,
    pub col: CollectionName,
    pub collection: CollectionId,
}

#[derive(Debug, Clone)]
pub struct Database {
    pub id: u64,
    pub engine: String,
    pub model: ValueModel,
    /// Whether new collections keep insertion order; `None` follows the cluster setting.
    pub insertion_order: Option<bool>,
    pub collections: SharedMap<CollectionName, CollectionId>,
}

/// A document of `_catalog`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum CatalogDoc {
    Database {
        name: String,
        engine: String,
        #[serde(default = "ValueModel::when_omitted", skip_serializing_if = "ValueModel::is_json")]
        model: ValueModel,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        insertion_order: Option<bool>,
        /// The revision that created or last renamed it, if that is not the revision of this document.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        named_at: Option<u64>,
    },
    /// A collection. `database` is the hexadecimal id of its database.
    Collection { database: String, name: String },
    /// The options of the collection with the id `collection`, as JSON text.
    Options {
        collection: String,
        model: ValueModel,
        options: String,
        /// See [`CollectionOptions::stored_level`], which also covers views.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        validator_level: Option<u64>,
    },
    /// An index. `collection` is the hexadecimal id of its collection.
    Index {
        collection: String,
        definition: String,
        progress: IndexState,
        multikey: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        arrays: Option<ArrayPaths>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        contents: Option<Contents>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        due: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        backfill: Option<String>,
    },
}

impl Catalog {
    /// A catalog with only `_system`.
    pub fn new() -> Result<Catalog, Halt> {
        let mut collections = SharedMap::default();
        for (name, id) in system::VISIBLE {
            collections.insert(CollectionName::parse(name).map_err(broken_name)?, id);
        }
        let system = Database {
            id: system::DATABASE,
            engine: OTHER_ENGINE.to_owned(),
            model: ValueModel::Json,
            insertion_order: None,
            collections,
        };
        let mut databases = SharedMap::default();
        databases.insert(DatabaseName::parse(SYSTEM_DATABASE).map_err(broken_name)?, Arc::new(system));

        Ok(Catalog {
            databases,
            builds: SharedMap::default(),
            collections: 0,
            indexes: SharedMap::default(),
            options: SharedMap::default(),
            definition_bytes: 0,
        })
    }

    /// Builds the catalog from the ids and documents of `_catalog`.
    pub fn from_docs(docs: impl IntoIterator<Item = (u64, CatalogDoc)>) -> Result<Catalog, Halt> {
        let mut catalog = Catalog::new()?;
        let mut names = BTreeMap::new();
        let mut collections = Vec::new();
        for (id, doc) in docs {
            match doc {
                CatalogDoc::Database { name, engine, model, insertion_order, .. } => {
                    let name = DatabaseName::parse(&name).map_err(broken_name)?;
                    catalog.insert_database(
                        name.clone(),
                        Database { id, engine, model, insertion_order, collections: SharedMap::default() },
                    );
                    names.insert(id, name);
                }
                CatalogDoc::Collection { database, name } => collections.push((CollectionId(id), database, name)),
                CatalogDoc::Options { collection, model, options, validator_level } => {
                    let (collection, stored) = options_of_doc(id, &collection, model, &options, validator_level)?;
                    catalog.set_options(collection, stored);
                }
                CatalogDoc::Index { collection, definition, progress, multikey, arrays, contents, due, backfill } => {
                    let multikey = Multikey::of_stored(multikey, arrays);
                    let id = CollectionId(id);
                    let index =
                        Index::of_doc(id, &collection, &definition, progress, multikey, contents, due.as_deref())?;
                    catalog.set_index(Index { backfill, ..index });
                }
            }
        }
        for (id, database, name) in collections {
            let database = parse_id(&database).and_then(|id| names.get(&id));
            let name = CollectionName::parse(&name).map_err(broken_name)?;
            let known = database.is_some_and(|database| catalog.insert_collection(database.as_str(), name, id));
            if !known {
                return Err(Halt::damage(format!("the catalog's collection {} has no database", id_text(id.0))));
            }
        }
        Ok(catalog)
    }

    pub fn databases(&self) -> impl Iterator<Item = (&DatabaseName, &Database)> {
        self.databases.iter().map(|(name, database)| (name, &**database))
    }

    pub fn database(&self, name: &str) -> Option<&Database> {
        self.databases.get(name).map(|database| &**database)
    }

    /// The value model of a database, if it exists.
    pub fn model(&self, database: &str) -> Option<ValueModel> {
        self.database(database).map(|database| database.model)
    }

    pub fn collection(&self, database: &str, name: &str) -> Option<CollectionId> {
        self.database(database)?.collections.get(name).copied()
    }

    /// The number of databases, excluding `_system`.
    pub fn database_count(&self) -> usize {
        self.databases.len() - 1
    }

    /// The number of collections outside `_system`.
    pub fn collection_count(&self) -> usize {
        self.collections
    }

    pub fn insert_database(&mut self, name: DatabaseName, database: Database) {
        self.databases.insert(name, Arc::new(database));
    }

    pub fn remove_database(&mut self, name: &str) -> Option<Arc<Database>> {
        let database = self.databases.remove(name)?;
        self.collections -= database.collections.len();
        Some(database)
    }

    pub fn rename_database(&mut self, from: &str, to: DatabaseName) {
        if let Some(database) = self.databases.remove(from) {
            self.databases.insert(to, database);
        }
    }

    /// Returns false if the database does not exist.
    pub fn insert_collection(&mut self, database: &str, name: CollectionName, id: CollectionId) -> bool {
        let previous = self.change_database(database, |database| database.collections.insert(name, id));
        self.collections += usize::from(previous == Some(None));
        previous.is_some()
    }

    /// Returns `None` if the database does not exist.
    fn change_database<T>(&mut self, name: &str, change: impl FnOnce(&mut Database) -> T) -> Option<T> {
        let (name, database) = self.databases.iter_from(name).next().filter(|(found, _)| found.as_str() == name)?;
        let name = name.clone();
        let mut database = Database::clone(database);

        let result = change(&mut database);
        self.insert_database(name, database);
        Some(result)
    }

    pub fn remove_collection(&mut self, database: &str, name: &str) -> Option<CollectionId> {
        let id = self.change_database(database, |database| database.collections.remove(name))??;
        self.collections -= 1;
        Some(id)
    }

    /// The indexes of a collection, oldest first.
    pub fn indexes(&self, collection: CollectionId) -> Arc<[Arc<Index>]> {
        self.indexes.get(&collection).cloned().unwrap_or_default()
    }

    pub fn index(&self, collection: CollectionId, id: CollectionId) -> Option<&Arc<Index>> {
        self.indexes.get(&collection)?.iter().find(|index| index.id == id)
    }

    pub fn options(&self, collection: CollectionId) -> Option<&StoredOptions> {
        self.options.get(&collection)
    }

    /// The id of a collection's order, if it has the option `insertionOrder`.
    pub fn insertion_order(&self, collection: CollectionId) -> Option<CollectionId> {
        self.options(collection)?.insertion_order()
    }

    /// Whether a new collection keeps insertion order by default. A staging area gets only the options of its source.
    pub fn defaults_to_insertion_order(&self, database: &str, name: &str, settings: &Settings) -> bool {
        let own = self.database(database).and_then(|database| database.insertion_order);
        own.unwrap_or(settings.insertion_order != 0)
            && staging_name(database).or(staging_name(name)).is_none()
            && !is_reserved(name)
    }

    /// The default collation of a collection.
    pub fn collation(&self, database: &str, name: &str) -> Collation {
        self.options_of(database, name).map(|options| options.collation.clone()).unwrap_or_default()
    }

    /// The options of a collection by its name, if it has some.
    pub fn options_of(&self, database: &str, name: &str) -> Option<&Arc<CollectionOptions>> {
        if self.options.is_empty() {
            return None;
        }
        Some(&self.options(self.collection(database, name)?)?.options)
    }

    /// Fails if the collection is a view.
    pub fn check_stored(&self, database: &str, name: &str) -> crate::error::Result<()> {
        self.options_of(database, name).map_or(Ok(()), |options| options.check_stored(name))
    }

    pub fn set_options(&mut self, collection: CollectionId, stored: StoredOptions) {
        self.remove_options(collection);
        self.definition_bytes += stored.options.memory_bytes();
        self.options.insert(collection, stored);
    }

    pub fn remove_options(&mut self, collection: CollectionId) -> Option<StoredOptions> {
        self.options.remove(&collection).inspect(|stored| self.definition_bytes -= stored.options.memory_bytes())
    }

    /// The estimated memory of all index definitions and collection options.
    pub fn definition_bytes(&self) -> u64 {
        self.definition_bytes
    }

    pub fn all_indexes(&self) -> impl Iterator<Item = &Arc<Index>> {
        self.indexes.values().flat_map(|indexes| indexes.iter())
    }

    /// The ids that own index entries: maintained indexes, their expiry indexes, and insertion orders.
    pub fn entry_ids(&self) -> std::collections::BTreeSet<CollectionId> {
        self.all_indexes()
            .filter(|index| index.is_maintained())
            .flat_map(|index| [Some(index.id), index.due])
            .chain(self.options.values().map(StoredOptions::order))
            .flatten()
            .collect()
    }

    /// The collection and index ids of the builds in progress, oldest first.
    pub fn builds(&self) -> Vec<(CollectionId, CollectionId)> {
        self.builds.iter().map(|(id, collection)| (*collection, *id)).collect()
    }

    /// The expiry indexes, ordered by the names of their collections. Staging areas are omitted once restores are
    /// verified, because their documents must not change.
    pub fn expiry_indexes(&self, feature_level: u64) -> Vec<ExpiryIndex> {
        let is_paused = |name: &str| replay::VERIFIED_RESTORES.is_on(feature_level) && staging_name(name).is_some();

        let mut all = Vec::new();
        for (db, database) in self.databases().filter(|(db, _)| !is_paused(db.as_str())) {
            for (col, &collection) in database.collections.iter().filter(|(col, _)| !is_paused(col.as_str())) {
                let Some(indexes) = self.indexes.get(&collection) else { continue };
                let ids = indexes.iter().filter(|index| index.is_maintained()).filter_map(|index| index.due);
                all.extend(ids.map(|id| ExpiryIndex { id, db: db.clone(), col: col.clone(), collection }));
            }
        }
        all
    }

    /// Adds an index, or replaces the one with its id.
    pub fn set_index(&mut self, index: Index) {
        let others = self.indexes(index.collection);
        let (collection, id) = (index.collection, index.id);
        // The definition of an existing index never changes.
        if self.index(collection, id).is_none() {
            self.definition_bytes += index.definition.memory_bytes();
        }

        if matches!(index.state, IndexState::Building { .. }) || index.backfill.is_some() {
            self.builds.insert(id, collection);
        } else {
            self.builds.remove(&id);
        }

        let mut indexes: Vec<_> =
            others.iter().filter(|other| other.id != id).cloned().chain([Arc::new(index)]).collect();
        indexes.sort_by_key(|index| index.id);
        self.indexes.insert(collection, indexes.into());
    }

    pub fn remove_index(&mut self, collection: CollectionId, id: CollectionId) {
        let freed = self.index(collection, id).map_or(0, |index| index.definition.memory_bytes());
        inject!(CountADroppedIndex, freed = 0);
        self.definition_bytes -= freed;
        self.builds.remove(&id);

        let left: Vec<_> = self.indexes(collection).iter().filter(|index| index.id != id).cloned().collect();
        if left.is_empty() {
            self.indexes.remove(&collection);
        } else {
            self.indexes.insert(collection, left.into());
        }
    }

    /// The ids of all existing collections, including system collections.
    pub fn collection_ids(&self) -> std::collections::BTreeSet<CollectionId> {
        let named = self.databases.values().flat_map(|database| database.collections.values().copied());
        named.chain(system::ALL).collect()
    }
}

/// Formats a numeric id as a document id of `_catalog`: 16 hexadecimal digits.
pub fn id_text(id: u64) -> String {
    format!("{id:016x}")
}

/// Parses the result of [`id_text`].
pub fn parse_id(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

/// Reads the fields of a [`CatalogDoc::Options`], and returns the options with their collection.
pub fn options_of_doc(
    id: u64,
    collection: &str,
    model: ValueModel,
    json: &str,
    validator_level: Option<u64>,
) -> Result<(CollectionId, StoredOptions), Halt> {
    let broken = |why: &str| Halt::damage(format!("the catalog's options {}: {why}", id_text(id)));
    let json = crate::document::json::compact(json.as_bytes(), model).map_err(|error| broken(&error.to_string()))?;
    let options = CollectionOptions::parse_stored(model.value(&json), validator_level)
        .map_err(|error| broken(error.message()))?;
    let collection = parse_id(collection).ok_or_else(|| broken("an id is invalid"))?;
    Ok((CollectionId(collection), StoredOptions { id: CollectionId(id), options: Arc::new(options) }))
}

fn broken_name(error: crate::error::Error) -> Halt {
    Halt::damage(format!("the catalog contains an invalid name: {}", error.message()))
}
