//! JSON as people type it into a Mongo shell: names without quotes, both kinds of quotes, commas at the end, comments,
//! `ISODate("…")`, `/regex/i`, and parameters. What comes out is strict, checked and compact.

use super::parameters::Dollars;
use super::text::Reader;
use crate::document::ValueModel;
use crate::document::date_literal;
use crate::document::expression::sql::numbers::json_number;
use crate::document::extended::Typed;
use crate::document::extended::id::new_object_id;
use crate::document::json::{self, push_string};
use crate::document::value::Kind;
use crate::error::Result;

/// How deep objects and arrays may nest: documents may not nest deeper either.
const DEEPEST: usize = 100;
/// How a typed date begins. The line feed, which nothing else here writes and compaction removes, distinguishes it from
/// an object with the name `$date` in the text.
const CONSTRUCTED_DATE: &[u8] = b"{\n\"$date\":";

/// What is needed to write `ISODate(…)` and `new Date(…)`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Dates {
    pub position: Position,
    /// The value of `new Date()`, in milliseconds since 1970.
    pub now_ms: u64,
}

/// The role of the value that is being read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    /// Data to store. A date becomes its canonical string.
    Document,
    /// A filter or a pipeline. A date stays typed, as `{"$date":…}`.
    Query,
    /// An object of update operators, which decide for their operands.
    Update,
    /// The operations of `bulkWrite`, whose arguments have names.
    Bulk,
}

impl Position {
    /// The position of an object's member.
    fn of_member(self, name: &str) -> Position {
        match (self, name) {
            (Position::Update, "$pull" | "$pullAll" | "$addToSet" | "$min" | "$max") => Position::Query,
            (Position::Update, _) | (Position::Query, "$literal") => Position::Document,
            (Position::Bulk, "document" | "replacement") => Position::Document,
            (Position::Bulk, "update") => Position::Update,
            (Position::Bulk, "filter" | "arrayFilters") => Position::Query,
            (position, _) => position,
        }
    }
}

/// Reads one value.
///
/// # Errors
/// `bad_request`, with line and column.
pub(super) fn value(reader: &mut Reader<'_>, dates: Dates) -> Result<Vec<u8>> {
    reader.skip_blank();
    let start = reader.place();
    let mut out = Vec::new();
    write(reader, &mut out, 0, dates)?;
    let checked = json::compact(&out, reader.model).map(std::borrow::Cow::into_owned);
    checked.map_err(|error| start.error(format!("this is not JSON: {}", error.what)))
}

fn write(reader: &mut Reader<'_>, out: &mut Vec<u8>, depth: usize, dates: Dates) -> Result<()> {
    if depth > DEEPEST {
        return Err(reader.place().error(format!("nested deeper than {DEEPEST} levels")));
    }
    match reader.peek() {
        Some('{') => write_object(reader, out, depth, dates),
        // In place of update operators, a list is a pipeline.
        Some('[') if dates.position == Position::Update => {
            let around = std::mem::replace(&mut reader.dollars, Dollars::Paths);
            write_array(reader, out, depth, Dates { position: Position::Query, ..dates })?;
            reader.dollars = around;
            Ok(())
        }
        Some('[') => write_array(reader, out, depth, dates),
        Some('"' | '\'') => {
            let (place, text) = (reader.place(), reader.quoted()?);
            if text == "$$NOW" && reader.binds_now && reader.dollars == Dollars::Paths {
                // The same cluster time as `new Date()`, in every argument of the statement.
                return write_date(&[], out, dates, reader.model).map_err(|message| place.error(message));
            }
            push_string(out, &text);
            Ok(())
        }
        Some('/') => write_regex(reader, out),
        Some('?' | '$') => {
            out.extend_from_slice(reader.parameter()?);
            Ok(())
        }
        Some('0'..='9' | '.' | '-' | '+') => write_number(reader, out),
        Some(c) if c.is_alphabetic() => write_word(reader, out, depth, dates),
        _ => Err(reader.unexpected("a value")),
    }
}

