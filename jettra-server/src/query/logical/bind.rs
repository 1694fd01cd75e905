//! Substitutes the values of a `$lookup`'s `let` variables into the JSON of its pipeline.
//!
//! Filters and expressions therefore need no support for these variables. The substitution follows the grammar of each
//! stage: it leaves literals, and the operands of filters, unchanged.

use crate::document::ValueModel;
use crate::document::expression::{Expression, is_variable};
use crate::document::extended::Typed;
use crate::document::json::push_string;
use crate::document::names::quote_truncated;
use crate::document::parsing::context::ParseContext;
use crate::document::parsing::semantics::Semantics;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The name and the value of a variable. `None` is a missing value.
pub type Variable<'a> = (&'a str, Option<&'a [u8]>);

/// The size of a pipeline with the values in place of its variables.
const MAX_BOUND_BYTES: usize = 32 << 20;

/// The variables that `$map`, `$filter` and `$reduce` bind implicitly.
const LOOP_VARIABLES: [&str; 2] = ["this", "value"];

/// The variables that are visible in a part of a pipeline.
struct Scope<'a> {
    variables: Vec<Variable<'a>>,
    /// Those of the pipeline, which apply to a path after a variable.
    semantics: Semantics,
}

impl<'a> Scope<'a> {
    fn without(&self, is_hidden: impl Fn(&str) -> bool) -> Scope<'a> {
        Scope { variables: self.variables.iter().filter(|(name, _)| !is_hidden(name)).copied().collect(), ..*self }
    }
}

/// Rejects a variable name that is malformed or reserved for loops.
pub(super) fn check_name(name: &str) -> Result<()> {
    if is_variable(name, Semantics::Latest) && !LOOP_VARIABLES.contains(&name) {
        return Ok(());
    }
    let rule = "a lowercase letter followed by letters, digits or _, other than this and value";
    Err(Error::bad_request(format!("invalid variable name {}: use {rule}", quote_truncated(name))))
}

/// The stages with the values of the variables.
///
/// # Errors
/// `too_large` as soon as the result exceeds [`MAX_BOUND_BYTES`].
pub(super) fn pipeline(json: Value<'_>, variables: &[Variable<'_>], semantics: Semantics) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(json.len() + 64);
    stages(json, &Scope { variables: variables.to_vec(), semantics }, &mut out).map(|()| out)
}

