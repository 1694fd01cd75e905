//! Converts a document of a JSON file to the value model of its database, and locates its syntax errors.

use std::borrow::Cow;

use super::entry::Entry;
use super::extended;
use super::mongo_json::{self, Upgrade};
use crate::dialect;
use crate::document::json::{compact, compact_plain};
use crate::document::value::type_loss;
use crate::document::{Value, ValueModel};

const REGEX_KEPT: &str = "objects with $regex and $options were stored as objects; if they are regular expressions in \
                          Extended JSON version 1, export the file with mongoexport 4.2 or later";

/// Converts the documents of one file.
pub(super) struct Converter {
    pub model: ValueModel,
    upgrade: Upgrade,
    has_lost_types: bool,
}

impl Converter {
    pub fn new(model: ValueModel) -> Self {
        Converter { model, upgrade: Upgrade::default(), has_lost_types: false }
    }

    /// Invalid JSON passes through, so that a valid document is validated only once.
    pub fn convert(&mut self, entry: Entry) -> Entry {
        let Entry { json: Ok(mut json), line, .. } = entry else { return entry };
        if let Some(text) = mongo_json::as_shell_text(&json) {
            json = match dialect::literal(text) {
                Ok(parsed) => parsed,
                Err(error) => {
                    let below = error.line().unwrap_or(1).saturating_sub(1);
                    let source = text.lines().nth(below as usize).unwrap_or_default().trim();
                    return Entry::rejected(line + below, error.message().to_owned(), source.into());
                }
            };
            self.has_lost_types |= may_need_conversion(self.model.value(&json));
        }
        if self.model.is_bson() {
            if let Cow::Owned(upgraded) = self.upgrade.apply(&json) {
                json = upgraded;
            }
        } else if may_need_conversion(self.model.value(&json)) {
            match extended::plain(&json) {
                Ok(plain) => {
                    self.has_lost_types |= plain.has_new_strings;
                    json = plain.json.into_owned();
                }
                Err(_) if compact_plain(&json).is_err() => {}
                Err(message) => return Entry::rejected(line, message, json),
            }
        }
        Entry::new(line, json)
    }

    pub fn warning(&self) -> Option<String> {
        self.has_lost_types
            .then_some(type_loss::WARNING)
            .or(self.upgrade.has_kept_regex.then_some(REGEX_KEPT))
            .map(str::to_owned)
    }
}

/// Whether an import may have to make a value plain. A `bson` database stores Extended JSON as it is.
pub(super) fn may_need_conversion(json: Value<'_>) -> bool {
    json.model().is_json() && json.contains(&b'$') && json.windows(2).any(|two| two == b"\"$")
}

/// A syntax error in a document of a file.
pub struct SyntaxError<'j> {
    pub line: u64,
    pub message: String,
    /// The document's text in that line.
    pub text: &'j [u8],
}

impl<'j> SyntaxError<'j> {
    /// Finds the error in an object that begins in `first_line`. Returns `None` for text that is not UTF-8.
    pub fn find(json: &'j [u8], first_line: u64, model: ValueModel) -> Option<Self> {
        std::str::from_utf8(json).ok().filter(|text| text.trim_start().starts_with('{'))?;
        let error = compact(json, model).err()?;
        let offset = match compact_plain(json) {
            // The offset of an invalid typed value refers to the text without white space.
            Ok(checked) => {
                let mut source = json.iter().enumerate();
                let mut advance = |byte: &u8| Some(source.find(|(_, other)| *other == byte)?.0);
                checked.iter().take(error.offset + 1).try_fold(0, |_, byte| advance(byte))?
            }
            Err(_) => error.offset.min(json.len()),
        };
        let line_end = if json.contains(&b'\n') { b'\n' } else { b'\r' };
        let below = json[..offset].iter().filter(|byte| **byte == line_end).count();
        let word = mongo_json::word(&json[offset - usize::from(json[..offset].ends_with(b"-"))..]);
        let problem = match mongo_json::non_finite(word) {
            Some(wrapped) => {
                let [word, wrapped] = [word, wrapped].map(String::from_utf8_lossy);
                format!("JSON has no {word}; write null or, for a bson database, {wrapped}")
            }
            None if below == 0 => error.to_string(),
            None => error.what,
        };
        let text = json.split(|byte| *byte == line_end).nth(below)?.trim_ascii();
        Some(SyntaxError {
            line: first_line + below as u64,
            message: format!("the document is not JSON: {problem}"),
            text,
        })
    }
}
