//! Rejects a filter where a command takes an id.
//!
//! Any text can be an id, and in a `bson` database an object can, so the stored data decides.

use jettra_client::{ValueModel, json};
use serde::de::IgnoredAny;

use super::id::has_existed;
use crate::commands::{Command, relaxed};
use crate::failure::Failure;
use crate::parameters::TYPE_KEYS;
use crate::shell::Shell;

/// Checks an id that has been resolved.
///
/// # Errors
/// If it is written as an object or a list, and the collection has no such id.
pub async fn reject_filter(shell: &Shell, command: &Command, collection: &str, id: &str) -> Result<(), Failure> {
    // The text of a parameter is always a value.
    if !is_object_or_list(id) || shell.parameters.name_of_text(id).is_some() {
        return Ok(());
    }

    let model = shell.outside().database(shell.database()?).model().await?;
    let may_be_object = model == Some(ValueModel::Bson) && id.starts_with('{');
    if (may_be_object && is_typed_value(id))
        || has_existed(shell, collection, id).await?
        || (may_be_object && takes_object_ids(shell, command, collection).await?)
    {
        return Ok(());
    }

    let remedy = match command.name {
        "update" => format!(
            "for a filter, use db.{collection}.updateOne(filter, {{$set: {{…}}}}) or replaceOne; for a new document with \
             this id, use insert"
        ),
        "patch" => format!("for a filter, use db.{collection}.updateOne(filter, {{$set: {{…}}}}) or updateMany"),
        "delete" => format!("for a filter, use db.{collection}.deleteOne(filter) or deleteMany"),
        _ => format!("find the document with: find {collection} <filter>"),
    };
    Err(Failure::Message(format!("{} takes one id, not a filter or a list; {remedy}", command.name)))
}

/// Other text in brackets, such as a GUID in braces, is an ordinary id.
fn is_object_or_list(id: &str) -> bool {
    let is_json = || serde_json::from_str::<IgnoredAny>(&relaxed::json(id)).is_ok();
    (id.starts_with('{') && (id.contains(':') || is_json())) || (id.starts_with('[') && is_json())
}

/// Whether the object is Extended JSON for one value, such as an ObjectId.
fn is_typed_value(id: &str) -> bool {
    json::members(id).is_ok_and(|members| members.first().is_some_and(|(key, _)| TYPE_KEYS.contains(&&**key)))
}

/// Whether an object that names no document can still be meant as an id.
async fn takes_object_ids(shell: &Shell, command: &Command, collection: &str) -> Result<bool, Failure> {
    let database = shell.database()?;
    let client = shell.outside();

    // A filter would find nothing either. Only `update` would store it.
    if client.count(database, collection).await? == 0 {
        return Ok(command.name != "update");
    }
    let documents = client.collection::<jettra_client::Document>(database, collection).reading(shell.reading());
    Ok(documents.find_one(r#"{"_id":{"$type":"object"}}"#).await?.is_some())
}
