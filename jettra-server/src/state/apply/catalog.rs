//! Creates, drops and renames databases and collections.

use std::sync::Arc;

use super::namespaces::{
    check_database, check_database_name, check_new_name, collection_doc, collection_for_writing, database_doc,
    new_database, save_doc,
};
use super::{history, indexes, journal, rules, users, window_lock};
use crate::document::ValueModel;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Error;
use crate::replay;
use crate::state::model::{
    ApplyError, CatalogDoc, Change, CommandResult, Database, DropDoc, Dropped, Halt, Note, RULES, Staging, Stats,
    created_revision, id_text, named_at, parse_id, staging_name, system,
};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

type Result<T> = std::result::Result<T, ApplyError>;

const UNCHANGED: CommandResult = CommandResult::Done { changed: false };
const CHANGED: CommandResult = CommandResult::Done { changed: true };

pub(super) fn create_database(
    stage: &mut Stage<'_>,
    name: &DatabaseName,
    engine: Option<&str>,
    model: ValueModel,
) -> Result<CommandResult> {
    check_database(stage, name)?;
    if stage.core.catalog.database(name.as_str()).is_some() {
        return Ok(UNCHANGED);
    }
    new_database(stage, name, engine, model)?;
    Ok(CHANGED)
}

pub(super) fn alter_database(
    stage: &mut Stage<'_>,
    name: &DatabaseName,
    insertion_order: Option<bool>,
) -> Result<CommandResult> {
    check_database(stage, name)?;
    let Some(old) = stage.core.catalog.database(name.as_str()) else {
        return Err(Error::not_found(format!("database {name} does not exist: create it first")).into());
    };
    if old.insertion_order == insertion_order {
        return Ok(UNCHANGED);
    }

    let database = Database { insertion_order, ..old.clone() };
    let named_at = stage.live(system::CATALOG, &id_text(database.id))?.as_ref().map(named_at).transpose()?;
    save_doc(stage, database.id, &database_doc(name, &database, named_at))?;
    Arc::make_mut(&mut stage.core.catalog).insert_database(name.clone(), database);
    Ok(CHANGED)
}

pub(super) fn delete_database(stage: &mut Stage<'_>, name: &DatabaseName) -> Result<CommandResult> {
    check_database(stage, name)?;
    let Some(id) = stage.core.catalog.database(name.as_str()).map(|database| database.id) else { return Ok(UNCHANGED) };
    drop_database(stage, name)?;
    users::revoke_database(stage, name.as_str(), id)?;
    Ok(CHANGED)
}

fn drop_database(stage: &mut Stage<'_>, name: &DatabaseName) -> Result<CommandResult> {
    let Some(database) = Arc::make_mut(&mut stage.core.catalog).remove_database(name.as_str()) else {
        return Ok(UNCHANGED);
    };
    let mut collections: Vec<_> = database.collections.iter().collect();
    if !database.model.is_json() && stage.core.has(replay::BSON_EVENTS) {
        // A change stream ends with the standard collections, which stand for the database.
        collections.sort_by_key(|(col, _)| col.is_reserved());
    }
    for (col, collection) in collections {
        drop_collection(stage, name, col, *collection)?;
    }
    stage.remove(system::CATALOG, &id_text(database.id))?;
    Ok(CHANGED)
}

pub(super) fn rename_database(
    stage: &mut Stage<'_>,
    from: &DatabaseName,
    to: &DatabaseName,
    replaces: bool,
) -> Result<CommandResult> {
    check_database(stage, from)?;
    check_database_name(stage, to, stage.core.catalog.model(from.as_str()).unwrap_or(ValueModel::Json))?;
    let is_restored = replaces && from != to && stage.core.catalog.database(from.as_str()).is_some();
    if is_restored {
        // Users keep their access to the replaced database.
        drop_database(stage, to)?;
    }
    let catalog = &stage.core.catalog;
    let database = catalog
        .database(from.as_str())
        .ok_or_else(|| Error::not_found(format!("there is no database {from}; GET /api/dbs lists them")))?;
    if from == to {
        return Ok(UNCHANGED);
    }
    if catalog.database(to.as_str()).is_some() {
        return Err(Error::conflict(format!("a database {to} exists already; choose another name")).into());
    }
    let id = database.id;
    let doc = database_doc(to, database, None);
    let collections = database.collections.clone();
    Arc::make_mut(&mut stage.core.catalog).rename_database(from.as_str(), to.clone());
    save_doc(stage, id, &doc)?;
    for (col, collection) in &collections {
        let change = Change::Renamed { db: to.to_string(), col: col.to_string() };
        stage.note_change(*collection, from.as_str(), col.as_str(), &change);
    }
    if !is_restored {
        users::change_roles(stage, |roles| roles.after_rename(from.as_str(), to.as_str()))?;
    }
    Ok(CHANGED)
}

/// Gives a staging area its final name, unless it has changed since the restoring node verified it.
pub(super) fn finish_restore(
    stage: &mut Stage<'_>,
    staging: &Staging,
    fingerprint: &str,
    only_new: bool,
) -> Result<CommandResult> {
    let contents = staging.contents(&stage.core.catalog, |collection| stage.stats(collection));
    if contents.is_none_or(|contents| contents.fingerprint() != fingerprint) {
        return Err(staging.changed("after its verification").into());
    }
    match staging {
        Staging::Database { to, .. } if only_new && stage.core.catalog.database(to.as_str()).is_some() => {
            Err(Error::conflict(format!("a database {to} exists already; choose another name")).into())
        }
        Staging::Database { from, to } => rename_database(stage, from, to, true),
        Staging::Collection { db, from, to } => rename_collection(stage, db, from, to),
    }
}

