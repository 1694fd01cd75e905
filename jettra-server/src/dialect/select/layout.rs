//! Assigns the columns of a row. A bound expression refers to the places of its sources, which the planner reorders, and
//! to subqueries, whose results it appends.

use std::sync::Arc;

use super::conjuncts::{self, has_subquery};
use super::join_order::unreachable_source;
use super::planner::Planner;
use super::tree::{Block, Quantified, Query, Source, Subqueries, Subquery};
use crate::dialect::scalar::{Function, Scalar, SubqueryForm, Test};
use crate::document::expression::Expression;
use crate::document::path::Path;
use crate::error::{Error, Result};
use crate::query::logical::{Extension, Invocation, Operator, Plan};

/// The places in one plan at which a subquery runs for each row. An alias repeats its subqueries at each use.
const MAX_INVOCATIONS: usize = 1_024;

/// The content of a column.
#[derive(Clone, PartialEq)]
pub(super) enum Slot {
    Place(usize),
    Parameters,
    /// The result of this subquery.
    Value(Scalar),
    Unnamed,
}

/// The columns of a row.
#[derive(Clone)]
pub(super) struct Layout<'s> {
    pub slots: Vec<Slot>,
    /// The last columns, which no operator appends yet.
    pub pending: Vec<Extension<Plan>>,
    pub subqueries: &'s Subqueries,
    /// The conditions under which the current operand is evaluated.
    guards: Vec<Scalar>,
}

/// A plan under construction.
#[derive(Clone)]
pub(super) struct Stream<'s> {
    pub plan: Plan,
    pub layout: Layout<'s>,
}

impl<'s> Stream<'s> {
    pub fn new(plan: Plan, slot: Slot, subqueries: &'s Subqueries) -> Self {
        Stream { plan, layout: Layout::new(vec![slot], subqueries) }
    }

    /// Appends a stage, after those that compute the columns for its expressions.
    pub fn push(&mut self, label: &'static str, operator: Operator) {
        self.flush();
        self.plan.push(label, operator);
    }

    pub fn flush(&mut self) {
        for extension in self.layout.pending.drain(..) {
            self.plan.push("a subquery", Operator::Extend(Arc::new(extension)));
        }
    }

    /// Keeps the rows for which all conditions hold. Each subquery runs only for the rows that remain.
    pub fn filter(&mut self, label: &'static str, conditions: Vec<Scalar>, planner: &mut Planner<'_>) -> Result<()> {
        let (nested, plain): (Vec<_>, Vec<_>) = conditions.into_iter().partition(has_subquery);
        let plain = (!plain.is_empty()).then(|| conjuncts::all(plain));
        for condition in plain.into_iter().chain(nested) {
            let condition = self.layout.lower_condition(condition, planner)?;
            self.push(label, Operator::Where(Arc::new(condition)));
        }
        Ok(())
    }
}

impl<'s> Layout<'s> {
    pub fn new(slots: Vec<Slot>, subqueries: &'s Subqueries) -> Self {
        Layout { slots, pending: Vec::new(), subqueries, guards: Vec::new() }
    }

    pub fn lower(&mut self, mut scalar: Scalar, planner: &mut Planner<'_>) -> Result<Expression> {
        self.assign(&mut scalar, planner)?;
        Ok(scalar.lower(planner.model))
    }

    /// Like [`Layout::lower`] where false and unknown are alike, so that `IN` need not search for NULL.
    fn lower_condition(&mut self, mut condition: Scalar, planner: &mut Planner<'_>) -> Result<Expression> {
        let subqueries = self.subqueries;
        if let Scalar::Test(Test::Subquery(number, _), operands) = &mut condition
            && let subquery @ Subquery { quantified: Some(any), .. } = &subqueries.0[*number]
        {
            operands.iter_mut().try_for_each(|operand| self.assign(operand, planner))?;
            return Ok(self.has_row(subquery, any.condition.clone(), operands, planner)?.lower(planner.model));
        }
        self.lower(condition, planner)
    }

