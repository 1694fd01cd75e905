//! The cells in which `mongoexport` writes ObjectIds, arrays, objects and other values that CSV lacks.

use crate::dialect;
use crate::document::ValueModel;
use crate::document::json::compact;
use crate::formats::extended;
use crate::formats::mongo_json::{self, Upgrade};

/// The warning for a file with such cells.
pub(super) const TYPES_UNKNOWN: &str = "the CSV of mongoexport does not distinguish number types, null from empty or \
    missing fields, or text from numbers, binary data and regular expressions; types= sets a column's type, such as \
    decimal, and a canonical JSON export keeps every type";

/// Whether the cell has the 24 hexadecimal digits of an ObjectId.
pub(super) fn is_hex_id(cell: &str) -> bool {
    cell.len() == 24 && cell.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The digits of `ObjectId(…)`, with or without quotes.
pub(super) fn object_id(cell: &str) -> Option<&str> {
    let argument = cell.strip_prefix("ObjectId(").or_else(|| cell.strip_prefix("ObjectID("))?.strip_suffix(')')?;
    Some(argument.trim_matches(['"', '\''])).filter(|digits| is_hex_id(digits))
}

/// The JSON of a cell that is neither text, a finite number, a boolean, a date nor an ObjectId.
pub(super) fn value(cell: &str, model: ValueModel) -> Option<Vec<u8>> {
    match cell {
        _ if cell.starts_with(['{', '[']) => container(cell, model),
        _ if model.is_json() => None,
        "$MinKey" => Some(br#"{"$minKey":1}"#.to_vec()),
        "$MaxKey" => Some(br#"{"$maxKey":1}"#.to_vec()),
        _ => mongo_json::non_finite(cell.as_bytes()).map(<[u8]>::to_vec),
    }
}

/// Every version of `mongoexport` writes an array or object in a cell as Extended JSON version 1.
fn container(cell: &str, model: ValueModel) -> Option<Vec<u8>> {
    let json = match mongo_json::as_shell_text(cell.as_bytes()) {
        Some(text) => dialect::literal(text).ok()?,
        None => mongo_json::wrap_non_finite(cell.as_bytes()),
    };
    let json = Upgrade { converts_regexes: true, ..Upgrade::default() }.apply(&json);
    let json = compact(&json, model).ok()?;
    if model.is_bson() {
        Some(json.into_owned())
    } else {
        extended::plain(&json).ok().map(|plain| plain.json.into_owned())
    }
}
