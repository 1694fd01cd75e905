//! Checks of the arguments of stages and accumulators.

use crate::document::Value;
use crate::document::expression::{Expression, Unit};
use crate::document::names::quote_truncated;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::path::field_set::FieldSet;
use crate::error::Result;

/// Checks that a value is an object without other members than `names`.
pub(super) fn check_members(json: Value<'_>, names: &[&str], at: &ParseContext) -> Result<()> {
    if !json.is_object() {
        return Err(at.error(format!("expected an object with {}, not {}", names.join(", "), quoted(json))));
    }

    match json.members().find(|(name, _)| !names.contains(&&**name)) {
        Some((other, _)) => Err(at.below(&other).error(format!(
            "unknown argument {}; expected {}",
            quote_truncated(&other),
            names.join(", ")
        ))),
        None => Ok(()),
    }
}

/// Parses an expression that does not read the document.
pub(super) fn constant_expression(json: Value<'_>, at: &ParseContext) -> Result<Expression> {
    let expression = Expression::parse(json, at)?;
    let mut fields = FieldSet::EMPTY;
    expression.add_inputs(&mut fields);

    if fields != FieldSet::EMPTY {
        return Err(at.error(format!("expected a constant, not {}", quoted(json))));
    }
    Ok(expression)
}

/// The value of a constant expression; null if it is missing.
pub(super) fn constant(json: Value<'_>, at: &ParseContext) -> Result<Vec<u8>> {
    let expression = constant_expression(json, at)?;
    Ok(expression.evaluate(b"{}")?.as_deref().unwrap_or(b"null").to_vec())
}

pub(super) fn integer(json: Value<'_>, at: &ParseContext) -> Result<i64> {
    json.integer().ok_or_else(|| at.error(format!("expected an integer, not {}", quoted(json))))
}

pub(super) fn parse_unit(name: Value<'_>, at: &ParseContext) -> Result<Unit> {
    Unit::named(&name.text())
        .ok_or_else(|| at.error(format!("expected a unit of time such as \"day\", not {}", quoted(name))))
}
