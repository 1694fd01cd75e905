//! Calls with `OVER`.

use sqlparser::ast::{Expr, WindowType};

use super::tables::{AGGREGATES, Builtin, CallArguments, WINDOW_FUNCTIONS, suggestion};
use super::walker::{Walker, WindowDefinition};
use crate::dialect::select::Analytic;
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::term::{Kind, Term, WindowCall, WindowFunction};
use crate::document::parsing::table::{self, Entry};
use crate::error::Result;
use crate::query::logical::{Frame, FrameBound};

impl Walker<'_, '_> {
    /// `name(arguments) FILTER (WHERE filter) OVER …`. The name is in uppercase.
    pub(super) fn window_call(&mut self, name: &str, arguments: CallArguments<'_>, over: &WindowType) -> Result<Term> {
        self.check_window_allowed()?;
        self.input.reject(&[(arguments.is_distinct(), "DISTINCT in a window function", "use GROUP BY")])?;

        self.in_clause(Clause::Window, |walker| {
            let (name, (function, mut operands)) = if let Some(found) = table::find(AGGREGATES, name) {
                let (call, operands) = walker.aggregate(found, arguments)?;
                (found.name, (WindowFunction::Aggregate(call), operands))
            } else {
                let found = walker.find_builtin(name)?;
                (found.name, walker.builtin(found, &walker.arguments(name, &arguments.list.args)?)?)
            };

            let WindowDefinition { partition, order, frame } = walker.over(over)?;
            // The default frame ends with the last peer of the current row. Without `ORDER BY`, all rows are peers.
            let frame = match frame {
                Some(frame) => frame,
                None if order.is_empty() => Frame::PARTITION,
                None => Frame { start: FrameBound::Unbounded, end: FrameBound::Groups(0) },
            };

            let (order_keys, order): (Vec<_>, _) = order.into_iter().unzip();
            let call = WindowCall { name, function, partition_keys: partition.len(), order, frame };
            operands.extend(partition.into_iter().chain(order_keys));
            Ok(walker.operation(Kind::Window(Box::new(call)), operands))
        })
    }

    /// Fails if the current clause is evaluated before the windows.
    pub(super) fn check_window_allowed(&self) -> Result<()> {
        let problem = match self.clause {
            Clause::List | Clause::Qualify | Clause::OrderBy => return Ok(()),
            Clause::Where | Clause::On | Clause::Having => {
                "is not allowed in WHERE, ON or HAVING, which apply before it; use QUALIFY"
            }
            Clause::Aggregate | Clause::Window => "cannot be nested in an aggregate or in another window function",
            Clause::GroupBy | Clause::Constant | Clause::Set | Clause::Returning => {
                "is allowed only in the columns, QUALIFY and ORDER BY of a SELECT"
            }
        };
        Err(self.input.error(format!("a window function {problem}")))
    }

    fn find_builtin(&self, name: &str) -> Result<&'static Entry<Builtin>> {
        table::find(WINDOW_FUNCTIONS, name).ok_or_else(|| {
            let known = [table::names(WINDOW_FUNCTIONS), table::names(AGGREGATES)].concat();
            let hint = suggestion(name, &known);
            self.input.error(format!("{name} is not a window function; {hint}"))
        })
    }

    /// A function and its operands.
    fn builtin(&mut self, function: &Entry<Builtin>, arguments: &[&Expr]) -> Result<(WindowFunction, Vec<Term>)> {
        let name = function.name;
        let ranking = |function| (WindowFunction::Ranking(function), Vec::new());
        Ok(match (function.value, arguments) {
            (Builtin::RowNumber, []) => ranking(Analytic::RowNumber),
            (Builtin::Rank, []) => ranking(Analytic::Rank),
            (Builtin::DenseRank, []) => ranking(Analytic::DenseRank),
            (Builtin::PercentRank, []) => ranking(Analytic::PercentRank),
            (Builtin::CumeDist, []) => ranking(Analytic::CumeDist),
            (Builtin::Ntile, [buckets]) => ranking(Analytic::Ntile(self.positive(name, buckets)?)),
            (Builtin::First, [value]) => (WindowFunction::Nth(1), vec![self.expression(value)?]),
            (Builtin::Last, [value]) => (WindowFunction::Last, vec![self.expression(value)?]),
            (Builtin::Nth, [value, position]) => {
                let value = self.expression(value)?;
                (WindowFunction::Nth(self.positive(name, position)?), vec![value])
            }
            (Builtin::Lag | Builtin::Lead, [value, rest @ ..]) if rest.len() <= 2 => {
                let distance = rest.first().map_or(Ok(Some(1)), |distance| self.constant_integer(distance))?;
                let Some(distance) = distance else {
                    return Err(self.input.error(format!("the distance of {name} must be an integer")));
                };
                let by = if function.value == Builtin::Lag { distance.saturating_neg() } else { distance };

                let alternatives: Vec<&Expr> = std::iter::once(value).chain(rest.get(1)).copied().collect();
                (WindowFunction::Shift(by), self.alternatives(&alternatives, false)?)
            }
            _ => return Err(self.input.error(format!("{name} does not take {} values", arguments.len()))),
        })
    }

    fn positive(&mut self, function: &str, argument: &Expr) -> Result<u64> {
        match self.constant_integer(argument)? {
            Some(number @ 1..) => Ok(number.unsigned_abs()),
            _ => Err(self.input.error(format!("{function} takes a positive integer"))),
        }
    }
}
