//! Identifies the statement that begins a transaction, and whether it is an update or a delete, before the command is parsed.

use bson::{RawBsonRef, RawDocument};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::fields::Fields;
use super::frame::Message;
use crate::service::contention::{FirstStatement, FirstWrite, Hints, collection_hash};

/// The field names of one document that count for a shape.
const MAX_NAMES: usize = 32;

/// `None` for a command without a collection, and for a malformed one, which its handler rejects.
pub fn identify(fields: &Fields<'_>, message: &Message<'_>) -> Option<Hints> {
    let (command, col) = fields.first()?;
    let col = col.as_str()?;
    let db = fields.get("$db")?.as_str()?;

    let (filter, change, is_write) = match command {
        "findAndModify" | "findandmodify" => (fields.get("query"), fields.get("update"), true),
        "update" | "delete" => {
            let statement = first_statement(fields, message)?;
            (statement.get("q").ok()?, statement.get("u").ok()?, true)
        }
        _ => (fields.get("filter").or_else(|| fields.get("query")), None, false),
    };

    // Nodes of all versions must compute the same turns for a write.
    let collection = collection_hash(db, col);
    let mut shape = if is_write { collection } else { xxh3_64_with_seed(command.as_bytes(), collection) };
    for part in [filter, change].into_iter().flatten() {
        // Fields and their operators, or operators and their fields.
        shape = hash_names(part, 2, shape);
    }

    let values = filter.and_then(RawBsonRef::as_document).map_or(&[][..], RawDocument::as_bytes);
    let key = xxh3_64_with_seed(values, shape);
    Some(Hints {
        first_statement: Some(FirstStatement { collection, shape, key }),
        first_write: is_write.then(|| FirstWrite { db: db.to_owned(), col: col.to_owned(), shape, key }),
        ..Hints::default()
    })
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
