//! Type tests and conversions.

use std::borrow::Cow;

use super::arguments::{Arguments, Operator, Yields, integer, list, named, null, owned, text, truth};
use super::{Evaluated, date_text, dates, is_true, numeric_text};
use crate::document::date::literal;
use crate::document::extended::nan;
use crate::document::json;
use crate::document::model::caused_by;
use crate::document::number::decimal::{Decimal, Rounding};
use crate::document::number::numeric::Numeric;
use crate::document::number::{self as numbers, Number};
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Result, ValueFault};
use crate::replay;

pub(super) static OPERATORS: &[Operator] = &[
    list(
        "$type",
        1,
        1,
        "`missing`, `null`, `number`, `string`, `object`, `array` or `bool`; in a `bson` database, the name of the BSON type",
        |args| text(args.value(0)?.as_deref().map_or("missing", |value| args.model().value(value).type_name())),
    ),
    list("$isNumber", 1, 1, "Whether the value is a number", |args| is_of_kind(args, Kind::Number)),
    list("$isArray", 1, 1, "Whether the value is an array", |args| is_of_kind(args, Kind::Array)),
    list("$toString", 1, 1, "Converts a number or boolean to a string", |args| cast(args, "string")),
    list("$toBool", 1, 1, "False for `false` and 0, otherwise true", |args| cast(args, "bool")),
    list("$toInt", 1, 1, "Converts to an integer, toward zero", |args| cast(args, "int")),
    list("$toLong", 1, 1, "Like `$toInt`; a date becomes milliseconds since 1970", |args| cast(args, "long")),
    list("$toDouble", 1, 1, "Converts a string, boolean or date to a number", |args| cast(args, "double")),
    list("$toDecimal", 1, 1, "Converts to a decimal128; in a `json` database, the same as `$toDouble`", |args| {
        cast(args, "decimal")
    }),
    list("$toDate", 1, 1, "Converts a [date string](#date-strings) or milliseconds to a date", |args| {
        cast(args, "date")
    })
    .yielding(Yields::Date),
    list("$toObjectId", 1, 1, "Converts 24 hex digits to an ObjectId", |args| cast(args, "objectId")),
    list("$toHashedIndexKey", 1, 1, "The 64-bit hash of MongoDB's hashed indexes", super::hash::hashed_key),
    named(
        "$convert",
        &["input", "to", "onError", "onNull"],
        2,
        "Converts to `string`, `bool`, `int`, `long`, `double`, `decimal`, `date` or `objectId`",
        convert,
    ),
];

/// Converts a value that is neither null nor missing.
type Conversion = for<'a, 'w> fn(Arguments<'a, 'w>, Cow<'a, [u8]>) -> Result<Evaluated<'a>>;

/// The targets of `$convert`, by BSON type name and number.
const TARGETS: [(&str, i64, Conversion); 8] = [
    ("double", 1, to_double),
    ("string", 2, to_string),
    ("objectId", 7, to_object_id),
    ("bool", 8, to_bool),
    ("date", 9, to_date),
    ("int", 16, to_int),
    ("long", 18, to_long),
    ("decimal", 19, to_double),
];

fn is_of_kind<'a>(args: Arguments<'a, '_>, kind: Kind) -> Result<Evaluated<'a>> {
    truth(args.value(0)?.is_some_and(|value| args.model().value(&value).kind() == kind))
}

fn cast<'a>(args: Arguments<'a, '_>, target: &str) -> Result<Evaluated<'a>> {
    args.given(0)?.map_or_else(null, |value| converted(args, value, target))
}

/// Converts a value to one of the [`TARGETS`].
fn converted<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>, target: &str) -> Result<Evaluated<'a>> {
    if args.model().is_json()
        && let Some((.., conversion)) = TARGETS.iter().find(|(name, ..)| *name == target)
    {
        return conversion(args, value);
    }
    let failed = || {
        caused_by(
            args.error(format_args!("cannot convert {} to {target}", quoted(&value))),
            ValueFault::ConversionFailure,
            args.model(),
        )
    };
    owned(bson_cast(args, args.model().value(&value), target)?.ok_or_else(failed)?)
}

