//! The types, units, fields and patterns in `docs/reference/sql.md`. Its functions have tables of their own.

use super::accepted::{Block, Region, code};

fn region(name: &'static str) -> Region {
    Region { page: "sql.md", name }
}

/// The test of the functions calls this, because two tests must not rewrite one page.
pub fn check() {
    types();
    times();
    patterns();
}

#[rustfmt::skip]
fn types() {
    // The parser library has one variant for each spelling, except for those that are added here.
    let variants = Block::at("dialect/sql/resolve/cast.rs", "fn type_of(").names(r"DataType::(\w+)");
    let spelling = |variant: &String| match variant.as_str() {
        "CharacterVarying" => "CHARACTER VARYING".to_owned(),
        "DoublePrecision" => "DOUBLE PRECISION".to_owned(),
        "SignedInteger" => "SIGNED INTEGER".to_owned(),
        "Custom" => "OBJECTID".to_owned(),
        other => other.to_uppercase(),
    };
    let types: Vec<_> = variants.iter().map(spelling).chain(["TIME", "TIMESTAMPTZ"].map(String::from)).collect();
    region("types").describe(["type", "result"], &types, &[
        ("TEXT, STRING", "Text"),
        ("VARCHAR, CHAR, CHARACTER, CHARACTER VARYING", "Text, truncated to `(length)` characters if that is given"),
        ("INTEGER, INT, SMALLINT, BIGINT, SIGNED, SIGNED INTEGER", "The nearest integer"),
        ("DECIMAL, DEC, NUMERIC", "A decimal, rounded to `(digits, places)` if those are given. It has at most 34 digits"),
        ("DOUBLE, DOUBLE PRECISION, FLOAT, FLOAT8, REAL", "A number"),
        ("BOOLEAN, BOOL", "True or false"),
        ("DATE, TIME", "The day, or the time of day"),
        ("TIMESTAMP, DATETIME, TIMESTAMPTZ", "A time. `TIMESTAMP` may be followed by `WITH TIME ZONE` or `WITHOUT TIME ZONE`; see [time zones](#time-zones)"),
        ("INTERVAL", "An [interval](#date-arithmetic)"),
        ("OBJECTID", "An ObjectId, only in a `bson` database"),
    ]);

    let constructors = Block::at("dialect/sql/resolve/call.rs", "const CONSTRUCTORS").literals();
    region("constructors").list(["constructors"], [[code(constructors)]]);
}

#[rustfmt::skip]
fn times() {
    let units = Block::at("document/expression/sql/interval.rs", "pub fn unit(").rows(r#"(?m)^ *"(\w+)" \| (.*) =>"#);
    let row = |[unit, others]: [String; 2]| [code([unit]), others.replace('"', "`").replace(" |", ",")];
    region("units").list(["unit", "also written"], units.into_iter().map(row));

    let file = "document/expression/sql/calendar.rs";
    let fields = [Block::at(file, "fn interval_part(").arms(), Block::at(file, "fn time_part(").arms()].concat();
    region("fields").describe(["field", "value"], &fields, &[
        ("year, month, day, hour, minute", "That part of a time or an interval"),
        ("second, millisecond", "The seconds with their fraction, in that unit"),
        ("epoch", "The seconds since 1970, or the total seconds of an interval"),
        ("decade, quarter", "Of a time: the year divided by 10, and 1 to 4"),
        ("isoyear, week", "Of a time: the year and the week of ISO 8601"),
        ("dow, isodow", "Of a time: the day of the week, from 0 for Sunday or from 1 for Monday"),
        ("doy", "Of a time: the day of the year, from 1"),
    ]);
}

#[rustfmt::skip]
fn patterns() {
    let letters = Block::at("document/expression/sql/dates.rs", "fn write_part(").arms();
    let specifiers: Vec<_> = letters.iter().map(|letter| format!("%{letter}")).collect();
    region("strftime").describe(["specifier", "part"], &specifiers, &[
        ("%Y, %m, %d, %F", "The year, the month, the day, and all three as `2024-05-01`"),
        ("%H, %M, %S, %T", "The hour, the minute, the second, and all three as `15:04:05`"),
        ("%f", "The second with three decimal places"),
        ("%j", "The day of the year, from 001"),
        ("%s", "The seconds since 1970"),
        ("%w, %u", "The day of the week, from 0 for Sunday or from 1 for Monday"),
        ("%U, %W", "The week from 00; week 01 begins on the first Sunday or the first Monday"),
        ("%G, %V", "The year and the week of ISO 8601"),
        ("%%", "A percent sign"),
    ]);

    region("templates").describe(["pattern", "part"], &Block::at("document/expression/sql/templates.rs", "const PATTERNS").literals(), &[
        ("YYYY, YY", "The year in four or two digits"),
        ("Q, MM", "The numbers of the quarter and of the month"),
        ("MONTH, MON", "The English name of the month, padded to 9 characters or cut to 3"),
        ("DAY, DY", "The same for the day of the week"),
        ("DDD, DD, D", "The day of the year, of the month, and of the week from 1 for Sunday"),
        ("WW", "The week, of which the first begins on January 1"),
        ("IYYY, IW, ID", "The year, the week and the day of ISO 8601, from 1 for Monday"),
        ("HH24, HH12, HH", "The hour from 00 to 23, or for the last two from 01 to 12"),
        ("MI, SS, MS", "The minute, the second and the millisecond"),
        ("AM", "`AM` or `PM`. The pattern can also be written `PM`"),
    ]);
}
