//! Databases and collections.

use jettra_client::wire::ErrorCode;
use serde_json::json;

use crate::dialect::command::Parser;
use crate::document::compose::ObjectWriter;
use crate::document::extended::Typed;
use crate::document::json::compact;
use crate::document::names::SYSTEM_DATABASE;
use crate::document::options::{CHANGES, NAMES};
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::batch::Batch;
use crate::mongo::decode::Target;
use crate::mongo::failure::{Cause, recast, unsupported};
use crate::mongo::fields::missing;
use crate::mongo::request::{Reply, Request};
use crate::service::{Namespace, access, catalog, database_options, options};

fn done(index: u64) -> Reply {
    Reply { index, ..Reply::empty() }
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
    let json = selected(request, NAMES, request.ensure_database(&db).await?)?;
    options::create(request.service, &request.context, (db, name), &json).await.map(done)
}

pub async fn set_default_insertion_order(request: &Request<'_>) -> Result<Reply> {
    let db = request.database()?;
    let is_on = request.fields.flag("setDefaultInsertionOrder")?;

    request.ensure_database(&db).await?;
    database_options::set_insertion_order(request.service, &request.context, db, is_on).await.map(done)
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
        request.fields.json(name, Target::query(model))?.into_iter().for_each(|value| object.key(name).extend(value));
    }
    object.end();
    Ok(json)
}

/// `collMod`.
pub async fn alter(request: &Request<'_>) -> Result<Reply> {
    let namespace = request.namespace()?;
    let json = selected(request, CHANGES.into_iter().chain(["index"]), request.model(&namespace.0).await)?;
    let altered = options::alter(request.service, &request.context, namespace, &json).await?;
    let mut reply = done(altered.index);
    let Some((old, change)) = altered.index_change else { return Ok(reply) };
    for (name, seconds) in [
        ("expireAfterSeconds_old", change.expire_after.and(old.expire_after)),
        ("expireAfterSeconds_new", change.expire_after),
    ] {
        seconds.into_iter().for_each(|seconds| reply.body.scalar(name, Typed::Long(seconds as i64)));
    }
    if change.hidden == Some(!old.hidden) {
        reply.body.json("hidden_old", old.hidden.to_string().as_bytes(), ValueModel::Bson)?;
        reply.body.json("hidden_new", (!old.hidden).to_string().as_bytes(), ValueModel::Bson)?;
    }
    Ok(reply)
}

pub async fn convert_to_capped(request: &Request<'_>) -> Result<Reply> {
    let cap = json!({ "capped": true, "size": request.fields.integer("size")? }).to_string();
    Ok(done(options::alter(request.service, &request.context, request.namespace()?, cap.as_bytes()).await?.index))
}

pub async fn drop_collection(request: &Request<'_>) -> Result<Reply> {
    let (db, name) = request.namespace()?;
    catalog::drop_collection(request.service, &request.context, db, name).await.map(done)
}

pub async fn drop_database(request: &Request<'_>) -> Result<Reply> {
    catalog::drop_database(request.service, &request.context, request.database()?).await.map(done)
}

/// Parses `database.collection`.
pub fn qualified(name: Option<&str>, field: &str) -> Result<Namespace> {
    let (db, col) = name
        .ok_or_else(|| missing(field))?
        .split_once('.')
        .ok_or_else(|| Error::invalid_name(format!("{field} must be database.collection")))?;
    Ok((DatabaseName::parse(db)?, CollectionName::parse(col)?))
}

pub async fn rename(request: &Request<'_>) -> Result<Reply> {
    let (db, from) = qualified(request.fields.first().and_then(|(_, name)| name.as_str()), "renameCollection")?;
    let (to_db, to) = qualified(request.fields.text("to")?, "to")?;
    if to_db != db {
        return Err(unsupported("renaming a collection into another database"));
    }
    match options::rename(request.service, &request.context, db, (from, to), request.fields.is_set("dropTarget")?).await
    {
        Err(error) if error.code() == ErrorCode::Conflict => Err(recast(&error, Cause::NAMESPACE_EXISTS)),
        renamed => renamed.map(done),
    }
}

/// The entries that pass the command's filter, as JSON.
pub fn filtered(request: &Request<'_>, entries: impl Iterator<Item = impl ToString>) -> Result<Vec<String>> {
    let filter = Parser::new(ValueModel::Bson, request.fields)?.filter(request.fields, "filter")?;
    let passing = |entry: String| filter.matches(entry.as_bytes()).map(|passes| passes.then_some(entry)).transpose();
    entries.map(|entry| entry.to_string()).filter_map(passing).collect()
}

/// The same on every node and after a rename, and new for a collection that is created again.
fn collection_uuid(cluster: &str, collection: u64) -> uuid::Uuid {
    let hash = blake3::hash(format!("{cluster}/{collection}").as_bytes());
    uuid::Builder::from_random_bytes(std::array::from_fn(|n| hash.as_bytes()[n])).into_uuid()
}

pub async fn list_collections(request: &Request<'_>) -> Result<Reply> {
    let (db, is_name_only) = (request.database()?, request.fields.is_set("nameOnly")?);
    let (collections, _) = options::list(request.service, &request.context, &db).await?;
    let consensus = request.service.cluster.consensus()?;

    let entry = |collection: &options::Described| {
        let collation = collection.options.as_ref().map(|options| options.collation.clone()).unwrap_or_default();
        let mut rest = match collection.is_view() {
            true => json!({ "info": { "readOnly": true } }),
            false => json!({ "info": { "readOnly": false }, "idIndex": super::indexes::primary(&collation) }),
        };
        if let Some(id) = consensus.state().primary_index(db.as_str(), collection.name.as_str()) {
            rest["info"]["uuid"] = json!({ "$uuid": collection_uuid(consensus.cluster(), id).to_string() });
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
        String::from_utf8_lossy(compact(&json, ValueModel::Bson).as_deref().unwrap_or(&json)).into_owned()
    };
    let rows = filtered(request, collections.iter().map(entry))?;
    Batch::whole(request.server, &format!("{db}.$cmd.listCollections"), &rows, ValueModel::Bson)
}

pub async fn list_databases(request: &Request<'_>) -> Result<Reply> {
    let (databases, _) = catalog::databases(request.service, &request.context).await?;
    let is_name_only = request.fields.is_set("nameOnly")?;
    let mut entries = Vec::new();
    for name in databases.iter().map(|database| &database.name).filter(|name| *name != SYSTEM_DATABASE) {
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
