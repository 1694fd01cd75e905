//! Databases and collections.

use bson::RawBsonRef;
use jettra_client::wire::ErrorCode;
use serde_json::json;

use super::collection_uuid;
use crate::dialect::command::{Argument, Arguments as _, Parser};
use crate::document::extended::Typed;
use crate::document::json::compact as compact_json;
use crate::document::names::SYSTEM_DATABASE;
use crate::document::options::{CHANGES, NAMES};
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::{CollectionName, DatabaseName, Value, ValueModel};
use crate::error::Result;
use crate::mongo::decode::Target;
use crate::mongo::failure::{Cause, recast, unsupported};
use crate::mongo::fields::missing;
use crate::mongo::request::{Reply, Request, find_collection, qualified};
use crate::service::catalog::{Applied, database_options, options, system_views};
use crate::service::frame::Need;
use crate::service::output::copy::{self, Purpose};
use crate::service::{access, catalog};

pub(super) fn reply_to(request: &Request<'_>, applied: &Applied) -> Reply {
    Reply { index: applied.index, ..Reply::empty() }.with_effect(request, &applied.effect)
}

pub async fn create(request: &Request<'_>) -> Result<Reply> {
    let (db, name) = request.namespace()?;
    access::check_schema_change(&request.context.principal, &db, &name)?;
    let id_index = request.fields.nested("idIndex")?;
    id_index.check_known("idIndex", |name| matches!(name, "v" | "key" | "name" | "ns" | "collation"))?;
    super::indexes::check_primary(&id_index)?;
    if request.fields.flag("autoIndexId")? == Some(false) {
        return Err(unsupported("a collection without an _id index"));
    }

    // A view stores no documents, so their limits and their validation have no effect.
    let is_view = request.fields.get("viewOn").is_some();
    let has_effect = |name: &&str| {
        !is_view || !matches!(*name, "capped" | "size" | "max" | "validator" | "validationLevel" | "validationAction")
    };
    let names = NAMES.into_iter().filter(has_effect);
    if request.fields.is_set("validateOnly")? {
        let model = request.model(&db).await;
        let json = selected(request, names, model)?;
        options::validate(request.service, &request.context, (db, name), model, &json)?;
        return Ok(Reply::empty());
    }

    let json = selected(request, names, request.ensure_database(&db).await?)?;
    Ok(reply_to(request, &options::create(request.service, &request.context, (db, name), &json).await?))
}

pub async fn set_default_insertion_order(request: &Request<'_>) -> Result<Reply> {
    let db = request.database()?;
    let is_on = request.fields.flag("setDefaultInsertionOrder")?;

    request.ensure_database(&db).await?;
    Ok(reply_to(request, &database_options::set_insertion_order(request.service, &request.context, db, is_on).await?))
}

/// Some fields of the command as a JSON object.
fn selected(
    request: &Request<'_>,
    names: impl IntoIterator<Item = &'static str>,
    model: ValueModel,
) -> Result<Vec<u8>> {
    let mut json = Vec::new();
    let mut object = ObjectWriter::new(&mut json);
    for name in names {
        let value = match (name, request.fields.argument(name)) {
            ("size" | "max" | "cappedSize" | "cappedMax", Some(Argument::Fraction(number))) => {
                Some(number.unwrap_or(0).to_string().into_bytes())
            }
            ("pipeline", Some(Argument::Array)) => {
                request.fields.json(name, Target::query(model))?.map(|json| without_nulls(model.value(&json)))
            }
            _ => request.fields.json(name, Target::query(model))?,
        };
        value.into_iter().for_each(|value| object.key(name).extend(value));
    }
    object.end();
    Ok(json)
}

/// MongoDB skips the null stages of a view.
fn without_nulls(stages: Value<'_>) -> Vec<u8> {
    let mut json = Vec::new();
    let mut array = ArrayWriter::new(&mut json);
    stages.elements().filter(|stage| !stage.is_null()).for_each(|stage| array.push(&stage));
    array.end();
    json
}

