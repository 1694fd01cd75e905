//! Calls with `OVER`.

use sqlparser::ast::{Expr, WindowType};

use super::aggregate::{AGGREGATES, CallArguments, finished};
use super::binder::{Binder, Clause};
use super::call::{Builtin, WINDOW_FUNCTIONS, suggestion};
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Analytic, Window, WindowCall, WindowKeys};
use crate::document::table::{self, Entry};
use crate::error::Result;

/// Different combinations of `PARTITION BY` and `ORDER BY` in one `SELECT`. Each needs a sort.
const MAX_WINDOWS: usize = 32;

impl Binder<'_> {
    /// Binds `name(arguments) FILTER (WHERE filter) OVER …`. The name is in uppercase.
    pub fn window_call(&mut self, name: &str, arguments: CallArguments<'_>, over: &WindowType) -> Result<Scalar> {
        self.check_window_allowed()?;
        self.refuse(&[(arguments.is_distinct(), "DISTINCT in a window function", "use GROUP BY")])?;

        self.within(Clause::Window, |binder| {
            let (name, function, listing) = if let Some(found) = table::find(AGGREGATES, name) {
                let (aggregate, listing) = binder.aggregate(found, arguments)?;
                (found.name, Analytic::Aggregate(aggregate), listing)
            } else {
                let found = binder.find_builtin(name)?;
                let arguments = arguments.list.args.iter().map(|argument| binder.argument(name, argument));
                let arguments = arguments.collect::<Result<Vec<_>>>()?;
                (found.name, binder.builtin(found, &arguments)?, None)
            };

            let definition = binder.over(over)?;
            let frame = definition.frame_or_default();
            let column = binder.add_window_call(definition.keys, WindowCall { name, function, frame })?;
            Ok(finished(column, listing))
        })
    }

    /// Fails if the current clause is evaluated before the windows.
    pub fn check_window_allowed(&self) -> Result<()> {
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
        Err(self.error(format!("a window function {problem}")))
    }

    fn find_builtin(&self, name: &str) -> Result<&'static Entry<Builtin>> {
        table::find(WINDOW_FUNCTIONS, name).ok_or_else(|| {
            let known = [table::names(WINDOW_FUNCTIONS), table::names(AGGREGATES)].concat();
            let hint = suggestion(name, &known);
            self.error(format!("{name} is not a window function; {hint}"))
        })
    }

    fn builtin(&mut self, function: &Entry<Builtin>, arguments: &[&Expr]) -> Result<Analytic> {
        let name = function.name;
        Ok(match (function.value, arguments) {
            (Builtin::RowNumber, []) => Analytic::RowNumber,
            (Builtin::Rank, []) => Analytic::Rank,
            (Builtin::DenseRank, []) => Analytic::DenseRank,
            (Builtin::PercentRank, []) => Analytic::PercentRank,
            (Builtin::CumeDist, []) => Analytic::CumeDist,
            (Builtin::Ntile, [buckets]) => Analytic::Ntile(self.positive(name, buckets)?),
            (Builtin::First, [value]) => Analytic::Nth(self.scalar(value)?, 1),
            (Builtin::Last, [value]) => Analytic::Last(self.scalar(value)?),
            (Builtin::Nth, [value, position]) => Analytic::Nth(self.scalar(value)?, self.positive(name, position)?),
            (Builtin::Lag | Builtin::Lead, [value, rest @ ..]) if rest.len() <= 2 => {
                let distance = rest.first().map_or(Ok(Some(1)), |distance| self.constant_integer(distance))?;
                let distance =
                    distance.ok_or_else(|| self.error(format!("the distance of {name} must be an integer")))?;
                let by = if function.value == Builtin::Lag { distance.saturating_neg() } else { distance };

                let alternatives: Vec<&Expr> = std::iter::once(value).chain(rest.get(1)).copied().collect();
                let mut values = self.beside(&alternatives, false)?;
                Analytic::Shift { value: values.remove(0), by, default: values.pop() }
            }
            _ => return Err(self.error(format!("{name} does not take {} values", arguments.len()))),
        })
    }

    fn positive(&mut self, function: &str, argument: &Expr) -> Result<u64> {
        match self.constant_integer(argument)? {
            Some(number @ 1..) => Ok(number.unsigned_abs()),
            _ => Err(self.error(format!("{function} takes a positive integer"))),
        }
    }

    /// Equal calls share their column.
    fn add_window_call(&mut self, keys: WindowKeys, new: WindowCall) -> Result<Scalar> {
        let window = self.windows.iter().position(|known| known.keys == keys).unwrap_or_else(|| {
            self.windows.push(Window { keys, calls: Vec::new() });
            self.windows.len() - 1
        });
        if window >= MAX_WINDOWS {
            return Err(self.error(format!("the statement has more than {MAX_WINDOWS} different windows")));
        }

        let calls = &mut self.windows[window].calls;
        let call = calls.iter().position(|known| *known == new).unwrap_or_else(|| {
            calls.push(new);
            calls.len() - 1
        });

        self.check_length("window functions", self.windows.iter().map(|window| window.calls.len()).sum())?;
        Ok(Scalar::Window { window, call })
    }
}
