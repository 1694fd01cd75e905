//! `LIKE` and `ILIKE`, in whose patterns `%` matches any text and `_` matches one character.
//!
//! A pattern is split at each `%` into parts, which must occur in order. The earliest match of an inner part is always a
//! valid choice, so the matcher never backtracks to a previous part, however many there are.

use super::{Definition, Parameter, unprepared};
use crate::document::expression::Evaluated;
use crate::document::expression::arguments::{Arguments, truth};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// Requires [`Parameter::Like`].
pub(crate) static LIKE: Definition = Definition::new("LIKE", 2, 2, like);

/// The maximum length of a pattern, in bytes.
const MAX_PATTERN_BYTES: usize = 4 << 10;

/// The maximum number of character comparisons for one string. Only parts that contain `_` count.
const MAX_STEPS: usize = 1 << 27;

/// The options of a `LIKE` or `ILIKE` predicate.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Like {
    /// The `ESCAPE` character, which makes the next character literal.
    escape: Option<char>,
    ignores_case: bool,
    /// The parsed pattern, if it is a constant.
    known: Option<Pattern>,
}

/// A character of a pattern. `None` is the wildcard `_`.
type One = Option<char>;

/// The parts between the `%` wildcards. A pattern without `%` has one part.
#[derive(Debug, Clone, PartialEq)]
struct Pattern(Vec<Part>);

#[derive(Debug, Clone, PartialEq, Default)]
struct Part {
    characters: Vec<One>,
    /// `characters` as a string, if there is no `_` among them.
    text: Option<String>,
}

/// Only strings match.
fn like<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Like(like) = args.call.parameter() else { return unprepared(args) };
    let Some(text) = args.value(0)? else { return Ok(None) };
    let (text, is_text) = (args.model().value(&text), |value: Value<'_>| value.kind() == Kind::String);
    if let Some(known) = &like.known {
        return truth(is_text(text) && known.fits(&text.text(), like.ignores_case)?);
    }
    let Some(pattern) = args.value(1)? else { return Ok(None) };
    let pattern = args.model().value(&pattern);
    truth(is_text(text) && is_text(pattern) && like.pattern(&pattern.text())?.fits(&text.text(), like.ignores_case)?)
}

impl Like {
    /// Creates the predicate. A constant `pattern` is parsed here, instead of once per row.
    ///
    /// # Errors
    /// `bad_request` if the pattern is too long or ends with its escape character.
    pub fn new(pattern: Option<Value<'_>>, escape: Option<char>, ignores_case: bool) -> Result<Like> {
        let mut like = Like { escape, ignores_case, known: None };
        if let Some(pattern) = pattern.filter(|pattern| pattern.kind() == Kind::String) {
            like.known = Some(like.pattern(&pattern.text())?);
        }
        Ok(like)
    }

    /// A prefix of every string that matches `pattern`. It is empty for `ILIKE`.
    pub fn beginning(&self, pattern: Value<'_>) -> String {
        if self.ignores_case {
            return String::new();
        }
        let parts = self.pattern(&pattern.text()).map(|pattern| pattern.0).unwrap_or_default();
        parts.first().into_iter().flat_map(|part| &part.characters).map_while(|one| *one).collect()
    }

    fn pattern(&self, pattern: &str) -> Result<Pattern> {
        if pattern.len() > MAX_PATTERN_BYTES {
            return Err(Error::bad_request(format!(
                "the pattern has {} bytes; the limit is {MAX_PATTERN_BYTES}",
                pattern.len()
            )));
        }
        let mut parts = vec![Vec::new()];
        let mut characters = pattern.chars();
        while let Some(next) = characters.next() {
            let one = match next {
                next if Some(next) == self.escape => {
                    let escaped = characters.next();
                    Some(escaped.ok_or_else(|| Error::bad_request("the pattern ends with its escape character"))?)
                }
                '%' => {
                    parts.push(Vec::new());
                    continue;
                }
                '_' => None,
                next => Some(next),
            };
            parts.last_mut().into_iter().for_each(|part| part.push(one));
        }
        let part = |characters: Vec<One>| {
            let fold = |one: One| if self.ignores_case { one.map(folded) } else { one };
            let characters: Vec<One> = characters.into_iter().map(fold).collect();
            Part { text: characters.iter().copied().collect(), characters }
        };
        Ok(Pattern(parts.into_iter().map(part).collect()))
    }
}

impl Pattern {
    fn fits(&self, text: &str, ignores_case: bool) -> Result<bool> {
        if ignores_case {
            return self.fits_text(&text.chars().map(folded).collect::<String>());
        }
        self.fits_text(text)
    }

