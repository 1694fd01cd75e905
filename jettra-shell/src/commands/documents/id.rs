//! Document ids as they are typed and shown.

use jettra_client::{Error, ErrorCode, ValueModel};
use serde_json::json;

use super::id_or_filter::reject_filter;
use crate::commands::{Command, relaxed, typed};
use crate::failure::Failure;
use crate::shell::Shell;
use crate::text::{self, mongosh};

/// The constructors whose argument needs no quotes in an id, and their keys in Extended JSON.
const WRAPPERS: [(&str, &str); 6] = [
    ("ObjectId", "$oid"),
    ("UUID", "$uuid"),
    ("ISODate", "$date"),
    ("NumberInt", "$numberInt"),
    ("NumberLong", "$numberLong"),
    ("NumberDecimal", "$numberDecimal"),
];
/// The constructors that the node converts. Any other text with parentheses is a string.
const CONSTRUCTORS: [&str; 12] = [
    "ISODate",
    "Int32",
    "Long",
    "Double",
    "Decimal128",
    "BinData",
    "HexData",
    "Binary.createFromBase64",
    "MD5",
    "Timestamp",
    "MinKey",
    "MaxKey",
];

/// The length of the constructor call that a line starts with. It is one word, even if it has spaces.
pub fn constructor_len(text: &str) -> Option<usize> {
    CONSTRUCTORS.iter().find_map(|name| text.strip_prefix(name)?.strip_prefix('('))?;
    text.find([')', ';', '\n', '\r']).filter(|end| text[*end..].starts_with(')')).map(|end| end + 1)
}

/// The id to send. In a `bson` database, mongosh values become Extended JSON. In a `json` database they are ordinary strings.
pub async fn resolve(shell: &Shell, id: &str) -> Result<String, Failure> {
    resolve_for(shell, shell.database()?, id).await
}

/// Like [`resolve`], in any database.
pub async fn resolve_for(shell: &Shell, database: &str, id: &str) -> Result<String, Failure> {
    let extended = extended(id);
    let needs_node =
        extended == id && (constructor_len(id) == Some(id.len()) || (id.starts_with('{') && typed::needs_node(id)));
    if (extended == id && !needs_node) || shell.outside().database(database).model().await? != Some(ValueModel::Bson) {
        return Ok(id.to_owned());
    }
    if !needs_node {
        return Ok(extended);
    }
    shell.outside().parse_value(database, id).await.map_err(|error| Failure::in_text(error, id))
}

/// Like [`resolve`], but rejects a filter. At the prompt, it also accepts an ObjectId as a table shows it.
pub async fn resolve_in(shell: &Shell, command: &Command, collection: &str, id: &str) -> Result<String, Failure> {
    // In a script, a write must not choose its document by what happens to exist.
    if shell.is_at_prompt()
        && let Some(object_id) = as_object_id(shell, id).await
        && !has_existed(shell, collection, id).await?
        && has_existed(shell, collection, &object_id).await?
    {
        return Ok(object_id);
    }

    let id = resolve(shell, id).await?;
    reject_filter(shell, command, collection, &id).await?;
    Ok(id)
}

/// The ObjectId that 24 hexadecimal digits may stand for in a `bson` database.
pub async fn as_object_id(shell: &Shell, id: &str) -> Option<String> {
    let is_hex = id.len() == 24 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_hex && shell.is_bson().await).then(|| json!({"$oid": id}).to_string())
}

/// Whether a document has this id, or has versions under it.
pub(super) async fn has_existed(shell: &Shell, collection: &str, id: &str) -> Result<bool, Failure> {
    let database = shell.database()?;
    let exists = match shell.client.get_document(database, collection, id).await {
        // Digits around an `e` read as a number, which may be out of range.
        Err(Error::Server { code: ErrorCode::BadRequest, .. }) => return Ok(false),
        document => document?.is_some(),
    };
    Ok(exists || shell.outside().versions(database, collection, id).await.is_ok_and(|versions| !versions.is_empty()))
}

/// An id for a message.
pub async fn shown(shell: &Shell, id: &str) -> String {
    if id.starts_with('{') && shell.shows_constructors().await {
        mongosh::with_constructors(&text::compact(id))
    } else {
        text::plain(id)
    }
}

fn extended(id: &str) -> String {
    if id.starts_with('{') {
        return relaxed::json(id).into_owned();
    }
    let wrapped = id.strip_suffix(')').and_then(|call| call.split_once('(')).and_then(|(name, argument)| {
        let (_, key) = WRAPPERS.into_iter().find(|(known, _)| *known == name)?;
        let argument = argument.trim_matches(['"', '\'']);
        let is_distant_date = key == "$date"
            && (argument.starts_with(['+', '-']) || (argument.len() > 8 && argument.parse::<i64>().is_ok()));
        (!is_distant_date).then(|| json!({ key: argument }).to_string())
    });
    wrapped.unwrap_or_else(|| id.to_owned())
}
