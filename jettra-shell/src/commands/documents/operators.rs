//! Rejects the syntax of `updateOne` in a replacement or a merge patch, which would store it as data.

use jettra_client::json;

use crate::commands::Command;
use crate::failure::Failure;
use crate::shell::Shell;

/// Other names with a `$`, such as `$schema` and `$ref`, are ordinary fields.
const UPDATE_OPERATORS: [&str; 15] = [
    "$addToSet",
    "$bit",
    "$currentDate",
    "$inc",
    "$max",
    "$min",
    "$mul",
    "$pop",
    "$pull",
    "$pullAll",
    "$push",
    "$rename",
    "$set",
    "$setOnInsert",
    "$unset",
];

/// The node rejects them too, but cannot name the shell's command.
///
/// # Errors
/// If the document has an update operator at its top level.
pub fn reject_operators(command: &Command, collection: &str, document: &str) -> Result<(), Failure> {
    // The node reports text that is not an object.
    let members = json::members(document).unwrap_or_default();
    let Some((operator, _)) = members.iter().find(|(name, _)| UPDATE_OPERATORS.contains(&&**name)) else {
        return Ok(());
    };

    Err(Failure::Message(format!(
        "{} takes fields, not the operator {operator}; use: db.{collection}.updateOne({{_id: …}}, {{{operator}: …}})",
        command.name
    )))
}

/// A field's name may have a dot, so a key counts as a path only if it leads into a field of the stored document.
///
/// # Errors
/// If the patch has such a key, or the document cannot be read.
pub async fn reject_paths(shell: &Shell, collection: &str, id: &str, patch: &str) -> Result<(), Failure> {
    let members = json::members(patch).unwrap_or_default();
    if !members.iter().any(|(key, _)| key.contains('.')) {
        return Ok(());
    }
    let Some(document) = shell.client.get_document(shell.database()?, collection, id).await? else { return Ok(()) };
    let stored = json::members(document.as_str()).unwrap_or_default();

    let value_of = |field: &str| stored.iter().find(|(name, _)| name == field).map(|(_, value)| *value);
    for (key, _) in &members {
        if let Some((field, _)) = key.split_once('.')
            && value_of(field).is_some_and(|value| value.starts_with(['{', '[']))
            && value_of(key).is_none()
        {
            return Err(Failure::Message(format!(
                "patch takes fields, not the path {key:?}; nest the fields, or use: \
                 db.{collection}.updateOne({{_id: …}}, {{$set: {{{key:?}: …}}}})"
            )));
        }
    }
    Ok(())
}
