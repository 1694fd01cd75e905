//! Arrays, and loops over them. An array that is null or missing makes the result null.

use std::borrow::Cow;

use super::Value;
use super::arguments::{Arguments, MANY, Operator, Takes, count, list, null, truth};
use crate::document::compose::{self, ArrayWriter};
use crate::document::value;
use crate::error::Result;

pub(super) static OPERATORS: [Operator; 8] = [
    list("$size", 1, 1, |args| match args.array(0)? {
        Some(array) => count(value::elements(&array).count()),
        None => Err(args.wrong("arrays", args.value(0)?.as_deref())),
    }),
    list("$arrayElemAt", 2, 2, element_at),
    list("$in", 2, 2, |args| match (args.value(0)?, args.array(1)?) {
        (Some(wanted), Some(array)) => {
            let wanted = args.comparable(&wanted);
            truth(value::elements(&array).any(|element| value::equal(&args.comparable(element), &wanted)))
        }
        (None, Some(_)) => truth(false),
        (_, None) => Err(args.wrong("a value and an array", args.value(1)?.as_deref())),
    }),
    list("$slice", 2, 3, slice),
    list("$concatArrays", 0, MANY, joined),
    Operator { name: "$filter", takes: Takes::Loop(&["input", "cond", "limit"], 2, &["this"]), run: filtered },
    Operator { name: "$map", takes: Takes::Loop(&["input", "in"], 2, &["this"]), run: mapped },
    Operator {
        name: "$reduce",
        takes: Takes::Loop(&["input", "initialValue", "in"], 3, &["value", "this"]),
        run: reduced,
    },
];

/// An element as long-lived as its array.
fn taken<'a>(array: Cow<'a, [u8]>, find: impl for<'b> Fn(&'b [u8]) -> Option<&'b [u8]>) -> Value<'a> {
    match array {
        Cow::Borrowed(array) => find(array).map(Cow::Borrowed),
        Cow::Owned(array) => find(&array).map(|element| Cow::Owned(element.to_vec())),
    }
}

/// Where a place is that counts from the end where it is negative; `None` before the start.
fn from_start(place: i64, array: &[u8]) -> Option<usize> {
    if place >= 0 {
        return usize::try_from(place).ok();
    }
    value::elements(array).count().checked_sub(usize::try_from(place.unsigned_abs()).ok()?)
}

fn element_at<'a>(args: Arguments<'a, '_>) -> Result<Value<'a>> {
    let (Some(array), Some(place)) = (args.array(0)?, args.whole(1)?) else { return null() };
    Ok(taken(array, |array| value::elements(array).nth(from_start(place, array)?)))
}

/// The first of an array, or the last where the number is negative; or so many from a place on.
fn slice<'a>(args: Arguments<'a, '_>) -> Result<Value<'a>> {
    let (Some(array), Some(first)) = (args.array(0)?, args.whole(1)?) else { return null() };
    let (start, length) = if args.is_written(2) {
        let Some(length) = args.whole(2)? else { return null() };
        if length < 1 {
            return Err(args.error("takes a count from 1 on as its third value"));
        }
        (from_start(first, &array).unwrap_or(0), usize::try_from(length).unwrap_or(usize::MAX))
    } else if first < 0 {
        (from_start(first, &array).unwrap_or(0), usize::MAX)
    } else {
        (0, usize::try_from(first).unwrap_or(usize::MAX))
    };
    let mut out = Vec::new();
    let mut part = ArrayWriter::new(&mut out);
    value::elements(&array).skip(start).take(length).for_each(|element| part.push(element));
    part.end();
    Ok(Some(Cow::Owned(out)))
}

fn joined<'a>(args: Arguments<'a, '_>) -> Result<Value<'a>> {
    let mut out = Vec::new();
    let mut all = ArrayWriter::new(&mut out);
    for n in 0..args.count() {
        let Some(array) = args.array(n)? else { return null() };
        value::elements(&array).for_each(|element| all.push(element));
        compose::check_length(all.bytes())?;
    }
    all.end();
    Ok(Some(Cow::Owned(out)))
}

fn filtered<'a>(args: Arguments<'a, '_>) -> Result<Value<'a>> {
    let Some(array) = args.array(0)? else { return null() };
    let most = match args.whole(2)? {
        Some(limit) if limit < 1 => return Err(args.error("takes a limit from 1 on")),
        limit => limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX)),
    };
    let (mut out, mut found) = (Vec::new(), 0);
    let mut part = ArrayWriter::new(&mut out);
    for element in value::elements(&array) {
        if args.seeing(&args.variable(Some(element))).is_true(1)? {
            part.push(element);
            found += 1;
            if found == most {
                break;
            }
        }
    }
    part.end();
    Ok(Some(Cow::Owned(out)))
}

fn mapped<'a>(args: Arguments<'a, '_>) -> Result<Value<'a>> {
    let Some(array) = args.array(0)? else { return null() };
    let mut out = Vec::new();
    let mut results = ArrayWriter::new(&mut out);
    for element in value::elements(&array) {
        let variable = args.variable(Some(element));
        let out = results.element();
        out.extend_from_slice(args.seeing(&variable).value(1)?.as_deref().unwrap_or(b"null"));
        compose::check_length(out.len())?;
    }
    results.end();
    Ok(Some(Cow::Owned(out)))
}

/// `in` sees the result so far as `$$value`, and the element as `$$this`.
fn reduced<'a>(args: Arguments<'a, '_>) -> Result<Value<'a>> {
    let Some(array) = args.array(0)? else { return null() };
    let mut result = args.value(1)?.map(Cow::into_owned);
    for element in value::elements(&array) {
        let so_far = args.variable(result.as_deref());
        let inside = args.seeing(&so_far);
        let next = inside.seeing(&inside.variable(Some(element))).value(2)?.map(Cow::into_owned);
        result = next;
    }
    Ok(result.map(Cow::Owned))
}
