//! The syntax of `$setWindowFields`.

use super::{Frame, KeyType, Window, WindowFunction, WindowOrder, WindowOutput, functions};
use crate::document::expression::Expression;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::parsing::limits::OPERATOR_PARTS;
use crate::document::path::field_set::FieldSet;
use crate::document::projection::reshape::Shape;
use crate::document::{Sort, Value};
use crate::error::Result;
use crate::query::logical::arguments::check_members;

impl Window {
    /// Parses the operand of `$setWindowFields`.
    pub(crate) fn parse(json: Value<'_>, at: &ParseContext) -> Result<Window> {
        check_members(json, &["partitionBy", "sortBy", "output"], at)?;
        let given = |name: &str| json.member(name).filter(|value| !value.is_null());

        let partition = given("partitionBy").map(|key| Expression::parse(key, &at.below("partitionBy"))).transpose()?;
        let sort = match given("sortBy") {
            Some(order) => Some(Sort::of_json(order).map_err(|error| at.below("sortBy").error(error.message()))?),
            None => None,
        };
        let Some(fields) = given("output").filter(|fields| fields.is_object()) else {
            return Err(at.error("$setWindowFields needs an output such as {\"total\":{\"$sum\":\"$amount\"}}"));
        };

        let at = at.below("output");
        let into = Shape::setting(fields, &at)?;
        let mut key_types = Vec::new();
        let mut outputs = Vec::new();
        for (name, field) in fields.members() {
            at.count_parts(OPERATOR_PARTS)?;
            outputs.push(output(field, sort.as_ref(), &mut key_types, &at.below(&name))?);
        }

        Ok(Window {
            partition: partition.into_iter().collect(),
            order: WindowOrder::Paths(sort.unwrap_or_else(|| Sort::by_id(at.model))),
            key_types,
            outputs,
            into: Some(into),
            needed: FieldSet::ALL,
            is_sorted: false,
        })
    }
}

/// Parses one field, and adds its requirements on the sort key to `key_types`.
fn output(
    json: Value<'_>,
    sort: Option<&Sort>,
    key_types: &mut Vec<KeyType>,
    at: &ParseContext,
) -> Result<WindowOutput> {
    use WindowFunction::{DenseRank, Derivative, ExpMovingAvg, Integral, LinearFill, Locf, Rank, RowNumber, Shift};

    let mut calls = json.members().filter(|(name, _)| name != "window");
    let (Some((name, operand)), None) = (calls.next(), calls.next()) else {
        return Err(at.error(format!("expected one window function and an optional window, not {}", quoted(json))));
    };
    let function = functions::parse(&name, operand, at)?;

    let (frame, range_type) = match (json.member("window"), &function) {
        (Some(_), RowNumber | Rank | DenseRank | Shift { .. } | ExpMovingAvg(..) | Locf(_) | LinearFill(_)) => {
            return Err(at.error(format!("{name} does not take a window")));
        }
        (Some(window), _) => Frame::parse(window, &at.below("window"))?,
        (None, Derivative(..)) => return Err(at.error(format!("{name} needs a window"))),
        (None, _) => (Frame::PARTITION, None),
    };
    let own_type = match function {
        Derivative(_, None) | Integral(_, None) => Some(KeyType::Number),
        Derivative(..) | Integral(..) => Some(KeyType::Date),
        LinearFill(_) => Some(KeyType::NumberOrDate),
        _ => None,
    };

    let parts = sort.map(|sort| sort.parts.as_slice()).unwrap_or_default();
    if range_type.is_some() && !matches!(parts, [only] if !only.is_descending) {
        return Err(at.error("a range needs sortBy with exactly one field, in ascending order"));
    }
    if parts.len() != 1 && (own_type.is_some() || matches!(function, RowNumber | Rank | DenseRank)) {
        return Err(at.error(format!("{name} needs sortBy with exactly one field")));
    }
    if sort.is_none() && (!frame.is_partition() || matches!(function, Shift { .. } | ExpMovingAvg(..))) {
        return Err(at.error(format!("this use of {name} depends on the order of the documents: add sortBy")));
    }

    for key_type in range_type.into_iter().chain(own_type) {
        if !key_types.contains(&key_type) {
            key_types.push(key_type);
        }
    }
    Ok(WindowOutput { function, frame })
}
