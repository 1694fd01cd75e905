//! Keeps text from being run as a formula when a spreadsheet opens a CSV file.
//!
//! A cell that begins with `=`, `+`, `-`, `@`, a tab or a line end gets a leading apostrophe. So does a cell that has
//! apostrophes before such a character, which makes the escaping reversible. A cell of signs alone, such as `-`, is not a
//! formula.
//!
//! ```
//! use jettra_client::spreadsheet::{escape, unescape};
//!
//! assert_eq!(escape("=1+1"), "'=1+1");
//! assert_eq!(escape("'tis"), "'tis");
//! assert_eq!(unescape(&escape("'=1+1")), "'=1+1");
//! ```

use std::borrow::Cow;

fn needs_escape(text: &str) -> bool {
    matches!(text.bytes().find(|byte| *byte != b'\''), Some(b'=' | b'+' | b'-' | b'@' | b'\t' | b'\r' | b'\n'))
}

/// Returns the cell for a string. Do not apply it to numbers: `-1` would become text.
pub fn escape<'t>(text: impl Into<Cow<'t, str>>) -> Cow<'t, str> {
    let text = text.into();
    let is_only_signs = text.bytes().all(|byte| matches!(byte, b'+' | b'-'));
    if needs_escape(&text) && !is_only_signs { Cow::Owned(format!("'{text}")) } else { text }
}

/// Returns the string of a cell; the inverse of [`escape`].
pub fn unescape(cell: &str) -> &str {
    match cell.as_bytes() {
        [b'\'', ..] if needs_escape(cell) => &cell[1..],
        _ => cell,
    }
}
