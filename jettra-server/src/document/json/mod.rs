//! Raw JSON, which is validated once and then passed around as bytes, with its values as they were written.
//!
//! - `scan`: validates a document and removes the whitespace between its tokens
//! - `fields`: iterates over the fields of a validated object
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
pub(crate) use scan::{MAX_DEPTH, compact, compact_data, compact_plain, scan_data};
pub(crate) use skip::{skip_string, skip_value, string_end};
pub(crate) use structure::Structure;
pub(crate) use text::{compare_plain, is_plain, push_string, unquote};

/// The reason that JSON input was rejected, and the position of the fault.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what} at byte {offset}")]
pub struct JsonError {
    /// The description of the fault.
    pub what: String,
    /// The byte offset of the fault, starting at 0.
    pub offset: usize,
}

impl JsonError {
    pub(crate) fn new(what: impl Into<String>, offset: usize) -> Self {
        JsonError { what: what.into(), offset }
    }
}

#[cfg(test)]
mod tests;
