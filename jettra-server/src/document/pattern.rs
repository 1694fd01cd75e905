//! Regular expressions, compiled within limits.
//!
//! Rules and schemas compile patterns inside `apply`, so the limits and the error texts here are replicated logic.

use std::sync::atomic::Ordering;

use regex::{Regex, RegexBuilder};

use super::names::{shown, shown_in};
use super::place::Place;
use super::value::{Kind, Value};
use crate::error::{Error, Result};

/// A regular expression, as it was written and ready for use.
#[derive(Debug, Clone)]
pub(crate) struct Pattern {
    pub text: Box<str>,
    pub options: Box<str>,
    pub regex: Regex,
    /// How much it takes once it is compiled, in bytes, about.
    pub bytes: usize,
}

impl Pattern {
    /// What is always looked through: a small expression, and as much work as takes some seconds at worst.
    const SMALL: usize = 32 << 10;
    const WORK: usize = 16 << 30;

    /// The estimated memory of the compiled pattern and of the scratch space for ordinary matches.
    pub fn memory_bytes(&self) -> u64 {
        self.bytes as u64 + (32 << 10)
    }

    /// Whether it finds something in a text.
    ///
    /// # Errors
    /// `too_large` where that could take minutes: there is no stopping in the middle.
    pub fn finds(&self, text: &str) -> Result<bool> {
        if self.bytes > Self::SMALL && self.bytes.saturating_mul(text.len()) > Self::WORK {
            return Err(Error::too_large(format!(
                "a text of {} bytes is too long for a regular expression as large as {}: use a simpler one",
                text.len(),
                shown(&self.text)
            )));
        }
        Ok(self.regex.is_match(text))
    }

    /// Whether a value is a text in which it finds something, or, where `elements` count, has such an element.
    pub fn holds(&self, value: Value<'_>, elements: bool) -> Result<bool> {
        match value.kind() {
            Kind::String => self.finds(&value.text()),
            Kind::Regex => Ok(literal_parts(value).is_some_and(|(text, options)| {
                text.text() == *self.text && options.map(Value::text).unwrap_or_default() == *self.options
            })),
            Kind::Array if elements => {
                for element in value.elements().filter(|element| element.kind() != Kind::Array) {
                    if self.holds(element, false)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            _ => Ok(false),
        }
    }

    /// What every string begins with that it finds; empty where nothing is sure.
    pub(crate) fn prefix(&self) -> String {
        let plain = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '_' | '-' | '@' | ':' | '/' | ',');
        let Some(rest) = self.text.strip_prefix('^').filter(|rest| self.options.is_empty() && !rest.contains('|'))
        else {
            return String::new();
        };
        let mut prefix: String = rest.chars().take_while(plain).collect();
        // The last one may be there never.
        if rest[prefix.len()..].starts_with(['*', '?', '{']) {
            prefix.pop();
        }
        prefix
    }
}

/// Compiles a regular expression within bounds.
pub(crate) fn regex(text: &str, options: &str, at: &Place) -> Result<Pattern> {
    let limit = at.limits.pattern_bytes;
    if text.len() > limit {
        let message = format!("the regular expression has {} bytes and {limit} are the most", text.len());
        return Err(at.error(message));
    }
    if let Some(other) =
        options.chars().find(|option| !(if at.model.is_bson() { "imsxu" } else { "imsx" }).contains(*option))
    {
        return Err(at.error(format!("the option {other:?} is none of i, m, s, x")));
    }
    let has = |option| options.contains(option);
    let mut builder = RegexBuilder::new(text);
    builder.case_insensitive(has('i')).multi_line(has('m')).dot_matches_new_line(has('s')).ignore_whitespace(has('x'));
    builder.nest_limit(64);
    let mut failed = None;
    let built = at.limits.compiled_pattern_bytes.iter().copied().find_map(|bytes| {
        match builder.size_limit(bytes).dfa_size_limit((16 * bytes).min(1 << 20)).build() {
            Ok(regex) => Some((regex, bytes)),
            Err(error) => {
                failed = Some(error);
                None
            }
        }
    });
    let Some((regex, bytes)) = built else {
        let reason = failed.map(|error| error.to_string()).unwrap_or_default();
        let reason = reason.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned();
        return Err(at.error(format!("{} is no regular expression that is taken: {reason}", shown_in(text, at.model))));
    };
    if at.together.regexes.fetch_add(bytes, Ordering::Relaxed) + bytes > at.limits.total_compiled_bytes {
        let message =
            format!("the regular expressions take more than {} MiB together", at.limits.total_compiled_bytes >> 20);
        return Err(at.error(format!("{message}: use fewer, or simpler ones")));
    }
    Ok(Pattern { text: text.into(), options: options.into(), regex, bytes })
}

/// The text and options of `{"$regex":"…","$options":"…"}`, which is how mongosh's `/text/options` arrives.
pub(crate) fn literal_parts(json: Value<'_>) -> Option<(Value<'_>, Option<Value<'_>>)> {
    if json.kind() == Kind::Regex {
        let parts = json.model().value(super::json::Fields::of_object(json.bytes()).ok()?.find("$regularExpression")?);
        return Some((parts.member("pattern")?, parts.member("options").filter(|options| *options != b"\"\"")));
    }
    let is_part = |(name, part): (std::borrow::Cow<'_, str>, Value<'_>)| {
        matches!(&*name, "$regex" | "$options") && part.kind() == Kind::String
    };
    let text = json.member("$regex").filter(|_| json.members().all(is_part))?;
    Some((text, json.member("$options")))
}