    fn fits_text(&self, text: &str) -> Result<bool> {
        let Some((first, others)) = self.0.split_first() else { return Ok(text.is_empty()) };
        let mut steps = 0;
        let Some(mut rest) = first.begins(text, &mut steps) else { return Ok(false) };
        let Some((last, between)) = others.split_last() else { return Ok(rest.is_empty()) };
        for part in between {
            match part.first_in(rest, &mut steps)? {
                Some(behind) => rest = behind,
                None => return Ok(false),
            }
        }
        // The last part must match at the end of the text, and has a fixed number of characters.
        let mut ends = rest.char_indices().rev().map(|(at, _)| at);
        let at = match last.characters.len() {
            0 => return Ok(true),
            length => ends.nth(length - 1),
        };
        Ok(at.is_some_and(|at| last.begins(&rest[at..], &mut steps).is_some()))
    }
}

impl Part {
    /// If `text` starts with this part, returns the rest of it. Adds the comparisons to `steps` if the part contains `_`.
    fn begins<'a>(&self, text: &'a str, steps: &mut usize) -> Option<&'a str> {
        if let Some(own) = &self.text {
            return text.strip_prefix(own.as_str());
        }
        let mut rest = text.chars();
        for one in &self.characters {
            *steps += 1;
            let next = rest.next()?;
            if one.is_some_and(|one| one != next) {
                return None;
            }
        }
        Some(rest.as_str())
    }

    /// Returns the text after the first match of this part.
    fn first_in<'a>(&self, text: &'a str, steps: &mut usize) -> Result<Option<&'a str>> {
        if let Some(own) = &self.text {
            return Ok(text.find(own.as_str()).map(|at| &text[at + own.len()..]));
        }
        for (at, _) in text.char_indices() {
            if let Some(behind) = self.begins(&text[at..], steps) {
                return Ok(Some(behind));
            }
            if *steps > MAX_STEPS {
                return Err(Error::too_large(
                    "LIKE with _ takes too long on text of this length: use fewer _ wildcards, or a shorter pattern",
                ));
            }
        }
        Ok(None)
    }
}

/// Folds the case of a character, ignoring mappings that would produce several characters.
fn folded(c: char) -> char {
    fn only(mut characters: impl Iterator<Item = char>) -> Option<char> {
        characters.next().filter(|_| characters.next().is_none())
    }
    if c.is_ascii() {
        return c.to_ascii_lowercase();
    }
    let upper = only(c.to_uppercase()).unwrap_or(c);
    only(upper.to_lowercase()).unwrap_or(c)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fits(text: &str, pattern: &str, ignores_case: bool) -> bool {
        let like = Like { escape: Some('\\'), ignores_case, known: None };
        like.pattern(pattern).unwrap().fits(text, ignores_case).unwrap()
    }

    #[test]
    fn patterns_stand_for_whole_texts() {
        for (text, pattern, wanted) in [
            ("", "", true),
            ("", "%", true),
            ("a", "", false),
            ("abc", "a%c", true),
            ("ac", "a%c", true),
            ("a", "a%a", false),
            ("aa", "a%a", true),
            ("aba", "%b%", true),
            ("äöü", "_ö_", true),
            ("äöü", "%_ü", true),
            ("aXbXc", "a%X%Xc", true),
            ("aXbc", "a%X%Xc", false),
            ("a%c", r"a\%c", true),
            ("abc", r"a\%c", false),
            ("abab", "%ab", true),
            ("a\nb", "a%b", true),
        ] {
            assert_eq!(fits(text, pattern, false), wanted, "{text} LIKE {pattern}");
            assert_eq!(fits(text, pattern, true), wanted, "{text} ILIKE {pattern}");
        }
        assert!(fits("ÄPFEL und \u{212a}", "äpfel%k", true) && !fits("Äpfel", "äpfel", false));
    }

    #[test]
    fn a_long_text_with_many_wildcards_stays_within_the_work_limit() {
        let (text, pattern) = ("a".repeat(1 << 20), format!("{}b", "%a_".repeat(1_000)));
        assert!(!fits(&text, &pattern, false) && !fits(&text, &pattern, true));
        // So do parts that nearly fit everywhere.
        let nearly = format!("%{}b%", "a".repeat(4_000));
        assert!(!fits(&text, &nearly, false) && !fits(&text, &nearly, true));
        let like = Like { escape: None, ignores_case: false, known: None };
        let open = like.pattern(&nearly.replacen('a', "_", 1)).unwrap();
        assert!(open.fits(&text, false).unwrap_err().message().contains("takes too long"));
    }
}