    /// Makes an expression refer to columns. Recursion is limited by its depth, which the binder checks.
    pub fn assign(&mut self, scalar: &mut Scalar, planner: &mut Planner<'_>) -> Result<()> {
        match scalar {
            Scalar::Field { place, .. } | Scalar::Whole(place) => {
                *place = self.column(&Slot::Place(*place)).ok_or_else(unreachable_source)?;
            }
            Scalar::Outer { number, .. } => {
                *scalar = Scalar::Field {
                    place: self.parameters(),
                    path: Path::parse(&parameter_name(*number), planner.model)?,
                };
            }
            Scalar::Test(Test::Subquery(number, form), operands) => {
                operands.iter_mut().try_for_each(|operand| self.assign(operand, planner))?;
                *scalar = self.subquery(*number, *form, operands, planner)?;
            }
            _ => self.assign_operands(scalar, planner)?,
        }
        Ok(())
    }

    fn assign_operands(&mut self, scalar: &mut Scalar, planner: &mut Planner<'_>) -> Result<()> {
        // A simple `CASE` evaluates its last operand first.
        let count = scalar.operands().len();
        let first = if matches!(scalar, Scalar::Call(Function::Switch, _)) { count - 1 } else { 0 };

        for position in (first..count).chain(0..first) {
            let depth = self.guards.len();
            if has_subquery(&scalar.operands()[position]) {
                self.guards.extend(guard(scalar, position));
            }
            self.assign(&mut scalar.operands_mut()[position], planner)?;
            self.guards.truncate(depth);
        }
        Ok(())
    }

    fn column(&self, slot: &Slot) -> Option<usize> {
        self.slots.iter().position(|known| known == slot)
    }

    pub fn append(&mut self, slot: Slot, extension: Extension<Plan>) -> usize {
        self.pending.push(extension);
        self.slots.push(slot);
        self.slots.len() - 1
    }

    /// The column with the values of the enclosing rows.
    pub fn parameters(&mut self) -> usize {
        self.column(&Slot::Parameters).unwrap_or_else(|| self.append(Slot::Parameters, Extension::Parameters))
    }

    fn subquery(
        &mut self,
        number: usize,
        form: SubqueryForm,
        operands: &[Scalar],
        planner: &mut Planner<'_>,
    ) -> Result<Scalar> {
        let subquery = &self.subqueries.0[number];
        if let Some(any) = &subquery.quantified {
            return self.quantified(subquery, any, operands, planner);
        }

        let slot = Slot::Value(Scalar::Test(Test::Subquery(number, form), operands.to_vec()));
        if let Some(column) = self.column(&slot) {
            return Ok(Scalar::Whole(column));
        }

        let plan = planner.table(&subquery.table, &[])?;
        let invocation = planner.invocation(plan, &subquery.table.parameters, operands)?;
        let extension = self.guarded(invocation, form == SubqueryForm::Exists, planner)?;
        Ok(Scalar::Whole(self.append(if self.guards.is_empty() { slot } else { Slot::Unnamed }, extension)))
    }

    /// `IN` or `ANY` is true if a row matches, and otherwise unknown if a comparison is. That takes a NULL on one side,
    /// and a separate search for each side keeps the common case from comparing every pair.
    fn quantified(
        &mut self,
        subquery: &Subquery,
        any: &Quantified,
        operands: &[Scalar],
        planner: &mut Planner<'_>,
    ) -> Result<Scalar> {
        let is_unknown = Scalar::Test(Test::Is(None), vec![any.condition.clone()]);
        let has_null = |values: &[Scalar]| {
            Scalar::Test(Test::Or, values.iter().map(|value| Scalar::Test(Test::IsNull, vec![value.clone()])).collect())
        };
        let matches = self.has_row(subquery, any.condition.clone(), operands, planner)?;

        let depth = self.guards.len();
        self.guards.push(Scalar::Test(Test::Not, vec![matches.clone()]));
        let null_column = conjuncts::all(vec![has_null(&any.columns), is_unknown.clone()]);
        let by_column = self.has_row(subquery, null_column, operands, planner)?;
        self.guards.push(has_null(&operands[..any.operands.len()]));
        let by_operand = self.has_row(subquery, is_unknown, operands, planner)?;
        self.guards.truncate(depth);

        let is_undecided = Scalar::Test(Test::Or, vec![by_column, by_operand]);
        Ok(Scalar::Call(Function::Case, vec![is_undecided, Scalar::Literal(None), matches]))
    }

