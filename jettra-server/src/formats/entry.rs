//! Types shared by the readers of all formats: the entries they yield and their memory limits.

use jettra_client::wire::ErrorCode;

use crate::error::{Error, Result};

/// A row or document above this size counts against the node's memory budget.
pub(super) const UNBUDGETED_BYTES: usize = 2 << 20;
/// Bytes of a rejected row or document that are retained for the error message.
const EXCERPT_BYTES: usize = 512;

/// One document of a file.
#[derive(Debug)]
pub struct Entry {
    /// The line where the document begins, counted from 1.
    pub line: u64,
    /// The unvalidated JSON, or the reason why there is none.
    pub json: Result<Vec<u8>, String>,
    /// The beginning of the source text, if there is no JSON.
    pub text: Vec<u8>,
    /// Whether the document gets a generated `_id` even if its field `id` is a string.
    pub needs_fresh_id: bool,
}

impl Entry {
    pub(super) fn new(line: u64, json: Vec<u8>) -> Entry {
        Entry { line, json: Ok(json), text: Vec::new(), needs_fresh_id: false }
    }

    pub(super) fn rejected(line: u64, message: String, mut text: Vec<u8>) -> Entry {
        text.truncate(EXCERPT_BYTES);
        Entry { line, json: Err(message), text, needs_fresh_id: false }
    }
}

/// The memory that reading one file may use.
#[derive(Clone, Copy)]
pub struct Limits<'r> {
    /// The maximum size of a row or document.
    pub max_document_bytes: usize,
    /// Reserves memory for one document of the maximum size. It is called repeatedly while a large document is read.
    pub reserve: &'r dyn Fn() -> Result<()>,
}

impl Limits<'_> {
    /// Limits without a shared memory budget.
    pub fn unbudgeted(max_document_bytes: usize) -> Limits<'static> {
        Limits { max_document_bytes, reserve: &|| Ok(()) }
    }

    /// Accounts for a row or document that has grown to `bytes`.
    pub(super) fn charge(&self, bytes: usize) -> Result<()> {
        if bytes > UNBUDGETED_BYTES { (self.reserve)() } else { Ok(()) }
    }
}

/// A syntax error after which the file cannot be read further.
pub(super) fn invalid_at(line: u64, message: String) -> Error {
    Error::new(ErrorCode::ValidationFailed, message).with_line(line)
}
