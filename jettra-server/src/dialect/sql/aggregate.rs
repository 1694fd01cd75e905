//! Calls of aggregates, over a group or a window.

use sqlparser::ast::{
    DuplicateTreatment, Expr, FunctionArg, FunctionArgExpr, FunctionArgumentClause, FunctionArgumentList, OrderByExpr,
};

use super::binder::{Binder, Clause};
use crate::dialect::scalar::{Function, Scalar, Type};
use crate::dialect::select::{Aggregate, Summary};
use crate::document::expression::sql::{Direction, Listing};
use crate::document::percentile::{self, Percentile};
use crate::document::table::{Entry, entry};
use crate::error::Result;

/// The arguments of an aggregate, and how its result is computed.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(in crate::dialect) enum Form {
    Value(Summary),
    /// The value is converted to a boolean.
    Boolean(Summary),
    Array,
    Text,
    Percentile {
        is_continuous: bool,
    },
}

const MEDIAN: Percentile = Percentile { fraction: 0.5, is_continuous: true, is_descending: false };

pub(in crate::dialect) static AGGREGATES: &[Entry<Form>] = &[
    entry(
        "COUNT",
        "`(*)`: the number of rows; `(value)`: the number of values that are not NULL",
        Form::Value(Summary::Count),
    ),
    entry("SUM", "The sum of the numbers, or NULL if there are none", Form::Value(Summary::Sum)),
    entry("AVG", "The mean of the numbers", Form::Value(Summary::Average)),
    entry("MIN", "The least value", Form::Value(Summary::Least)),
    entry("MAX", "The greatest value", Form::Value(Summary::Greatest)),
    entry("ANY_VALUE", "One of the values", Form::Value(Summary::Least)),
    entry("BOOL_AND", "Whether all values are true", Form::Boolean(Summary::Least)),
    entry("BOOL_OR", "Whether any value is true", Form::Boolean(Summary::Greatest)),
    entry("ARRAY_AGG", "`(value [ORDER BY …])`: the array of the values, including NULL", Form::Array),
    entry(
        "STRING_AGG",
        "`(value, separator? [ORDER BY …])`: the values as one text, by default with commas",
        Form::Text,
    ),
    entry("GROUP_CONCAT", "The same as `STRING_AGG`", Form::Text),
    entry(
        "STDDEV_POP",
        "The population standard deviation of the numbers",
        Form::Value(Summary::Deviation { is_sample: false }),
    ),
    entry("STDDEV_SAMP", "The sample standard deviation", Form::Value(Summary::Deviation { is_sample: true })),
    entry("STDDEV", "The same as `STDDEV_SAMP`", Form::Value(Summary::Deviation { is_sample: true })),
    entry("VAR_POP", "The population variance", Form::Value(Summary::Variance { is_sample: false })),
    entry("VAR_SAMP", "The sample variance", Form::Value(Summary::Variance { is_sample: true })),
    entry("VARIANCE", "The same as `VAR_SAMP`", Form::Value(Summary::Variance { is_sample: true })),
    entry(
        "PERCENTILE_CONT",
        "`(fraction) WITHIN GROUP (ORDER BY number)`: interpolates between the two nearest numbers",
        Form::Percentile { is_continuous: true },
    ),
    entry(
        "PERCENTILE_DISC",
        "Like `PERCENTILE_CONT`: the first number whose position reaches the fraction",
        Form::Percentile { is_continuous: false },
    ),
    entry("MEDIAN", "`PERCENTILE_CONT(0.5)` of the numbers", Form::Value(Summary::Percentile(MEDIAN))),
];

/// The parts of a call between its name and `OVER`.
#[derive(Clone, Copy)]
pub(super) struct CallArguments<'e> {
    pub list: &'e FunctionArgumentList,
    pub within_group: &'e [OrderByExpr],
    pub filter: Option<&'e Expr>,
}

impl CallArguments<'_> {
    pub fn is_distinct(&self) -> bool {
        self.list.duplicate_treatment == Some(DuplicateTreatment::Distinct)
    }
}

/// The value of a call whose aggregate is in `column`.
pub(super) fn finished(column: Scalar, listing: Option<Listing>) -> Scalar {
    match listing {
        Some(listing) => Scalar::Call(Function::Listing(listing), vec![column]),
        None => column,
    }
}