/// `collMod`.
pub async fn alter(request: &Request<'_>) -> Result<Reply> {
    let namespace = request.namespace()?;
    let json = selected(request, CHANGES.into_iter().chain(["index", "dryRun"]), request.model(&namespace.0).await)?;
    let altered = options::alter(request.service, &request.context, namespace, &json).await?;
    let mut reply = reply_to(request, &altered.applied);
    let Some((old, change)) = altered.index_change else { return Ok(reply) };
    for (name, seconds) in [
        ("expireAfterSeconds_old", change.expire_after.and(old.expire_after)),
        ("expireAfterSeconds_new", change.expire_after),
    ] {
        seconds.into_iter().for_each(|seconds| reply.body.scalar(name, Typed::Long(seconds as i64)));
    }

    for (name, old, new) in
        [("hidden", old.hidden, change.hidden), ("prepareUnique", old.prepares_unique, change.prepares_unique)]
    {
        if new == Some(!old) {
            let fields = json!({ format!("{name}_old"): old, format!("{name}_new"): !old });
            reply.body.members(fields.to_string().as_bytes(), ValueModel::Bson)?;
        }
    }
    if change.replacement.is_some() {
        reply.body.json("unique_new", b"true", ValueModel::Bson)?;
    }
    Ok(reply)
}

/// The options of a capped copy.
fn cap(request: &Request<'_>) -> Result<Vec<u8>> {
    // MongoDB ignores this limit.
    request.fields.check_known("a conversion to a capped collection", |name| name != "max")?;
    Ok(json!({ "capped": true, "size": request.fields.coerced_count("size")? }).to_string().into_bytes())
}

pub async fn convert_to_capped(request: &Request<'_>) -> Result<Reply> {
    let altered = options::alter(request.service, &request.context, request.namespace()?, &cap(request)?).await?;
    Ok(reply_to(request, &altered.applied))
}

pub async fn clone_as_capped(request: &Request<'_>) -> Result<Reply> {
    let name = request.fields.text("toCollection")?.ok_or_else(|| missing("toCollection"))?;
    let target = (request.database()?, CollectionName::parse(name)?);
    copy::run(request.service, &request.context, request.namespace()?, target, Purpose::Capped(cap(request)?))
        .await
        .map(|applied| reply_to(request, &applied))
}

pub async fn drop_collection(request: &Request<'_>) -> Result<Reply> {
    let (db, name) = request.namespace()?;
    let state = request.service.read_catalog(&request.context, Need::Database(access::CHANGE_SCHEMA, &db)).await?;

    let mut reply = Reply::empty();
    if state.has_collection(&db, &name) {
        if state.check_stored(&db, &name).is_ok() {
            let indexes = state.indexes(&db, &name);
            let secondary =
                indexes.iter().filter(|(index, _)| index.is_maintained() && !index.definition.is_built_in());
            reply.body.count("nIndexesWas", secondary.count() as u64 + 1);
        }
        reply.body.string("ns", &format!("{db}.{name}"));
    }

    let applied = catalog::drop_collection(request.service, &request.context, db, name).await?;
    reply.index = applied.index;
    Ok(reply.with_effect(request, &applied.effect))
}

pub async fn compact(request: &Request<'_>) -> Result<Reply> {
    let namespace = request.namespace()?;
    access::check_schema_change(&request.context.principal, &namespace.0, &namespace.1)?;
    request.fields.flag("force")?;
    find_collection(request, &namespace).await?;
    Reply::of(&json!({ "bytesFreed": 0 }))
}

pub async fn drop_database(request: &Request<'_>) -> Result<Reply> {
    let dropped = catalog::drop_database(request.service, &request.context, request.database()?).await?;

    let mut reply = reply_to(request, &dropped.applied);
    if let Some(warning) = &dropped.warning {
        reply.body.string("warning", warning);
    }
    Ok(reply)
}

pub async fn rename(request: &Request<'_>) -> Result<Reply> {
    let (db, from) = qualified(request.fields.first().and_then(|(_, name)| name.as_str()), "renameCollection")?;
    let (to_db, to) = qualified(request.fields.text("to")?, "to")?;
    let drops_target = match request.fields.get("dropTarget") {
        Some(uuid @ RawBsonRef::Binary(_)) => {
            collection_uuid::check(request, &(to_db.clone(), to.clone()), uuid).await?;
            true
        }
        _ => request.fields.is_set("dropTarget")?,
    };

    if to_db != db {
        let purpose = Purpose::Move { drops_target };
        let applied = copy::run(request.service, &request.context, (db, from), (to_db, to), purpose).await?;
        return Ok(reply_to(request, &applied));
    }
    match options::rename(request.service, &request.context, db, (from, to), drops_target).await {
        Err(error) if error.code() == ErrorCode::Conflict => Err(recast(&error, Cause::NAMESPACE_EXISTS)),
        renamed => Ok(reply_to(request, &renamed?)),
    }
}

