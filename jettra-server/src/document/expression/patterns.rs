//! The pattern of `$regexMatch` and its relatives, which may be computed for each document.

use std::sync::Arc;

use parking_lot::Mutex;

use super::arguments::Arguments;
use super::{Node, Prepared};
use crate::document::model::caused_by;
use crate::document::parsing::context::ParseContext;
use crate::document::pattern::{Pattern, literal_parts, regex};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result, ValueFault};

/// Compiling one byte of a matcher takes about as long as reading this many.
const COMPILE_COST: usize = 8;
/// A larger computed pattern is not retained, because the query has reserved no memory for it.
const MAX_RETAINED_BYTES: usize = 256 << 10;

/// The most recent value of a computed pattern, which is usually the same for every document.
pub(super) type LastPattern = Arc<Mutex<Option<Arc<Pattern>>>>;

/// Compiles a constant pattern.
pub(super) fn prepare(arguments: &[Option<Node>], at: &ParseContext) -> Result<Prepared> {
    let constant = match arguments {
        [_, Some(Node::Literal(text)), None] => parts(Some(at.model.value(text)), None),
        [_, Some(Node::Literal(text)), Some(Node::Literal(options))] => {
            parts(Some(at.model.value(text)), Some(at.model.value(options)))
        }
        _ => Ok(None),
    };
    match constant.map_err(|error| error.with_location(at.text.clone()))? {
        Some((text, options)) => compile(&text, &options, at).map(Prepared::Pattern),
        None if !at.limits.has_local_patterns => Err(at.error("the regex and its options must be constant here")),
        None => at.count_pattern(MAX_RETAINED_BYTES).map(|()| Prepared::ComputedPattern(Arc::default())),
    }
}

/// The text and the options; `None` if the pattern is null or missing.
fn parts(written: Option<Value<'_>>, options: Option<Value<'_>>) -> Result<Option<(String, String)>> {
    let Some(written) = written.filter(|written| !written.is_null()) else { return Ok(None) };
    let (text, flags) = literal_parts(written).unwrap_or((written, None));
    let options = options.filter(|options| !options.is_null());
    if flags.is_some() && options.is_some() {
        return Err(Error::bad_request("the regular expression has flags and options: use only one of them"));
    }
    let options = flags.or(options).unwrap_or(written.model().value(b"\"\""));
    if text.kind() != Kind::String || options.kind() != Kind::String {
        let error = Error::bad_request("regex must be a string or a regular expression, and options a string");
        return Err(caused_by(error, ValueFault::Argument("regex:type"), written.model()));
    }
    Ok(Some((text.text().into_owned(), options.text().into_owned())))
}

fn compile(text: &str, options: &str, at: &ParseContext) -> Result<Arc<Pattern>> {
    regex(text, options, at)
        .map(Arc::new)
        .map_err(|error| caused_by(error, ValueFault::Argument("regex:syntax"), at.model))
}

impl Arguments<'_, '_> {
    /// The pattern of an operator with [`Takes::Pattern`](super::arguments::Takes::Pattern); `None` if it is null.
    pub fn pattern(&self) -> Result<Option<Arc<Pattern>>> {
        let last = match &self.call.prepared {
            Prepared::Pattern(pattern) => return Ok(Some(pattern.clone())),
            Prepared::ComputedPattern(last) => last,
            _ => return Err(Error::internal("the operator has no pattern")),
        };
        let (values, model) = ([self.value(1)?, self.value(2)?], self.model());
        let [written, options] = values.each_ref().map(|value| value.as_deref().map(|json| model.value(json)));
        let parts = parts(written, options).map_err(|error| error.with_location(&*self.call.at))?;
        let Some((text, options)) = parts else { return Ok(None) };
        if let Some(known) = last.lock().as_ref().filter(|known| *known.text == text && *known.options == options) {
            return Ok(Some(known.clone()));
        }
        let pattern = compile(&text, &options, &ParseContext::query(model).below(&self.call.at))?;
        self.scope.note(COMPILE_COST * pattern.bytes)?;
        *last.lock() = (pattern.bytes <= MAX_RETAINED_BYTES).then(|| pattern.clone());
        Ok(Some(pattern))
    }
}
