//! Computed assignments, as in SQL's `SET n = n + 1`. Every value is computed from the old document, and NULL is stored
//! as `null`.
//!
//! Their form in the log is `[[path, expression], …]`. [`Update::parse`] accepts only objects, so a client cannot send it.

use std::borrow::Cow;

use serde_json::{Value as Json, json};

use super::cost::Meter;
use super::{Action, Changes, Form, Update};
use crate::document::ValueModel;
use crate::document::budget::narrow::narrowed;
use crate::document::budget::steps::Shape;
use crate::document::expression::Expression;
use crate::document::extended::Typed;
use crate::document::path::Path;
use crate::error::{Error, Result};

/// The total length of the values for one document. Each assignment can copy most of the document.
const MAX_VALUE_BYTES: usize = 64 << 20;

impl Update {
    /// The update that sets each path to the value of its expression.
    ///
    /// # Errors
    /// `bad_request` if two paths overlap.
    pub fn computed(assignments: Vec<(Path, Expression)>, model: ValueModel) -> Result<Update> {
        let mut changes = Changes::default();
        for (n, (path, _)) in assignments.iter().enumerate() {
            changes.insert(path.text(), &format!("$set.{path}"), Action::Computed(n), model)?;
        }
        Ok(Update {
            bytes: assignments.iter().map(|(path, _)| path.text().len()).sum(),
            has_replicated_operators: assignments.iter().all(|(_, value)| value.encode().is_some()),
            assignments,
            ..Update::of(Form::Changes(changes), model)
        })
    }

    /// The form of computed assignments in the log. `None` for other updates, and for
    /// assignments that are not replicable.
    pub fn encode_computed(&self) -> Option<Vec<u8>> {
        let pairs = self.assignments.iter().map(|(path, value)| value.encode().map(|form| json!([path.text(), form])));
        let pairs = pairs.collect::<Option<Vec<_>>>().filter(|pairs| !pairs.is_empty())?;
        Some(Json::Array(pairs).to_string().into_bytes())
    }

    /// The inverse of [`Update::encode_computed`]. It is for log entries, never for the input of a client.
    ///
    /// # Errors
    /// `bad_request` for malformed input.
    pub fn decode_computed(bytes: &[u8], model: ValueModel) -> Result<Update> {
        let assignment =
            |(path, form): &(String, Json)| Path::parse(path, model).ok().zip(Expression::decode(form, model));
        let pairs = serde_json::from_slice::<Vec<(String, Json)>>(bytes).ok().filter(|pairs| !pairs.is_empty());
        let assignments = pairs.and_then(|pairs| pairs.iter().map(assignment).collect());
        Update::computed(
            assignments.ok_or_else(|| Error::bad_request("the computed assignments are malformed"))?,
            model,
        )
    }

    /// A document with the fields that the assignments read. Charges for evaluating them on it.
    pub(super) fn assignment_inputs<'a>(&self, document: &'a [u8], meter: Meter<'_>) -> Result<Cow<'a, [u8]>> {
        let Some(budget) = meter.0.filter(|_| !self.assignments.is_empty()) else { return Ok(Cow::Borrowed(document)) };

        let fields = || self.assignments.iter().map(|(_, value)| value.inputs()).collect();
        let inputs = narrowed(document, fields, self.semantics, budget)?;
        budget.charge(self.collation.scale(self.assignment_steps(Shape::of(&inputs))))?;
        Ok(inputs)
    }

    /// The values of the assignments, in their order.
    pub(super) fn computed_values<'a>(&'a self, document: &'a [u8]) -> Result<Vec<Cow<'a, [u8]>>> {
        let (mut values, mut bytes) = (Vec::with_capacity(self.assignments.len()), 0);
        for (_, expression) in &self.assignments {
            let value = expression.evaluate(document)?.unwrap_or(Cow::Borrowed(b"null"));
            let value = stored_form(value, expression.model())?;
            bytes += value.len();
            if bytes > MAX_VALUE_BYTES {
                return Err(Error::too_large(format!("the assigned values exceed {} MiB", MAX_VALUE_BYTES >> 20)));
            }
            values.push(value);
        }
        Ok(values)
    }
}

/// Converts a result of exact arithmetic to a BSON number. Every other value is in its stored form already.
fn stored_form(value: Cow<'_, [u8]>, model: ValueModel) -> Result<Cow<'_, [u8]>> {
    if model.is_json() || !matches!(value.first(), Some(b'-' | b'0'..=b'9')) {
        return Ok(value);
    }

    let Some(number) = Typed::parse(&value) else {
        let digits = String::from_utf8_lossy(&value);
        return Err(Error::bad_request(format!("{digits} is too large to store as an int64 or a double")));
    };
    Ok(Cow::Owned(number.to_json()))
}
