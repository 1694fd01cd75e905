//! The variables of a `$lookup`'s `let`, put as values into the JSON of its pipeline.
//!
//! So filters and expressions need not know of them. A pipeline is read as its stages read it: what is a literal there,
//! or a value in a filter, stays.

use crate::document::compose::{ArrayWriter, ObjectWriter};
use crate::document::expression::{Expression, is_variable};
use crate::document::json::push_string;
use crate::document::names::shown;
use crate::document::place::Place;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// A name and its value; `None` is missing.
pub(super) type Variable<'a> = (&'a str, Option<&'a [u8]>);

/// Those that loops have by themselves.
const OF_LOOPS: [&str; 2] = ["this", "value"];

/// Checks the name of a variable.
pub(super) fn check_name(name: &str) -> Result<()> {
    if is_variable(name) && !OF_LOOPS.contains(&name) {
        return Ok(());
    }
    let rule = "a lowercase letter followed by letters, digits or _, other than this and value";
    Err(Error::bad_request(format!("invalid variable name {}: use {rule}", shown(name))))
}

/// The stages with the values of the variables. It recurses as deep as the JSON nests, which was checked.
pub(super) fn pipeline(json: Value<'_>, variables: &[Variable<'_>]) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(json.len() + 64);
    if variables.is_empty() || json.kind() != Kind::Array {
        out.extend_from_slice(&json);
        return Ok(out);
    }
    let mut stages = ArrayWriter::new(&mut out);
    for stage in json.elements() {
        members(stage, stages.element(), |name, operand, out| match name {
            "$match" => filter(operand, variables, out),
            "$facet" => members(operand, out, |_, inner, out| append(out, &pipeline(inner, variables)?)),
            "$lookup" | "$unionWith" => lookup(operand, variables, out),
            _ => expression(operand, variables, out),
        })?;
    }
    stages.end();
    Ok(out)
}

fn append(out: &mut Vec<u8>, json: &[u8]) -> Result<()> {
    out.extend_from_slice(json);
    Ok(())
}

/// Writes an object with new values; what is none stays.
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

/// In a filter only `$expr` sees variables.
fn filter(json: Value<'_>, variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    members(json, out, |name, operand, out| match name {
        "$expr" => expression(operand, variables, out),
        "$and" | "$or" | "$nor" if operand.kind() == Kind::Array => {
            let mut filters = ArrayWriter::new(out);
            for inner in operand.elements() {
                filter(inner, variables, filters.element())?;
            }
            filters.end();
            Ok(())
        }
        _ => append(out, &operand),
    })
}

/// A variable of an inner `$lookup` hides one of the same name.
fn lookup(json: Value<'_>, variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    let inner = json.member("let").unwrap_or(json.model().value(b"{}"));
    let seen = without(variables, |name| inner.member(name).is_some());
    members(json, out, |name, operand, out| match name {
        "let" => expression(operand, variables, out),
        "pipeline" => append(out, &pipeline(operand, &seen)?),
        _ => append(out, &operand),
    })
}

fn without<'a>(variables: &[Variable<'a>], is_hidden: impl Fn(&str) -> bool) -> Vec<Variable<'a>> {
    variables.iter().filter(|(name, _)| !is_hidden(name)).copied().collect()
}

fn expression(json: Value<'_>, variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    match json.kind() {
        Kind::String => reference(json, variables, out),
        Kind::Array => {
            let mut array = ArrayWriter::new(out);
            for element in json.elements() {
                expression(element, variables, array.element())?;
            }
            array.end();
            Ok(())
        }
        Kind::Object => {
            let renamed = json.member("as").map(Value::text);
            members(json, out, |name, operand, out| match (name, &renamed) {
                ("$literal", _) => append(out, &operand),
                // Inside a loop its own variable is meant.
                ("in" | "cond", Some(own)) => expression(operand, &without(variables, |name| name == own), out),
                ("in", None) if json.member("vars").is_some() => {
                    let own = json.member("vars").unwrap_or(json.model().value(b""));
                    expression(operand, &without(variables, |name| own.member(name).is_some()), out)
                }
                _ => expression(operand, variables, out),
            })
        }
        _ => append(out, &json),
    }
}

/// `"$$name"` or `"$$name.path"`.
fn reference(json: Value<'_>, variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    let text = json.text();
    let Some(reference) = text.strip_prefix("$$") else { return append(out, &json) };
    let (name, path) = reference.split_once('.').map_or((reference, None), |(name, path)| (name, Some(path)));
    let Some((_, value)) = variables.iter().find(|(known, _)| *known == name) else { return append(out, &json) };
    let path = path.map(|path| Expression::of_path(path, json.model())).transpose()?;
    let value = match (value, &path) {
        (Some(value), Some(path)) => path.evaluate(value)?,
        (value, _) => value.map(Into::into),
    };
    let Some(value) = value else {
        push_string(out, "$$REMOVE");
        return Ok(());
    };
    let mut literal = ObjectWriter::new(out);
    literal.key("$literal").extend_from_slice(&value);
    literal.end();
    Ok(())
}

/// A pipeline with the values of a command's `let`, an object of constant expressions, in place of its variables.
///
/// # Errors
/// `bad_request` for an invalid name or expression.
pub fn with_variables(stages: Value<'_>, definitions: Value<'_>) -> Result<Vec<u8>> {
    let values = definitions.members().map(|(name, json)| {
        check_name(&name)?;
        let value = Expression::parse(json, &Place::of("let", stages.model()))?
            .evaluate(b"{}")?
            .map(|value| value.into_owned());
        Ok((name, value))
    });
    let values = values.collect::<Result<Vec<_>>>()?;
    pipeline(stages, &values.iter().map(|(name, value)| (&**name, value.as_deref())).collect::<Vec<_>>())
}
