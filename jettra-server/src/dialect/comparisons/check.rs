//! The comparisons of one statement, and the warnings of its latest attempt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;

use super::assignment::Assignment;
use super::collect::Collector;
use super::comparison::{Comparison, Source};
use super::decision::{Leaf, leaves};
use super::statement::{Statement, Target};
use super::survey::Survey;
use super::tally::Tally;
use crate::dialect::diagnostics::{Confirmations, Evidence, Probe, References, Warning};
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Select, Subqueries};
use crate::document::{CollectionName, ValueModel};

/// A handle that the statement and the caller who reports its warnings share. By default it checks nothing.
#[derive(Debug, Clone, Default)]
pub struct TypeCheck(Option<Arc<Statement>>);

impl TypeCheck {
    /// The check of an `UPDATE` or a `DELETE` whose `WHERE` is `test`.
    pub(in crate::dialect) fn of_write(
        collection: &CollectionName,
        test: &Scalar,
        subqueries: &Subqueries,
        assignments: &[Assignment],
        confirmations: &Confirmations,
        is_enforced: bool,
        model: ValueModel,
    ) -> TypeCheck {
        // A write by id that changes nothing needs no reason, and so need not read its document on this node.
        let is_by_id = leaves(test).iter().any(Leaf::requires_one_id);
        let is_checked = |leaf: &Leaf<'_>| !(is_by_id && leaf.rejects_mismatch(model));
        let comparisons = Collector::of_write(collection, test, subqueries, assignments, is_checked, model);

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
