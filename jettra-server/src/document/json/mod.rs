//! JSON as bytes: checked once, then carried as it was written.
//!
//! - `scan`: checks a document and removes the white space around its tokens
//! - `fields`: walks over the fields of an object that was checked before
//! - `skip`: finds the end of a value; `structure`: counts its values and levels
//! - `blocks`: the searches that use vector instructions
//! - `text`: escapes and unescapes strings

mod blocks;
mod fields;
mod scan;
mod skip;
mod structure;
mod text;

pub(crate) use fields::{Fields, RawField, check_for_tree, is_same_key, member, names, parse_u64, plain_field};
pub(crate) use scan::{MAX_DEPTH, compact, compact_data, compact_plain};
pub(crate) use skip::{skip_string, skip_value, string_end};
pub(crate) use structure::Structure;
pub(crate) use text::{compare_plain, is_plain, push_string, unquote};

/// Why bytes are not JSON that is taken, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what} at byte {offset}")]
pub struct JsonError {
    /// What is wrong.
    pub what: String,
    /// Bytes before the place where it was found.
    pub offset: usize,
}

impl JsonError {
    pub(crate) fn new(what: impl Into<String>, offset: usize) -> Self {
        JsonError { what: what.into(), offset }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
