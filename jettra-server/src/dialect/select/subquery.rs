//! Uncorrelated subqueries. Each runs once, before its statement, and its result takes its place, so that an index can
//! serve the condition around it. The subqueries that remain run for each row.

use std::collections::btree_map::{BTreeMap, Entry};

use bytes::Bytes;
use jettra_client::wire::ErrorCode;

use super::conjuncts::has_subquery;
use super::planner::Planner;
use super::tree::{Block, Column, Membership, Output, Query, Source, Subqueries, Subquery};
use crate::dialect::scalar::{Constants, Conversion, Scalar, SubqueryForm, Test};
use crate::document::expression::sql::compare::typed_text;
use crate::document::parsing::numeric_id;
use crate::document::path::Path;
use crate::document::{CollectionName, ValueModel};
use crate::error::Result;
use crate::query::exec::{self, Executor};
use crate::query::logical::Plan;
use crate::query::memory::Consumer;
use crate::query::source::Items;

/// Memory for one value in addition to its text.
const VALUE_BYTES: usize = 32;
/// Each value is in the condition, in the filter derived from it, and in the plan.
const COPIES: usize = 3;
const CONSUMER: &str = "the result of a subquery";

enum Outcome {
    Value(Bytes),
    List(Constants),
    /// The subquery stays in the plan.
    Deferred,
}

/// Replaces the subqueries of one `SELECT` or write.
pub(super) struct Resolver<'s> {
    subqueries: &'s Subqueries,
    outcomes: BTreeMap<usize, Outcome>,
}

impl Subqueries {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all subqueries from the condition of a write to `collection`.
    pub fn resolve(
        &self,
        condition: &mut Scalar,
        collection: &CollectionName,
        executor: &Executor,
        model: ValueModel,
    ) -> Result<()> {
        let mut planner = Planner::new(executor, model);
        planner.executor = executor.with_collation(executor.default_collation(collection.as_str()));
        Resolver::new(self).substitute(condition, &mut planner)?;
        if !has_subquery(condition) {
            return Ok(());
        }

        // A write evaluates its condition without a plan, so a query selects the ids for it.
        let id = Scalar::Field { place: 0, path: Path::parse("_id", model)? };
        let plan = planner.query(Query::Block(Box::new(Block {
            condition: Some(condition.clone()),
            output: Output::Columns(vec![Column::Named("_id".to_owned(), id.clone())]),
            subqueries: self.clone(),
            ..Block::new(vec![Source::Stored(collection.clone())], model)
        })))?;
        let unconverted = Membership { conversion: None, has_numbers: false };
        let ids = list(exec::run(plan, executor)?, unconverted, executor, model)?;
        executor.budget.take(COPIES * list_bytes(&ids), CONSUMER)?;
        *condition = Scalar::Test(Test::In(ids), vec![id]);
        Ok(())
    }
}

impl<'s> Resolver<'s> {
    pub fn new(subqueries: &'s Subqueries) -> Self {
        Resolver { subqueries, outcomes: BTreeMap::new() }
    }

    /// Returns whether the expression has changed. Recursion is limited by its depth, which the binder checks.
    pub fn substitute(&mut self, scalar: &mut Scalar, planner: &mut Planner<'_>) -> Result<bool> {
        let mut has_changed = false;
        for operand in scalar.operands_mut() {
            has_changed |= self.substitute(operand, planner)?;
        }

        let Scalar::Test(Test::Subquery(number, form), operands) = scalar else {
            // Folding knows no collation. An error is left to the rows that reach it.
            if has_changed
                && matches!(scalar, Scalar::Call(function, _) if function.is_numeric() || planner.is_uncollated())
                && scalar.operands().iter().all(|operand| matches!(operand, Scalar::Literal(_)))
                && !scalar.can_expand()
                && let Ok(constant) = scalar.clone().folded(planner.model, None)
            {
                *scalar = constant;
            }
            return Ok(has_changed);
        };

        let outcome = match self.outcomes.entry(*number) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(entry) => entry.insert(planner.evaluate(&self.subqueries.0[*number], *form)?),
        };
        *scalar = match outcome {
            Outcome::Deferred => return Ok(has_changed),
            Outcome::Value(json) => {
                planner.base.budget.take(COPIES * json.len(), CONSUMER)?;
                Scalar::literal(json.to_vec())
            }
            Outcome::List(list) => {
                planner.base.budget.take(COPIES * list_bytes(list), CONSUMER)?;
                membership(operands.remove(0), list)
            }
        };
        Ok(true)
    }
}

