//! `collection`: creates a collection with options, alters it, or replaces it with another.

use super::namespaces::{check_database, create_without_options, options_json, store_options, stored_level};
use super::{catalog, index_changes, rules, schema_events, window_lock};
use crate::document::options::CollectionOptions;
use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel, json};
use crate::error::{CollectionFault, Error};
use crate::replay;
use crate::state::command::{CollectionAction, IndexChange};
use crate::state::model::{ApplyError, CommandResult, created_revision};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

type Result<T> = std::result::Result<T, ApplyError>;
type Names<'a> = (&'a DatabaseName, &'a CollectionName);

pub(super) fn run(stage: &mut Stage<'_>, names: Names<'_>, action: &CollectionAction) -> Result<CommandResult> {
    let (db, name) = names;
    check_database(stage, db)?;
    if name.is_reserved() {
        return Err(Error::invalid_name(format!("{name} is reserved: it has no options and cannot be replaced")).into());
    }
    let changed = match action {
        CollectionAction::Create { options, validator_level } => create(stage, names, options, *validator_level),
        CollectionAction::Alter { changes, index } => alter(stage, names, changes, index.as_ref()),
        CollectionAction::Replace { from, created_at } => {
            replace(stage, names, &CollectionName::of_the_log(from)?, *created_at)
        }
        CollectionAction::Convert { from, created_at, digest, old_options } => {
            let from = CollectionName::of_the_log(from)?;
            let copy = find(stage, (db, &from)).filter(|copy| created_revision(copy.0) == *created_at);
            check_copy(stage, names, copy, (digest, old_options))?;
            replace(stage, names, &from, None)
        }
        CollectionAction::Install { from, created_at, drops_target } => {
            install(stage, names, &CollectionName::of_the_log(from)?, *created_at, *drops_target)
        }
        CollectionAction::DropCopied { digest } => return drop_copied(stage, names, digest),
    }?;
    Ok(CommandResult::Done { changed })
}

fn find(stage: &Stage<'_>, (db, name): Names<'_>) -> Option<CollectionId> {
    stage.core.catalog.collection(db.as_str(), name.as_str())
}

fn not_json(error: impl std::fmt::Display) -> Error {
    Error::bad_request(format!("the options are not JSON: {error}"))
}

fn create(stage: &mut Stage<'_>, (db, name): Names<'_>, text: &str, validator_level: Option<u64>) -> Result<bool> {
    let existing = find(stage, (db, name));
    let existed = existing.is_some();
    let collection = existing.map_or_else(|| create_without_options(stage, db, name), Ok)?;
    let model = stage.core.catalog.model(db.as_str()).unwrap_or(ValueModel::Json);
    let json = json::compact(text.as_bytes(), model).map_err(not_json)?;
    let mut options = CollectionOptions::parse_stored(model.value(&json), validator_level)?;
    if stage.core.has(replay::EQUAL_COLLATIONS) {
        options.adopt_collation(&stage.core.catalog.collation(db.as_str(), name.as_str()))?;
    }

    // A command that does not name the order accepts that of an existing collection, whatever the default is now.
    let catalog = &stage.core.catalog;
    let is_ordered = match existing {
        Some(collection) => catalog.insertion_order(collection).is_some(),
        None => catalog.defaults_to_insertion_order(db.as_str(), name.as_str(), &stage.core.settings),
    };
    if is_ordered {
        options = options.or_insertion_order();
        options.check_length()?;
    }

    if existed && options_json(stage, collection) != options.json() {
        let message = format!("collection {db}.{name} already exists with other options: alter or drop it");
        return Err(CollectionFault::Exists.error(message).into());
    }
    if existed {
        // Programs repeat this command at every start, so it does not count as setting the validator again.
        return Ok(false);
    }

    if options.view.is_none() && !options.collation.is_simple() {
        super::indexes::create(stage, db, name, &IndexDefinition::of_collated_ids(&options.collation, model)?)?;
    }
    store_options(stage, (db, name), collection, options)?;
    schema_events::created(stage, db, name);
    Ok(true)
}

