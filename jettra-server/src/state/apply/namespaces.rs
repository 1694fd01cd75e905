//! Adds databases and collections to the catalog, on request or for their first document or index.

use std::sync::Arc;

use super::{json, restore_limits, schema_events, size_limits, users};
use crate::document::ValueModel;
use crate::document::names::STANDARD_COLLECTIONS;
use crate::document::options::CollectionOptions;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{CollectionFault, Error};
use crate::replay;
use crate::state::model::{
    ApplyError, CatalogDoc, DEFAULT_ENGINE, Database, Permission, SharedMap, StoredOptions, id_text, system,
};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

type Result<T> = std::result::Result<T, ApplyError>;

/// The id of a collection. Creates the collection and its database if they do not exist.
pub(super) fn collection_for_writing(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    name: &CollectionName,
) -> Result<CollectionId> {
    if let Some(collection) = stage.core.catalog.collection(db.as_str(), name.as_str()) {
        return Ok(collection);
    }

    let collection = create_without_options(stage, db, name)?;
    let catalog = &stage.core.catalog;
    if catalog.defaults_to_insertion_order(db.as_str(), name.as_str(), &stage.core.settings) {
        let model = catalog.model(db.as_str()).unwrap_or(ValueModel::Json);
        store_options(stage, (db, name), collection, CollectionOptions::in_insertion_order(model))?;
    }
    schema_events::created(stage, db, name);
    Ok(collection)
}

/// Creates a collection that does not exist, and its database if necessary.
pub(super) fn create_without_options(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    name: &CollectionName,
) -> Result<CollectionId> {
    check_new_name(stage, db, name)?;
    let database = match stage.core.catalog.database(db.as_str()) {
        Some(database) => database.id,
        None if !users::is_allowed(stage, Permission::CreateDatabase, db.as_str()) => {
            let message = format!("there is no database {db}, and administrators make them: POST /api/dbs");
            return Err(Error::not_found(message).into());
        }
        None => new_database(stage, db, None, stage.default_model)?,
    };
    match stage.core.catalog.collection(db.as_str(), name.as_str()) {
        // A standard collection, which was created with the database.
        Some(collection) => Ok(collection),
        None => new_collection(stage, db, database, name),
    }
}

/// Rejects a reserved name for a database of this model.
pub(super) fn check_database_name(stage: &Stage<'_>, name: &DatabaseName, model: ValueModel) -> Result<()> {
    let has_bson_names = stage.core.has(replay::BSON_DATABASE_NAMES);
    Ok(name.check_prefix(if has_bson_names { model } else { ValueModel::Json })?)
}

/// Rejects a database that clients cannot change. The proposer has checked the name against the database's model.
pub(super) fn check_database(stage: &Stage<'_>, db: &DatabaseName) -> Result<()> {
    check_database_name(stage, db, ValueModel::Bson)
}

/// Rejects a name that a new collection of `db` cannot have.
pub(super) fn check_new_name(stage: &Stage<'_>, db: &DatabaseName, name: &CollectionName) -> Result<()> {
    check_database(stage, db)?;
    let model = stage.core.catalog.model(db.as_str()).unwrap_or(stage.default_model);
    Ok(name.check_prefix(if stage.core.has(replay::BSON_NAMES) { model } else { ValueModel::Json })?)
}

pub(super) fn new_database(
    stage: &mut Stage<'_>,
    name: &DatabaseName,
    engine: Option<&str>,
    model: ValueModel,
) -> Result<u64> {
    check_database_name(stage, name, model)?;
    let limit = restore_limits::max_databases(stage);
    if stage.core.catalog.database_count() >= limit as usize {
        return Err(limit_reached(stage, limit, "databases", "maxDatabases").into());
    }
    let id = next_id(stage)?;
    let engine = engine.unwrap_or(DEFAULT_ENGINE).to_owned();
    let database = Database { id, engine, model, insertion_order: None, collections: SharedMap::default() };
    save_doc(stage, id, &database_doc(name, &database, None))?;
    Arc::make_mut(&mut stage.core.catalog).insert_database(name.clone(), database);
    for standard in STANDARD_COLLECTIONS {
        new_collection(stage, name, id, &CollectionName::parse(standard)?)?;
    }
    Ok(id)
}

