//! The parts of one `SELECT` that its expressions refer to by number. Equal calls share a number.

use super::coerce;
use crate::dialect::checks::skipped_text_error;
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Conversion, Function, Scalar, Type};
use crate::dialect::select::{self, Aggregate, Analytic, EXPANSION, Order, Subqueries, Summary, Window, WindowKeys};
use crate::dialect::sql::input::Input;
use crate::dialect::sql::term::{AggregateCall, AggregateForm, Typed, WindowCall, WindowFunction};
use crate::error::Result;
use crate::query::logical::ELEMENT;

/// Different combinations of `PARTITION BY` and `ORDER BY`. Each needs a sort.
const MAX_WINDOWS: usize = 32;

#[derive(Default)]
pub(in crate::dialect::sql) struct Collected {
    pub aggregates: Vec<Aggregate>,
    pub windows: Vec<Window>,
    /// The array of an `UNNEST` among the columns.
    pub expansion: Option<Scalar>,
    pub subqueries: Subqueries,
}

impl Collected {
    /// Returns the value of the call in a group's row.
    pub(super) fn add_aggregate(
        &mut self,
        call: AggregateCall,
        operands: Vec<Typed>,
        input: &Input<'_>,
    ) -> Result<Scalar> {
        let (aggregate, finish) = aggregate(call, operands, input)?;
        let column = Scalar::Whole(position_or_push(&mut self.aggregates, aggregate));
        Ok(finished(column, finish))
    }

    /// `GROUPING` is an aggregate of a constant, which the planner supplies for each grouping set.
    pub(super) fn add_grouping(&mut self, keys: Vec<Scalar>) -> Result<Scalar> {
        let all_omitted = Scalar::literal(((1_u64 << keys.len()) - 1).to_string().into_bytes());
        let aggregate = Aggregate::least(Scalar::Call(Function::Grouping(Vec::new()), keys));
        let column = Scalar::Whole(position_or_push(&mut self.aggregates, aggregate));
        // Only the set without keys has a group without rows.
        Ok(Scalar::Call(Function::named("COALESCE")?, vec![column, all_omitted]))
    }

    pub(super) fn add_window_call(
        &mut self,
        call: WindowCall,
        mut operands: Vec<Typed>,
        input: &Input<'_>,
    ) -> Result<Scalar> {
        let keys = window_keys(&call, &mut operands, input);
        let mut finish = None;
        let function = match call.function {
            WindowFunction::Ranking(function) => function,
            WindowFunction::Nth(position) => Analytic::Nth(operands.remove(0).scalar, position),
            WindowFunction::Last => Analytic::Last(operands.remove(0).scalar),
            WindowFunction::Shift(by) => {
                let value = operands.remove(0).scalar;
                Analytic::Shift { value, by, default: operands.pop().map(|default| default.scalar) }
            }
            WindowFunction::Aggregate(call) => {
                let (aggregate, function) = aggregate(call, operands, input)?;
                finish = function;
                Analytic::Aggregate(aggregate)
            }
        };

        let window = self.windows.iter().position(|known| known.keys == keys).unwrap_or_else(|| {
            self.windows.push(Window { keys, calls: Vec::new() });
            self.windows.len() - 1
        });
        if window >= MAX_WINDOWS {
            return Err(input.error(format!("the statement has more than {MAX_WINDOWS} different windows")));
        }

        let new = select::WindowCall { name: call.name, function, frame: call.frame };
        let call = position_or_push(&mut self.windows[window].calls, new);
        input.check_length("window functions", self.windows.iter().map(|window| window.calls.len()).sum())?;
        Ok(finished(Scalar::Window { window, call }, finish))
    }

    /// Returns the current element of the array.
    pub(super) fn add_expansion(&mut self, array: Scalar, input: &Input<'_>) -> Result<Scalar> {
        if self.expansion.as_ref().is_some_and(|known| *known != array) {
            return Err(input.error("a function that returns rows is allowed only in FROM, or once among the columns"));
        }
        self.expansion = Some(array);
        Ok(Scalar::Field { place: EXPANSION, path: input.path_below(ELEMENT, &[])? })
    }
}

