//! Rewrites the index specifications of old MongoDB versions, so that they are built as current indexes.

use bson::{RawBsonRef, RawDocument, RawDocumentBuf};

use crate::error::Result;
use crate::mongo::decode::invalid;
use crate::mongo::fields::{Fields, integer};

/// `is_restore` also accepts the keys of index version 1, since `mongorestore` removes the version.
pub fn upgrade_index(index: &RawDocument, is_restore: bool) -> Result<RawDocumentBuf> {
    let is_old = is_restore || Fields::of(index)?.get("v").and_then(integer) == Some(1);

    let mut upgraded = RawDocumentBuf::new();
    for field in index {
        let (name, value) = field.map_err(invalid)?;
        match (name.as_str(), value) {
            ("textIndexVersion", _) if matches!(integer(value), Some(1 | 2)) => {}
            ("2dsphereIndexVersion", _) if integer(value) == Some(1) => {}
            ("key", RawBsonRef::Document(keys)) => {
                let keys = keys.iter().map(|key| key.map(|(path, kind)| (path, direction(kind, is_old))));
                upgraded.append(name, keys.collect::<Result<RawDocumentBuf, _>>().map_err(invalid)?);
            }
            _ => upgraded.append(name, value),
        }
    }
    Ok(upgraded)
}

/// MongoDB uses only the sign of a number. In an old index, a value that names no index type is ascending.
fn direction(kind: RawBsonRef<'_>, is_old: bool) -> RawBsonRef<'_> {
    let number = kind.as_f64().or_else(|| integer(kind).map(|number| number as f64));
    match (number, kind) {
        (Some(number), _) if number < 0.0 => RawBsonRef::Int32(-1),
        (Some(number), _) if number > 0.0 || is_old => RawBsonRef::Int32(1),
        (_, RawBsonRef::Boolean(_) | RawBsonRef::Null | RawBsonRef::String("")) if is_old => RawBsonRef::Int32(1),
        _ => kind,
    }
}
