//! The form of a string id in a URL.

use serde::de::IgnoredAny;

/// Whether a string `_id` of a `bson` database identifies its document without quotes.
pub(crate) fn is_bare_id(text: &str) -> bool {
    !text.is_empty() && !text.starts_with('{') && serde_json::from_str::<IgnoredAny>(text).is_err()
}