/// Removes the keys from the end of `operands`.
fn window_keys(call: &WindowCall, operands: &mut Vec<Typed>, input: &Input<'_>) -> WindowKeys {
    let model = input.model();
    let order = operands.split_off(operands.len() - call.order.len());
    let partition = operands.split_off(operands.len() - call.partition_keys);

    let partition_key = |key: Typed| {
        let conversion = coerce::equality_conversion(&key, model);
        key.scalar.converted(conversion)
    };
    let order =
        order.into_iter().zip(&call.order).map(|(key, direction)| Order::new(coerce::sort_key(key, model), *direction));
    WindowKeys { partition: partition.into_iter().map(partition_key).collect(), order: order.collect() }
}

/// The aggregate of a call, and the function that turns its result into that of the call.
fn aggregate(
    call: AggregateCall,
    mut operands: Vec<Typed>,
    input: &Input<'_>,
) -> Result<(Aggregate, Option<Function>)> {
    let filter = operands.pop_if(|_| call.has_filter);
    let mut finish = None;
    let (summary, mut of) = match call.form {
        AggregateForm::Value(summary) => {
            let value = operands.remove(0);
            let conversion = input_conversion(summary, &value, call.is_distinct, input);
            if conversion == Some(Conversion::Keyed) {
                finish = Some(Function::Convert(Conversion::Unkeyed));
            }
            (summary, value.scalar.converted(conversion))
        }
        AggregateForm::Boolean(summary) => {
            let cast = Function::Cast { to: Type::Boolean, is_lenient: false };
            (summary, Scalar::Call(cast, vec![operands.remove(0).scalar]))
        }
        AggregateForm::Listing(listing) => {
            let keys = operands.split_off(2);
            if call.is_distinct && keys.iter().any(|key| key.scalar != operands[0].scalar) {
                return Err(input.error(format!("{} with DISTINCT can be ordered only by its value", call.name)));
            }

            finish = Some(Function::Listing(listing));
            let keys = keys.into_iter().map(|key| coerce::sort_key(key, input.model()));
            let entry = operands.into_iter().map(|operand| operand.scalar).chain(keys);
            (Summary::Array, Scalar::Call(Function::Array, entry.collect()))
        }
    };

    let counts_truth = !matches!(of, Scalar::Field { .. });
    let text_error = input.confirmations().and_then(|confirmed| skipped_text_error(summary, &of, confirmed));
    if let Some(condition) = filter {
        of = Scalar::Call(Function::Case, vec![condition.scalar, of, Scalar::Literal(None)]);
    }
    Ok((
        Aggregate { summary, of, is_distinct: call.is_distinct, counts_truth, text_error, column: String::new() },
        finish,
    ))
}

fn input_conversion(summary: Summary, value: &Typed, is_distinct: bool, input: &Input<'_>) -> Option<Conversion> {
    let model = input.model();
    match summary {
        Summary::Count => coerce::equality_conversion(value, model).filter(|_| is_distinct),
        Summary::Least | Summary::Greatest => coerce::sort_conversion(value, model).map(|_| Conversion::Keyed),
        // The others skip text, and therefore an interval with months.
        _ => {
            let may_have_months = value.data_type.is_temporal() || value.data_type == DataType::TemporalOrOther;
            (may_have_months && value.data_type != DataType::Days).then_some(Conversion::Days)
        }
    }
}

fn finished(column: Scalar, finish: Option<Function>) -> Scalar {
    match finish {
        Some(function) => Scalar::Call(function, vec![column]),
        None => column,
    }
}

fn position_or_push<T: PartialEq>(items: &mut Vec<T>, new: T) -> usize {
    items.iter().position(|known| *known == new).unwrap_or_else(|| {
        items.push(new);
        items.len() - 1
    })
}
