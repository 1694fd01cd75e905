//! The stages that members below [`feature::VIEW_SYNTAX`] can read. Expressions and filters check their own level.

use crate::document::parsing::context::ParseContext;
use crate::document::value::Kind;
use crate::document::{Value, json};
use crate::error::Result;
use crate::feature;

/// The stages of release 0.3.0. The list is closed.
#[rustfmt::skip]
const LEVEL_9: [&str; 24] = [
    "$match", "$geoNear", "$project", "$addFields", "$set", "$unset", "$group", "$sort", "$limit", "$skip", "$unwind",
    "$lookup", "$graphLookup", "$redact", "$unionWith", "$count", "$sortByCount", "$facet", "$sample", "$replaceRoot",
    "$replaceWith", "$documents", "$bucket", "$bucketAuto",
];

/// Rejects the stage at `position` of a pipeline if the semantics of `at` are too old for it.
pub(super) fn check(name: &str, operand: Value<'_>, position: usize, at: &ParseContext) -> Result<()> {
    if at.semantics.has(feature::VIEW_SYNTAX) || is_released(name, operand, position) {
        return Ok(());
    }
    Err(at.error(format!("this form of {name} is unknown")))
}

fn is_released(name: &str, operand: Value<'_>, position: usize) -> bool {
    if json::names(&operand).any(|name| matches!(&*name, "$median" | "$percentile" | "$sampleRate")) {
        return false;
    }

    let is_flag = |flag: Value<'_>| matches!(flag.kind(), Kind::True | Kind::False | Kind::Number);
    let is_fraction = |number: Value<'_>| number.kind() == Kind::Number && number.integer().is_none();
    match name {
        "$bucketAuto" => operand.member("granularity").is_none(),
        "$sort" | "$sample" => !operand.members().any(|(_, value)| is_fraction(value)),
        "$lookup" => {
            let mut variables = operand.member("let").into_iter().flat_map(Value::members);
            operand.member("from").is_some() && variables.all(|(name, _)| name.is_ascii())
        }
        "$geoNear" => {
            let location = operand.member("includeLocs").map(Value::text);
            let overwrites = location.is_some() && location == operand.member("distanceField").map(Value::text);
            position == 0 && !overwrites && operand.member("spherical").is_none_or(is_flag)
        }
        _ => LEVEL_9.contains(&name),
    }
}
