//! The comparisons of one statement, and the warnings of its latest attempt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;

use super::assignment::Assignment;
use super::collect::Collector;
use super::comparison::{Comparison, Demand, Source};
use super::decision::{Leaf, leaves};
use super::kinds::Kinds;
use super::survey::Survey;
use super::tally::Tally;
use crate::dialect::diagnostics::{Confirmations, Evidence, Probe, References, Warning};
use crate::dialect::operation::Condition;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::Select;
use crate::document::value::Kind;
use crate::document::{CollectionName, ValueModel};

/// A handle that the statement and the caller who reports its warnings share. By default it checks nothing.
#[derive(Debug, Clone, Default)]
pub struct TypeCheck(Option<Arc<Statement>>);

#[derive(Debug)]
pub(super) struct Statement {
    /// Each with whether a sample has shown that it needs no search.
    comparisons: Vec<(Comparison, AtomicBool)>,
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

impl TypeCheck {
    pub(in crate::dialect) fn of_write(
        collection: &CollectionName,
        condition: &Condition,
        assignments: &[Assignment],
        confirmations: &Confirmations,
        is_enforced: bool,
    ) -> TypeCheck {
        let Some(test) = condition.sql() else { return TypeCheck::default() };
        let model = condition.filter().model();

        // A write by id that changes nothing needs no reason, and so need not read its document on this node.
        let is_by_id = leaves(test).iter().any(Leaf::requires_one_id);
        let is_checked = |leaf: &Leaf<'_>| !(is_by_id && leaf.rejects_mismatch(model));
        let comparisons = Collector::of_write(collection, test, &condition.subqueries, assignments, is_checked, model);

        let target =
            || Some(Target { source: Source { number: 0, collection: collection.clone() }, condition: test.clone() });
        TypeCheck::new(comparisons, target, confirmations, is_enforced, model)
    }

    /// The check of the query of an `INSERT`.
    pub(in crate::dialect) fn of_insert(select: &Select, confirmations: &Confirmations, is_enforced: bool) -> Self {
        let comparisons = Collector::of_query(&select.query, BTreeSet::new(), select.model);
        TypeCheck::new(comparisons, || None, confirmations, is_enforced, select.model)
    }

    /// A query changes nothing, so only the fields that join its sources are checked.
    pub(in crate::dialect) fn of_query(select: &Select, references: &References) -> TypeCheck {
        if !select.is_composite() {
            return TypeCheck::default();
        }

        let guessed = references.guesses.iter().map(|guess| guess.path.text().to_owned()).collect();
        let mut comparisons = Collector::of_query(&select.query, guessed, select.model);
        comparisons.retain(|one| !one.reads_one_row() && one.operands.iter().all(|operand| operand.field().is_some()));
        TypeCheck::new(comparisons, || None, &references.confirmations, false, select.model)
    }

    fn new(
        mut comparisons: Vec<Comparison>,
        target: impl FnOnce() -> Option<Target>,
        confirmations: &Confirmations,
        is_enforced: bool,
        model: ValueModel,
    ) -> TypeCheck {
        if !confirmations.is_empty() {
            comparisons.retain(|comparison| !confirmations.has(&comparison.subject(model)));
        }
        if comparisons.is_empty() {
            return TypeCheck::default();
        }

        let comparisons = comparisons.into_iter().map(|comparison| (comparison, AtomicBool::new(false))).collect();
        let statement = Statement { comparisons, target: target(), model, is_enforced, warnings: Mutex::default() };
        TypeCheck(Some(Arc::new(statement)))
    }

    fn open(&self) -> impl Iterator<Item = &Comparison> {
        let all = self.0.iter().flat_map(|statement| &statement.comparisons);
        all.filter(|(_, is_settled)| !is_settled.load(Relaxed)).map(|(comparison, _)| comparison)
    }

    /// Whether it needs no documents.
    pub fn is_settled(&self) -> bool {
        self.open().next().is_none()
    }

    /// The probes whose evidence may settle comparisons.
    pub fn probes(&self) -> impl Iterator<Item = Probe> {
        self.open().flat_map(|comparison| &comparison.operands).filter_map(|operand| operand.probe())
    }

    /// Settles the comparisons for which the samples of the name checks have comparable values.
    pub fn accept(&self, evidence: &BTreeMap<Probe, Evidence>) {
        let Some(statement) = &self.0 else { return };
        for (comparison, is_settled) in &statement.comparisons {
            if statement.is_settled_by(comparison, evidence) {
                is_settled.store(true, Relaxed);
            }
        }
    }

    /// Begins an attempt.
    pub fn survey(&self) -> Survey<'_> {
        let statement = self.0.as_deref();
        let tallies =
            statement.into_iter().flat_map(|statement| self.open().map(|one| Tally::new(one, statement.model)));
        Survey::new(statement, tallies.collect())
    }

    pub fn take_warnings(&self) -> Vec<Warning> {
        self.0.as_ref().map(|statement| std::mem::take(&mut *statement.warnings.lock())).unwrap_or_default()
    }
}

impl Statement {
    fn is_settled_by(&self, comparison: &Comparison, evidence: &BTreeMap<Probe, Evidence>) -> bool {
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
                && comparison.operands[1].constant(self.model).is_some_and(super::has_time_order));

        match comparison.demand {
            Demand::Path => sampled[0].is_some_and(|evidence| evidence.is_found),
            Demand::Assignment => kinds(0) == Some(Kinds::stored(Kind::String)),
            Demand::Relation(_) if has_times => false,
            _ => kinds(0).zip(kinds(1)).is_some_and(|(one, other)| one.is_comparable(other)),
        }
    }
}
