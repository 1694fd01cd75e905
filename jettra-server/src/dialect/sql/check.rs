//! The third pass: finds operands that give a plausible result instead of an error if they have the wrong type.
//!
//! A known type is a finding at once. The [checks](crate::dialect::checks) compare the fields with the documents.

use super::infer;
use super::names::Resolver;
use super::term::{AggregateCall, AggregateForm, Kind, Term};
use crate::dialect::checks::{Finding, Role};
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Function, Operator, Relation, Scalar, Test};
use crate::dialect::select::Summary;
use crate::document::ValueModel;
use crate::error::Result;

const NUMBER_BESIDE_INTERVAL: &str =
    "an interval is added to a number as days: convert seconds since 1970 with TO_TIMESTAMP";
const ORDERED_ID: &str = "an id is text, so it is neither less nor greater than a number: use CAST(... AS INTEGER)";

pub(super) fn operands(term: &Term, model: ValueModel, names: &mut Resolver<'_>) -> Result<()> {
    term.operands.iter().try_for_each(|operand| operands(operand, model, names))?;

    let mut checker = Checker { model, names };
    match (&term.kind, &term.operands[..]) {
        (Kind::Test(Test::Compare(Relation::Equal | Relation::NotEqual)), _) => {}
        (Kind::Test(Test::Compare(_) | Test::Between), [first, others @ ..]) => {
            for other in others {
                checker.order(first, other);
                checker.order(other, first);
            }
        }
        (Kind::Test(Test::AnyOf(_)), [_, array]) => checker.array_operand(array)?,
        (Kind::Test(Test::And | Test::Or | Test::Not), operands) => {
            operands.iter().for_each(|operand| checker.condition(operand));
        }
        (Kind::Call(function), operands) => checker.constant_call(function, operands),
        (Kind::Arithmetic(operators), operands) => checker.arithmetic(operators, operands),
        _ => {}
    }
    Ok(())
}

struct Checker<'n, 'a> {
    model: ValueModel,
    names: &'n mut Resolver<'a>,
}

impl Checker<'_, '_> {
    /// Records the fields whose value a term beside an interval may have.
    fn record(&mut self, term: &Term) {
        match &term.kind {
            Kind::Value(scalar) => self.names.record_use(scalar, Role::BesideInterval, term.place),
            Kind::Call(Function::Named(function))
                if matches!(function.name, "COALESCE" | "IFNULL" | "NULLIF" | "GREATEST" | "LEAST") =>
            {
                term.operands.iter().for_each(|operand| self.record(operand));
            }
            Kind::Call(Function::Case) => {
                let results = term.operands.iter().skip(1).step_by(2).chain(term.operands.last());
                results.for_each(|result| self.record(result));
            }
            Kind::Aggregate(AggregateCall {
                form: AggregateForm::Value(Summary::Least | Summary::Greatest), ..
            }) => {
                self.record(&term.operands[0]);
            }
            _ => {}
        }
    }

    fn order(&mut self, operand: &Term, other: &Term) {
        if operand.data_type == DataType::Id && self.model.is_json() && other.data_type == DataType::Number {
            self.names.report(Finding::new("_id with number", ORDERED_ID));
        }
    }

    fn condition(&mut self, operand: &Term) {
        let name = match &operand.data_type {
            DataType::Unknown | DataType::Null | DataType::Boolean | DataType::IdOrOther => return,
            DataType::TemporalOrOther => return,
            known => known.name().unwrap_or("number"),
        };
        let text = format!(
            "an operand of AND, OR or NOT has the type {name}, so it is neither true nor false: write a whole comparison, \
             and separate the assignments of SET by commas"
        );
        self.names.report(Finding::new(format!("{name} with boolean"), text));
    }

    /// A statement stores or compares NULL if a function cannot read its constants, as in `DATE('2026-1-31')`.
    fn constant_call(&mut self, function: &Function, operands: &[Term]) {
        let Some(name) = function.lenient_name() else { return };
        let constant = |term: &Term| term.as_value().filter(|value| value.constant(self.model).is_some()).cloned();
        let Some(constants) = operands.iter().map(constant).collect() else { return };

        // The statement reports a constant that fails. One that may be large is not computed a second time.
        let call = Scalar::Call(function.clone(), constants);
        if !call.can_expand() && matches!(call.folded(self.model, None), Ok(Scalar::Literal(None))) {
            let text =
                format!("{name} cannot read its constant, so it is NULL: it needs a time in ISO 8601, or an array");
            self.names.report(Finding::new(format!("{name} as NULL"), text));
        }
    }

    fn array_operand(&self, array: &Term) -> Result<()> {
        let constant = array.as_value().and_then(|value| value.constant(self.model));
        let text = constant.filter(|_| array.data_type == DataType::Text).map(|constant| constant.text());
        if text.is_some_and(|text| text.starts_with('{') && text.ends_with('}')) {
            return Err(array
                .place
                .error("an array in text is not supported; write ARRAY[1, 2], or pass a JSON array"));
        }
        Ok(())
    }

    fn arithmetic(&mut self, operators: &[Operator], operands: &[Term]) {
        let first = &operands[0];
        let mut left = infer::arithmetic_operand(first, self.model);
        for (position, (operator, operand)) in operators.iter().zip(&operands[1..]).enumerate() {
            let right = infer::arithmetic_operand(operand, self.model);
            match (&left, operator, &right) {
                (_, Operator::Multiply | Operator::Divide | Operator::Remainder, _) => {}
                (DataType::Number, _, DataType::Interval) | (DataType::Interval, _, DataType::Number) => {
                    self.names.report(Finding::new("number with interval", NUMBER_BESIDE_INTERVAL));
                }
                (_, _, DataType::Interval) if position == 0 || left == DataType::Arithmetic => {
                    self.record(first);
                }
                (DataType::Interval, _, _) => self.record(operand),
                _ => {}
            }
            left = infer::of_operator(&left, *operator, &right);
        }
    }
}
