//! Vector constants.

use super::walker::Walker;
use crate::dialect::scalar::Scalar;
use crate::dialect::sql::term::{Term, Typed};
use crate::document::value::Kind;
use crate::document::vector::{self, Defect, Similarity};
use crate::document::{ValueModel, json};
use crate::error::Result;

impl Walker<'_, '_> {
    /// Checks the constants that a distance function compares, and turns text such as `'[1,2]'` into an array.
    pub(super) fn vector_constants(&self, function: &str, similarity: Similarity, operands: &mut [Term]) -> Result<()> {
        let mut lengths = Vec::new();
        for operand in operands {
            let length = constant(operand, similarity, self.input.model());
            lengths.extend(length.map_err(|defect| self.input.error(format!("the vector in {function} {defect}")))?);
        }

        match lengths[..] {
            [one, other] if one != other => {
                Err(self.input.error(format!("{function} cannot compare vectors of {one} and {other} dimensions")))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the length of a constant vector; `None` for NULL and for an operand that depends on the row.
fn constant(operand: &mut Term, similarity: Similarity, model: ValueModel) -> Result<Option<usize>, Defect> {
    let given = operand.as_value().and_then(|value| value.constant(model));
    if let Some(text) = given.filter(|value| value.kind() == Kind::String) {
        let array = json::compact(text.text().as_bytes(), model).map_err(|_| Defect::NotVector)?.into_owned();
        *operand = Term::value(Typed::constant(Scalar::Literal(Some(array.into())), model), operand.place);
    }
    let Some(value) = operand.as_value().and_then(|value| value.constant(model)) else { return Ok(None) };

    let mut components = Vec::new();
    vector::read(value, &mut components)?;
    if similarity.distance(&components, &components).is_nan() {
        return Err(Defect::Zero);
    }
    Ok(Some(components.len()))
}