impl Binder<'_> {
    /// An aggregate stands for its column in the group's row.
    pub fn group_aggregate(&mut self, function: &Entry<Form>, call: CallArguments<'_>) -> Result<Scalar> {
        let name = function.name;
        if !self.clause.takes_aggregates() {
            return Err(self.error(match self.clause {
                Clause::Where | Clause::On => {
                    format!("{name} is not allowed in WHERE or ON, which apply before grouping; use HAVING")
                }
                Clause::Aggregate => format!("{name} cannot be nested in an aggregate"),
                _ => format!("{name} is not allowed here: there are no groups"),
            }));
        }

        let (aggregate, listing) = self.within(Clause::Aggregate, |binder| binder.aggregate(function, call))?;
        let column = self.aggregates.iter().position(|known| *known == aggregate).unwrap_or_else(|| {
            self.aggregates.push(aggregate);
            self.aggregates.len() - 1
        });
        Ok(finished(Scalar::Whole(column), listing))
    }

    /// Binds the arguments and the `FILTER`. The second result is for [`finished`].
    pub fn aggregate(
        &mut self,
        function: &Entry<Form>,
        call: CallArguments<'_>,
    ) -> Result<(Aggregate, Option<Listing>)> {
        let name = function.name;
        let mut listing = None;
        let (summary, mut of) = match function.value {
            Form::Value(Summary::Sum) if self.is_exact => (Summary::ExactSum, self.only_argument(name, call)?),
            Form::Value(Summary::Average) if self.is_exact => (Summary::ExactAverage, self.only_argument(name, call)?),
            Form::Value(summary) => (summary, self.only_argument(name, call)?),
            Form::Boolean(summary) => {
                let cast = Function::Cast { to: Type::Boolean, is_lenient: false };
                (summary, Scalar::Call(cast, vec![self.only_argument(name, call)?]))
            }
            Form::Percentile { is_continuous } => self.percentile(name, is_continuous, call)?,
            Form::Array | Form::Text => {
                let listing = listing.insert(Listing { is_text: function.value == Form::Text, order: Vec::new() });
                (Summary::Array, self.list_entry(name, listing, call)?)
            }
        };

        let counts_truth = !matches!(of, Scalar::Field { .. });
        if let Some(condition) = call.filter {
            of = Scalar::Call(Function::Case, vec![self.scalar(condition)?, of, Scalar::Literal(None)]);
        }
        Ok((Aggregate { summary, of, is_distinct: call.is_distinct(), counts_truth, column: String::new() }, listing))
    }

    fn only_argument(&mut self, name: &str, call: CallArguments<'_>) -> Result<Scalar> {
        match &call.list.args[..] {
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)] if name == "COUNT" && !call.is_distinct() => {
                Ok(Scalar::literal(b"true".to_vec()))
            }
            [one] => self.scalar(self.argument(name, one)?),
            _ => Err(self.error(format!("{name} takes one value"))),
        }
    }

    fn percentile(&mut self, name: &str, is_continuous: bool, call: CallArguments<'_>) -> Result<(Summary, Scalar)> {
        let ([fraction], [term], false) = (&call.list.args[..], call.within_group, call.is_distinct()) else {
            return Err(
                self.error(format!("{name} takes a fraction and one key: {name}(0.9) WITHIN GROUP (ORDER BY x)"))
            );
        };

        let fraction = self.argument(name, fraction)?;
        let fraction = self.within(Clause::Constant, |binder| binder.folded_scalar(fraction))?;
        let Some(fraction @ 0.0..=1.0) = fraction.constant(self.model).and_then(percentile::to_float) else {
            return Err(self.error(format!("the fraction of {name} must be a number from 0 to 1")));
        };

        let term = self.order(term, Self::scalar)?;
        Ok((Summary::Percentile(Percentile { fraction, is_continuous, is_descending: term.is_descending }), term.by))
    }

    /// The entry that a row contributes to `ARRAY_AGG` or `STRING_AGG`. Adds the directions of its keys to `listing`.
    fn list_entry(&mut self, name: &str, listing: &mut Listing, call: CallArguments<'_>) -> Result<Scalar> {
        let arguments = call.list.args.iter().map(|argument| self.argument(name, argument));
        let arguments = arguments.collect::<Result<Vec<_>>>()?;
        let mut entry = self.beside(&arguments, false)?;
        match entry.len() {
            1 => entry.push(Scalar::text(",")),
            2 if listing.is_text => {}
            count => return Err(self.error(format!("{name} does not take {count} values"))),
        }

        let terms: &[OrderByExpr] = match &call.list.clauses[..] {
            [] => &[],
            [FunctionArgumentClause::OrderBy(terms)] => terms,
            _ => return Err(self.unsupported("this clause in an aggregate", "only ORDER BY is allowed")),
        };
        self.check_length("parts of an order", terms.len())?;
        for term in terms {
            let term = self.order(term, Self::scalar)?;
            if call.is_distinct() && term.by != entry[0] {
                return Err(self.error(format!("{name} with DISTINCT can be ordered only by its value")));
            }
            listing.order.push(Direction { is_descending: term.is_descending, has_nulls_first: term.has_nulls_first });
            entry.push(term.by);
        }
        Ok(Scalar::Call(Function::Array, entry))
    }
}
