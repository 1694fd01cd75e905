//! `$vectorSearch`, which becomes a filter with a search, and a limit. No later filter moves before that limit.

use std::sync::Arc;

use super::plan::Operator;
use crate::document::expression::Expression;
use crate::document::filter::{Filter, ParseContext, SearchForm, quoted};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::document::vector::{self, ElementType, Ranking, VectorQuery};
use crate::error::Result;

pub(super) fn parse(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    for (name, value) in json.members().filter(|(_, value)| !value.is_null()) {
        check_option(&name, value, at)?;
    }
    let given = |name: &str| json.member(name).filter(|value| !value.is_null());
    let required =
        |name: &str| given(name).ok_or_else(|| at.error(format!("$vectorSearch requires the option {name}")));

    let index = required("index")?.text().into_owned();
    let path = Path::parse(&required("path")?.text(), at.model)?;
    let (vector, element_type) = query_vector(required("queryVector")?, &at.below("queryVector"))?;
    let query = VectorQuery { index, path, vector, element_type, ranking: Ranking::Score, condition: None };
    let limit = required("limit")?.integer().and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);

    let filter = given("filter").map_or(Ok(Filter::all(at.model)), |filter| Filter::parse_in_context(&filter, at))?;
    if filter.has_search() {
        return Err(at.error("the filter of $vectorSearch cannot contain $text or $near: use $unionWith or $geoWithin"));
    }
    let search = Filter::new(SearchForm::Vector(Box::new(query)).into_test("$vectorSearch", json), at.model);
    Ok(vec![Operator::Match(Arc::new(filter.and(search))), Operator::Limit(limit)])
}

/// Every search is exact, so `exact` and `numCandidates` are only checked.
fn check_option(name: &str, value: Value<'_>, at: &ParseContext) -> Result<()> {
    let (is_valid, wanted) = match name {
        "queryVector" => return Ok(()),
        "index" | "path" => (value.kind() == Kind::String, "a string"),
        "limit" | "numCandidates" => (value.integer().is_some_and(|count| count > 0), "a positive integer"),
        "exact" => (matches!(value.kind(), Kind::True | Kind::False), "true or false"),
        "filter" => (value.is_object(), "an object"),
        "query" | "model" => {
            return Err(at.error(format!("{name} (autoEmbed) is not supported: pass the embedding as queryVector")));
        }
        _ => return Err(at.error(format!("$vectorSearch does not take the option {}", quote_truncated(name)))),
    };
    if is_valid { Ok(()) } else { Err(at.below(name).error(format!("{name} must be {wanted}, not {}", quoted(value)))) }
}

/// A variable of `let` arrives as an expression, and has no value yet when its `$lookup` is parsed.
fn query_vector(json: Value<'_>, at: &ParseContext) -> Result<(Vec<f64>, ElementType)> {
    let mut components = Vec::new();
    let Err(mut defect) = vector::read(json, &mut components) else { return Ok((components, ElementType::of(json))) };

    let expression = Expression::parse(json, at)?;
    if at.has_placeholders {
        return Ok((Vec::new(), ElementType::Float));
    }
    if let Some(value) = expression.evaluate(b"{}")? {
        let value = at.model.value(&value);
        let Err(remaining) = vector::read(value, &mut components) else {
            return Ok((components, ElementType::of(value)));
        };
        defect = remaining;
    }
    Err(at.error(format!("queryVector {defect}")))
}

/// The advice for a stage of Atlas Search that is not supported.
pub(super) fn alternative(stage: &str) -> Option<&'static str> {
    match stage {
        "$search" | "$searchMeta" => Some("create a text index, and use $match with $text"),
        "$rankFusion" | "$scoreFusion" => Some("combine $vectorSearch and $text with $unionWith and $group"),
        "$rerank" => Some("rerank the results in the application"),
        _ => None,
    }
}
