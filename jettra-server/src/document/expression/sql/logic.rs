//! Three-valued logic, and the operators that choose one of their arguments.

use std::cmp::Ordering;

use super::compare::{Relation, Side};
use super::operands::ternary;
use super::{Definition, unprepared};
use crate::document::expression::Evaluated;
use crate::document::expression::arguments::{Arguments, MANY, truth};
use crate::error::Result;

pub(crate) static AND: Definition = Definition::new("AND", 0, MANY, |args| decided_by(false, args));
pub(crate) static OR: Definition = Definition::new("OR", 0, MANY, |args| decided_by(true, args));
pub(crate) static NOT: Definition = Definition::new("NOT", 1, 1, |args| ternary(boolean(args, 0)?.map(|value| !value)));
pub(crate) static IS_NULL: Definition = Definition::new("IS NULL", 1, 1, |args| truth(args.value(0)?.is_none()));
pub(crate) static IS_TRUE: Definition = Definition::new("IS TRUE", 1, 1, |args| is(args, Some(true)));
pub(crate) static IS_FALSE: Definition = Definition::new("IS FALSE", 1, 1, |args| is(args, Some(false)));
pub(crate) static IS_UNKNOWN: Definition = Definition::new("IS UNKNOWN", 1, 1, |args| is(args, None));
pub(crate) static IS_DISTINCT: Definition = Definition::new("IS DISTINCT FROM", 2, 2, is_distinct);
/// Takes conditions, each followed by its result, and then the default.
pub(crate) static CASE: Definition = Definition::new("CASE", 1, MANY, case);
/// Takes values, each followed by its result, then the default, and then the value to look for.
pub(crate) static SWITCH: Definition = Definition::new("SWITCH", 2, MANY, switch);
/// A subquery or a window function that has not been replaced by its result. Evaluating it is an internal error.
pub(crate) static UNRESOLVED: Definition = Definition::new("UNRESOLVED", 0, 1, unprepared);

/// A value that is not a boolean is unknown, so `NOT deleted` does not match documents in which the field is a number.
fn boolean(args: Arguments<'_, '_>, n: usize) -> Result<Option<bool>> {
    Ok(match args.value(n)?.as_deref() {
        Some(b"true") => Some(true),
        Some(b"false") => Some(false),
        _ => None,
    })
}

fn is<'a>(args: Arguments<'a, '_>, wanted: Option<bool>) -> Result<Evaluated<'a>> {
    truth(boolean(args, 0)? == wanted)
}

/// Yields `decisive` as soon as an argument does. Otherwise yields NULL if one is unknown, or else the opposite.
fn decided_by<'a>(decisive: bool, args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut result = Some(!decisive);
    for n in 0..args.count() {
        match boolean(args, n)? {
            Some(value) if value == decisive => return truth(decisive),
            Some(_) => {}
            None => result = None,
        }
    }
    ternary(result)
}

pub(super) fn case<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    first_result(args, args.count().saturating_sub(1), |n| Ok(boolean(args, n)? == Some(true)))
}

fn switch<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let default = args.count().saturating_sub(2);
    let wanted = args.value(default + 1)?;
    first_result(args, default, |n| {
        Ok(are_equal(Side::of(args, default + 1, &wanted), Side::of(args, n, &args.value(n)?)))
    })
}

/// The result of the first branch that matches, or else the argument at `default`.
fn first_result<'a>(
    args: Arguments<'a, '_>,
    default: usize,
    matches: impl Fn(usize) -> Result<bool>,
) -> Result<Evaluated<'a>> {
    for n in (0..default).step_by(2) {
        if matches(n)? {
            return args.value(n + 1);
        }
    }
    args.value(default)
}

pub(super) fn coalesce<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    (0..args.count()).find_map(|n| args.value(n).transpose()).transpose()
}

pub(super) fn null_if<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (one, other) = (args.value(0)?, args.value(1)?);
    Ok(if are_equal(Side::of(args, 0, &one), Side::of(args, 1, &other)) { None } else { one })
}

/// The least or greatest argument that is not NULL.
pub(super) fn extreme<'a>(args: Arguments<'a, '_>, wanted: Ordering) -> Result<Evaluated<'a>> {
    let mut best: Evaluated<'a> = None;
    for n in 0..args.count() {
        if let Some(value) = args.value(n)?
            && best.as_ref().is_none_or(|best| args.compare(&value, best) == wanted)
        {
            best = Some(value);
        }
    }
    Ok(best)
}

fn is_distinct<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let left = args.value(0)?;
    let right = args.value(1)?;
    truth((left.is_some() || right.is_some()) && !are_equal(Side::of(args, 0, &left), Side::of(args, 1, &right)))
}

fn are_equal(a: Option<Side<'_>>, b: Option<Side<'_>>) -> bool {
    a.zip(b).is_some_and(|(a, b)| Relation::Equal.holds(a, b) == Some(true))
}
