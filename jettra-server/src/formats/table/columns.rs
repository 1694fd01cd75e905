//! Converts a cell to JSON according to the type of its column.

use std::borrow::Cow;

use jettra_client::spreadsheet;

use super::cell::{self, Decimal, Shape};
use super::literal;
use crate::document::ValueModel;
use crate::document::date::Moment;
use crate::document::extended::Typed;
use crate::document::json::{compact, push_string};
use crate::document::names::quote_truncated;
use crate::formats::mongo_json::{as_shell_text, non_finite};

/// The type of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::formats) enum Type {
    String,
    Number,
    /// The number types of a `bson` database.
    Long,
    Double,
    Decimal,
    /// A `json` database stores its digits as text.
    ObjectId,
    Boolean,
    /// Each cell is a JSON value.
    Json,
    /// An ISO 8601 date or time. Only a `bson` database has this type.
    Date,
    /// A date with the day first.
    DayFirst,
    /// A date with the month first.
    MonthFirst,
    /// A date with the year first.
    YearFirst,
    /// A cell that is a JSON number, `true`, `false` or `null` is that value; any other cell is a string.
    Any,
}

impl Type {
    pub fn parse(name: &str, model: ValueModel) -> Option<Type> {
        Some(match name {
            "string" | "text" => Type::String,
            "number" => Type::Number,
            "boolean" | "bool" => Type::Boolean,
            "json" => Type::Json,
            "date" if model.is_bson() => Type::Date,
            "dmy" => Type::DayFirst,
            "mdy" => Type::MonthFirst,
            "long" | "double" | "decimal" if model.is_json() => Type::Number,
            "long" => Type::Long,
            "double" => Type::Double,
            "decimal" => Type::Decimal,
            "objectId" | "objectid" => Type::ObjectId,
            "ymd" => Type::YearFirst,
            "any" => Type::Any,
            _ => return None,
        })
    }

    pub fn is_number(self) -> bool {
        matches!(self, Type::Number | Type::Long | Type::Double | Type::Decimal)
    }

    pub fn name(self) -> &'static str {
        match self {
            Type::String => "string",
            Type::Number => "number",
            Type::Boolean => "boolean",
            Type::Json => "json",
            Type::Date => "date",
            Type::DayFirst => "dmy",
            Type::MonthFirst => "mdy",
            Type::Long => "long",
            Type::Double => "double",
            Type::Decimal => "decimal",
            Type::ObjectId => "objectId",
            Type::YearFirst => "ymd",
            Type::Any => "any",
        }
    }
}

/// Whether the database can store this JSON number.
pub(super) fn is_in_range(number: &[u8], model: ValueModel) -> bool {
    model.is_json() || Typed::parse(number).is_some()
}

/// The numbers that a column accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Notation {
    Known(Decimal),
    /// The decimal separator is unknown, and a point is likely: only JSON numbers.
    Json,
    /// The decimal separator is unknown: only numbers that can be read in one way.
    Unambiguous,
}

/// A column of an imported file.
pub(super) struct Column {
    pub name: String,
    /// `None` until the column has a value.
    pub kind: Option<Type>,
    /// A cell that contradicts a declared type is an error. One that contradicts a detected type is read as [`Type::Any`].
    pub is_declared: bool,
    pub notation: Notation,
    /// Whether a cell such as `1,2` or `100,200` may be a list, and so is not a number.
    pub may_have_lists: bool,
    /// Whether escaped formulas keep their apostrophe.
    pub is_raw: bool,
    /// Whether a cell may be a [`literal`], whatever the type. Among text, only ObjectIds are recognized.
    pub has_literals: bool,
    /// Whether a `json` database has stored a typed value of this column as text.
    pub has_lost_types: bool,
    /// The cells that contradicted the detected type: their number, and the line and text of the first.
    pub mismatches: Option<(u64, u64, String)>,
    pub model: ValueModel,
}

impl Column {
    /// Appends a non-empty cell to `out` as JSON.
    pub fn push(&mut self, cell: &str, line: u64, out: &mut Vec<u8>) -> Result<(), String> {
        if self.has_literals && self.push_literal(cell, out).is_some() {
            return Ok(());
        }
        if self.kind.is_none() {
            self.kind = match Shape::of(cell) {
                Shape::Placeholder => None,
                Shape::Boolean => Some(Type::Boolean),
                shape if shape.is_number() => Some(Type::Number),
                _ => Some(Type::String),
            };
        }
        let kind = self.kind.unwrap_or(Type::Any);
        if cell == "null" && !(self.is_declared && kind == Type::String) {
            out.extend_from_slice(b"null");
        } else if self.push_as(kind, cell, out).is_none() {
            if self.is_declared {
                return Err(self.type_error(kind, cell));
            }
            self.mismatches.get_or_insert_with(|| (0, line, quote_truncated(cell))).0 += 1;
            self.push_as(Type::Any, cell, out);
        } else if self.model.is_json() {
            let has_constructor = kind == Type::Json && as_shell_text(cell.as_bytes()).is_some();
            self.has_lost_types |= kind == Type::ObjectId || has_constructor;
        }
        Ok(())
    }