fn write_object(reader: &mut Reader<'_>, out: &mut Vec<u8>, depth: usize, dates: Dates) -> Result<()> {
    reader.expect('{')?;
    out.push(b'{');
    let mut is_first = true;
    while !reader.take('}') {
        if !std::mem::take(&mut is_first) {
            out.push(b',');
        }
        let name = match reader.peek() {
            Some('"' | '\'') => reader.quoted()?,
            _ => match reader.word() {
                "" => return Err(reader.unexpected("a name or '}'")),
                name => name.to_owned(),
            },
        };
        let start = out.len();
        push_string(out, &name);
        reader.expect(':')?;
        out.push(b':');
        let around = reader.dollars;
        reader.dollars = match &*name {
            "$expr" if around != Dollars::Plain => Dollars::Paths,
            "validator" if depth == 0 && !reader.binds_now => Dollars::Operators,
            "$match" if around == Dollars::Paths => Dollars::Operators,
            "document" | "replacement" if dates.position == Position::Bulk => Dollars::Plain,
            "$literal" if around == Dollars::Paths => Dollars::Plain,
            _ => around,
        };
        let operand = out.len();
        write(reader, out, depth + 1, Dates { position: dates.position.of_member(&name), ..dates })?;
        reader.dollars = around;
        // In a filter the operand of `$eq` is data, even `{"$date":…}`. `$all` with one value means the same and is typed.
        let is_filter = dates.position == Position::Query && around == Dollars::Operators;
        if is_filter && name == "$eq" && has_constructed_date(&out[operand..]) {
            out.splice(start..operand, *br#""$all":["#);
            out.push(b']');
        }
        if !reader.take(',') && reader.peek() != Some('}') {
            return Err(reader.unexpected("',' or '}'"));
        }
    }
    out.push(b'}');
    Ok(())
}

fn write_array(reader: &mut Reader<'_>, out: &mut Vec<u8>, depth: usize, dates: Dates) -> Result<()> {
    reader.expect('[')?;
    out.push(b'[');
    let mut is_first = true;
    while !reader.take(']') {
        if !std::mem::take(&mut is_first) {
            out.push(b',');
        }
        write(reader, out, depth + 1, dates)?;
        if !reader.take(',') && reader.peek() != Some(']') {
            return Err(reader.unexpected("',' or ']'"));
        }
    }
    out.push(b']');
    Ok(())
}

fn write_number(reader: &mut Reader<'_>, out: &mut Vec<u8>) -> Result<()> {
    let place = reader.place();
    let text = reader.run(|c| c.is_alphanumeric() || matches!(c, '.' | '-' | '+'));
    let json = json_number(text).ok_or_else(|| place.error(format!("invalid number: {text}")))?;
    out.extend_from_slice(&json);
    Ok(())
}

/// `true`, `false`, `null`, and what a shell makes of a text or a number.
fn write_word(reader: &mut Reader<'_>, out: &mut Vec<u8>, depth: usize, dates: Dates) -> Result<()> {
    let place = reader.place();
    let mut word = reader.word();
    if let "true" | "false" | "null" = word {
        out.extend_from_slice(word.as_bytes());
        return Ok(());
    }
    if word == "new" {
        word = reader.word();
    }
    let wants_number = match word {
        "ISODate" | "Date" | "ObjectId" => false,
        "UUID" if reader.model.is_bson() => false,
        "NumberLong" | "NumberInt" | "NumberDecimal" => true,
        _ => {
            return Err(place.error(format!(
                "{word} is not a supported value; use true, false, null, ISODate(\"…\"), ObjectId(\"…\"), \
                 NumberLong(…), NumberInt(…) and NumberDecimal(…)"
            )));
        }
    };
    reader.expect('(')?;
    let mut inside = Vec::new();
    if reader.peek() != Some(')') {
        write(reader, &mut inside, depth + 1, Dates { position: Position::Document, ..dates })?;
    }
    reader.expect(')')?;
    if let "ISODate" | "Date" = word {
        return write_date(&inside, out, dates, reader.model).map_err(|message| place.error(message));
    }
    if word == "ObjectId" && inside.is_empty() {
        push_string(&mut inside, &new_object_id(dates.now_ms).to_hex());
    }
    if reader.model.is_bson() {
        write_wrapped(word, &inside, out);
        return Ok(());
    }
    match (reader.model.value(&inside).kind(), wants_number) {
        (Kind::String, false) | (Kind::Number, true) => out.extend_from_slice(&inside),
        (Kind::String, true) => {
            let json = json_number(&reader.model.value(&inside).text());
            out.extend_from_slice(&json.ok_or_else(|| place.error(format!("{word} takes a number")))?);
        }
        _ => {
            let wanted = if wants_number { "a number" } else { "a string" };
            return Err(place.error(format!("{word} takes {wanted}")));
        }
    }
    Ok(())
}

/// Writes the value of a constructor in a `bson` database. Compaction validates it.
fn write_wrapped(constructor: &str, argument: &[u8], out: &mut Vec<u8>) {
    let key = match constructor {
        "NumberLong" => "$numberLong",
        "NumberInt" => "$numberInt",
        "NumberDecimal" => "$numberDecimal",
        "UUID" => "$uuid",
        _ => "$oid",
    };
    let quote = if argument.starts_with(b"\"") { "" } else { "\"" };
    out.extend(format!("{{\"{key}\":{quote}{}{quote}}}", String::from_utf8_lossy(argument)).bytes());
}

/// Writes the date for the argument of a constructor, which is empty for the current time.
fn write_date(argument: &[u8], out: &mut Vec<u8>, dates: Dates, model: ValueModel) -> Result<(), String> {
    let now = dates.now_ms.to_string();
    let date =
        date_literal::parse(model.value(if argument.is_empty() { now.as_bytes() } else { argument }))?.to_json(model);
    if dates.position == Position::Query && model.is_json() {
        out.extend([CONSTRUCTED_DATE, date.as_slice(), b"}"].concat());
    } else {
        out.extend(date);
    }
    Ok(())
}

/// Whether JSON that is not compacted yet contains the output of [`write_date`].
fn has_constructed_date(json: &[u8]) -> bool {
    json.windows(CONSTRUCTED_DATE.len()).any(|bytes| bytes == CONSTRUCTED_DATE)
}

/// `/text/flags` as `{"$regex":"text","$options":"flags"}`.
fn write_regex(reader: &mut Reader<'_>, out: &mut Vec<u8>) -> Result<()> {
    let place = reader.place();
    let text = reader.regex()?;
    let flags = reader.run(char::is_alphanumeric);
    if let Some(other) = flags.chars().find(|flag| !"imsx".contains(*flag)) {
        return Err(
            place.error(format!("the flag {other} of a regular expression is not supported; use i, m, s and x"))
        );
    }
    if reader.model.is_bson() {
        Typed::Regex { pattern: text.into(), options: flags.into() }.write(out);
        return Ok(());
    }
    out.extend_from_slice(b"{\"$regex\":");
    push_string(out, &text);
    if !flags.is_empty() {
        out.extend_from_slice(b",\"$options\":");
        push_string(out, flags);
    }
    out.push(b'}');
    Ok(())
}
