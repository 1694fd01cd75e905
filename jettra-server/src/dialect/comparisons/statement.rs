//! What the attempts of one statement share: its comparisons, its target and the latest warnings.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;

use super::comparison::{Comparison, Demand, Source};
use super::kinds::Kinds;
use super::time_text::has_time_order;
use crate::dialect::diagnostics::{Evidence, Probe, Warning};
use crate::dialect::scalar::Scalar;
use crate::document::ValueModel;
use crate::document::value::Kind;

#[derive(Debug)]
pub(super) struct Statement {
    /// Each with whether a sample has shown that it needs no search.
    pub comparisons: Vec<(Comparison, AtomicBool)>,
    pub target: Option<Target>,
    pub model: ValueModel,
    /// Whether a warning is an error.
    pub is_enforced: bool,
    pub warnings: Mutex<Vec<Warning>>,
}

/// The collection of an `UPDATE` or a `DELETE`.
#[derive(Debug)]
pub(super) struct Target {
    pub source: Source,
    pub condition: Scalar,
}

impl Statement {
    pub fn is_settled_by(&self, comparison: &Comparison, evidence: &BTreeMap<Probe, Evidence>) -> bool {
        let sampled = comparison.operands.each_ref().map(|operand| evidence.get(&operand.probe()?));
        // A query does not read the same sample again for a field that it lacks.
        if self.target.is_none() && !self.is_enforced && sampled.iter().flatten().any(|evidence| !evidence.is_found) {
            return comparison.operands.iter().all(|operand| operand.field().is_some());
        }

        let kinds = |side: usize| match comparison.operands[side].constant(self.model) {
            Some(constant) => Some(Kinds::of(constant, comparison.reading(side))),
            None => Some(Kinds::stored(sampled[side]?.first_type?)),
        };
        // The forms of times can be compared only in the documents.
        let has_times = sampled.iter().flatten().any(|evidence| evidence.is_first_a_time)
            || (kinds(0) == Some(Kinds::stored(Kind::String))
                && comparison.operands[1].constant(self.model).is_some_and(has_time_order));

        match comparison.demand {
            Demand::Path => sampled[0].is_some_and(|evidence| evidence.is_found),
            Demand::Assignment => kinds(0) == Some(Kinds::stored(Kind::String)),
            Demand::Relation(_) if has_times => false,
            _ => kinds(0).zip(kinds(1)).is_some_and(|(one, other)| one.is_comparable(other)),
        }
    }
}
