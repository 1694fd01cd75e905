//! Operators on objects, and `$let`.

use std::borrow::Cow;

use super::arguments::{Arguments, MANY, Operator, Takes, Yields, array, list, named, null, operator, owned};
use super::{Evaluated, summaries};
use crate::document::json::push_string;
use crate::document::value::Kind;
use crate::document::value::compose::{MergedObject, ObjectWriter};
use crate::error::Result;

pub(super) static OPERATORS: &[Operator] = &[
    operator("$let", Takes::Variables, "The value of `in`, which sees each variable as `$$name`", with_variables)
        .yielding(Yields::Argument),
    operator(
        "$getField",
        Takes::Both(&["field", "input"], 1),
        "A field by its literal name, which may contain dots",
        member,
    ),
    named("$setField", &["field", "input", "value"], 3, "The object with a field added or replaced", with_member),
    named("$unsetField", &["field", "input"], 2, "The object without a field", with_member),
    list(
        "$mergeObjects",
        0,
        MANY,
        "Merges objects, or those of a single array. Later fields win; null is ignored",
        merged,
    ),
    list("$objectToArray", 1, 1, "The fields as an array of `{k, v}`", to_pairs),
    list("$arrayToObject", 1, 1, "An object from an array of `{k, v}` or `[k, v]`", from_pairs),
];

fn with_variables<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let values = (0..args.count() - 1).map(|n| args.value(n)).collect::<Result<Vec<_>>>()?;
    Ok(body(args, &values)?.map(Cow::Owned))
}

/// Binds the values in order and evaluates the last argument. The parser limits the number of variables.
fn body(args: Arguments<'_, '_>, values: &[Evaluated<'_>]) -> Result<Option<Vec<u8>>> {
    match values.split_first() {
        Some((value, rest)) => body(args.with_variable(&args.variable(value.as_deref())), rest),
        None => Ok(args.value(args.count() - 1)?.map(Cow::into_owned)),
    }
}

/// `$getField`: reads a field by its literal name, which may contain dots. The input defaults to the document.
fn member<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(name) = args.text(0)? else { return Err(args.wrong("a name", None)) };
    if !args.is_written(1) {
        return Ok(args.scope.document.member(&name).map(Cow::from));
    }
    Ok(match args.value(1)? {
        Some(input) if *input == *b"null" => Some(input),
        Some(Cow::Borrowed(input)) => args.model().value(input).member(&name).map(Cow::from),
        Some(Cow::Owned(input)) => args.model().value(&input).member(&name).map(|value| Cow::Owned(value.to_vec())),
        None => None,
    })
}

/// Sets a field, or removes it if the value is missing.
fn with_member<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(input) = args.object(1)? else { return null() };
    let (name, mut new) = (args.required_text(0)?, args.value(2)?);
    crate::document::extended::check_name(&name, args.model())?;
    let mut out = Vec::with_capacity(input.len());
    let mut object = ObjectWriter::new(&mut out);
    for (key, old) in args.model().value(&input).members() {
        if let Some(value) = if key == name { new.take() } else { Some(Cow::Borrowed(old.bytes())) } {
            object.key(&key).extend_from_slice(&value);
        }
    }
    if let Some(value) = new {
        object.key(&name).extend_from_slice(&value);
    }
    object.end();
    owned(out)
}

fn merged<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut object = MergedObject::default();
    summaries::each(args, |part| match part.kind() {
        Kind::Object | Kind::Null => part.members().try_for_each(|(name, value)| object.set(&name, value)),
        _ => Err(args.wrong("objects", Some(&part))),
    })?;
    owned(object.to_json())
}

fn to_pairs<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(input) = args.object(0)? else { return null() };
    array(args.model().value(&input).members().map(|(name, value)| {
        let mut out = Vec::new();
        let mut pair = ObjectWriter::new(&mut out);
        push_string(pair.key("k"), &name);
        pair.key("v").extend_from_slice(&value);
        pair.end();
        out
    }))
}

fn from_pairs<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(input) = args.array(0)? else { return null() };
    let mut object = MergedObject::default();
    for pair in args.model().value(&input).elements() {
        let mut parts = pair.elements();
        let (name, value, extra) = match pair.kind() {
            Kind::Array => (parts.next(), parts.next(), parts.next()),
            _ => (pair.member("k"), pair.member("v"), pair.members().nth(2).map(|(_, extra)| extra)),
        };
        match (name, value, extra) {
            (Some(name), Some(value), None) if name.kind() == Kind::String => object.set(&name.text(), value)?,
            _ => return Err(args.wrong("pairs {k, v} or [k, v] whose k is a string", Some(&pair))),
        }
    }
    owned(object.to_json())
}
