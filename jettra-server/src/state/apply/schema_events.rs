//! Records [`Change::Defined`] for the change streams of a `bson` database.

use crate::document::json::push_string;
use crate::document::value::compose::ObjectWriter;
use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel};
use crate::replay;
use crate::state::model::Change;
use crate::state::stage::Stage;

/// Records an event of an existing collection. `members` are added to its detail, as JSON.
pub(super) fn record(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    col: &CollectionName,
    event: &str,
    members: &[(&str, Vec<u8>)],
) {
    let catalog = &stage.core.catalog;
    if !stage.core.has(replay::SCHEMA_EVENTS) || catalog.model(db.as_str()) != Some(ValueModel::Bson) {
        return;
    }
    let Some(collection) = catalog.collection(db.as_str(), col.as_str()) else { return };

    let mut detail = Vec::new();
    let mut object = ObjectWriter::new(&mut detail);
    push_string(object.key("event"), event);
    object.key("time").extend(stage.now_ms().to_string().bytes());
    for (name, json) in members {
        object.key(name).extend_from_slice(json);
    }
    object.end();

    stage.note_with_detail(collection, (db.as_str(), col.as_str()), &Change::Defined, Some(&detail));
}

/// Records a new collection, once its options are stored.
pub(super) fn created(stage: &mut Stage<'_>, db: &DatabaseName, col: &CollectionName) {
    let options = stage.core.catalog.options_of(db.as_str(), col.as_str()).map_or("{}", |options| options.json());
    record(stage, db, col, "create", &[("options", options.into())]);
}

/// Records a new or dropped index, if `listIndexes` shows it as a secondary one.
pub(super) fn index(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    col: &CollectionName,
    event: &str,
    index: &IndexDefinition,
) {
    if !index.is_built_in() && index.vector().is_none() {
        record(stage, db, col, event, &[("index", index.to_json())]);
    }
}