pub(super) fn create_collection(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    name: &CollectionName,
) -> Result<CommandResult> {
    check_new_name(stage, db, name)?;
    if stage.core.catalog.collection(db.as_str(), name.as_str()).is_some() {
        return Ok(UNCHANGED);
    }
    collection_for_writing(stage, db, name)?;
    Ok(CHANGED)
}

pub(super) fn delete_collection(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    name: &CollectionName,
) -> Result<CommandResult> {
    check_database(stage, db)?;
    rules::check_drop(stage, db.as_str(), name.as_str(), None)?;
    match Arc::make_mut(&mut stage.core.catalog).remove_collection(db.as_str(), name.as_str()) {
        Some(collection) => {
            record_drop(stage, db, name, collection)?;
            drop_collection(stage, db, name, collection)?;
            Ok(CHANGED)
        }
        None => Ok(UNCHANGED),
    }
}

pub(super) fn rename_collection(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    from: &CollectionName,
    to: &CollectionName,
) -> Result<CommandResult> {
    check_new_name(stage, db, to)?;
    window_lock::check_rename(stage, to)?;
    let database = stage.core.catalog.database(db.as_str());
    let (database, collection) =
        database.and_then(|database| Some((database.id, database.collections.get(from)?))).ok_or_else(|| {
            Error::not_found(format!("database {db} has no collection {from}; GET /api/dbs/{db}/cols lists them"))
        })?;
    let collection = *collection;
    if from == to {
        return Ok(UNCHANGED);
    }
    if stage.core.has(replay::RULES) && [from, to].iter().any(|name| name.as_str() == RULES) {
        let message = format!("{RULES} has the rules of its database: it is not renamed; copy its documents");
        return Err(Error::bad_request(message).into());
    }
    if stage.core.catalog.collection(db.as_str(), to.as_str()).is_some() {
        let message = format!("database {db} has a collection {to} already; choose another name");
        return Err(Error::conflict(message).into());
    }
    if staging_name(from.as_str()).is_none() {
        stage.core.catalog.check_stored(db.as_str(), from.as_str())?;
    }
    rules::check_rename(stage, db.as_str(), (from.as_str(), to.as_str()), collection)?;
    let catalog = Arc::make_mut(&mut stage.core.catalog);
    catalog.remove_collection(db.as_str(), from.as_str());
    catalog.insert_collection(db.as_str(), to.clone(), collection);
    save_doc(stage, collection.0, &collection_doc(database, to))?;
    let change = Change::Renamed { db: db.to_string(), col: to.to_string() };
    stage.note_change(collection, db.as_str(), from.as_str(), &change);
    Ok(CHANGED)
}

/// Records a drop for point-in-time restores. A dropped database needs no record: a restore finds it missing or too new.
fn record_drop(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    name: &CollectionName,
    collection: CollectionId,
) -> Result<()> {
    if !stage.core.has(replay::DROP_RECORDS) || staging_name(name.as_str()).is_some() {
        return Ok(());
    }
    let database = stage.core.catalog.database(db.as_str()).map(|database| database.id);
    let Some((database, entry)) = database.zip(stage.live(system::CATALOG, &id_text(collection.0))?) else {
        return Ok(());
    };
    let record = DropDoc {
        database,
        name: name.to_string(),
        created_rev: created_revision(collection.0),
        named_rev: entry.rev,
        named_ms: entry.time_ms,
    };
    journal::dropped(stage, &record)
}

/// Forgets a collection: its documents are deleted in the background, after the recovery window.
fn drop_collection(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    name: &CollectionName,
    collection: CollectionId,
) -> Result<()> {
    indexes::drop_all(stage, collection)?;
    drop_options(stage, collection)?;
    if stage.core.rules.contains_key(&collection) {
        Arc::make_mut(&mut stage.core.rules).remove(&collection);
    }
    let database = database_of(stage, collection)?;
    stage.remove(system::CATALOG, &id_text(collection.0))?;
    stage.highest_ids.remove(&collection);
    history::retire(
        stage,
        collection,
        Dropped { database, db: db.to_string(), col: name.to_string(), at: stage.now() },
    )?;
    stage.note_change(collection, db.as_str(), name.as_str(), &Change::Dropped);
    Ok(())
}

fn drop_options(stage: &mut Stage<'_>, collection: CollectionId) -> Result<()> {
    let Some(stored) = Arc::make_mut(&mut stage.core.catalog).remove_options(collection) else { return Ok(()) };
    if let Some(order) = stored.order() {
        stage.note_garbage(&Note::Index { index: order });
        stage.set_stats(order, Stats::default());
    }
    stage.remove(system::CATALOG, &id_text(stored.id.0))?;
    Ok(())
}

/// The id of a collection's database, from its stored record: the catalog in memory may have lost both already.
fn database_of(stage: &Stage<'_>, collection: CollectionId) -> Result<u64> {
    let record = stage.live(system::CATALOG, &id_text(collection.0))?.and_then(|record| record.into_body());
    let id = match record.map(|body| system::parse(&body, "a document of the catalog")).transpose()? {
        Some(CatalogDoc::Collection { database, .. }) => parse_id(&database),
        _ => None,
    };
    Ok(id.ok_or_else(|| Halt::damage(format!("the catalog has no record of collection {collection}")))?)
}