    /// `EXISTS (SELECT FROM subquery WHERE condition)`, which is a hash join if the condition has an equality.
    fn has_row(
        &mut self,
        subquery: &Subquery,
        condition: Scalar,
        operands: &[Scalar],
        planner: &mut Planner<'_>,
    ) -> Result<Scalar> {
        let table = &subquery.table;
        let inherited = table.parameters.iter().map(|number| Scalar::Outer { number: *number });
        let source = Source::Derived(table.clone(), inherited.collect());
        let block =
            Block { condition: Some(condition), is_correlated: true, ..Block::new(vec![source], planner.model) };
        let plan = planner.query(Query::Block(Box::new(block)))?;

        let compared = subquery.quantified.iter().flat_map(|any| &any.operands);
        let parameters: Vec<usize> = compared.chain(&table.parameters).copied().collect();
        let extension = self.guarded(planner.invocation(plan, &parameters, operands)?, true, planner)?;
        Ok(Scalar::Whole(self.append(Slot::Unnamed, extension)))
    }

    fn guarded(&self, invocation: Invocation<Plan>, is_exists: bool, planner: &Planner<'_>) -> Result<Extension<Plan>> {
        planner.base.budget.take(self.guards.iter().map(Scalar::size).sum(), "the plan of a subquery")?;
        // Each guard may rely on the earlier ones, and `AND` stops only at false.
        let guards = self.guards.iter().map(|guard| Scalar::Test(Test::Is(Some(true)), vec![guard.clone()]));
        let guard = (!self.guards.is_empty()).then(|| Box::new(conjuncts::all(guards.collect()).lower(planner.model)));
        Ok(Extension::Subquery { invocation, is_exists, guard })
    }
}

impl Planner<'_> {
    /// `arguments` refer to columns already.
    pub fn invocation(&mut self, plan: Plan, parameters: &[usize], arguments: &[Scalar]) -> Result<Invocation<Plan>> {
        debug_assert_eq!(parameters.len(), arguments.len());
        self.invocations += 1;
        if self.invocations > MAX_INVOCATIONS {
            return Err(Error::bad_request(format!(
                "the statement uses correlated subqueries in more than {MAX_INVOCATIONS} places"
            )));
        }

        let arguments =
            parameters.iter().zip(arguments).map(|(number, value)| (parameter_name(*number), value.lower(self.model)));
        Ok(Invocation { plan: Arc::new(plan), arguments: arguments.collect() })
    }
}

fn parameter_name(number: usize) -> String {
    format!("p{number}")
}

/// The condition under which `parent` evaluates an operand, in terms of the operands that it evaluates before.
fn guard(parent: &Scalar, position: usize) -> Option<Scalar> {
    let earlier = parent.operands()[..position].iter().cloned();
    let truth = |value: bool| Scalar::literal(value.to_string().into_bytes());

    match parent {
        _ if position == 0 => None,
        Scalar::Test(test @ (Test::And | Test::Or), _) => {
            let so_far = Scalar::Test(test.clone(), earlier.collect());
            Some(Scalar::Test(Test::Not, vec![Scalar::Test(Test::Is(Some(*test == Test::Or)), vec![so_far])]))
        }
        Scalar::Call(Function::Named(function), _) if matches!(function.name, "COALESCE" | "IFNULL") => {
            Some(conjuncts::all(earlier.map(|value| Scalar::Test(Test::IsNull, vec![value])).collect()))
        }
        Scalar::Call(Function::Switch, operands) if position == operands.len() - 1 => None,
        // The same `CASE` up to this operand, with results that say whether it is reached.
        Scalar::Call(function @ (Function::Case | Function::Switch), operands) => {
            let branches = earlier.enumerate().step_by(2).flat_map(|(n, when)| [when, truth(n + 1 == position)]);
            let subject = operands.last().filter(|_| *function == Function::Switch).cloned();
            Some(Scalar::Call(
                function.clone(),
                branches.chain([truth(position.is_multiple_of(2))]).chain(subject).collect(),
            ))
        }
        _ => None,
    }
}
