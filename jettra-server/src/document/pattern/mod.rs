//! Regular expressions, compiled within limits.
//!
//! Rules and schemas compile patterns inside `apply`, so the limits and the error texts here are replicated logic.
//!
//! In a `json` database a pattern has the meaning of the `regex` crate, and in a `bson` database that of PCRE2:
//! - `parser`, `syntax`, `classes`: from PCRE's syntax to a tree
//! - `translate`: from the tree to the syntax of a matcher
//! - `linear`: the matcher for most patterns; `backtracking`: the one for the rest
//! - `compile`: the choice of a matcher; `alphabet`: smaller matchers for large classes

mod alphabet;
mod backtracking;
mod classes;
mod compile;
mod linear;
mod parser;
mod syntax;
#[cfg(test)]
mod tests;
mod translate;

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use regex::Regex;

use self::alphabet::Alphabet;
use self::backtracking::Backtracking;
use self::compile::Compiled;
use self::linear::Linear;
use super::budget::compile_cost::parse_steps;
use super::budget::regex_cost::RegexCost;
use super::budget::steps::MAX_STEPS;
use super::model::caused_by;
use super::names::{quote_for_model, quote_truncated};
use super::parsing::context::ParseContext;
use super::unicode;
use super::value::{Kind, Value};
use crate::error::{Error, Result, ValueFault};

/// The libraries recurse for each nested group, with frames of up to 12 KiB if they are not optimized.
const COMPILE_STACK_BYTES: usize = if cfg!(debug_assertions) { 1536 << 10 } else { 256 << 10 };

/// The byte ranges of a match and of its capturing groups.
pub(crate) type Groups = Vec<Option<Range<usize>>>;

/// A match was abandoned at its work limit.
struct TooMuchWork;

#[derive(Debug, Clone)]
enum Matcher {
    Native(Regex),
    Linear(Linear),
    Backtracking(Arc<Backtracking>),
}

/// The alphabet of a matcher that reads a converted text.
#[derive(Debug)]
struct Reduction {
    alphabet: Alphabet,
    /// The cost of the conversion and the match.
    cost: RegexCost,
}

/// A compiled regular expression with its source text.
#[derive(Debug, Clone)]
pub(crate) struct Pattern {
    pub text: Box<str>,
    pub options: Box<str>,
    matcher: Matcher,
    reduction: Option<Arc<Reduction>>,
    prefix: Box<str>,
    /// The approximate size of the compiled form, in bytes.
    pub bytes: usize,
}

impl Pattern {
    /// A pattern up to this compiled size is matched against text of any length.
    const SMALL_PATTERN_BYTES: usize = 32 << 10;
    /// For a larger pattern, the maximum product of its size and the text's length. That takes a few seconds at worst.
    const MAX_MATCH_WORK: usize = 16 << 30;

    /// The estimated memory of the compiled pattern and of the scratch space for ordinary matches.
    pub fn memory_bytes(&self) -> u64 {
        self.bytes as u64 + (32 << 10)
    }

    /// Whether the pattern matches anywhere in `text`.
    ///
    /// # Errors
    /// `too_large` if the match could take too long. This is checked in advance because a match cannot be interrupted.
    pub fn finds(&self, text: &str) -> Result<bool> {
        let is_bounded = matches!(self.matcher, Matcher::Backtracking(_))
            || self.reduction.as_ref().is_some_and(|reduction| reduction.cost.steps(text.len()) <= MAX_STEPS);
        if !is_bounded
            && self.bytes > Self::SMALL_PATTERN_BYTES
            && self.bytes.saturating_mul(text.len()) > Self::MAX_MATCH_WORK
        {
            return Err(Error::too_large(format!(
                "a text of {} bytes is too long for a regular expression as large as {}: use a simpler one",
                text.len(),
                quote_truncated(&self.text)
            )));
        }
        match &self.matcher {
            Matcher::Native(regex) => Ok(regex.is_match(&self.subject(text))),
            Matcher::Linear(linear) => linear.is_match(&self.subject(text)).map_err(|_| self.too_much_work(text)),
            Matcher::Backtracking(_) => Ok(self.groups(text, 0)?.is_some()),
        }
    }

