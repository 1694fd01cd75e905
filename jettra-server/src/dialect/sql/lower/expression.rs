//! Lowers the operations of an expression.

use super::coerce::{self, Purpose};
use super::collected::Collected;
use super::subquery;
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Constants, Conversion, Function, Like, Operator, Relation, Scalar, Test, Type};
use crate::dialect::sql::counters::Counters;
use crate::dialect::sql::input::Input;
use crate::dialect::sql::term::{Kind, Term, Typed};
use crate::document::expression::sql::compare::typed_text;
use crate::error::Result;

/// The fields of `EXTRACT` that are also functions.
const WHOLE_FIELDS: [&str; 6] = ["YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND"];

/// The use of an expression's value.
#[derive(Clone, Copy)]
pub(in crate::dialect::sql) struct Mode {
    /// Whether `apply` may evaluate the expression. It knows only plain arithmetic.
    pub may_be_replicated: bool,
}

pub(in crate::dialect::sql) struct Lowering<'l, 'a> {
    input: &'a Input<'a>,
    counters: &'l mut Counters<'a>,
    collected: &'l mut Collected,
    mode: Mode,
}

impl<'l, 'a> Lowering<'l, 'a> {
    pub fn new(input: &'a Input<'a>, counters: &'l mut Counters<'a>, collected: &'l mut Collected, mode: Mode) -> Self {
        Lowering { input, counters, collected, mode }
    }

    pub fn term(&mut self, term: Term) -> Result<Typed> {
        let Term { kind, operands, data_type, place } = term;
        let operands = operands.into_iter().map(|operand| self.term(operand)).collect::<Result<Vec<_>>>()?;

        self.input.move_to(place);
        let scalar = self.operation(kind, operands, &data_type)?;
        Ok(Typed { scalar, data_type })
    }

    fn operation(&mut self, kind: Kind, mut operands: Vec<Typed>, data_type: &DataType) -> Result<Scalar> {
        let input = self.input;
        Ok(match kind {
            Kind::Value(scalar) => scalar,
            Kind::Test(test) => self.test(test, operands)?,
            Kind::In => self.membership(operands)?,
            Kind::Like { escape, ignores_case } => {
                let operands = scalars(self.fold_from(1, operands)?);
                let like = input.placed(Like::new(operands[1].constant(input.model()), escape, ignores_case))?;
                Scalar::Test(Test::Like(like), operands)
            }
            Kind::Call(function) => self.call(function, operands, data_type)?,
            Kind::Arithmetic(operators) if self.mode.may_be_replicated && !data_type.is_temporal() => {
                Scalar::Call(Function::Arithmetic(operators), scalars(operands))
            }
            Kind::Arithmetic(operators) => Scalar::Call(Function::DateArithmetic(operators), scalars(operands)),
            Kind::Negation if data_type.is_temporal() => {
                let factors = vec![operands.remove(0).scalar, Scalar::literal(b"-1".to_vec())];
                Scalar::Call(Function::DateArithmetic(vec![Operator::Multiply]), factors)
            }
            Kind::Negation => Scalar::Call(Function::Negated, scalars(operands)),
            Kind::Extract(field) => extract(&field, operands.remove(0))?,
            Kind::TypedConstant(to) => self.typed_constant(to, operands.remove(0).scalar, data_type)?,
            Kind::Aggregate(call) => self.collected.add_aggregate(call, operands, input)?,
            Kind::Grouping => self.collected.add_grouping(scalars(operands))?,
            Kind::Window(call) => self.collected.add_window_call(*call, operands, input)?,
            Kind::Expansion => self.collected.add_expansion(operands.remove(0).scalar, input)?,
            Kind::Subquery(call) => subquery::lower(*call, operands, &mut self.collected.subqueries, input)?,
        })
    }

    /// Evaluates the constant operands from a position on.
    fn fold_from(&self, first: usize, mut operands: Vec<Typed>) -> Result<Vec<Typed>> {
        for operand in &mut operands[first..] {
            operand.scalar = self.input.fold(std::mem::replace(&mut operand.scalar, Scalar::Literal(None)))?;
        }
        Ok(operands)
    }

    fn test(&self, test: Test, mut operands: Vec<Typed>) -> Result<Scalar> {
        let operands = match &test {
            Test::Compare(relation) => coerce::apply(self.fold_from(0, operands)?, Purpose::of(*relation), self.input)?,
            Test::IsDistinct => coerce::apply(self.fold_from(0, operands)?, Purpose::Equality, self.input)?,
            Test::Between => coerce::apply(self.fold_from(1, operands)?, Purpose::Order, self.input)?,
            Test::AnyOf(relation) => {
                // A conversion of an array applies to its elements.
                operands[1].data_type = operands[1].data_type.element();
                coerce::apply(self.fold_from(0, operands)?, Purpose::of(*relation), self.input)?
            }
            _ => scalars(operands),
        };
        Ok(Scalar::Test(test, operands))
    }

    /// Ids in the list get a test of their own, because only they convert the value.
    fn membership(&mut self, mut operands: Vec<Typed>) -> Result<Scalar> {
        let items = &operands[1..];
        if coerce::is_id(&operands[0]) || items.iter().all(coerce::is_id) || !items.iter().any(coerce::is_id) {
            return self.uniform_membership(operands);
        }

        self.counters.add_copy(operands[0].scalar.size())?;
        let mut ids = vec![operands[0].clone()];
        ids.extend(operands.extract_if(1.., |item| coerce::is_id(item)));
        Ok(Scalar::Test(Test::Or, vec![self.uniform_membership(operands)?, self.uniform_membership(ids)?]))
    }

