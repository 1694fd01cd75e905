//! The fields that `showExpandedEvents` adds to a change event.

use std::collections::HashSet;

use serde_json::{Map, json};

use super::collection_uuid::catalog_uuid;
use super::indexes;
use crate::document::extended::Typed;
use crate::document::value::compose::ObjectWriter;
use crate::document::{Collation, DatabaseName, IndexDefinition, Value, ValueModel};
use crate::error::Result;
use crate::mongo::failure::unsupported;
use crate::state::{Change, Changed, State};

/// Names with their values as Extended JSON.
type Members = Vec<(&'static str, Vec<u8>)>;

/// Fails if the change log lacks the events that the option promises.
pub fn check_available(state: &State, db: Option<&DatabaseName>) -> Result<()> {
    if db.and_then(|db| state.value_model(db)) == Some(ValueModel::Json) {
        return Err(unsupported("showExpandedEvents in a json database"));
    }
    Ok(())
}

pub fn add_fields(fields: &mut Members, changed: &Changed, cluster: &str) -> Result<()> {
    let options = changed.detail_member("oldOptions").or(changed.detail_member("options"));
    if options.is_some_and(|options| options.member("viewOn").is_some()) {
        fields.push(("operationDescription", extended(changed.detail_member("options"), Vec::new())));
        return Ok(());
    }

    let uuid = catalog_uuid(cluster, changed.collection);
    let uuid = Typed::Binary { subtype: 4, bytes: uuid.as_bytes().to_vec().into() }.to_json();
    fields.push(("collectionUUID", uuid.clone()));

    match &changed.change {
        Change::Defined => add_definition(fields, changed, uuid)?,
        Change::Renamed { db, col } => {
            fields.push(("operationDescription", json!({ "to": { "db": db, "coll": col } }).to_string().into_bytes()))
        }
        _ => {
            if let Some((_, json)) = fields.iter_mut().find(|(name, _)| *name == "updateDescription") {
                let update = ValueModel::Bson.value(json);
                *json = extended(Some(update), vec![("disambiguatedPaths", ambiguous_paths(update, changed))]);
            }
        }
    }
    Ok(())
}

fn add_definition(fields: &mut Members, changed: &Changed, uuid: Vec<u8>) -> Result<()> {
    let definition = |name| changed.detail_member(name).map(|json| IndexDefinition::parse(&json)).transpose();
    let options = changed.detail_member("options");
    let index = definition("index")?;

    let mut description = Members::new();
    if let Some(old_options) = changed.detail_member("oldOptions") {
        let mut before = vec![("collectionOptions", extended(Some(old_options), vec![("uuid", uuid)]))];
        if let Some((old, new)) = definition("oldIndex")?.zip(index) {
            let mut settings = vec![("name", json!(new.name).to_string().into_bytes())];
            settings.extend(differing_settings(&new, &old));
            description.push(("index", extended(None, settings)));
            before.push(("indexOptions", extended(None, differing_settings(&old, &new))));
        }
        fields.push(("stateBeforeChange", extended(None, before)));
    } else if let Some(index) = index {
        description.push(("indexes", [b"[", &indexes::describe(&index)[..], b"]"].concat()));
    } else {
        let collation = options.and_then(|options| options.member("collation")).map_or(Ok(None), Collation::parse)?;
        description.push(("idIndex", indexes::primary(&collation.unwrap_or_default()).to_string().into_bytes()));
    }

    fields.push(("operationDescription", extended(options, description)));
    Ok(())
}

/// The settings of `index` that `collMod` can change and that `other` does not share.
fn differing_settings(index: &IndexDefinition, other: &IndexDefinition) -> Members {
    let settings = |index: &IndexDefinition| {
        let flags = [("hidden", index.hidden), ("unique", index.unique), ("prepareUnique", index.prepares_unique)];
        let mut all = Members::from(flags.map(|(name, flag)| (name, flag.to_string().into_bytes())));
        all.extend(index.expire_after.map(|seconds| ("expireAfterSeconds", Typed::Long(seconds as i64).to_json())));
        all
    };
    let shared = settings(other);
    settings(index).into_iter().filter(|setting| !shared.contains(setting)).collect()
}

/// The names of each path that has a numeric or a dotted one. Arrays are reported whole, so no name is a position.
fn ambiguous_paths(update: Value<'_>, changed: &Changed) -> Vec<u8> {
    let updated = update.member("updatedFields").into_iter().flat_map(Value::members).map(|(path, _)| path);
    let removed = update.member("removedFields").into_iter().flat_map(Value::elements).map(Value::text);
    let versions = changed.doc.iter().chain(&changed.before).map(|json| ValueModel::Bson.value(json));
    let dotted: HashSet<_> =
        versions.flat_map(Value::members).map(|(name, _)| name).filter(|name| name.contains('.')).collect();

    let mut paths = Map::new();
    for path in updated.chain(removed) {
        if dotted.contains(&path) {
            paths.insert(path.to_string(), json!([path]));
        } else if path.split('.').skip(1).any(|name| name.parse::<u64>().is_ok()) {
            paths.insert(path.to_string(), path.split('.').collect());
        }
    }
    json!(paths).to_string().into_bytes()
}

/// An object with the members of `base`, followed by `added`.
fn extended(base: Option<Value<'_>>, added: Members) -> Vec<u8> {
    let mut json = Vec::new();
    let mut object = ObjectWriter::new(&mut json);
    for (name, value) in base.into_iter().flat_map(Value::members) {
        object.key(&name).extend_from_slice(&value);
    }
    for (name, value) in added {
        object.key(name).extend(value);
    }
    object.end();
    json
}