fn new_collection(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    database: u64,
    name: &CollectionName,
) -> Result<CollectionId> {
    let limit = restore_limits::max_collections(stage);
    if stage.core.catalog.collection_count() >= limit as usize {
        return Err(limit_reached(stage, limit, "collections", "maxCollections").into());
    }
    let id = CollectionId(next_id(stage)?);
    stage.begin_collection(id);
    save_doc(stage, id.0, &collection_doc(database, name))?;
    Arc::make_mut(&mut stage.core.catalog).insert_collection(db.as_str(), name.clone(), id);
    Ok(id)
}

pub(super) fn options_json<'a>(stage: &'a Stage<'_>, collection: CollectionId) -> &'a str {
    stage.core.catalog.options(collection).map_or("{}", |stored| stored.options.json())
}

pub(super) fn stored_level(stage: &Stage<'_>, collection: CollectionId) -> Option<u64> {
    stage.core.catalog.options(collection)?.options.stored_level()
}

/// Returns whether the options differ from the stored ones.
pub(super) fn store_options(
    stage: &mut Stage<'_>,
    names: (&DatabaseName, &CollectionName),
    collection: CollectionId,
    options: CollectionOptions,
) -> Result<bool> {
    if options_json(stage, collection) == options.json() && stored_level(stage, collection) == options.stored_level() {
        return Ok(false);
    }
    let (id, old_bytes) = match stage.core.catalog.options(collection) {
        Some(stored) => (stored.id, stored.options.memory_bytes()),
        None => (CollectionId(next_id(stage)?), 0),
    };
    size_limits::check_options(&stage.core.catalog, names, options.memory_bytes().saturating_sub(old_bytes))?;
    let doc = CatalogDoc::Options {
        collection: id_text(collection.0),
        model: options.model,
        options: options.json().to_owned(),
        validator_level: options.stored_level(),
    };
    save_doc(stage, id.0, &doc)?;
    Arc::make_mut(&mut stage.core.catalog).set_options(collection, StoredOptions { id, options: Arc::new(options) });
    Ok(true)
}

pub(super) fn next_id(stage: &mut Stage<'_>) -> Result<u64> {
    let too_many = || Error::too_large("one request creates too many databases and collections; split it");
    Ok(stage.next_id().ok_or_else(too_many)?)
}

pub(super) fn database_doc(name: &DatabaseName, database: &Database, named_at: Option<u64>) -> CatalogDoc {
    CatalogDoc::Database {
        name: name.to_string(),
        engine: database.engine.clone(),
        model: database.model,
        insertion_order: database.insertion_order,
        named_at,
    }
}

pub(super) fn collection_doc(database: u64, name: &CollectionName) -> CatalogDoc {
    CatalogDoc::Collection { database: id_text(database), name: name.to_string() }
}

pub(super) fn save_doc(stage: &mut Stage<'_>, id: u64, doc: &CatalogDoc) -> Result<()> {
    stage.save(system::CATALOG, &id_text(id), json(doc)?)?;
    Ok(())
}

fn limit_reached(stage: &Stage<'_>, limit: u32, objects: &str, setting: &str) -> Error {
    let problem = format!("there are {limit} {objects} and that is the limit");
    let error = if stage.core.has(replay::COUNT_LIMIT_ERRORS) {
        CollectionFault::QuotaExceeded.error(format!("{problem}: raise the cluster setting {setting}, or drop one"))
    } else {
        Error::too_large(format!("{problem}; delete one first"))
    };
    error.with("limit", limit)
}
