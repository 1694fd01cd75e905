//! The projection operators that return part of an array: `$slice`, `$elemMatch` and the positional `$`.

use crate::document::collation::{Collate, Collation};
use crate::document::filter::ElementTest;
use crate::document::filter::position::Positions;
use crate::document::json::Fields;
use crate::document::parsing::context::{ParseContext, quoted, unknown};
use crate::document::parsing::table::{self, Entry, entry};
use crate::document::path::Path;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// An operator with the path of its array.
#[derive(Debug, Clone)]
pub(in crate::document) struct ArrayProjection {
    pub path: Path,
    /// Whether the result of `$elemMatch` follows the other fields, as in MongoDB unless the projection excludes some.
    pub moves_last: bool,
    selection: Selection,
}

#[derive(Debug, Clone)]
enum Selection {
    /// A negative start counts from the end.
    Slice { start: i64, length: usize },
    /// The first element that passes.
    Passing(Box<ElementTest>),
    /// The element that the filter of the query matched.
    Matched,
}

type Parse = fn(Value<'_>, &ParseContext) -> Result<Selection>;

static OPERATORS: &[Entry<Parse>] = &[
    entry(
        "$slice",
        "`n` or `[start, n]`: part of the array. Negative numbers count from the end. Other fields are not affected",
        slice,
    ),
    entry(
        "$elemMatch",
        "Includes only the first element that matches, or omits the field. Top-level fields only",
        passing,
    ),
];

/// The rows of the reference page.
#[cfg(test)]
pub(crate) fn reference() -> Vec<[String; 2]> {
    OPERATORS.iter().map(Entry::row).collect()
}

fn slice(json: Value<'_>, at: &ParseContext) -> Result<Selection> {
    let length = |n: i64| usize::try_from(n.unsigned_abs()).unwrap_or(usize::MAX);
    match (json.coerced_integer(), &json.elements().take(3).map(Value::coerced_integer).collect::<Vec<_>>()[..]) {
        (Some(n), _) => Ok(Selection::Slice { start: n.min(0), length: length(n) }),
        (_, &[Some(start), Some(n @ 1..)]) => Ok(Selection::Slice { start, length: length(n) }),
        _ => Err(at.error(format!("$slice takes an integer or [start, positive count], not {}", quoted(json)))),
    }
}

fn passing(json: Value<'_>, at: &ParseContext) -> Result<Selection> {
    if json.kind() != Kind::Object {
        return Err(at.error(format!("$elemMatch takes an object, not {}", quoted(json))));
    }
    Ok(Selection::Passing(Box::new(ElementTest::parse(json, at)?)))
}

impl Collate for ArrayProjection {
    fn collate(&mut self, collation: &Collation) {
        if let Selection::Passing(test) = &mut self.selection {
            test.collate(collation);
        }
    }
}

impl ArrayProjection {
    /// Parses a member of a projection; `None` if it has no operator.
    pub fn parse(name: &str, json: Value<'_>, top: &ParseContext) -> Result<Option<ArrayProjection>> {
        let at = top.below(name);
        if let Some(path) = name.strip_suffix(".$") {
            if json != b"true" && json.integer().is_none_or(|flag| flag == 0) {
                return Err(at.error(format!("fields: {name} takes 1, not {}", quoted(json))));
            }
            return Ok(Some(ArrayProjection {
                path: Path::parse(path, top.model)?,
                moves_last: false,
                selection: Selection::Matched,
            }));
        }
        let mut members = json.members();
        let (Some((operator, operand)), None) =
            (members.next().filter(|(name, _)| name.starts_with('$')), members.next())
        else {
            return Ok(None);
        };
        let here = at.below(&operator);
        let found = table::find(OPERATORS, &operator)
            .ok_or_else(|| unknown(&operator, &at, &here, &table::names(OPERATORS)))?;
        let selection = (found.value)(operand, &here)?;
        if matches!(selection, Selection::Passing(_)) && name.contains('.') {
            return Err(here.error("fields: $elemMatch is supported only on a top-level field"));
        }
        Ok(Some(ArrayProjection { path: Path::parse(name, top.model)?, moves_last: false, selection }))
    }

    /// Whether the operator alone makes a projection omit all other fields.
    pub fn includes(&self) -> bool {
        !matches!(self.selection, Selection::Slice { .. })
    }

    pub fn is_positional(&self) -> bool {
        matches!(self.selection, Selection::Matched)
    }

    /// The document with the array reduced.
    pub fn apply(&self, document: Value<'_>, positions: &Positions<'_>) -> Result<Vec<u8>> {
        let mut out = Vec::with_capacity(document.len());
        self.write(&self.path.names().collect::<Vec<_>>(), document, positions, &mut out)?;
        Ok(out)
    }

    /// Copies a value in which the array is at `names`. Recursion is limited by the length of the path.
    fn write(&self, names: &[&str], json: Value<'_>, positions: &Positions<'_>, out: &mut Vec<u8>) -> Result<()> {
        match (json.kind(), names) {
            (Kind::Object, [name, rest @ ..]) => {
                let (mut object, mut last) = (ObjectWriter::new(out), None);
                for field in Fields::of_object(json.bytes()).into_iter().flatten().map_while(Result::ok) {
                    match &self.selection {
                        _ if !field.is_called(name) => object.raw_key(field.raw_key()).extend_from_slice(field.value),
                        Selection::Passing(test) if self.moves_last => {
                            last = first_passing(test, json.model().value(field.value))?
                        }
                        Selection::Passing(test) => {
                            if let Some(element) = first_passing(test, json.model().value(field.value))? {
                                write_array(std::iter::once(element), object.raw_key(field.raw_key()));
                            }
                        }
                        _ => self.write(
                            rest,
                            json.model().value(field.value),
                            positions,
                            object.raw_key(field.raw_key()),
                        )?,
                    }
                }
                if let Some(element) = last {
                    write_array(std::iter::once(element), object.key(name));
                }
                object.end();
            }
            (Kind::Array, []) => {
                let (start, length) = match self.selection {
                    Selection::Slice { start, length } => (offset(start, json), length),
                    _ => (positions.find(self.path.text(), json)?, 1),
                };
                if self.is_positional() && json.elements().nth(start).is_none() {
                    let message = format!("fields: {} has no element at the matched position {start}", self.path);
                    return Err(Error::bad_request(message));
                }
                write_array(json.elements().skip(start).take(length), out);
            }
            (Kind::Array, _) if self.is_positional() => {
                let message =
                    format!("fields: {}.$ passes through an array: put $ directly after that array", self.path);
                return Err(Error::bad_request(message));
            }
            (Kind::Array, _) => {
                let mut array = ArrayWriter::new(out);
                for element in json.elements() {
                    match element.kind() {
                        Kind::Object => self.write(names, element, positions, array.element())?,
                        _ => array.push(&element),
                    }
                }
                array.end();
            }
            _ => out.extend_from_slice(&json),
        }
        Ok(())
    }
}

fn offset(start: i64, array: Value<'_>) -> usize {
    let distance = usize::try_from(start.unsigned_abs()).unwrap_or(usize::MAX);
    if start < 0 { array.elements().count().saturating_sub(distance) } else { distance }
}

fn first_passing<'a>(test: &ElementTest, array: Value<'a>) -> Result<Option<Value<'a>>> {
    for element in array.elements() {
        if test.matches(element)? {
            return Ok(Some(element));
        }
    }
    Ok(None)
}

fn write_array<'a>(elements: impl Iterator<Item = Value<'a>>, out: &mut Vec<u8>) {
    let mut array = ArrayWriter::new(out);
    elements.for_each(|element| array.push(&element));
    array.end();
}
