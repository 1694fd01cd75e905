//! Lowers subqueries in expressions.

use super::coerce::{self, Purpose};
use crate::dialect::scalar::{Conversion, Relation, Scalar, SubqueryForm, Test};
use crate::dialect::select::{self, Membership, Quantified, Subqueries};
use crate::dialect::sql::input::Input;
use crate::dialect::sql::term::{Subquery, SubqueryUsage, Typed};
use crate::error::Result;

/// Adds a subquery to those of its `SELECT`. `values` are on the left of `IN` or `ANY`.
pub(super) fn lower(
    call: Subquery,
    values: Vec<Typed>,
    subqueries: &mut Subqueries,
    input: &Input<'_>,
) -> Result<Scalar> {
    let mut operands = Vec::new();
    let (form, quantified) = match call.usage {
        SubqueryUsage::Exists => (SubqueryForm::Exists, None),
        SubqueryUsage::Value(_) => (SubqueryForm::Value, None),
        SubqueryUsage::Any { relation, is_negated, columns, parameters } => {
            let mut comparisons = Vec::new();
            for ((value, column), parameter) in values.into_iter().zip(columns).zip(&parameters) {
                comparisons.push(Comparison::new(value, relation, column, *parameter, input)?);
            }

            operands.extend(comparisons.iter().map(|comparison| comparison.value.clone()));
            let is_membership = comparisons.len() == 1 && relation == Relation::Equal && !is_negated;
            let all = Scalar::Test(Test::And, comparisons.iter().map(|one| one.condition.clone()).collect());
            let quantified = Quantified {
                operands: parameters,
                condition: if is_negated { Scalar::Test(Test::Not, vec![all]) } else { all },
                membership: is_membership.then(|| comparisons[0].membership),
                columns: comparisons.into_iter().map(|comparison| comparison.column).collect(),
            };
            (SubqueryForm::Any, Some(quantified))
        }
    };

    operands.extend(call.arguments);
    subqueries.0.push(select::Subquery { table: call.table, quantified });
    Ok(Scalar::Test(Test::Subquery(subqueries.0.len() - 1, form), operands))
}

/// The comparison of one value with one column of a subquery.
struct Comparison {
    /// The argument of the subquery.
    value: Scalar,
    column: Scalar,
    /// Reads the argument and the column.
    condition: Scalar,
    membership: Membership,
}

impl Comparison {
    fn new(mut value: Typed, relation: Relation, column: Typed, parameter: usize, input: &Input<'_>) -> Result<Self> {
        let model = input.model();
        value.scalar = input.fold(value.scalar)?;
        let sides = [value, column];
        if Purpose::of(relation) == Purpose::Order {
            coerce::check_id_order(&sides, input)?;
        }

        let conversions = coerce::conversions(&sides, Purpose::of(relation), model);
        let [value, column] = sides;

        // A list of ids gets their numbers instead, so that an index on the value can serve it.
        let membership = Membership { conversion: conversions[1], has_numbers: conversions[0] == Some(Conversion::Id) };
        let value = coerce::convert(value.scalar, conversions[0].filter(|_| !membership.has_numbers), input)?;
        let column = column.scalar.converted(conversions[1]);

        let argument = match &value {
            constant if !constant.reads_row() => constant.clone(),
            Scalar::Field { .. } | Scalar::Outer { .. } => Scalar::Outer { number: parameter },
            _ if model.is_json() => Scalar::Outer { number: parameter },
            // The subquery reads its argument as a field, whose text would not be converted.
            _ => Scalar::Outer { number: parameter }.converted(Conversion::Computed),
        };
        let argument = coerce::convert(argument, membership.has_numbers.then_some(Conversion::Id), input)?;

        let condition = Scalar::Test(Test::Compare(relation), vec![argument, column.clone()]);
        Ok(Comparison { value, column, condition, membership })
    }
}
