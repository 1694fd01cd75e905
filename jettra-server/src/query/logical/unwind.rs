//! The `$unwind` stage, which produces one document for each element of an array.

use crate::document::ValueModel;
use crate::document::filter::{ParseContext, quoted};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::projection::reshape::Shape;
use crate::document::value::{Kind, Value};
use crate::error::Result;

#[derive(Debug, Clone)]
pub struct Unwind {
    pub path: Path,
    /// Removes the field at `path`.
    pub without: Shape,
    /// Stores the index of the element, for `includeArrayIndex`.
    pub place: Option<Shape>,
    /// `preserveNullAndEmptyArrays`: whether a document without elements is passed on.
    pub keeps_empty: bool,
    /// The fields that this stage and the later ones read.
    pub needed: FieldSet,
    pub model: ValueModel,
    /// Whether a number in `path` selects an element of an array, as in an expression.
    has_positions: bool,
}

impl Unwind {
    /// The value to unwind.
    pub fn value<'a>(&self, document: &'a [u8]) -> Option<Value<'a>> {
        let document = self.model.value(document);
        if !self.has_positions && self.path.has_position() {
            return self.path.names().try_fold(document, Value::member);
        }
        self.path.value(document)
    }

    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<Unwind> {
        let path_of = |json: Value<'_>, at: &ParseContext| match json.text().strip_prefix('$') {
            Some(path) => Path::parse(path, at.model).map_err(|error| at.error(error.message())),
            None => Err(at.error(format!("$unwind takes a path such as \"$lines\", not {}", quoted(json)))),
        };
        let has_positions = at.semantics.has_positions(at.model);
        if json.kind() != Kind::Object {
            let path = path_of(json, at)?;
            return Ok(Unwind {
                without: Shape::without(path.clone(), at.model),
                path,
                place: None,
                keeps_empty: false,
                needed: FieldSet::ALL,
                model: at.model,
                has_positions,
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
                    return Err(
                        here.error(format!("$unwind has no argument {}; it takes {names}", quote_truncated(&name)))
                    );
                }
            }
        }
        let path = path.ok_or_else(|| at.error("$unwind needs a path"))?;
        Ok(Unwind {
            without: Shape::without(path.clone(), at.model),
            path,
            place,
            keeps_empty,
            needed: FieldSet::ALL,
            model: at.model,
            has_positions,
        })
    }
}
