//! The variables of a `$lookup`'s `let`, put as values into the JSON of its pipeline.
//!
//! So filters and expressions need not know of them. A pipeline is read as its stages read it: what is a literal there,
//! or a value in a filter, stays.

use crate::document::compose::{ArrayWriter, ObjectWriter};
use crate::document::expression::{Expression, is_variable};
use crate::document::json::push_string;
use crate::document::names::shown;
use crate::document::place::Place;
use crate::document::value::{self, Kind};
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
pub(super) fn pipeline(json: &[u8], variables: &[Variable<'_>]) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(json.len() + 64);
    if variables.is_empty() || value::kind(json) != Kind::Array {
        out.extend_from_slice(json);
        return Ok(out);
    }
    let mut stages = ArrayWriter::new(&mut out);
    for stage in value::elements(json) {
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
    json: &[u8],
    out: &mut Vec<u8>,
    mut write: impl FnMut(&str, &[u8], &mut Vec<u8>) -> Result<()>,
) -> Result<()> {
    if value::kind(json) != Kind::Object {
        return append(out, json);
    }
    let mut object = ObjectWriter::new(out);
    for (name, value) in value::members(json) {
        write(&name, value, object.key(&name))?;
    }
    object.end();
    Ok(())
}

/// In a filter only `$expr` sees variables.
fn filter(json: &[u8], variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    members(json, out, |name, operand, out| match name {
        "$expr" => expression(operand, variables, out),
        "$and" | "$or" | "$nor" if value::kind(operand) == Kind::Array => {
            let mut filters = ArrayWriter::new(out);
            for inner in value::elements(operand) {
                filter(inner, variables, filters.element())?;
            }
            filters.end();
            Ok(())
        }
        _ => append(out, operand),
    })
}

/// A variable of an inner `$lookup` hides one of the same name.
fn lookup(json: &[u8], variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    let inner = value::member(json, "let").unwrap_or(b"{}");
    let seen = without(variables, |name| value::member(inner, name).is_some());
    members(json, out, |name, operand, out| match name {
        "let" => expression(operand, variables, out),
        "pipeline" => append(out, &pipeline(operand, &seen)?),
        _ => append(out, operand),
    })
}

fn without<'a>(variables: &[Variable<'a>], is_hidden: impl Fn(&str) -> bool) -> Vec<Variable<'a>> {
    variables.iter().filter(|(name, _)| !is_hidden(name)).copied().collect()
}

fn expression(json: &[u8], variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    match value::kind(json) {
        Kind::String => reference(json, variables, out),
        Kind::Array => {
            let mut array = ArrayWriter::new(out);
            for element in value::elements(json) {
                expression(element, variables, array.element())?;
            }
            array.end();
            Ok(())
        }
        Kind::Object => {
            let renamed = value::member(json, "as").map(value::text);
            members(json, out, |name, operand, out| match (name, &renamed) {
                ("$literal", _) => append(out, operand),
                // Inside a loop its own variable is meant.
                ("in" | "cond", Some(own)) => expression(operand, &without(variables, |name| name == own), out),
                ("in", None) if value::member(json, "vars").is_some() => {
                    let own = value::member(json, "vars").unwrap_or_default();
                    expression(operand, &without(variables, |name| value::member(own, name).is_some()), out)
                }
                _ => expression(operand, variables, out),
            })
        }
        _ => append(out, json),
    }
}

/// `"$$name"` or `"$$name.path"`.
fn reference(json: &[u8], variables: &[Variable<'_>], out: &mut Vec<u8>) -> Result<()> {
    let text = value::text(json);
    let Some(reference) = text.strip_prefix("$$") else { return append(out, json) };
    let (name, path) = reference.split_once('.').map_or((reference, None), |(name, path)| (name, Some(path)));
    let Some((_, value)) = variables.iter().find(|(known, _)| *known == name) else { return append(out, json) };
    let path = path.map(Expression::of_path).transpose()?;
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
pub fn with_variables(stages: &[u8], definitions: &[u8]) -> Result<Vec<u8>> {
    let values = value::members(definitions).map(|(name, json)| {
        check_name(&name)?;
        let value = Expression::parse(json, &Place::of("let"))?.evaluate(b"{}")?.map(|value| value.into_owned());
        Ok((name, value))
    });
    let values = values.collect::<Result<Vec<_>>>()?;
    pipeline(stages, &values.iter().map(|(name, value)| (&**name, value.as_deref())).collect::<Vec<_>>())
}