    fn uniform_membership(&self, operands: Vec<Typed>) -> Result<Scalar> {
        let model = self.input.model();
        let mut operands = coerce::apply(self.fold_from(1, operands)?, Purpose::Equality, self.input)?;

        let is_field = matches!(operands[0], Scalar::Field { .. });
        let mut constants = Vec::new();
        for item in operands.split_off(1) {
            match (item.constant(model).and_then(typed_text), item) {
                (None, Scalar::Literal(constant)) => constants.push(constant),
                // Computed text is itself converted, and would then match other spellings of the same date.
                (Some(typed), Scalar::Literal(text)) if is_field => constants.extend([text, Some(typed.into())]),
                (_, other) => operands.push(other),
            }
        }
        Ok(Scalar::Test(Test::In(Constants::new(constants, model)), operands))
    }

    fn call(&mut self, function: Function, operands: Vec<Typed>, data_type: &DataType) -> Result<Scalar> {
        let name = if let Function::Named(entry) = &function { entry.name } else { "" };
        match name {
            _ if function == Function::Switch => self.switch(operands),
            "NULLIF" => self.null_if(function, operands),
            "GREATEST" | "LEAST" if data_type.sort_key().is_some() => {
                let keyed = operands.into_iter().map(|operand| operand.scalar.converted(Conversion::Keyed));
                Ok(Scalar::Call(function, keyed.collect()).converted(Conversion::Unkeyed))
            }
            _ if *data_type == DataType::Text => {
                let operands = scalars(operands).into_iter().map(clock_as_text);
                Ok(Scalar::Call(function, operands.collect::<Result<_>>()?))
            }
            _ => Ok(Scalar::Call(function, scalars(operands))),
        }
    }

    /// A simple `CASE`, whose last operand is compared with every second one.
    fn switch(&self, mut operands: Vec<Typed>) -> Result<Scalar> {
        let mut compared = operands.split_off(operands.len() - 1);
        let default = operands.pop().map(|default| default.scalar);
        let mut results = Vec::new();
        for (position, operand) in operands.into_iter().enumerate() {
            if position % 2 == 0 { compared.push(operand) } else { results.push(operand.scalar) }
        }

        let mut values = coerce::apply(self.fold_from(1, compared)?, Purpose::Equality, self.input)?;
        let subject = values.remove(0);
        let branches = values.into_iter().zip(results).flat_map(|(value, result)| [value, result]);
        Ok(Scalar::Call(Function::Switch, branches.chain(default).chain([subject]).collect()))
    }

    /// `NULLIF` returns its first operand unconverted. Text that is not a time is merely unequal.
    fn null_if(&mut self, function: Function, mut operands: Vec<Typed>) -> Result<Scalar> {
        for operand in &mut operands {
            operand.data_type = std::mem::take(&mut operand.data_type).lenient();
        }
        if coerce::conversions(&operands, Purpose::Equality, self.input.model()).iter().all(Option::is_none) {
            return Ok(Scalar::Call(function, scalars(operands)));
        }

        let value = operands[0].scalar.clone();
        self.counters.add_copy(value.size())?;
        let sides = coerce::apply(operands, Purpose::Equality, self.input)?;
        let is_equal = Scalar::Test(Test::Compare(Relation::Equal), sides);
        Ok(Scalar::Call(Function::Case, vec![is_equal, Scalar::Literal(None), value]))
    }

    /// The conversion runs now, so that an invalid constant fails even without rows.
    fn typed_constant(&self, to: Type, text: Scalar, data_type: &DataType) -> Result<Scalar> {
        let cast = |operand| Scalar::Call(Function::Cast { to, is_lenient: false }, vec![operand]);
        let value = self.input.fold(cast(text))?;
        // Arithmetic gives a literal all of its digits, which a number of days must not get.
        Ok(if *data_type == DataType::Interval && !value.reads_row() { cast(value) } else { value })
    }
}

/// `CURRENT_DATE` and `CURRENT_TIMESTAMP` have the same text in both value models, as in `'report-' || CURRENT_DATE`.
fn clock_as_text(mut operand: Scalar) -> Result<Scalar> {
    if let Scalar::Call(function, _) = &mut operand {
        let name = if let Function::Named(entry) = &*function { entry.name } else { "" };
        match name {
            "CURRENT_DATE" => *function = Function::named("DATE")?,
            "CURRENT_TIMESTAMP" => *function = Function::named("DATETIME")?,
            _ => {}
        }
    }
    Ok(operand)
}

fn extract(field: &str, source: Typed) -> Result<Scalar> {
    if WHOLE_FIELDS.contains(&field) && !source.data_type.is_temporal() {
        return Ok(Scalar::Call(Function::named(field)?, vec![source.scalar]));
    }
    Ok(Scalar::Call(Function::named("DATE_PART")?, vec![Scalar::text(field), source.scalar]))
}

fn scalars(operands: Vec<Typed>) -> Vec<Scalar> {
    operands.into_iter().map(|operand| operand.scalar).collect()
}
