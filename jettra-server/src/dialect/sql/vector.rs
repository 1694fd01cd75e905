//! Vector constants, and `CREATE INDEX … USING vector`.

use sqlparser::ast::{BinaryOperator, Expr, Value};

use super::binder::Binder;
use crate::dialect::scalar::Scalar;
use crate::document::ValueModel;
use crate::document::json::{self, push_string};
use crate::document::special_index::vector::{DIMENSIONS, SIMILARITY};
use crate::document::value::Kind;
use crate::document::vector::{self, Defect, Similarity};
use crate::error::Result;

const OPTIONS_EXAMPLE: &str = "WITH (numDimensions = 384, similarity = 'cosine')";

impl Binder<'_> {
    /// Checks the constants that a distance function compares, and turns text such as `'[1,2]'` into an array.
    pub fn vector_constants(&self, function: &str, similarity: Similarity, operands: &mut [Scalar]) -> Result<()> {
        let mut lengths = Vec::new();
        for operand in operands {
            let length = constant(operand, similarity, self.model);
            lengths.extend(length.map_err(|defect| self.error(format!("the vector in {function} {defect}")))?);
        }

        match lengths[..] {
            [one, other] if one != other => {
                Err(self.error(format!("{function} cannot compare vectors of {one} and {other} dimensions")))
            }
            _ => Ok(()),
        }
    }

    /// The options in the `WITH` clause of a vector index, with their values as JSON.
    pub fn vector_options(&self, with: &[Expr]) -> Result<Vec<(&'static str, Vec<u8>)>> {
        match with.iter().map(option).collect::<Option<Vec<_>>>() {
            Some(options) if options.len() == 2 && options[0].0 != options[1].0 => Ok(options),
            _ => Err(self.error(format!("a vector index takes two options, as in {OPTIONS_EXAMPLE}"))),
        }
    }
}

/// Returns the length of a constant vector; `None` for NULL and for an operand that depends on the row.
fn constant(operand: &mut Scalar, similarity: Similarity, model: ValueModel) -> Result<Option<usize>, Defect> {
    if let Some(text) = operand.constant(model).filter(|value| value.kind() == Kind::String) {
        let array = json::compact(text.text().as_bytes(), model).map_err(|_| Defect::NotVector)?.into_owned();
        *operand = Scalar::Literal(Some(array.into()));
    }
    let Some(value) = operand.constant(model) else { return Ok(None) };

    let mut components = Vec::new();
    vector::read(value, &mut components)?;
    if similarity.distance(&components, &components).is_nan() {
        return Err(Defect::Zero);
    }
    Ok(Some(components.len()))
}

fn option(assignment: &Expr) -> Option<(&'static str, Vec<u8>)> {
    let Expr::BinaryOp { left, op: BinaryOperator::Eq, right } = assignment else { return None };
    let (Expr::Identifier(name), Expr::Value(value)) = (&**left, &**right) else { return None };
    let name = [DIMENSIONS, SIMILARITY].into_iter().find(|known| known.eq_ignore_ascii_case(&name.value))?;

    let mut json = Vec::new();
    match &value.value {
        Value::Number(digits, _) => json.extend(digits.parse::<u32>().ok()?.to_string().bytes()),
        Value::SingleQuotedString(text) => push_string(&mut json, text),
        _ => return None,
    }
    Some((name, json))
}
