//! Databases and collections.

use jettra_client::wire::ErrorCode;
use serde_json::{Value, json};

use super::arguments::Parser;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::batch::Batch;
use crate::mongo::failure::{Cause, recast, unsupported};
use crate::mongo::fields::missing;
use crate::mongo::request::{Reply, Request};
use crate::service::{Namespace, access, catalog};

fn done(index: u64) -> Reply {
    Reply { index, ..Reply::empty() }
}

pub async fn create(request: &Request<'_>) -> Result<Reply> {
    let (db, name) = request.namespace()?;
    access::check_schema_change(&request.context.principal, &db, &name)?;
    let id_index = request.fields.nested("idIndex")?;
    id_index.check_known("idIndex", |name| matches!(name, "v" | "key" | "name" | "ns"))?;
    super::indexes::check_primary(&id_index)?;
    if request.fields.flag("autoIndexId")? == Some(false) {
        return Err(unsupported("a collection without an _id index"));
    }
    request.ensure_database(&db).await?;
    catalog::create_collection(request.service, &request.context, db, name).await.map(done)
}

pub async fn drop_collection(request: &Request<'_>) -> Result<Reply> {
    let (db, name) = request.namespace()?;
    catalog::drop_collection(request.service, &request.context, db, name).await.map(done)
}

pub async fn drop_database(request: &Request<'_>) -> Result<Reply> {
    catalog::drop_database(request.service, &request.context, request.database()?).await.map(done)
}

/// Parses `database.collection`.
fn qualified(name: Option<&str>, field: &str) -> Result<Namespace> {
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
    match catalog::rename_collection(request.service, &request.context, db, (from, to)).await {
        Err(error) if error.code() == ErrorCode::Conflict && request.fields.is_set("dropTarget")? => {
            Err(unsupported("replacing a collection with dropTarget"))
        }
        Err(error) if error.code() == ErrorCode::Conflict => Err(recast(&error, Cause::NAMESPACE_EXISTS)),
        renamed => renamed.map(done),
    }
}

/// The entries that pass the command's filter, as JSON.
fn filtered(request: &Request<'_>, entries: impl Iterator<Item = Value>) -> Result<Vec<String>> {
    let filter = Parser::new(ValueModel::Bson, request.fields)?.filter(request.fields, "filter")?;
    let passing = |entry: String| filter.matches(entry.as_bytes()).map(|passes| passes.then_some(entry)).transpose();
    entries.map(|entry| entry.to_string()).filter_map(passing).collect()
}

pub async fn list_collections(request: &Request<'_>) -> Result<Reply> {
    let (db, is_name_only) = (request.database()?, request.fields.is_set("nameOnly")?);
    let entry = |name: &str| match is_name_only {
        true => json!({ "name": name, "type": "collection" }),
        false => {
            json!({ "name": name, "type": "collection", "options": {}, "info": { "readOnly": false }, "idIndex": super::indexes::primary() })
        }
    };
    let collections = catalog::sizes(request.service, &request.context, &db).await?;
    let rows = filtered(request, collections.iter().map(|collection| entry(collection.name.as_str())))?;
    Batch::whole(request.server, &format!("{db}.$cmd.listCollections"), &rows, ValueModel::Bson)
}

pub async fn list_databases(request: &Request<'_>) -> Result<Reply> {
    let (databases, _) = catalog::databases(request.service, &request.context).await?;
    let (mut entries, mut total, is_name_only) = (Vec::new(), 0, request.fields.is_set("nameOnly")?);
    for name in databases.iter().map(|database| &database.name).filter(|name| !name.starts_with('_')) {
        if is_name_only {
            entries.push(json!({ "name": name }));
            continue;
        }
        let collections = catalog::sizes(request.service, &request.context, &DatabaseName::parse(name)?).await?;
        let bytes: u64 = collections.iter().map(|collection| collection.bytes).sum();
        entries.push(json!({ "name": name, "sizeOnDisk": { "$numberLong": bytes.to_string() }, "empty": collections.is_empty() }));
        total += bytes;
    }
    let mut reply = Reply::empty();
    reply.body.json(
        "databases",
        format!("[{}]", filtered(request, entries.into_iter())?.join(",")).as_bytes(),
        ValueModel::Bson,
    )?;
    if !is_name_only {
        reply.body.count("totalSize", total);
    }
    Ok(reply)
}