impl Planner<'_> {
    fn is_uncollated(&self) -> bool {
        self.executor.collation().is_simple()
    }

    fn evaluate(&mut self, subquery: &Subquery, form: SubqueryForm) -> Result<Outcome> {
        if !subquery.table.parameters.is_empty()
            || subquery.quantified.as_ref().is_some_and(|any| any.membership.is_none())
        {
            return Ok(Outcome::Deferred);
        }

        let plan = self.statement(&subquery.table.query)?;
        let before = self.base.budget.documents_examined();
        let outcome = self.run(plan.clone(), subquery, form);
        self.finished.push((plan.clone(), self.base.budget.documents_examined() - before));

        // A hash join can spill a list that is too large, and an invalid value matters only if a row needs it.
        let deferred_code = if form == SubqueryForm::Any { ErrorCode::TooLarge } else { ErrorCode::BadRequest };
        match outcome {
            Err(error) if error.code() == deferred_code => {
                self.remember(&subquery.table, plan);
                Ok(Outcome::Deferred)
            }
            outcome => outcome,
        }
    }

    fn run(&self, plan: Plan, subquery: &Subquery, form: SubqueryForm) -> Result<Outcome> {
        let mut rows = exec::run(plan, self.base)?;
        Ok(match subquery.quantified.as_ref().and_then(|any| any.membership) {
            Some(membership) => Outcome::List(list(rows, membership, self.base, self.model)?),
            None if form == SubqueryForm::Exists => {
                Outcome::Value(rows.next().transpose()?.is_some().to_string().into())
            }
            None => Outcome::Value(exec::only_value(rows, self.model)?),
        })
    }
}

/// The values of the first column, in each form in which the operand of the `IN` may have them.
fn list(rows: Items<Bytes>, membership: Membership, executor: &Executor, model: ValueModel) -> Result<Constants> {
    let mut memory = executor.budget.reservation(Consumer::Named(CONSUMER));
    let mut values = Vec::new();
    for row in rows {
        let row = row?;
        let found = model.value(&row).members().next().map(|(_, value)| value).filter(|value| !value.is_null());
        let converted = match membership.conversion {
            Some(conversion) => found.and_then(|value| conversion.apply(value)),
            None => found.map(|value| value.bytes().into()),
        };

        let value = converted.as_deref().map(|json| model.value(json));
        let number = value.filter(|_| membership.has_numbers).and_then(numeric_id::number);
        let typed = value.filter(|_| membership.conversion == Some(Conversion::Computed)).and_then(typed_text);
        let other_forms = [number.map(|number| number.bytes()), typed.as_deref()].into_iter().filter(Option::is_some);
        for form in std::iter::once(converted.as_deref()).chain(other_forms) {
            memory.grow(form.map_or(0, <[u8]>::len) + VALUE_BYTES)?;
            values.push(form.map(Box::from));
        }
    }

    // Fail now if its copies would not fit, while the caller can still do without the list.
    let list = Constants::new(values, model);
    memory.grow(COPIES * list_bytes(&list))?;
    Ok(list)
}

fn list_bytes(list: &Constants) -> usize {
    list.values.iter().map(|value| value.len() + VALUE_BYTES).sum()
}

fn membership(operand: Scalar, list: &Constants) -> Scalar {
    // Nothing is in an empty result, not even NULL.
    if list.values.is_empty() && !list.has_null {
        return Scalar::literal(b"false".to_vec());
    }
    Scalar::Test(Test::In(list.clone()), vec![operand])
}
