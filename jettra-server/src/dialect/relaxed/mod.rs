//! Parses the relaxed JSON of a MongoDB shell: unquoted names, single or double quotes, trailing commas, comments,
//! `ISODate("…")`, `/regex/i` and parameters. The output is strict, checked, compact JSON.

mod constant;
mod constructors;

use constructors::Constant;
pub(super) use constructors::no_javascript;

use super::parameters::Dollars;
use super::text::Reader;
use crate::document::ValueModel;
use crate::document::date::literal;
use crate::document::extended::Typed;
use crate::document::json::{self, push_string};
use crate::error::Result;

/// The maximum nesting depth of objects and arrays, which equals that of documents.
const MAX_DEPTH: usize = 100;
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
    /// The operations of `bulkWrite`, or `findAndModify`, whose arguments have names.
    Bulk,
}

impl Position {
    /// Whether the member `name` of an object only selects values.
    fn has_filter_in(self, name: &str) -> bool {
        matches!(
            (self, name),
            (Position::Update, "$pull" | "$pullAll")
                | (Position::Query, "$match")
                | (Position::Bulk, "filter" | "query" | "arrayFilters")
        )
    }

    /// The position of an object's member.
    fn of_member(self, name: &str) -> Position {
        match (self, name) {
            (Position::Update, "$pull" | "$pullAll" | "$addToSet" | "$min" | "$max") => Position::Query,
            (Position::Update, _) | (Position::Query, "$literal") => Position::Document,
            (Position::Bulk, "document" | "replacement") => Position::Document,
            (Position::Bulk, "update") => Position::Update,
            (Position::Bulk, "filter" | "query" | "arrayFilters" | "fields" | "let") => Position::Query,
            (position, _) => position,
        }
    }
}

/// Parses one value in mongosh text, such as `{_id: ObjectId("…")}`, and returns its Extended JSON.
///
/// # Errors
/// `bad_request` with `line` and `column`.
pub fn literal(text: &str) -> Result<Vec<u8>> {
    let mut reader = Reader::new(text, &[], ValueModel::Bson);
    reader.computes = false;
    let dates = Dates { position: Position::Document, now_ms: crate::sys::clock::now_ms() };
    let json = value(&mut reader, dates)?;
    reader.end().map(|()| json)
}

/// Reads one value.
///
/// # Errors
/// `bad_request` with `line` and `column`.
pub(super) fn value(reader: &mut Reader<'_>, dates: Dates) -> Result<Vec<u8>> {
    reader.skip_blank();
    let start = reader.place();
    let mut out = Vec::new();
    write(reader, &mut out, 0, dates)?;
    let checked = json::compact(&out, reader.model).map(std::borrow::Cow::into_owned);
    checked.map_err(|error| start.error(format!("this is not JSON: {}", error.what)))
}

fn check_depth(reader: &Reader<'_>, depth: usize) -> Result<()> {
    if depth > MAX_DEPTH {
        return Err(reader.place().error(format!("nested deeper than {MAX_DEPTH} levels")));
    }
    Ok(())
}

fn write(reader: &mut Reader<'_>, out: &mut Vec<u8>, depth: usize, dates: Dates) -> Result<()> {
    check_depth(reader, depth)?;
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
        Some('"' | '\'' | '`') => {
            let (place, text) = (reader.place(), string(reader)?);
            if text == "$$NOW" && reader.binds_now && reader.dollars == Dollars::Paths {
                reader.conversions.record();
                // The same cluster time as `new Date()`, in every argument of the statement.
                return write_date(dates.now_ms as i64, out, dates, reader.model)
                    .map_err(|message| place.error(message));
            }
            push_string(out, &text);
            Ok(())
        }
        Some('/') => write_regex(reader, out),
        Some('?' | '$') => {
            out.extend_from_slice(reader.parameter()?);
            Ok(())
        }
        Some(c) if c.is_alphabetic() || matches!(c, '0'..='9' | '.' | '-' | '+' | '(') => {
            let place = reader.place();
            // Only the result counts: `new Date().getTime()` is a number.
            let conversions = reader.conversions;
            let constant = constant::read(reader, depth, dates)?;
            reader.conversions = conversions;
            if !matches!(constant, Constant::Json(_)) {
                reader.conversions.record();
            }

            match constant {
                Constant::Json(json) | Constant::Id(json) => out.extend(json),
                Constant::Date(ms) => {
                    write_date(ms, out, dates, reader.model).map_err(|message| place.error(message))?
                }
            }
            Ok(())
        }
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
            Some('"' | '\'' | '`') => string(reader)?,
            // mongosh prints `__proto__` in this way.
            Some('[') => {
                reader.advance();
                let name = string(reader)?;
                reader.expect(']').map(|()| name)?
            }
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
            "let" if depth == 0 && reader.is_in_options => Dollars::Paths,
            "pwd" | "documents" if depth == 0 && !reader.binds_now && around == Dollars::Paths => Dollars::Plain,
            "validator" if depth == 0 && !reader.binds_now => Dollars::Operators,
            "pipeline" if depth == 0 && !reader.binds_now && around != Dollars::Plain => Dollars::Paths,
            "$match" if around == Dollars::Paths => Dollars::Operators,
            "document" | "replacement" if dates.position == Position::Bulk => Dollars::Plain,
            "$literal" if around == Dollars::Paths => Dollars::Plain,
            _ => around,
        };
        let operand = out.len();
        write_member(reader, &name, out, depth + 1, dates)?;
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

/// Writes the value of the member `name` of an object at `dates.position`.
fn write_member(reader: &mut Reader<'_>, name: &str, out: &mut Vec<u8>, depth: usize, dates: Dates) -> Result<()> {
    let start = out.len();
    let was_in_filter = reader.conversions.is_in_filter;
    reader.conversions.is_in_filter |= dates.position.has_filter_in(name);
    write(reader, out, depth, Dates { position: dates.position.of_member(name), ..dates })?;
    reader.conversions.is_in_filter = was_in_filter;

    match (dates.position, name) {
        (Position::Update, "$currentDate") => reader.conversions.record(),
        (Position::Query | Position::Bulk, "upsert") => reader.conversions.has_upsert |= &out[start..] == b"true",
        _ => {}
    }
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

/// A string, or several that are joined by `+`, as mongosh prints text with line breaks.
fn string(reader: &mut Reader<'_>) -> Result<String> {
    let mut text = String::new();
    loop {
        let Some(quote @ ('"' | '\'' | '`')) = reader.peek() else { return Err(reader.unexpected("a string")) };
        let (place, part) = (reader.place(), reader.quoted()?);
        if quote == '`' && part.contains("${") {
            return Err(place.error(no_javascript("${…} in a string")));
        }
        text.push_str(&part);
        if !reader.take('+') {
            return Ok(text);
        }
    }
}

/// Writes a date that is given in milliseconds since 1970.
fn write_date(ms: i64, out: &mut Vec<u8>, dates: Dates, model: ValueModel) -> Result<(), String> {
    if model.is_bson() {
        Typed::Date(ms).write(out);
        return Ok(());
    }
    let date = literal::parse(model.value(ms.to_string().as_bytes()))?.to_json(model);
    if dates.position == Position::Query {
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
    out.extend(constructors::regex(&text, flags, reader.model).map_err(|message| place.error(message))?);
    Ok(())
}