    /// The string that a cell stands for.
    pub fn text<'c>(&self, cell: &'c str) -> &'c str {
        match literal::object_id(cell) {
            Some(digits) if self.has_literals || self.kind == Some(Type::ObjectId) => digits,
            _ if self.is_raw => cell,
            _ => spreadsheet::unescape(cell),
        }
    }

    fn push_literal(&self, cell: &str, out: &mut Vec<u8>) -> Option<()> {
        match literal::object_id(cell) {
            Some(_) => self.push_as(Type::ObjectId, cell, out),
            None if self.kind == Some(Type::String) => None,
            None => literal::value(cell, self.model).map(|json| out.extend(json)),
        }
    }

    /// Returns `None`, and appends nothing, if the cell is not of this type.
    fn push_as(&self, kind: Type, cell: &str, out: &mut Vec<u8>) -> Option<()> {
        match kind {
            Type::Any
                if matches!(cell, "true" | "false")
                    || (cell::is_json_number(cell) && is_in_range(cell.as_bytes(), self.model)) =>
            {
                out.extend_from_slice(cell.as_bytes());
            }
            Type::String | Type::Any => push_string(out, self.text(cell)),
            Type::Number => {
                let number = self.number(cell).filter(|number| is_in_range(number.as_bytes(), self.model))?;
                out.extend_from_slice(number.as_bytes());
            }
            Type::Long => Typed::Long(self.number(cell)?.parse().ok()?).write(out),
            Type::Double => match non_finite(cell.as_bytes()) {
                Some(json) => out.extend_from_slice(json),
                None => {
                    Typed::Double(self.number(cell)?.parse().ok().filter(|double: &f64| double.is_finite())?).write(out)
                }
            },
            Type::Decimal => {
                let number = self.number(cell).or_else(|| non_finite(cell.as_bytes()).map(|_| cell.into()))?;
                Typed::Decimal(number.parse().ok()?).write(out);
            }
            Type::ObjectId => {
                let digits =
                    literal::object_id(cell).or((self.is_declared && literal::is_hex_id(cell)).then_some(cell))?;
                if self.model.is_bson() {
                    Typed::ObjectId(digits.parse().ok()?).write(out)
                } else {
                    push_string(out, digits)
                }
            }
            Type::Boolean => out.extend_from_slice(if cell::boolean(cell.trim_ascii())? { b"true" } else { b"false" }),
            Type::Json => match compact(cell.as_bytes(), self.model) {
                Ok(json) if self.is_declared => out.extend_from_slice(&json),
                _ => out.extend(literal::value(cell, self.model)?),
            },
            Type::Date => match Moment::parse_stored(cell.trim_ascii()) {
                Some(moment) => out.extend(moment.to_json(self.model)),
                None if self.is_declared => return self.push_as(Type::YearFirst, cell, out),
                None => return None,
            },
            Type::DayFirst | Type::MonthFirst | Type::YearFirst => {
                let iso = match kind {
                    Type::YearFirst => cell::year_first_date(cell.trim_ascii())?,
                    _ => cell::date(cell.trim_ascii(), kind == Type::DayFirst)?,
                };
                if self.model.is_bson() {
                    out.extend(Moment::parse_iso(&iso)?.to_json(self.model))
                } else {
                    push_string(out, &iso)
                }
            }
        }
        Some(())
    }

    /// The cell as a JSON number.
    fn number<'c>(&self, cell: &'c str) -> Option<Cow<'c, str>> {
        let cell = cell.trim_ascii();
        if let Some(number) = self.complete_number(cell) {
            return Some(number);
        }

        // In other columns, earlier releases stored such cells as text.
        let completed = cell::completed_number(cell).filter(|_| self.is_declared)?;
        self.complete_number(&completed).map(|number| number.into_owned().into())
    }

    fn complete_number<'c>(&self, cell: &'c str) -> Option<Cow<'c, str>> {
        let has_decimal_point = matches!(self.notation, Notation::Json | Notation::Known(Decimal::Point));
        if cell::is_json_number(cell) && (has_decimal_point || !cell.contains('.')) {
            return Some(cell.into());
        }
        let decimal = match self.notation {
            _ if self.may_have_lists && cell::is_integer_list(cell) => return None,
            Notation::Known(decimal) => decimal,
            Notation::Json => return None,
            Notation::Unambiguous => match Shape::of(cell) {
                Shape::Integer | Shape::PointFraction | Shape::PointGroups => Decimal::Point,
                Shape::CommaFraction | Shape::CommaGroups => Decimal::Comma,
                _ => return None,
            },
        };
        cell::number(cell, decimal).map(Cow::Owned)
    }

    fn type_error(&self, kind: Type, cell: &str) -> String {
        let expected = match kind {
            Type::Number if self.number(cell).is_some() => "an int64 or a double: use types= with decimal or string",
            _ if kind.is_number() && self.number(cell).is_none() && Shape::of(cell).is_number() => {
                "a number in this column's notation: set decimal=point or decimal=comma"
            }
            _ if kind.is_number() && Shape::of(cell) == Shape::Placeholder => "a number: null= names missing values",
            Type::Number => "a number",
            Type::Long => "an int64",
            Type::Double => "a double",
            Type::Decimal => "a decimal of up to 34 digits",
            Type::ObjectId => "an ObjectId of 24 hexadecimal digits",
            Type::YearFirst => "a date such as 2024/01/31",
            Type::Boolean => "a boolean",
            Type::Date => "a date such as 2024-01-31",
            Type::DayFirst => "a date such as 31.01.2024",
            Type::MonthFirst => "a date such as 1/31/2024",
            Type::Json | Type::String | Type::Any => "JSON",
        };
        format!("{}: {} is not {expected}", quote_truncated(&self.name), quote_truncated(cell))
    }

    pub fn mismatch_warning(&self) -> Option<String> {
        let ((count, line, cell), kind) = (self.mismatches.as_ref()?, self.kind?.name());
        let cells = if *count == 1 { "1 cell does".to_owned() } else { format!("{count} cells do") };
        Some(format!(
            "column {}: {cells} not match the detected type {kind} and kept the type that the text suggests (first in line \
             {line}: {cell}); types= sets one type for the column",
            quote_truncated(&self.name)
        ))
    }
}
