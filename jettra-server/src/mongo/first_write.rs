//! Identifies the update or delete that begins a transaction, before the command is parsed.

use bson::{RawBsonRef, RawDocument};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::fields::Fields;
use super::frame::Message;
use crate::service::contention::FirstWrite;

/// The field names of one document that count for a shape.
const MAX_NAMES: usize = 32;

/// `None` for any other command, and for a malformed one, which its handler rejects.
pub fn identify(fields: &Fields<'_>, message: &Message<'_>) -> Option<FirstWrite> {
    let (command, col) = fields.first()?;
    let col = col.as_str()?;
    let db = fields.get("$db")?.as_str()?;

    let (filter, change) = match command {
        "findAndModify" | "findandmodify" => (fields.get("query"), fields.get("update")),
        "update" | "delete" => {
            let statement = first_statement(fields, message)?;
            (statement.get("q").ok()?, statement.get("u").ok()?)
        }
        _ => return None,
    };

    let mut shape = [db, col].iter().fold(0, |hash, name| xxh3_64_with_seed(name.as_bytes(), hash));
    for part in [filter, change].into_iter().flatten() {
        // Fields and their operators, or operators and their fields.
        shape = hash_names(part, 2, shape);
    }

    let values = filter.and_then(RawBsonRef::as_document).map_or(&[][..], RawDocument::as_bytes);
    Some(FirstWrite { db: db.to_owned(), col: col.to_owned(), shape, key: xxh3_64_with_seed(values, shape) })
}

fn first_statement<'a>(fields: &Fields<'a>, message: &Message<'a>) -> Option<&'a RawDocument> {
    match fields.get("updates").or_else(|| fields.get("deletes")) {
        Some(inline) => inline.as_array()?.into_iter().next()?.ok()?.as_document(),
        None => message.sequences.first()?.1.first().copied(),
    }
}

fn hash_names(value: RawBsonRef<'_>, depth: u32, mut hash: u64) -> u64 {
    let Some(document) = value.as_document().filter(|_| depth > 0) else { return hash };
    for (name, inner) in document.iter().map_while(Result::ok).take(MAX_NAMES) {
        hash = hash_names(inner, depth - 1, xxh3_64_with_seed(name.as_str().as_bytes(), hash));
    }
    hash
}