/// The size of [`pipeline`]'s result if every reference stands for the largest variable.
pub fn estimate_bytes(json: &[u8], variables: &[Variable<'_>]) -> usize {
    let largest = variables.iter().filter_map(|(_, value)| value.map(<[u8]>::len)).max().unwrap_or(0);
    (json.len() + json.windows(3).filter(|bytes| bytes == b"\"$$").count() * largest).min(MAX_BOUND_BYTES)
}

fn check_size(bytes: usize) -> Result<()> {
    if bytes <= MAX_BOUND_BYTES {
        return Ok(());
    }
    let limit = MAX_BOUND_BYTES >> 20;
    Err(Error::too_large(format!(
        "the values of let take more than {limit} MiB, counting each use: use large variables less often"
    )))
}

/// Recursion is limited by the depth of the JSON, which was checked.
fn stages(json: Value<'_>, scope: &Scope<'_>, out: &mut Vec<u8>) -> Result<()> {
    if scope.variables.is_empty() || json.kind() != Kind::Array {
        return append(out, &json);
    }
    let mut array = ArrayWriter::new(out);
    for stage in json.elements() {
        members(stage, array.element(), |name, operand, out| match name {
            "$match" => filter(operand, scope, out),
            "$merge" => merge(operand, scope, out),
            "$facet" => members(operand, out, |_, inner, out| stages(inner, scope, out)),
            "$graphLookup" => members(operand, out, |name, argument, out| match name {
                "startWith" => expression(argument, scope, out),
                "restrictSearchWithMatch" => filter(argument, scope, out),
                _ => append(out, &argument),
            }),
            "$geoNear" | "$vectorSearch" => members(operand, out, |name, argument, out| match name {
                "query" | "filter" => filter(argument, scope, out),
                _ => expression(argument, scope, out),
            }),
            "$lookup" | "$unionWith" => lookup(operand, scope, out),
            _ => expression(operand, scope, out),
        })?;
    }
    array.end();
    Ok(())
}

fn append(out: &mut Vec<u8>, json: &[u8]) -> Result<()> {
    out.extend_from_slice(json);
    Ok(())
}

/// Copies an object, with each value rewritten by `write`. Any other JSON value is copied unchanged.
fn members(
    json: Value<'_>,
    out: &mut Vec<u8>,
    mut write: impl FnMut(&str, Value<'_>, &mut Vec<u8>) -> Result<()>,
) -> Result<()> {
    if json.kind() != Kind::Object {
        return append(out, &json);
    }
    let mut object = ObjectWriter::new(out);
    for (name, value) in json.members() {
        write(&name, value, object.key(&name))?;
    }
    object.end();
    Ok(())
}

/// Substitutes variables in a filter, where they are visible only inside `$expr`.
fn filter(json: Value<'_>, scope: &Scope<'_>, out: &mut Vec<u8>) -> Result<()> {
    members(json, out, |name, operand, out| match name {
        "$expr" => expression(operand, scope, out),
        "$and" | "$or" | "$nor" if operand.kind() == Kind::Array => {
            let mut filters = ArrayWriter::new(out);
            for inner in operand.elements() {
                filter(inner, scope, filters.element())?;
            }
            filters.end();
            Ok(())
        }
        _ => append(out, &operand),
    })
}

/// Substitutes variables in a nested `$lookup`, whose own variables shadow those of the same name.
fn lookup(json: Value<'_>, scope: &Scope<'_>, out: &mut Vec<u8>) -> Result<()> {
    let inner = json.member("let").unwrap_or(json.model().value(b"{}"));
    let seen = scope.without(|name| inner.member(name).is_some());
    members(json, out, |name, operand, out| match name {
        "let" => expression(operand, scope, out),
        "pipeline" => stages(operand, &seen, out),
        _ => append(out, &operand),
    })
}

/// The variables of `$merge` hide those of the command.
fn merge(json: Value<'_>, scope: &Scope<'_>, out: &mut Vec<u8>) -> Result<()> {
    let seen = scope.without(|name| name == "new" || json.member("let").is_some_and(|own| own.member(name).is_some()));
    members(json, out, |name, operand, out| match name {
        "let" => expression(operand, scope, out),
        "whenMatched" => stages(operand, &seen, out),
        _ => append(out, &operand),
    })
}

fn expression(json: Value<'_>, scope: &Scope<'_>, out: &mut Vec<u8>) -> Result<()> {
    match json.kind() {
        Kind::String => reference(json, scope, out),
        Kind::Array => {
            let mut array = ArrayWriter::new(out);
            for element in json.elements() {
                expression(element, scope, array.element())?;
            }
            array.end();
            Ok(())
        }
        Kind::Object => {
            let renamed = json.member("as").map(Value::text);
            members(json, out, |name, operand, out| match (name, &renamed) {
                ("$literal" | "$const" | "$elemMatch", _) => append(out, &operand),
                // The variable of a loop shadows an outer one of the same name.
                ("in" | "cond", Some(own)) => expression(operand, &scope.without(|name| name == own), out),
                ("in", None) if json.member("vars").is_some() => {
                    let own = json.member("vars").unwrap_or(json.model().value(b""));
                    expression(operand, &scope.without(|name| own.member(name).is_some()), out)
                }
                _ => expression(operand, scope, out),
            })
        }
        _ => append(out, &json),
    }
}

/// `"$$name"` or `"$$name.path"`.
fn reference(json: Value<'_>, scope: &Scope<'_>, out: &mut Vec<u8>) -> Result<()> {
    let text = json.text();
    let Some(reference) = text.strip_prefix("$$") else { return append(out, &json) };
    let (name, path) = reference.split_once('.').map_or((reference, None), |(name, path)| (name, Some(path)));
    let Some((_, value)) = scope.variables.iter().find(|(known, _)| *known == name) else { return append(out, &json) };
    let path = path.map(|path| Expression::of_path(path, json.model(), scope.semantics)).transpose()?;
    let value = match (value, &path) {
        (Some(value), Some(path)) => path.evaluate(value)?,
        (value, _) => value.map(Into::into),
    };
    let Some(value) = value else {
        push_string(out, "$$REMOVE");
        return Ok(());
    };
    check_size(out.len() + value.len())?;
    // In a `json` database, `$literal` would make the date an object.
    if name == "NOW" && json.model().is_json() {
        return append(out, &value);
    }

    let mut literal = ObjectWriter::new(out);
    literal.key("$literal").extend_from_slice(&value);
    literal.end();
    Ok(())
}

/// The values of `$$NOW` and `$$CLUSTER_TIME` for all statements and views of a command.
#[derive(Debug, Clone, Copy)]
pub struct CommandTime {
    pub now_ms: u64,
    /// The seconds and the increment of the timestamp, if a driver's command uses it.
    pub cluster_time: Option<(u32, u32)>,
}

impl CommandTime {
    pub fn now() -> CommandTime {
        CommandTime { now_ms: crate::sys::clock::now_ms(), cluster_time: None }
    }
}

/// The variables of a command's `let`, evaluated once.
pub struct Variables {
    values: Vec<(String, Option<Vec<u8>>)>,
    time: CommandTime,
    model: ValueModel,
}

impl Variables {
    pub fn built_in(time: CommandTime, model: ValueModel) -> Variables {
        Variables { values: Vec::new(), time, model }
    }

    pub fn time(&self) -> CommandTime {
        self.time
    }

    /// Evaluates an object of constant expressions, each of which sees the earlier ones.
    ///
    /// # Errors
    /// `bad_request` for an invalid name or expression; `too_large`.
    pub fn parse(definitions: Value<'_>, time: CommandTime) -> Result<Variables> {
        let model = definitions.model();
        let mut variables = Variables::built_in(time, model);
        let mut bytes = 0;
        // The expressions share their limits on patterns and work.
        let mut at = None;

        for (name, json) in definitions.members() {
            check_name(&name)?;
            let at = at.get_or_insert_with(|| ParseContext::query(model).below("let"));
            let mut bound = json.to_vec();
            if json.windows(2).any(|bytes| bytes == b"$$") {
                // Binding searches all earlier variables.
                at.count_parts(variables.values.len() / 64)?;
                bound = variables.bind(bound, expression)?;
            }
            let value = Expression::parse(model.value(&bound), at)?.evaluate(b"{}")?.map(|value| value.into_owned());

            bytes += value.as_ref().map_or(0, Vec::len) + bound.len().saturating_sub(json.len());
            check_size(bytes)?;
            variables.values.push((name.into_owned(), value));
        }
        Ok(variables)
    }

    /// A pipeline with the values in place of the variables. Like the other forms, it fails with `too_large`.
    pub fn bind_pipeline(&self, json: Vec<u8>) -> Result<Vec<u8>> {
        self.bind(json, stages)
    }

    pub fn bind_filter(&self, json: Vec<u8>) -> Result<Vec<u8>> {
        self.bind(json, filter)
    }

    pub fn bind_projection(&self, json: Vec<u8>) -> Result<Vec<u8>> {
        self.bind(json, expression)
    }

    fn bind(
        &self,
        json: Vec<u8>,
        write: impl Fn(Value<'_>, &Scope<'_>, &mut Vec<u8>) -> Result<()>,
    ) -> Result<Vec<u8>> {
        if self.values.is_empty() && !json.windows(3).any(|bytes| bytes == b"$$N" || bytes == b"$$C") {
            return Ok(json);
        }

        let now = Typed::Date(self.time.now_ms as i64).to_json();
        let cluster_time =
            self.time.cluster_time.map(|(seconds, increment)| Typed::Timestamp { seconds, increment }.to_json());
        let mut variables: Vec<_> = self.values.iter().map(|(name, value)| (&**name, value.as_deref())).collect();
        variables.push(("NOW", Some(&now)));
        variables.extend(cluster_time.as_deref().map(|time| ("CLUSTER_TIME", Some(time))));

        let mut out = Vec::with_capacity(json.len());
        write(self.model.value(&json), &Scope { variables, semantics: Semantics::Latest }, &mut out).map(|()| out)
    }
}
