//! `$unwind`: a document for each element of an array.

use std::ops::Range;

use bytes::Bytes;

use super::shape::Shape;
use super::{Context, memory::Held};
use crate::document::ValueModel;
use crate::document::filter::{Place, quoted};
use crate::document::names::shown;
use crate::document::numeric::Numeric;
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::query::collections::Documents;

#[derive(Debug, Clone)]
pub(super) struct Unwind {
    path: Path,
    /// Takes away what stands at the path.
    without: Shape,
    /// Puts the place of the element into the document.
    place: Option<Shape>,
    /// Whether a document without elements stays.
    keeps_empty: bool,
    model: ValueModel,
}

impl Unwind {
    pub fn parse(json: Value<'_>, at: &Place) -> Result<Unwind> {
        let path_of = |json: Value<'_>, at: &Place| match json.text().strip_prefix('$') {
            Some(path) => Path::parse(path, at.model).map_err(|error| at.error(error.message())),
            None => Err(at.error(format!("$unwind takes a path such as \"$lines\", not {}", quoted(json)))),
        };
        if json.kind() != Kind::Object {
            let path = path_of(json, at)?;
            return Ok(Unwind {
                without: Shape::without(path.clone(), at.model),
                path,
                place: None,
                keeps_empty: false,
                model: at.model,
            });
        }
        let (mut path, mut place, mut keeps_empty) = (None, None, false);
        for (name, operand) in json.members() {
            let here = at.below(&name);
            match (&*name, operand) {
                ("path", path_json) => path = Some(path_of(path_json, &here)?),
                ("includeArrayIndex", name) if name.kind() == Kind::String => {
                    let path = Path::parse(&name.text(), at.model).map_err(|error| here.error(error.message()))?;
                    place = Some(Shape::putting(path, at.model));
                }
                ("preserveNullAndEmptyArrays", _) if matches!(operand.kind(), Kind::True | Kind::False) => {
                    keeps_empty = operand == b"true"
                }
                ("includeArrayIndex" | "preserveNullAndEmptyArrays", _) => {
                    return Err(here.error(format!("$unwind: {name} cannot be {}", quoted(operand))));
                }
                _ => {
                    let names = "path, includeArrayIndex, preserveNullAndEmptyArrays";
                    return Err(here.error(format!("$unwind has no argument {}; it takes {names}", shown(&name))));
                }
            }
        }
        let path = path.ok_or_else(|| at.error("$unwind needs a path"))?;
        Ok(Unwind { without: Shape::without(path.clone(), at.model), path, place, keeps_empty, model: at.model })
    }

    pub fn run<'a>(&'a self, input: Documents<'a>, context: Context<'a>, at: &'a str) -> Documents<'a> {
        Box::new(input.flat_map(move |document| {
            let unwound = document.and_then(|document| self.unwound(document, context, at));
            unwound.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))))
        }))
    }

    fn unwound<'a>(&'a self, document: Bytes, context: Context<'a>, at: &'a str) -> Result<Documents<'a>> {
        let value = self.path.value(self.model.value(&document));
        let Some(array) = value.filter(|value| value.kind() == Kind::Array && *value != b"[]") else {
            // What is no array counts as its only element.
            let is_one = value.is_some_and(|value| value != b"[]" && value != b"null");
            if !is_one && !self.keeps_empty {
                return Ok(Box::new(std::iter::empty()));
            }
            let document = if value.is_some_and(|value| value == b"[]") {
                self.without.apply(&document, None, at)?
            } else {
                document
            };
            return Ok(Box::new(std::iter::once(self.placed(document, b"null", at))));
        };
        let place_of = |part: Value<'_>| {
            let start = part.as_ptr() as usize - document.as_ptr() as usize;
            start..start + part.len()
        };
        let (array, elements): (Range<usize>, Vec<Range<usize>>) =
            (place_of(array), array.elements().map(place_of).collect());
        let mut held = Held::new(context.budget, at);
        held.take(size_of::<Range<usize>>() * elements.len())?;
        Ok(Box::new(elements.into_iter().enumerate().map(move |(n, element)| {
            context.budget.step()?;
            held.give_back(size_of::<Range<usize>>());
            // The ranges were made from the document itself.
            let unwound = [&document[..array.start], &document[element], &document[array.end..]].concat();
            self.placed(unwound.into(), &Numeric::long(n as i64, self.model).to_json(), at)
        })))
    }

    fn placed(&self, document: Bytes, place: &[u8], at: &str) -> Result<Bytes> {
        match &self.place {
            Some(shape) => shape.apply(&document, Some(place), at),
            None => Ok(document),
        }
    }
}
