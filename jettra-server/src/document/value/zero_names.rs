//! Field names with a zero byte, which JSON allows and BSON cannot represent.
//!
//! They are rejected before a write is proposed, not in `apply`, so that backups that contain them can be restored.

use std::borrow::Cow;

use crate::document::Value;
use crate::document::json;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// Checked JSON has a zero byte only as an escape.
fn find(json: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    json::names(if json.contains(&b'\\') { json } else { &[] }).filter(|name| name.contains('\0'))
}

/// The error for such a name.
pub fn error(name: &str) -> Error {
    Error::bad_request(format!(
        "the field name {} contains a zero byte, which BSON cannot represent",
        quote_truncated(name)
    ))
}

/// Rejects a value that has more such names than `old`.
pub(crate) fn check_added(new: &[u8], old: &[u8]) -> Result<()> {
    match find(new).last() {
        Some(name) if find(new).count() > find(old).count() => Err(error(&name)),
        _ => Ok(()),
    }
}

/// Rejects a merge patch that sets such a field. It may remove one. Recursion is limited by the depth of checked JSON.
pub(in crate::document) fn check_patch(patch: Value<'_>) -> Result<()> {
    if find(&patch).next().is_none() {
        return Ok(());
    }
    patch.members().try_for_each(|(name, value)| match value.bytes() {
        b"null" => Ok(()),
        _ if name.contains('\0') => Err(error(&name)),
        _ if value.is_object() => check_patch(value),
        _ => check_added(&value, b""),
    })
}

/// Whether an update, or the filter of an upsert, may add such a name to a document.
pub fn may_add(update: Value<'_>) -> bool {
    let mut renames = update.member("$rename").into_iter().flat_map(Value::members);
    find(&update).next().is_some() || renames.any(|(_, target)| target.text().contains('\0'))
}
