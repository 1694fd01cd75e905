//! Comparison, logical and conditional operators. Comparisons use the total order of values, and the others short-circuit.

use std::cmp::Ordering;

use super::arguments::{Arguments, MANY, Operator, Takes, Yields, integer, list, operator, truth};
use super::{Evaluated, Node, is_true};
use crate::document::value::Kind;
use crate::error::Result;

pub(super) static OPERATORS: &[Operator] = &[
    list("$cmp", 2, 2, "-1, 0 or 1, by the order of all values", |args| integer(compared(args)? as i64)),
    list("$eq", 2, 2, "Equal", |args| truth(compared(args)?.is_eq())),
    list("$ne", 2, 2, "Not equal", |args| truth(compared(args)?.is_ne())),
    list("$gt", 2, 2, "Greater", |args| truth(compared(args)?.is_gt())),
    list("$gte", 2, 2, "Greater or equal", |args| truth(compared(args)?.is_ge())),
    list("$lt", 2, 2, "Less", |args| truth(compared(args)?.is_lt())),
    list("$lte", 2, 2, "Less or equal", |args| truth(compared(args)?.is_le())),
    list("$and", 0, MANY, "All are true", |args| truth(!is_any(args, false)?)),
    list("$or", 0, MANY, "At least one is true", |args| truth(is_any(args, true)?)),
    list("$not", 1, 1, "The negation", |args| truth(!args.is_true(0)?)),
    list("$ifNull", 2, MANY, "The first value that is neither null nor missing, or else the last", first_given)
        .yielding(Yields::Argument),
    operator("$cond", Takes::Both(&["if", "then", "else"], 3), "One of two values", conditional)
        .yielding(Yields::Argument),
    operator("$switch", Takes::Branches, "The value of the first true case", chosen).yielding(Yields::Argument),
];

fn conditional<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    args.value(if args.is_true(0)? { 1 } else { 2 })
}

/// A missing value comes before null. In a `bson` database it equals `undefined`.
fn compared(args: Arguments<'_, '_>) -> Result<Ordering> {
    Ok(match (args.value(0)?, args.value(1)?) {
        (Some(a), Some(b)) => args.compare(&args.comparable(&a), &args.comparable(&b)),
        (a, b) if args.model().is_bson() => {
            let kind =
                |value: Evaluated<'_>| value.map_or(Kind::Undefined, |value| args.model().value(&value).kind()) as u8;
            kind(a).cmp(&kind(b))
        }
        (a, b) => a.is_some().cmp(&b.is_some()),
    })
}

/// Whether one of the arguments counts as `wanted`. If a literal does, the errors of the others do not matter.
fn is_any(args: Arguments<'_, '_>, wanted: bool) -> Result<bool> {
    /// Building an error takes about as long as reading this many bytes.
    const ERROR_COST: usize = 64;

    let decides = |node: &Node| matches!(node, Node::Literal(json) if is_true(args.model().value(json)) == wanted);

    for n in 0..args.count() {
        match args.is_true(n) {
            Ok(value) if value != wanted => {}
            Err(error) if args.follows_mongodb() && args.call.arguments.iter().flatten().any(decides) => {
                args.scope.note_ignored(&error)?;
                return args.scope.note(ERROR_COST + args.count()).map(|()| true);
            }
            decided => return decided.map(|_| true),
        }
    }
    Ok(false)
}

/// `$ifNull`: returns the first argument that is neither null nor missing, or else the last argument.
fn first_given<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let last = args.count() - 1;
    for n in 0..last {
        if let Some(value) = args.given(n)? {
            return Ok(Some(value));
        }
    }
    args.value(last)
}

fn chosen<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    for n in (1..args.count()).step_by(2) {
        if args.is_true(n)? {
            return args.value(n + 1);
        }
    }
    if args.is_written(0) { args.value(0) } else { Err(args.error("has no matching case and no default")) }
}