    /// The first match at or after the byte `from`, in a text that [`Self::finds`] has accepted.
    ///
    /// # Errors
    /// `too_large` if the search exceeds its work limit.
    pub fn groups(&self, text: &str, from: usize) -> Result<Option<Groups>> {
        let text = &*self.subject(text);
        let found = match &self.matcher {
            Matcher::Native(regex) => {
                Ok(regex.captures_at(text, from).map(|found| found.iter().map(|group| Some(group?.range())).collect()))
            }
            Matcher::Linear(linear) => linear.groups(text, from),
            Matcher::Backtracking(backtracking) => backtracking.groups(text, from),
        };
        found.map_err(|_| self.too_much_work(text))
    }

    fn subject<'t>(&self, text: &'t str) -> Cow<'t, str> {
        self.reduction.as_ref().map_or(text.into(), |reduction| reduction.alphabet.reduce_text(text))
    }

    fn too_much_work(&self, text: &str) -> Error {
        Error::too_large(format!(
            "the regular expression {} exceeds the work limit for a text of {} bytes: anchor it with ^, or avoid lookaround and backreferences",
            quote_truncated(&self.text),
            text.len()
        ))
        .with_fault_id(ValueFault::PatternWork.id())
    }

    /// The worst-case cost of a match in `apply`.
    pub(super) fn cost(&self) -> RegexCost {
        match &self.matcher {
            _ if let Some(reduction) = &self.reduction => reduction.cost,
            Matcher::Native(_) => RegexCost::of(&self.text, &self.options),
            Matcher::Linear(linear) => RegexCost::of(linear.source(), ""),
            Matcher::Backtracking(_) => RegexCost::backtracking(),
        }
    }

    /// Whether a value is a matching string or an identical regex literal. With `elements`, array elements are tested too.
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

    /// A prefix of every matching string. It is empty if none is known.
    pub(crate) fn prefix(&self) -> String {
        self.prefix.to_string()
    }
}

/// Compiles a regular expression, and enforces the size limits.
pub(crate) fn regex(text: &str, options: &str, at: &ParseContext) -> Result<Pattern> {
    let limit = at.limits.pattern_bytes;
    if text.len() > limit {
        let message = format!("the regular expression has {} bytes and {limit} are the most", text.len());
        return Err(at.error(message));
    }
    if let Some(other) =
        options.chars().find(|option| !(if at.model.is_bson() { "imsxu" } else { "imsx" }).contains(*option))
    {
        let error = at.error(format!("the option {} is none of i, m, s, x", unicode::quote_char(other)));
        return Err(caused_by(error, ValueFault::PatternOption, at.model));
    }
    if at.has_metered_patterns {
        at.count_pattern_steps(parse_steps(text, options))?;
    }

    let compiled = stacker::maybe_grow(COMPILE_STACK_BYTES, COMPILE_STACK_BYTES, || {
        if at.model.is_bson() { compile::pcre(text, options, at) } else { compile::native(text, options, at) }
    });
    let (Compiled { matcher, bytes, alphabet }, prefix) = compiled.map_err(|reason| {
        let verdict = if at.model.is_bson() {
            "is not a valid regular expression"
        } else {
            "is no regular expression that is taken"
        };
        caused_by(
            at.error(format!("{} {verdict}: {reason}", quote_for_model(text, at.model))),
            ValueFault::PatternSyntax,
            at.model,
        )
    })?;
    at.count_pattern(bytes)?;

    let pattern =
        Pattern { text: text.into(), options: options.into(), matcher, reduction: None, prefix: prefix.into(), bytes };
    let reduction = alphabet.map(|alphabet| Reduction { alphabet, cost: pattern.cost().and(RegexCost::conversion()) });
    Ok(Pattern { reduction: reduction.map(Arc::new), ..pattern })
}

/// The size of the DFA cache for a matcher of this size.
fn cache_bytes(matcher_bytes: usize) -> usize {
    (16 * matcher_bytes).min(1 << 20)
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
