//! Functions of arrays, and the last step of `ARRAY_AGG` and `STRING_AGG`.
//!
//! Those aggregates collect one *entry* for each row: an array of the value, the separator and the `ORDER BY` keys.

use std::cmp::Ordering;

use super::cast::text_of;
use super::operands::{Operands, Returned};
use super::{Definition, Parameter, unprepared};
use crate::document::expression::Evaluated;
use crate::document::expression::arguments::{Arguments, MANY, array, count, owned, text};
use crate::document::value::compose::{self, ArrayWriter};
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// The array of its arguments, with `null` for NULL.
pub(crate) static ARRAY: Definition = Definition::new("ARRAY", 0, MANY, construct);
/// Takes an array of entries, and requires [`Parameter::Listing`].
pub(crate) static LISTING: Definition = Definition::new("LISTING", 1, 1, listing);

/// The elements of an entry that precede its keys.
const FIRST_KEY: usize = 2;

/// How the entries of an aggregate become its result.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Listing {
    pub is_text: bool,
    /// One for each key.
    pub order: Vec<Direction>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Direction {
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

fn construct<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut out = Vec::new();
    let mut writer = ArrayWriter::new(&mut out);
    for n in 0..args.count() {
        writer.push(args.value(n)?.as_deref().unwrap_or(b"null"));
        compose::check_length(writer.bytes())?;
    }
    writer.end();

    compose::check_depth(&out)?;
    owned(out)
}

fn listing<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Listing(Listing { is_text, order }) = args.call.parameter() else { return unprepared(args) };
    let Some(collected) = args.value(0)? else { return Ok(None) };

    let mut entries = Vec::new();
    for entry in args.model().value(&collected).elements() {
        entries.push(entry);
        compose::check_count(entries.len())?;
    }
    if entries.is_empty() {
        return Ok(None);
    }
    entries.sort_by(|a, b| compare_entries(*a, *b, order, args));

    if !is_text {
        return array(entries.iter().filter_map(|entry| entry.elements().next()).map(Value::bytes));
    }
    let parts = entries.iter().filter_map(|entry| entry.elements().next().zip(entry.elements().nth(1)));
    join(parts)?.map_or(Ok(None), |joined| text(&joined))
}

fn compare_entries(a: Value<'_>, b: Value<'_>, order: &[Direction], args: Arguments<'_, '_>) -> Ordering {
    for (direction, (a, b)) in order.iter().zip(a.elements().zip(b.elements()).skip(FIRST_KEY)) {
        let (ordering, is_reversed) = if a.is_null() || b.is_null() {
            (a.is_null().cmp(&b.is_null()), direction.has_nulls_first)
        } else {
            (args.compare(&a, &b), direction.is_descending)
        };
        if ordering.is_ne() {
            return if is_reversed { ordering.reverse() } else { ordering };
        }
    }
    Ordering::Equal
}

/// Joins the values other than `null`, each with the separator that precedes it; `None` if there are none.
pub(super) fn join<'v>(parts: impl Iterator<Item = (Value<'v>, Value<'v>)>) -> Result<Option<String>> {
    let mut joined = None::<String>;
    for (value, separator) in parts.filter(|(value, _)| !value.is_null()) {
        if let Some(joined) = joined.as_mut().filter(|_| !separator.is_null()) {
            joined.push_str(&text_of(separator));
        }

        let joined = joined.get_or_insert_default();
        joined.push_str(&text_of(value));
        compose::check_length(joined.len())?;
    }
    Ok(joined)
}

pub(super) fn length(args: &Operands<'_>) -> Returned {
    if args.has(1) && args.integer(1)? != 1 {
        return Err(args.error("supports only the dimension 1"));
    }

    let length = args.value(0).elements().count();
    // In PostgreSQL, an empty array has no dimensions.
    if args.value(0).kind() != Kind::Array || (args.has(1) && length == 0) {
        return Ok(None);
    }
    count(length)
}

pub(super) fn to_text(args: &Operands<'_>) -> Returned {
    if args.value(0).kind() != Kind::Array {
        return Ok(None);
    }
    text(&join(args.value(0).elements().map(|element| (element, args.value(1))))?.unwrap_or_default())
}