/// `None` if the conversion is impossible.
fn bson_cast(args: Arguments<'_, '_>, value: Value<'_>, target: &str) -> Result<Option<Vec<u8>>> {
    if nan::is_special(&value) && args.has(replay::SIGNED_NAN) {
        match target {
            "decimal" => return Ok(Some(value.to_vec())),
            "string" => return Ok(Some(br#""NaN""#.to_vec())),
            _ => {}
        }
    }

    let strict = super::bson_casts::cast(value, target);
    if value.kind() != Kind::String || !args.has_common_notations() {
        return Ok(strict);
    }

    let text = value.text();
    Ok(match (target, strict) {
        ("date", None) => date_text::without_format(args, &text)?.map(|(date, _)| date.to_json(args.model())),
        ("decimal", None) => numeric_text::decimal(&text).map(|number| Numeric::Decimal(number).to_json()),
        ("decimal", _) if text.eq_ignore_ascii_case("-nan") => Some(nan::NEGATIVE.to_vec()),
        // The library reads a lone sign or point as zero.
        ("decimal", _) if !text.contains(|c: char| c.is_ascii_alphanumeric()) => None,
        ("double", None) => numeric_text::hexadecimal(&text).map(|number| Numeric::Double(number).to_json()),
        ("double", _) if numeric_text::exceeds_double(&text) => None,
        (_, strict) => strict,
    })
}

fn convert<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(input) = args.given(0)? else { return if args.is_written(3) { args.value(3) } else { null() } };
    let Some(to) = args.given(1)? else { return null() };
    let target = TARGETS.iter().find(|(name, code, _)| {
        args.model().value(&to).text() == *name || args.model().value(&to).integer() == Some(*code)
    });
    let Some((target, ..)) = target else {
        return Err(args.wrong(&format!("one of {} as to", TARGETS.map(|(name, ..)| name).join(", ")), Some(&to)));
    };
    converted(args, input, target).or_else(|error| if args.is_written(2) { args.value(2) } else { Err(error) })
}

fn to_bool<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Evaluated<'a>> {
    truth(is_true(args.model().value(&value)))
}

fn to_long<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Evaluated<'a>> {
    literal::instant(args.model().value(&value)).map_or_else(|| to_int(args, value), |date| integer(date.ms()))
}

fn to_double<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Evaluated<'a>> {
    literal::instant(args.model().value(&value))
        .map_or_else(|| to_number(args, value).map(Some), |date| integer(date.ms()))
}

fn to_date<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Evaluated<'a>> {
    let value = args.model().value(&value);
    if value.kind() == Kind::String
        && let Some((date, _)) = date_text::without_format(args, &value.text())?
    {
        return owned(date.to_json(args.model()));
    }
    owned(dates::instant(args, value)?.to_json(args.model()))
}

fn to_object_id<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Evaluated<'a>> {
    let id = args.model().value(&value).text();
    if id.len() != 24 || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(args.wrong("strings of 24 hex digits", Some(&value)));
    }
    text(&id.to_ascii_lowercase())
}

fn to_string<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Evaluated<'a>> {
    match args.model().value(&value).kind() {
        Kind::String => Ok(Some(value)),
        Kind::Object | Kind::Array => Err(args.wrong("strings, numbers and booleans", Some(&value))),
        // The JSON of the remaining types needs no escaping.
        _ => Ok(Some(Cow::Owned([b"\"".as_slice(), &value, b"\""].concat()))),
    }
}

/// Converts a value to an integer. The fraction of a number is dropped, but a string with a fraction is an error.
fn to_int<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Evaluated<'a>> {
    let is_text = args.model().value(&value).kind() == Kind::String;
    let found = to_number(args, value)?;
    if numbers::short(&found).is_some() {
        return Ok(Some(found));
    }
    if is_text && !Number::of(&found).is_whole() {
        return Err(args.wrong("whole numbers in strings", Some(&found)));
    }
    owned(Decimal::of(&found)?.rounded(0, Rounding::ToZero).shortest().to_json())
}

/// Converts a value to a JSON number. A numeric string keeps its digits; false and true become 0 and 1.
fn to_number<'a>(args: Arguments<'a, '_>, value: Cow<'a, [u8]>) -> Result<Cow<'a, [u8]>> {
    match args.model().value(&value).kind() {
        Kind::Number => return Ok(value),
        Kind::False => return Ok(Cow::Borrowed(b"0")),
        Kind::True => return Ok(Cow::Borrowed(b"1")),
        Kind::String => {
            let text = args.model().value(&value).text();
            let starts_well = text.starts_with(|c: char| c == '-' || c.is_ascii_digit());
            if starts_well
                && text.ends_with(|c: char| c.is_ascii_digit())
                && json::compact(text.as_bytes(), args.model()).is_ok()
            {
                return Ok(Cow::Owned(text.into_owned().into_bytes()));
            }
            if args.has_common_notations()
                && let Some(number) = numeric_text::as_json(&text)
                && json::compact(number.as_bytes(), args.model()).is_ok()
            {
                return Ok(Cow::Owned(number.into_bytes()));
            }
        }
        _ => {}
    }
    Err(args.wrong("numbers, numbers in strings, and booleans", Some(&value)))
}