fn alter(stage: &mut Stage<'_>, (db, name): Names<'_>, text: &str, index: Option<&IndexChange>) -> Result<bool> {
    let collection =
        find(stage, (db, name)).ok_or_else(|| Error::not_found(format!("database {db} has no collection {name}")))?;
    let model = stage.core.catalog.model(db.as_str()).unwrap_or(ValueModel::Json);
    let current = stage.core.catalog.options(collection).map(|stored| &*stored.options);
    let changes = json::compact(text.as_bytes(), model).map_err(not_json)?;
    let options = CollectionOptions::changed(current, model.value(&changes), stage.core.feature_level)?;

    let named_index = |stage: &Stage<'_>| {
        let name = &index?.name;
        let indexes = stage.core.catalog.indexes(collection);
        indexes.iter().find(|known| known.definition.name == *name).map(|known| known.definition.to_json())
    };
    let mut detail = vec![("options", changes.to_vec()), ("oldOptions", options_json(stage, collection).into())];
    detail.extend(named_index(stage).map(|json| ("oldIndex", json)));

    let has_new_options = store_options(stage, (db, name), collection, options)?;
    let has_new_index =
        index.map_or(Ok(false), |change| index_changes::alter(stage, (db, name), collection, change))?;

    if has_new_options || (has_new_index && index.is_some_and(|change| change.vector_fields.is_none())) {
        detail.extend(named_index(stage).map(|json| ("index", json)));
        schema_events::record(stage, db, name, "modify", &detail);
    }
    Ok(has_new_options || has_new_index)
}

fn replace(
    stage: &mut Stage<'_>,
    (db, name): Names<'_>,
    from: &CollectionName,
    created_at: Option<u64>,
) -> Result<bool> {
    if from == name {
        return Err(CollectionFault::SameName.error(format!("collection {name} cannot replace itself")).into());
    }
    if stage.core.catalog.check_stored(db.as_str(), name.as_str()).is_err() {
        return Err(CollectionFault::Exists.error(format!("{name} is a view: drop it first")).into());
    }
    if let Some(created_at) = created_at {
        check_output(
            stage,
            (db, name),
            find(stage, (db, from)).filter(|output| created_revision(output.0) == created_at),
        )?;
    }
    window_lock::check_replacement(stage, db, name)?;
    catalog::delete_collection(stage, db, name)?;
    catalog::rename_collection(stage, db, from, name)?;
    Ok(true)
}

fn install(
    stage: &mut Stage<'_>,
    (db, name): Names<'_>,
    from: &CollectionName,
    created_at: u64,
    drops_target: bool,
) -> Result<bool> {
    if !drops_target && find(stage, (db, name)).is_some() {
        return Err(CollectionFault::Exists.error(format!("collection {db}.{name} already exists")).into());
    }
    if find(stage, (db, from)).is_none_or(|copy| created_revision(copy.0) != created_at) {
        return Err(Error::conflict(format!("the temporary copy for {db}/{name} was dropped: try again")).into());
    }
    replace(stage, (db, name), from, None)
}

fn drop_copied(stage: &mut Stage<'_>, (db, name): Names<'_>, digest: &str) -> Result<CommandResult> {
    if find(stage, (db, name)).is_some_and(|source| stage.stats(source).mark() != digest) {
        let remedy = "stop its writers, and rename it again with dropTarget";
        return Err(Error::conflict(format!("{db}/{name} changed after it was copied, so it remains: {remedy}")).into());
    }
    catalog::delete_collection(stage, db, name)
}

/// Checks that replacing a collection with the output of a pipeline loses no constraint.
fn check_output(stage: &Stage<'_>, (db, name): Names<'_>, output: Option<CollectionId>) -> Result<()> {
    let conflict = |why: &str| Err(Error::conflict(format!("$out left {db}/{name} unchanged: {why}")).into());
    let Some(output) = output else { return conflict("its temporary collection was dropped; run the pipeline again") };
    let settings =
        |collection| (options_json(stage, collection), stored_level(stage, collection), definitions(stage, collection));
    if find(stage, (db, name)).is_some_and(|target| settings(target) != settings(output)) {
        return conflict("its options or indexes changed in the meantime; run the pipeline again");
    }
    let all = rules::rules_of(stage, db.as_str());
    if all.iter().flat_map(|rules| rules.of(name.as_str())).any(|rule| rule.target().is_some()) {
        return conflict("a rule checks its references; use $merge");
    }
    Ok(())
}

/// Checks that replacing a collection with its copy loses no write and no constraint.
fn check_copy(
    stage: &Stage<'_>,
    (db, name): Names<'_>,
    copy: Option<CollectionId>,
    (digest, options): (&str, &str),
) -> Result<()> {
    let is_current = find(stage, (db, name)).zip(copy).is_some_and(|(original, copy)| {
        stage.stats(original).mark() == digest
            && options_json(stage, original) == options
            && stored_level(stage, original) == stored_level(stage, copy)
            && definitions(stage, original) == definitions(stage, copy)
    });
    if is_current {
        return Ok(());
    }
    Err(Error::conflict(format!("{db}/{name} changed during its conversion: stop its writers and try again")).into())
}

fn definitions(stage: &Stage<'_>, collection: CollectionId) -> Vec<Vec<u8>> {
    let indexes = stage.core.catalog.indexes(collection);
    indexes.iter().filter(|index| index.is_maintained()).map(|index| index.definition.to_json()).collect()
}
