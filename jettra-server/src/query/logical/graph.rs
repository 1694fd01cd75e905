//! The operands of `$graphLookup`.

use crate::document::expression::Expression;
use crate::document::filter::{Filter, ParseContext, quoted};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::projection::reshape::Shape;
use crate::document::value::{Kind, Value};
use crate::error::Result;

const RESTRICTION: &str = "restrictSearchWithMatch";
const NAMES: [&str; 8] =
    ["from", "startWith", "connectFromField", "connectToField", "as", "maxDepth", "depthField", RESTRICTION];

/// A recursive search from each document.
#[derive(Debug, Clone)]
pub struct GraphLookup {
    pub from: Box<str>,
    pub start: Expression,
    pub connect_from: Path,
    pub connect_to: Path,
    pub max_depth: i64,
    pub restriction: Filter,
    /// Adds the depth to a document that was found.
    pub depth: Option<Shape>,
    /// Adds the results to the input document.
    pub into: Shape,
}

impl GraphLookup {
    pub(super) fn parse(json: Value<'_>, at: &ParseContext) -> Result<GraphLookup> {
        if let Some((other, _)) = json.members().find(|(name, _)| !NAMES.contains(&&**name)) {
            let message =
                format!("$graphLookup has no argument {}; it takes {}", quote_truncated(&other), NAMES.join(", "));
            return Err(at.below(&other).error(message));
        }
        let required = |name: &str| json.member(name).ok_or_else(|| at.error(format!("$graphLookup needs {name}")));
        let wrong = |name: &str, wanted: &str, found: Value<'_>| {
            at.below(name).error(format!("$graphLookup takes {wanted} as {name}, not {}", quoted(found)))
        };
        let text = |name: &str| match required(name)? {
            text if text.kind() == Kind::String => Ok(text.text()),
            other => Err(wrong(name, "text", other)),
        };
        let path =
            |name: &str| Path::parse(&text(name)?, at.model).map_err(|error| at.below(name).error(error.message()));
        let putting = |name: &str| path(name).map(|path| Shape::putting(path, at.model));
        let max_depth = json.member("maxDepth").map_or(Ok(i64::MAX), |depth| {
            depth
                .integer()
                .filter(|depth| *depth >= 0)
                .ok_or_else(|| wrong("maxDepth", "a non-negative integer", depth))
        })?;
        let foreign = ParseContext { has_text_ids: at.model.is_json(), ..at.below(RESTRICTION) };
        let restriction = Filter::parse_in_context(json.member(RESTRICTION).map_or(b"{}", Value::bytes), &foreign);
        Ok(GraphLookup {
            from: text("from")?.into(),
            start: Expression::parse(required("startWith")?, &at.below("startWith"))?,
            connect_from: path("connectFromField")?,
            connect_to: path("connectToField")?,
            max_depth,
            restriction: restriction.map_err(|error| foreign.error(error.message()))?,
            depth: json.member("depthField").map(|_| putting("depthField")).transpose()?,
            into: putting("as")?,
        })
    }
}
