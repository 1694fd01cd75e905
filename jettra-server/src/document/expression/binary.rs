//! Bitwise operators, and the sizes and parts of binary values.

use super::Evaluated;
use super::arguments::{Arguments, MANY, Operator, count, list, null, number};
use crate::document::extended::Typed;
use crate::document::model::caused_by;
use crate::document::number::numeric::Numeric;
use crate::document::value::Kind;
use crate::document::value::size::bson_bytes_over;
use crate::error::{Result, ValueFault};

pub(super) static OPERATORS: &[Operator] = &[
    list("$bitAnd", 0, MANY, "The bitwise AND of integers", |args| bitwise(args, -1, |a, b| a & b)),
    list("$bitOr", 0, MANY, "The bitwise OR", |args| bitwise(args, 0, |a, b| a | b)),
    list("$bitXor", 0, MANY, "The bitwise exclusive OR", |args| bitwise(args, 0, |a, b| a ^ b)),
    list("$bitNot", 1, 1, "The bitwise complement", |args| bitwise(args, -1, |a, b| a ^ b)),
    list("$binarySize", 1, 1, "The bytes of a string or of binary data", binary_size),
    list("$bsonSize", 1, 1, "The bytes of an object as BSON", |args| {
        args.object(0)?.and_then(|object| bson_bytes_over(&object, args.model(), 0)).map_or_else(null, count)
    }),
    list("$tsSecond", 1, 1, "The seconds of a BSON timestamp", |args| timestamp_part(args, |seconds, _| seconds)),
    list("$tsIncrement", 1, 1, "The increment of a BSON timestamp", |args| {
        timestamp_part(args, |_, increment| increment)
    }),
];

fn bitwise<'a>(args: Arguments<'a, '_>, mut bits: i64, operation: fn(i64, i64) -> i64) -> Result<Evaluated<'a>> {
    let (model, mut is_long) = (args.model(), false);
    for n in 0..args.count() {
        let Some(operand) = args.number(n)? else { return null() };
        let wrong = || caused_by(args.wrong("integers", Some(&operand.to_json())), ValueFault::TypeMismatch, model);
        bits = operation(
            bits,
            operand.to_i64().filter(|_| model.is_json() || operand.is_integer_type()).ok_or_else(wrong)?,
        );
        is_long |= matches!(operand, Numeric::Long(_));
    }
    number(if is_long { Numeric::Long(bits) } else { Numeric::of_i64(bits, model) })
}

fn binary_size<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(json) = args.given(0)? else { return null() };
    match args.model().value(&json).kind() {
        Kind::String => count(args.model().value(&json).text().len()),
        Kind::Binary if let Some(Typed::Binary { bytes, .. }) = Typed::parse(&json) => count(bytes.len()),
        _ => Err(args.wrong("strings or binary data", Some(&json))),
    }
}

fn timestamp_part<'a>(args: Arguments<'a, '_>, part: fn(u32, u32) -> u32) -> Result<Evaluated<'a>> {
    let Some(json) = args.given(0)? else { return null() };
    match Typed::parse(&json).filter(|_| args.model().is_bson()) {
        Some(Typed::Timestamp { seconds, increment }) => number(Numeric::Long(part(seconds, increment).into())),
        _ => Err(args.wrong("timestamps", Some(&json))),
    }
}
