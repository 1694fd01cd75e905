//! The position of a value within a filter, expression or pipeline, and the error messages that name it.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::limits::{OPERATOR_PARTS, ParseLimits};
use super::semantics::Semantics;
use crate::document::model::ValueModel;
use crate::document::projection::meta_kind::{Meta, MetaSet};
use crate::document::unicode::nearest;
use crate::error::Error;
use crate::feature;
use crate::replay;

/// Totals and other state that all parts of one request share while they are parsed.
#[derive(Debug, Default)]
pub(crate) struct ParseTotals {
    /// Bytes of regular expressions.
    pub regexes: AtomicUsize,
    /// See [`ParseLimits::total_pattern_steps`].
    pattern_steps: AtomicU64,
    /// Bytes of geospatial regions.
    pub regions: AtomicUsize,
    /// The number of expressions with loops. The work limit for one document is divided among them.
    pub loops: AtomicUsize,
    /// See [`ParseLimits::total_parts`].
    parts: AtomicUsize,
    /// The value of `$$NOW` in milliseconds since 1970, fixed at its first use.
    pub now_ms: OnceLock<u64>,
    /// The operands of `$meta`.
    pub metadata: Mutex<MetaSet>,
    /// Whether an operator may take long on a small document.
    pub has_slow_operator: AtomicBool,
    /// The seed of `$rand` inside `apply`, and the number of values that were drawn.
    seed: Option<(u64, AtomicU64)>,
}

impl ParseTotals {
    /// For expressions that every replica must evaluate alike.
    pub fn fixed(now_ms: u64, seed: u64) -> ParseTotals {
        ParseTotals { now_ms: now_ms.into(), seed: Some((seed, AtomicU64::new(0))), ..ParseTotals::default() }
    }

    /// The memory of the operands that are far larger than their text.
    pub fn compiled_bytes(&self) -> usize {
        self.regexes.load(Ordering::Relaxed) + self.regions.load(Ordering::Relaxed)
    }

    /// The steps that parsing the regular expressions has taken, if they are metered.
    pub fn pattern_steps(&self) -> u64 {
        self.pattern_steps.load(Ordering::Relaxed)
    }

    /// The next 64 bits for `$rand`.
    pub fn random(&self) -> u64 {
        let Some((seed, draws)) = &self.seed else { return u64::from_le_bytes(crate::sys::random::bytes()) };

        let input = [*seed, draws.fetch_add(1, Ordering::Relaxed)].map(u64::to_le_bytes);
        let hash = blake3::hash(input.as_flattened());
        u64::from_le_bytes(std::array::from_fn(|n| hash.as_bytes()[n]))
    }
}

/// The context of a parser: its position in the request, such as `$or.1.age`, and the rules that apply there.
#[derive(Debug, Clone)]
pub(crate) struct ParseContext {
    pub text: String,
    pub depth: usize,
    /// Shared by all parts of the request.
    pub together: Arc<ParseTotals>,
    /// Whether variables were replaced by their values. Those may be large, so the limits on text length do not apply.
    pub is_bound: bool,
    /// Whether null stands for the variables of a `$lookup`, so that the result is only checked and never run.
    pub has_placeholders: bool,
    /// Whether `_id` is the id of a stored document, and therefore a string.
    pub has_text_ids: bool,
    pub semantics: Semantics,
    /// Whether this is the filter of an index or of a command, whose grammar has no `$expr` and no `$jsonSchema`.
    pub is_replicated: bool,
    /// Whether `$geoWithin` and `$geoIntersects` exist in the form that `apply` can evaluate.
    pub has_metered_regions: bool,
    /// Whether the work of parsing regular expressions is counted and limited.
    pub has_metered_patterns: bool,
    /// Whether `$$NOW` gets its value at each evaluation, instead of when it is parsed.
    pub defers_now: bool,
    /// The value model of the database.
    pub model: ValueModel,
    pub limits: &'static ParseLimits,
}

impl ParseContext {
    /// The top level of a filter, update or pipeline that only this node evaluates.
    pub fn root(model: ValueModel) -> ParseContext {
        ParseContext::of("", model)
    }

    /// The top level of anything that `apply` parses, with the semantics of a feature level.
    pub fn at_level(model: ValueModel, level: u64) -> ParseContext {
        ParseContext {
            semantics: Semantics::Level(level),
            has_metered_patterns: level >= feature::SCHEMA_DIALECT,
            ..ParseContext::root(model)
        }
    }

    /// The top level of a rule. Rules are stored without a level, so their patterns keep their first meaning.
    pub fn of_rules() -> ParseContext {
        ParseContext::at_level(ValueModel::Json, replay::RULES.level)
    }

    /// Whether only the syntax of feature level 7 is accepted: no date literals, `$exists: 1` or nested patterns.
    pub fn is_legacy(&self) -> bool {
        !self.semantics.has(replay::DATES)
    }

