//! Updates that `apply` evaluates against a step budget.

use super::cost::Meter;
use super::{Form, Update, UpdateTime};
use crate::document::Filter;
use crate::document::budget::combining_marks::charge_combining_marks;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::json::MAX_DEPTH;
use crate::document::value::compose;
use crate::error::Result;
use crate::replay;

/// Operators add the levels of an operand, those of a path (at most 32), and a few for an array and a BSON type. If the
/// document and the operands have this many together, the result needs no check.
const SAFE_DEPTH: u64 = MAX_DEPTH as u64 - 40;

impl Update {
    /// Like [`Update::apply_matched`] inside `apply`.
    ///
    /// # Errors
    /// Also `too_large` if the budget is exceeded.
    pub fn apply_within(
        &self,
        document: &[u8],
        filter: &Filter,
        time: UpdateTime,
        budget: &StepBudget,
    ) -> Result<Vec<u8>> {
        self.apply_measured(document, None, filter, time, budget)
    }

    /// Like [`Update::apply_within`], for a caller that may know the shape of the document.
    pub(crate) fn apply_measured(
        &self,
        document: &[u8],
        shape: Option<Shape>,
        filter: &Filter,
        time: UpdateTime,
        budget: &StepBudget,
    ) -> Result<Vec<u8>> {
        if !self.collation.is_simple() {
            charge_combining_marks(document, budget)?;
        }

        if let Form::Pipeline(pipeline) = &self.form {
            let new = pipeline.run(document, Some(budget))?;
            budget.charge(self.steps(Shape::of(&new)))?;
            return self.replaced(document, &new);
        }

        if !self.is_replacement() && self.semantics.has(replay::UPDATE_WORK) {
            let new = self.changed(document, filter, time, false, Meter(Some(budget)))?;
            // The stored document is within the limit, so only an operand or a moved value can exceed it.
            if self.operand_depth.is_none_or(|depth| depth > SAFE_DEPTH) {
                compose::check_depth(&new)?;
            }
            return Ok(new);
        }

        let shape = shape.unwrap_or_else(|| Shape::of(document));
        let steps = self.steps(shape);
        budget.charge(if self.compares_values() { self.collation.scale(steps) } else { steps })?;

        if self.operand_depth.is_some_and(|depth| shape.depth + depth <= SAFE_DEPTH) {
            let new = self.changed(document, filter, time, false, Meter::OFF)?;
            debug_assert!(compose::check_depth(&new).is_ok());
            return Ok(new);
        }
        self.apply_matched(document, filter, time)
    }

    /// Like [`Update::upserted`] inside `apply`. Only a pipeline is charged beyond its parsing.
    ///
    /// # Errors
    /// Also `too_large` if the budget is exceeded.
    pub fn upserted_within(&self, filter: &Filter, time: UpdateTime, budget: &StepBudget) -> Result<Vec<u8>> {
        if self.is_pipeline() {
            self.apply_within(&self.seed(filter, time)?, filter, time, budget)
        } else {
            self.upserted(filter, time)
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::ValueModel;

    proptest! {
        #[test]
        fn an_append_is_an_insertion_at_the_end(old in r#"1|\[\]|\[1(,"x")?\]"#, added in r"(2(,\[3\])?)?") {
            let document = format!(r#"{{"a":{old},"b":0}}"#);
            let [appended, inserted] = ["", r#","$position":9"#].map(|position| {
                let text = format!(r#"{{"$push":{{"a":{{"$each":[{added}]{position}}}}}}}"#);
                Update::parse(text.as_bytes(), ValueModel::Bson).unwrap().apply(document.as_bytes(), 0).ok()
            });
            prop_assert_eq!(appended, inserted);
        }

        #[test]
        fn a_push_inserts_and_then_slices(length in 0..5_i64, added in 0..3_i64, position in -6..6_i64, slice in -8..8_i64) {
            let mut expected: Vec<i64> = (0..length).collect();
            let each: Vec<i64> = (10..10 + added).collect();
            let document = serde_json::json!({ "a": expected }).to_string();
            let update = serde_json::json!({ "$push": { "a": { "$each": each, "$position": position, "$slice": slice } } });

            let at = if position < 0 { (length + position).max(0) } else { position.min(length) } as usize;
            expected.splice(at..at, each);
            let count = expected.len().min(slice.unsigned_abs() as usize);
            let kept = if slice < 0 { &expected[expected.len() - count..] } else { &expected[..count] };

            let new = Update::parse(update.to_string().as_bytes(), ValueModel::Json).unwrap().apply(document.as_bytes(), 0);
            prop_assert_eq!(new.unwrap(), serde_json::json!({ "a": kept }).to_string().into_bytes());
        }

        #[test]
        fn the_depth_limit_is_that_of_an_unmetered_update(stored in 1..99_usize, operand in 1..98_usize, names in 1..33_usize) {
            let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
            let document = format!(r#"{{"a":{}}}"#, nested(stored));
            let path = vec!["b"; names].join(".");
            let push = format!(r#"{{"$push":{{"{path}":{}}}}}"#, nested(operand));
            let rename = format!(r#"{{"$rename":{{"a":"{path}"}}}}"#);

            for text in [push, rename] {
                let update = Update::parse(text.as_bytes(), ValueModel::Bson).unwrap();
                let all = Filter::all(ValueModel::Bson);
                for level in [replay::UPDATE_WORK.before(), replay::UPDATE_WORK.level] {
                    let budget = StepBudget::new(u64::MAX);
                    let at_level = update.clone().at_level(level);
                    let metered = at_level.apply_within(document.as_bytes(), &all, UpdateTime::of_ms(0), &budget);
                    prop_assert_eq!(metered.ok(), update.apply(document.as_bytes(), 0).ok());
                }
            }
        }
    }
}
