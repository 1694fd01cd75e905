//! The messages about typed values that a `json` database cannot keep.

use crate::error::Error;

/// The warning of an import or a statement. It is ASCII, because it is also sent as a header.
pub const WARNING: &str = "the database has the value model json, so ObjectIds and dates are stored as strings and \
    decimals as plain numbers; to keep their types, write to a new database with the model bson \
    (in the shell: create db NAME --model bson)";

/// The end of the error for an `_id` that is not a string.
pub(in crate::document) const ID_HINT: &str = "; a database with the model bson accepts ids of other types";

/// Removes [`ID_HINT`]. An error that `apply` stores must have the same text in every version.
pub fn without_id_hint(error: Error) -> Error {
    let mut body = error.into_body();
    let length = body.error.message.trim_end_matches(ID_HINT).len();
    body.error.message.truncate(length);
    Error::from(body)
}
