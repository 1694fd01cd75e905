//! `$geoNear`, which becomes a filter with `$near` and a stage that adds the distance.

use std::sync::Arc;

use super::plan::Operator;
use crate::document::expression::{Expression, is_true};
use crate::document::filter::{Filter, ParseContext, SearchForm, quoted};
use crate::document::geo::near::{Near, non_negative};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::projection::metadata::Meta;
use crate::document::projection::reshape::Shape;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::{Kind, Value};
use crate::error::Result;

pub(super) fn parse(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    let center = json.member("near").ok_or_else(|| at.error("$geoNear requires the option near"))?;
    let is_spherical = json.member("spherical").is_some_and(is_true);
    let mut near = Near::around(at.model.value(&constant(center, b"[0,0]", at)?), is_spherical)?;
    let (mut query, mut fields) = (Filter::all(at.model), Vec::new());
    let mut added = ObjectWriter::new(&mut fields);
    for (name, value) in json.members() {
        let number = || non_negative(&name, at.model.value(&constant(value, b"0", at)?));
        let mut add = |meta: Meta| added.key(&value.text()).extend(format!(r#"{{"$meta":"{}"}}"#, meta.name()).bytes());
        match (&*name, value.kind()) {
            ("near" | "spherical", _) => {}
            ("minDistance", _) => near.min_distance = number()?,
            ("maxDistance", _) => near.max_distance = number()?,
            ("distanceMultiplier", _) => near.multiplier = number()?,
            ("query", _) => query = Filter::parse_in_context(&value, at)?,
            ("key", Kind::String) => near.path = Some(Path::parse(&value.text(), at.model)?),
            // The location would overwrite it.
            ("distanceField", Kind::String) if json.member("includeLocs").map(Value::text) == Some(value.text()) => {}
            ("distanceField", Kind::String) => add(Meta::Distance),
            ("includeLocs", Kind::String) => add(Meta::Point),
            _ => {
                return Err(at.error(format!(
                    "$geoNear does not take the option {}: {}",
                    quote_truncated(&name),
                    quoted(value)
                )));
            }
        }
    }
    added.end();
    let filter = query.and(Filter::new(SearchForm::Near(near).into_test("$geoNear", json), at.model));
    filter.test.check_search()?;
    let mut operators = vec![Operator::Match(Arc::new(filter))];
    if fields != b"{}" {
        let shape = if at.model.is_bson() { Shape::putting_fields } else { Shape::add_fields };
        operators.push(Operator::Shape(Arc::new(shape(at.model.value(&fields), at)?)));
    }
    Ok(operators)
}

/// Evaluates an operand, which may contain the values of variables. `example` replaces it while those are unknown.
fn constant(json: Value<'_>, example: &[u8], at: &ParseContext) -> Result<Vec<u8>> {
    let expression = Expression::parse(json, at)?;
    if at.has_placeholders {
        return Ok(example.to_vec());
    }
    Ok(expression.evaluate(b"{}")?.map_or_else(|| b"null".to_vec(), std::borrow::Cow::into_owned))
}
