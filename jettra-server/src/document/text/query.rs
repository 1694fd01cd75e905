//! The operand of `$text`.

use std::collections::BTreeSet;

use super::{Language, Sensitivity};
use crate::document::model::caused_by;
use crate::document::names::quote_truncated;
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result, ValueFault};

pub const MAX_SEARCH_BYTES: usize = 64 << 10;

#[derive(Debug, Clone)]
pub struct TextQuery {
    search: String,
    /// `None` stands for the default language of the index.
    pub language: Option<&'static Language>,
    pub sensitivity: Sensitivity,
}

/// The words and phrases of a search that are wanted, or those that are negated.
#[derive(Default)]
pub struct Wording<'a> {
    words: Vec<&'a str>,
    pub phrases: BTreeSet<&'a str>,
}

impl Wording<'_> {
    pub fn terms(&self, language: &Language, sensitivity: Sensitivity) -> BTreeSet<String> {
        self.words.iter().flat_map(|word| language.terms(word, sensitivity)).collect()
    }
}

impl TextQuery {
    pub fn parse(json: Value<'_>) -> Result<TextQuery> {
        let (mut search, mut language, mut sensitivity) = (None, None, Sensitivity::default());
        for (name, value) in json.members() {
            match (&*name, value.kind()) {
                ("$search", Kind::String) => search = Some(value.text().into_owned()),
                ("$language", Kind::String) => {
                    let unknown = || Error::bad_request(format!("unsupported language: {}", quoted(value)));
                    language = Some(Language::named(&value.text()).ok_or_else(unknown)?);
                }
                ("$caseSensitive", Kind::True | Kind::False) => sensitivity.case = value == b"true",
                ("$diacriticSensitive", Kind::True | Kind::False) => sensitivity.diacritics = value == b"true",
                ("$search" | "$language" | "$caseSensitive" | "$diacriticSensitive", _) => {
                    let wanted = if name.ends_with("Sensitive") { "true or false" } else { "a string" };
                    let error = Error::bad_request(format!("{name} takes {wanted}, not {}", quoted(value)));
                    return Err(caused_by(error, ValueFault::TypeMismatch, json.model()));
                }
                _ => return Err(Error::bad_request(format!("$text has no option {}", quote_truncated(&name)))),
            }
        }
        let search =
            search.ok_or_else(|| Error::bad_request("$text takes an object such as {\"$search\":\"words\"}"))?;
        if search.len() > MAX_SEARCH_BYTES {
            return Err(Error::bad_request(format!(
                "$search has {} bytes; the limit is {MAX_SEARCH_BYTES}",
                search.len()
            )));
        }
        Ok(TextQuery { search, language, sensitivity })
    }

    /// The wanted and the negated part. A minus sign after a space negates everything up to the next space outside
    /// of quotes. The words of a wanted phrase are also wanted words.
    pub fn wording(&self) -> [Wording<'_>; 2] {
        let mut parts = [Wording::default(), Wording::default()];
        let (mut is_negated, mut follows_space, mut rest) = (false, true, self.search.as_str());
        while let Some(next) = rest.chars().next() {
            let mut length = 1;
            match next {
                '-' if follows_space => is_negated = true,
                '"' => {
                    let closed = rest[1..].split_once('"').map(|(phrase, _)| phrase);
                    let phrase = closed.unwrap_or(&rest[1..]);
                    parts[usize::from(is_negated)].phrases.extend(closed);
                    parts[0].words.extend((!is_negated).then_some(phrase));
                    length = rest.len().min(phrase.len() + 2);
                }
                _ if next.is_ascii_whitespace() => is_negated = false,
                _ => {
                    length = rest.find(|c: char| c == '"' || c.is_ascii_whitespace()).unwrap_or(rest.len());
                    parts[usize::from(is_negated)].words.push(&rest[..length]);
                }
            }
            (follows_space, rest) = (next.is_ascii_whitespace(), &rest[length..]);
        }
        parts
    }
}