/// The entries that pass the command's filter, as JSON.
pub fn filtered(request: &Request<'_>, entries: impl Iterator<Item = impl ToString>) -> Result<Vec<String>> {
    let filter = Parser::new(ValueModel::Bson, request.fields)?.filter(request.fields, "filter")?;
    let passing = |entry: String| filter.matches(entry.as_bytes()).map(|passes| passes.then_some(entry)).transpose();
    entries.map(|entry| entry.to_string()).filter_map(passing).collect()
}

/// Whether a list considers a name that MongoDB always has. Released programs expect only the names that they created.
fn lists_system_name(request: &Request<'_>, name: &str) -> Result<bool> {
    let filter = request.fields.object("filter", Target::query(ValueModel::Bson))?;
    Ok(request.service.config.mongo_list_system_names
        || String::from_utf8_lossy(&filter).contains(&format!("\"{name}\"")))
}

pub async fn list_collections(request: &Request<'_>) -> Result<Reply> {
    let (db, is_name_only) = (request.database()?, request.fields.is_set("nameOnly")?);
    let (mut collections, _) = options::list(request.service, &request.context, &db).await?;
    if collections.iter().any(options::Described::is_view)
        && collections.iter().all(|collection| collection.name.as_str() != system_views::NAME)
        && lists_system_name(request, system_views::NAME)?
    {
        collections.push(options::Described { name: CollectionName::parse(system_views::NAME)?, options: None });
    }

    let entry = |collection: &options::Described| {
        let collation = collection.options.as_ref().map(|options| options.collation.clone()).unwrap_or_default();
        let mut rest = match collection.is_view() {
            true => json!({ "info": { "readOnly": true } }),
            false => json!({ "info": { "readOnly": false }, "idIndex": super::indexes::primary(&collation) }),
        };
        if let Some(uuid) = collection_uuid::to_json(request, db.as_str(), collection.name.as_str()) {
            rest["info"]["uuid"] = uuid;
        }

        let rest = rest.to_string();
        let (described, mut json) = (collection.to_json(), Vec::new());
        let mut object = ObjectWriter::new(&mut json);
        let members =
            [&described[..], rest.as_bytes()].into_iter().flat_map(|part| ValueModel::Json.value(part).members());
        for (name, value) in members.filter(|(name, _)| !is_name_only || name == "name" || name == "type") {
            object.key(&name).extend_from_slice(&value);
        }
        object.end();
        // The options of a `json` database are not in normal form yet.
        String::from_utf8_lossy(compact_json(&json, ValueModel::Bson).as_deref().unwrap_or(&json)).into_owned()
    };
    let rows = filtered(request, collections.iter().map(entry))?;
    super::listing::open(request, format!("{db}.$cmd.listCollections"), &rows, ValueModel::Bson)
}

pub async fn list_databases(request: &Request<'_>) -> Result<Reply> {
    let (databases, _) = catalog::databases(request.service, &request.context).await?;
    let is_name_only = request.fields.is_set("nameOnly")?;
    let mut names: Vec<_> =
        databases.iter().map(|database| database.name.as_str()).filter(|name| *name != SYSTEM_DATABASE).collect();
    for name in ["admin", "config", "local"] {
        if !names.contains(&name)
            && request.context.principal.can(access::INSPECT, name)
            && lists_system_name(request, name)?
        {
            names.insert(names.partition_point(|other| *other < name), name);
        }
    }

    let mut entries = Vec::new();
    for name in names {
        if is_name_only {
            entries.push(json!({ "name": name }));
            continue;
        }
        let collections = catalog::sizes(request.service, &request.context, &DatabaseName::parse(name)?).await?;
        let bytes: u64 = collections.iter().map(|collection| collection.bytes).sum();
        entries.push(json!({ "name": name, "sizeOnDisk": { "$numberLong": bytes.to_string() }, "empty": collections.is_empty() }));
    }

    let entries = filtered(request, entries.into_iter())?;
    let mut reply = Reply::empty();
    reply.body.json("databases", format!("[{}]", entries.join(",")).as_bytes(), ValueModel::Bson)?;
    if !is_name_only {
        let size = |entry: &String| ValueModel::Bson.value(entry.as_bytes()).member("sizeOnDisk")?.integer();
        let total: i64 = entries.iter().filter_map(size).sum();
        reply.body.scalar("totalSize", Typed::Long(total));
        reply.body.scalar("totalSizeMb", Typed::Long(total >> 20));
    }
    Ok(reply)
}