    /// Whether MongoDB's meaning of unusual operands replaces that of `json` databases and of earlier levels.
    pub fn follows_mongodb(&self) -> bool {
        self.model.is_bson() && self.semantics.has(replay::UNUSUAL_OPERANDS)
    }

    pub fn of(text: &str, model: ValueModel) -> ParseContext {
        ParseContext {
            text: text.to_owned(),
            depth: 0,
            together: Arc::default(),
            is_bound: false,
            has_placeholders: false,
            has_text_ids: false,
            semantics: Semantics::Latest,
            is_replicated: false,
            has_metered_regions: false,
            has_metered_patterns: false,
            defers_now: false,
            limits: ParseLimits::replicated(model),
            model,
        }
    }

    /// The top of a query over stored documents. Unlike the other constructors, it has limits that `apply` must not use.
    pub fn query(model: ValueModel) -> ParseContext {
        let root = ParseContext::root(model);
        ParseContext { has_text_ids: root.model.is_json(), limits: &ParseLimits::QUERY, ..root }
    }

    /// Counts towards [`ParseLimits::total_parts`].
    pub fn count_parts(&self, parts: usize) -> Result<(), Error> {
        let limit = self.limits.total_parts;
        if self.together.parts.fetch_add(parts, Ordering::Relaxed) + parts <= limit {
            return Ok(());
        }
        Err(self.error(format!("the query has more than {limit} values, counting each operator as {OPERATOR_PARTS}")))
    }

    /// Counts towards [`ParseLimits::total_compiled_bytes`].
    pub fn count_pattern(&self, bytes: usize) -> Result<(), Error> {
        let limit = self.limits.total_compiled_bytes;
        if self.together.regexes.fetch_add(bytes, Ordering::Relaxed) + bytes <= limit {
            return Ok(());
        }
        Err(self.error(format!(
            "the regular expressions take more than {} MiB together: use fewer, or simpler ones",
            limit >> 20
        )))
    }

    /// Counts towards [`ParseLimits::total_pattern_steps`], before a pattern is parsed.
    pub fn count_pattern_steps(&self, steps: u64) -> Result<(), Error> {
        let total = self.together.pattern_steps() + steps;
        if total > self.limits.total_pattern_steps {
            return Err(self.error(
                "the regular expressions take too long to compile: use fewer large classes such as [\\s\\S] or \\p{L}, above \
                 all where case is ignored",
            ));
        }
        self.together.pattern_steps.store(total, Ordering::Relaxed);
        Ok(())
    }

    /// Records that the query reads `meta`.
    pub fn require(&self, meta: Meta) {
        self.together.metadata.lock().add(meta);
    }

    pub fn below(&self, name: &str) -> ParseContext {
        let dot = if self.text.is_empty() { "" } else { "." };
        let name = &name[..name.floor_char_boundary(self.limits.position_bytes.saturating_sub(self.text.len()))];
        let text = [self.text.as_str(), dot, name].concat();
        ParseContext { text, depth: self.depth + 1, together: Arc::clone(&self.together), ..*self }
    }

    /// The context for parsing this part again after substituting variables. The totals restart, but `$$NOW` is kept.
    pub fn after_binding(&self) -> ParseContext {
        let together = Arc::new(ParseTotals { now_ms: self.together.now_ms.clone(), ..ParseTotals::default() });
        ParseContext { text: self.text.clone(), together, is_bound: true, ..*self }
    }

    pub fn error(&self, message: impl Into<String>) -> Error {
        Error::bad_request(message).with_location(self.text.clone())
    }

    /// The position as a suffix for a message, such as ` at total`. It is empty at the top level.
    pub fn message_suffix(&self) -> String {
        if self.text.is_empty() { String::new() } else { format!(" at {}", self.text) }
    }
}

/// The error for an unknown operator, with the most similar known one.
pub(crate) fn unknown(name: &str, at: &ParseContext, here: &ParseContext, known: &[&'static str]) -> Error {
    let near = nearest(name, known.iter().copied());
    let near =
        near.map_or_else(|| format!("; expected one of {}", known.join(" ")), |near| format!("; did you mean {near}?"));
    here.error(format!("unknown operator {}{}{near}", cut(name), at.message_suffix()))
}

/// JSON text for an error message, truncated by [`cut`].
pub(crate) fn quoted(json: impl AsRef<[u8]>) -> String {
    cut(&String::from_utf8_lossy(json.as_ref()))
}

/// Truncates text to 64 characters for an error message.
pub(crate) fn cut(text: &str) -> String {
    const MAX_QUOTED_CHARS: usize = 64;
    if text.chars().count() <= MAX_QUOTED_CHARS {
        text.to_owned()
    } else {
        format!("{}…", text.chars().take(MAX_QUOTED_CHARS).collect::<String>())
    }
}
