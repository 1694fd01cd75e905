//! Validates one document against a rule, within the work budget.

use jettra_client::wire::ErrorCode;

use super::{Rule, Test, key_set};
use crate::document::ValueModel;
use crate::document::budget::rule_budget::RuleBudget;
use crate::document::budget::steps::{Shape, StepBudget, VALUE_STEPS, charge_path};
use crate::document::filter::{ParseContext, quoted, regex};
use crate::document::names::quote_truncated;
use crate::document::number::Number;
use crate::document::validation::schema::Schema;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};
use crate::replay;

/// The cost per byte of a document for a simple rule.
pub const SIMPLE: u64 = 64;
/// The cost per byte for a regular expression is its compiled size, up to this cap. Most patterns are far cheaper than
/// their worst case.
const MAX_REGEX_BYTE_COST: u64 = 128 << 10;
/// The cost per byte for each test of a schema.
const SCHEMA_TEST_BYTE_COST: u64 = 256;

impl Rule {
    /// Charges for reading the values that the rule is about.
    fn charge(&self, document: &[u8], shape: Shape, budget: &StepBudget) -> Result<()> {
        let per_value = match &self.test {
            Test::Schema(..) | Test::Unique => return Ok(()),
            Test::NotNull | Test::NotEmpty => return budget.charge(2 * shape.walk(&self.path)),
            Test::Within(min, max) => VALUE_STEPS + min.iter().chain(max).map(|bound| bound.len() as u64).sum::<u64>(),
            _ => VALUE_STEPS,
        };
        charge_path(budget, &self.path, (ValueModel::Json.value(document), shape), per_value)
    }

    /// Validates a document, which is checked, compact JSON. Uniqueness and references need other documents and are skipped.
    ///
    /// # Errors
    /// `validation_failed` with the message of JettraDBVM; `too_large` if the check exceeds `work`.
    pub fn check(&self, document: &[u8], work: &mut RuleBudget) -> Result<()> {
        self.check_measured(document, Shape::of(document), work)
    }

    /// [`Rule::check`] for a document whose shape is known.
    pub fn check_measured(&self, document: &[u8], shape: Shape, work: &mut RuleBudget) -> Result<()> {
        work.take(document.len(), SIMPLE)?;
        self.charge(document, shape, &work.steps)?;
        let wrong = |what: String| {
            let message = format!("Validation Error: Field '{}' {what}", self.field);
            Err(Error::new(ErrorCode::ValidationFailed, message).with("field", self.field.clone()))
        };
        let values =
            || self.path.values(ValueModel::Json.value(document)).into_iter().filter(|value| *value != b"null");
        let numbers = || values().filter(|value| value.kind() == Kind::Number);
        match &self.test {
            Test::NotNull => {
                let found = self.path.values(ValueModel::Json.value(document));
                // If the path leads through an array, every element must have the field.
                let lacks_one =
                    work.has(replay::RULES_HOLD) && self.path.is_missing_somewhere(ValueModel::Json.value(document));
                if lacks_one || found.is_empty() || found.iter().any(|value| *value == b"null") {
                    return wrong("cannot be null".to_owned());
                }
            }
            Test::NotEmpty => {
                for value in values() {
                    match value.kind() {
                        Kind::String if value.text().is_empty() => return wrong("cannot be empty".to_owned()),
                        Kind::Array if value.elements().next().is_none() => {
                            return wrong("cannot be empty list".to_owned());
                        }
                        Kind::Object if value.members().next().is_none() => {
                            return wrong("cannot be empty map".to_owned());
                        }
                        _ => {}
                    }
                }
            }
            Test::NotNegative => {
                if numbers().any(|number| Number::of(&number).is_negative()) {
                    return wrong("cannot be negative".to_owned());
                }
            }
            Test::Within(min, max) => {
                let digits: usize = min.iter().chain(max).map(|bound| bound.len()).sum();
                work.charge_fan_out(document.len(), digits as u64 * SIMPLE)?;
                let is_outside = |number: Value<'_>| {
                    min.as_ref().is_some_and(|min| number.compare(ValueModel::Json.value(min.as_bytes())).is_lt())
                        || max
                            .as_ref()
                            .is_some_and(|max| number.compare(ValueModel::Json.value(max.as_bytes())).is_gt())
                };
                if numbers().any(is_outside) {
                    return wrong(match (min, max) {
                        (Some(min), Some(max)) => format!("must be between {min} and {max}"),
                        (Some(min), None) => format!("must be >= {min}"),
                        (None, max) => format!("must be <= {}", max.as_deref().unwrap_or_default()),
                    });
                }
            }
            Test::Matches { text, options, cost, pattern } => {
                for value in values() {
                    work.steps.charge(cost.steps(value.len()))?;
                    let pattern = pattern.get(&work.steps, || regex(text, options, &ParseContext::of_rules()))?;
                    work.take(value.len(), (pattern.bytes as u64).min(MAX_REGEX_BYTE_COST))?;
                    if value.kind() != Kind::String || !pattern.finds(&value.text())? {
                        return wrong(format!("must be a text that fits {}", quote_truncated(&pattern.text)));
                    }
                }
            }
            Test::OneOf(list, sorted) => {
                let sorted = sorted.get(&work.steps, || Ok(key_set(list)))?;
                if let Some(other) = values().find(|value| !sorted.contains(&value.order_key())) {
                    return wrong(format!("must be one of {} and is {}", quoted(list), quoted(other)));
                }
            }
            Test::Schema(json, schema) => {
                let schema = schema.get(&work.steps, || {
                    let schema = Schema::parse(json, &ParseContext::of_rules(), false, |_| Ok(()))?;
                    schema.compile().map(|()| schema)
                })?;
                work.take(document.len(), schema.tests.saturating_mul(SCHEMA_TEST_BYTE_COST))?;
                // The cap is lower than for a regex rule: patterns scan only part of a document, and the largest must pass.
                work.charge_fan_out(document.len(), schema.pattern_bytes.min(MAX_REGEX_BYTE_COST / 4))?;
                return schema.check(document, shape, work);
            }
            Test::Exists(..) | Test::Unique => {}
        }
        Ok(())
    }
}
