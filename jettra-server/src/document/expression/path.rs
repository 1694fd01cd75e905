//! Field paths in expressions, such as `"$a.b"` and `"$$variable.a"`.

use std::borrow::Cow;

use super::Evaluated;
use super::arguments::Scope;
use crate::document::ValueModel;
use crate::document::parsing::semantics::Semantics;
use crate::document::path::{Path, place};
use crate::document::projection::metadata;
use crate::document::value::compose::ArrayWriter;
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// A path with what it starts from. Over an array it collects what its elements yield that are objects. With
/// [`Semantics::has_positions`], a number names the element at that position instead.
#[derive(Debug, Clone)]
pub(super) struct FieldPath {
    pub from: Start,
    names: Box<[Name]>,
    /// Whether it starts from a variable that is known to contain a date.
    pub is_date: bool,
}

/// The value at which a path starts.
#[derive(Debug, Clone, Copy)]
pub(super) enum Start {
    Document,
    /// A variable, counted outward from the innermost one, which is 0.
    Variable(usize),
}

#[derive(Debug, Clone)]
struct Name {
    text: Box<str>,
    place: Option<usize>,
}

impl FieldPath {
    /// The empty path, which yields the starting value itself.
    pub fn whole(from: Start) -> FieldPath {
        FieldPath { from, names: [].into(), is_date: false }
    }

    pub fn parse(from: Start, text: &str, model: ValueModel, semantics: Semantics) -> Result<FieldPath> {
        let path = Path::parse(text, model)?;
        let has_positions = semantics.has_positions(model);

        let names = path.names().map(|name| Name { text: name.into(), place: place(name).filter(|_| has_positions) });
        Ok(FieldPath { from, names: names.collect(), is_date: false })
    }

    /// Whether it is `"$_id"`.
    pub fn is_id(&self) -> bool {
        matches!((self.from, &*self.names), (Start::Document, [name]) if &*name.text == "_id")
    }

    /// The same names as the path of a filter, if they start from the document.
    pub fn in_document(&self, model: ValueModel) -> Option<Path> {
        let names: Vec<_> = self.names.iter().map(|name| &*name.text).collect();
        Path::parse(&names.join("."), model).ok().filter(|_| matches!(self.from, Start::Document))
    }

    pub fn top_level_name(&self) -> Option<&str> {
        self.names.first().map(|name| &*name.text)
    }

    pub fn value<'a>(&self, scope: Scope<'a, '_>) -> Result<Evaluated<'a>> {
        let start = match self.from {
            Start::Document if self.names.is_empty() => {
                return scope.note(scope.document.len()).map(|()| Some(metadata::without(scope.document.bytes())));
            }
            Start::Document => scope.document,
            Start::Variable(later) => match scope.variable(later) {
                Some(value) => scope.document.model().value(value),
                None => return Ok(None),
            },
        };
        let value = walk(&self.names, start);
        // Charge for the bytes that were scanned. The scan for a borrowed value stopped at the end of that value.
        let gone_through = match &value {
            Some(Cow::Borrowed(value)) => (value.as_ptr() as usize - start.as_ptr() as usize) + value.len(),
            _ => start.len(),
        };
        scope.note(gone_through)?;
        Ok(value)
    }
}

/// Follows `names` from `value`. The recursion is limited by the number of names.
fn walk<'a>(names: &[Name], value: Value<'a>) -> Evaluated<'a> {
    let Some((name, rest)) = names.split_first() else { return Some(Cow::Borrowed(value.bytes())) };
    match value.kind() {
        Kind::Object => walk(rest, value.member(&name.text)?),
        Kind::Array => match name.place {
            Some(place) => walk(rest, value.elements().nth(place)?),
            None => {
                let mut out = Vec::new();
                let mut array = ArrayWriter::new(&mut out);
                let objects = value.elements().filter(|element| element.kind() == Kind::Object);
                objects.filter_map(|object| walk(names, object)).for_each(|value| array.push(&value));
                array.end();
                Some(Cow::Owned(out))
            }
        },
        _ => None,
    }
}
