//! Calls of aggregates, over a group or a window.

use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, FunctionArgumentClause, OrderByExpr};

use super::tables::{CallArguments, Form};
use super::walker::Walker;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::Summary;
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::term::{AggregateCall, AggregateForm, Kind, Term};
use crate::document::expression::sql::Listing;
use crate::document::number::percentile::{self, Percentile};
use crate::document::parsing::table::Entry;
use crate::error::Result;

/// The result of `GROUPING` has a bit for each key, and is a 32-bit integer.
const MAX_GROUPING_KEYS: usize = 31;

impl Walker<'_, '_> {
    pub(super) fn group_aggregate(&mut self, function: &Entry<Form>, call: CallArguments<'_>) -> Result<Term> {
        self.check_aggregate_allowed(function.name)?;
        let (call, operands) = self.in_clause(Clause::Aggregate, |walker| walker.aggregate(function, call))?;
        Ok(self.operation(Kind::Aggregate(call), operands))
    }

    pub(super) fn grouping(&mut self, keys: &[&Expr]) -> Result<Term> {
        self.check_aggregate_allowed("GROUPING")?;
        if !(1..=MAX_GROUPING_KEYS).contains(&keys.len()) {
            return Err(self.input.error(format!("GROUPING takes 1 to {MAX_GROUPING_KEYS} keys of GROUP BY")));
        }

        let keys = self.expressions(keys.iter().copied())?;
        Ok(self.operation(Kind::Grouping, keys))
    }

    fn check_aggregate_allowed(&self, name: &str) -> Result<()> {
        Err(self.input.error(match self.clause {
            clause if clause.takes_aggregates() => return Ok(()),
            Clause::Where | Clause::On => {
                format!("{name} is not allowed in WHERE or ON, which apply before grouping; use HAVING")
            }
            Clause::Aggregate => format!("{name} cannot be nested in an aggregate"),
            _ => format!("{name} is not allowed here: there are no groups"),
        }))
    }

    /// A call and its operands.
    pub(super) fn aggregate(
        &mut self,
        function: &Entry<Form>,
        call: CallArguments<'_>,
    ) -> Result<(AggregateCall, Vec<Term>)> {
        let name = function.name;
        let (form, mut operands) = match function.value {
            Form::Value(summary) => (AggregateForm::Value(summary), vec![self.only_argument(name, call)?]),
            Form::Boolean(summary) => (AggregateForm::Boolean(summary), vec![self.only_argument(name, call)?]),
            Form::Percentile { is_continuous } => self.percentile(name, is_continuous, call)?,
            Form::Array | Form::Text => self.listing(name, function.value == Form::Text, call)?,
        };

        operands.extend(self.expressions(call.filter)?);
        Ok((AggregateCall { name, form, is_distinct: call.is_distinct(), has_filter: call.filter.is_some() }, operands))
    }

    fn only_argument(&mut self, name: &str, call: CallArguments<'_>) -> Result<Term> {
        match &call.list.args[..] {
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)] if name == "COUNT" && !call.is_distinct() => {
                Ok(self.literal(Scalar::literal(b"true".to_vec())))
            }
            [one] => {
                let argument = self.argument(name, one)?;
                self.context.names.record_lone_text(argument);
                self.expression(argument)
            }
            _ => Err(self.input.error(format!("{name} takes one value"))),
        }
    }

    fn percentile(
        &mut self,
        name: &str,
        is_continuous: bool,
        call: CallArguments<'_>,
    ) -> Result<(AggregateForm, Vec<Term>)> {
        let ([fraction], [item], false) = (&call.list.args[..], call.within_group, call.is_distinct()) else {
            let message = format!("{name} takes a fraction and one key: {name}(0.9) WITHIN GROUP (ORDER BY x)");
            return Err(self.input.error(message));
        };

        let fraction = self.constant(self.argument(name, fraction)?)?;
        let Some(fraction @ 0.0..=1.0) = fraction.constant(self.input.model()).and_then(percentile::to_float) else {
            return Err(self.input.error(format!("the fraction of {name} must be a number from 0 to 1")));
        };

        let (key, direction) = self.order_item(item, Self::expression)?;
        let percentile = Percentile { fraction, is_continuous, is_descending: direction.is_descending };
        Ok((AggregateForm::Value(Summary::Percentile(percentile)), vec![key]))
    }

    /// `ARRAY_AGG` or `STRING_AGG`.
    fn listing(&mut self, name: &str, is_text: bool, call: CallArguments<'_>) -> Result<(AggregateForm, Vec<Term>)> {
        let mut operands = self.alternatives(&self.arguments(name, &call.list.args)?, false)?;
        match operands.len() {
            1 => operands.push(self.literal(Scalar::text(","))),
            2 if is_text => {}
            count => return Err(self.input.error(format!("{name} does not take {count} values"))),
        }

        let items: &[OrderByExpr] = match &call.list.clauses[..] {
            [] => &[],
            [FunctionArgumentClause::OrderBy(items)] => items,
            _ => return Err(self.input.unsupported("this clause in an aggregate", "only ORDER BY is allowed")),
        };
        self.input.check_length("parts of an order", items.len())?;

        let mut order = Vec::new();
        for item in items {
            let (key, direction) = self.order_item(item, Self::expression)?;
            operands.push(key);
            order.push(direction);
        }
        Ok((AggregateForm::Listing(Listing { is_text, order }), operands))
    }
}
