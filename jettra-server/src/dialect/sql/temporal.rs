//! Date literals, intervals, and the expressions that compute with them.
//!
//! A `json` database has times as text in several forms, so `'2024-05-01'` would sort before `'2024-05-01 00:00'`. If one
//! side of a comparison is known to be a time or an interval, both sides are therefore converted to one form.

use sqlparser::ast::{DateTimeField, Expr, Interval};

use super::binder::Binder;
use crate::dialect::scalar::{Function, Operator, Scalar, Type};
use crate::dialect::select::{Aggregate, Analytic, Summary};
use crate::document::expression::sql::date_arithmetic;
use crate::document::place::quoted;
use crate::document::value::Kind;
use crate::error::Result;

const TEMPORAL_FUNCTIONS: [&str; 7] =
    ["DATE_TRUNC", "TIMEZONE", "FROM_TIMEZONE", "AGE", "MAKE_DATE", "TO_DATE", "TO_TIMESTAMP"];
/// These return a time too, but released versions compare their results as text.
const TEXT_TIME_FUNCTIONS: [&str; 5] = ["NOW", "CURRENT_DATE", "CURRENT_TIMESTAMP", "DATE", "DATETIME"];
/// The functions whose results have the type of their arguments.
const CHOOSING_FUNCTIONS: [&str; 6] = ["COALESCE", "IFNULL", "NULLIF", "GREATEST", "LEAST", "GENERATE_SERIES"];
/// The fields of `EXTRACT` that are also functions.
const WHOLE_FIELDS: [&str; 6] = ["YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND"];

impl Binder<'_> {
    /// Whether a value is a time or an interval that compares chronologically.
    ///
    /// Recursion is limited by the depth of expressions. Neither aggregates nor window functions nest.
    pub fn is_temporal(&self, scalar: &Scalar) -> bool {
        match scalar {
            Scalar::Call(function, operands) => self.returns_temporal(function, operands),
            Scalar::Whole(column) => self.aggregates.get(*column).is_some_and(|found| self.aggregates_temporal(found)),
            Scalar::Window { window, call } => {
                match self.windows.get(*window).and_then(|window| window.calls.get(*call)).map(|call| &call.function) {
                    Some(Analytic::Shift { value, .. } | Analytic::Nth(value, _) | Analytic::Last(value)) => {
                        self.is_temporal(value)
                    }
                    Some(Analytic::Aggregate(aggregate)) => self.aggregates_temporal(aggregate),
                    _ => false,
                }
            }
            _ => self.is_temporal_column(scalar),
        }
    }

    /// Whether a column with this value is temporal for an enclosing query. In a `bson` database the text of `DATE(…)` is
    /// converted when it meets a date, and passing through a column must not change that.
    pub fn is_temporal_output(&self, value: &Scalar) -> bool {
        let is_text_time =
            matches!(value, Scalar::Call(Function::Named(function), _) if TEXT_TIME_FUNCTIONS.contains(&function.name));
        self.is_temporal(value) || (is_text_time && self.model.is_bson())
    }

    fn aggregates_temporal(&self, aggregate: &Aggregate) -> bool {
        aggregate.summary != Summary::Count && self.is_temporal(&aggregate.of)
    }

    fn returns_temporal(&self, function: &Function, operands: &[Scalar]) -> bool {
        // The result of `COALESCE(DATE_TRUNC(…), 'never')` may be ordinary text.
        let is_text = |operand: &Scalar| operand.constant(self.model).is_some_and(|value| value.kind() == Kind::String);
        let has_temporal = || operands.iter().any(|operand| self.is_temporal(operand));

        match function {
            Function::Cast { to: Type::Interval, .. } => true,
            Function::Cast { to: Type::Date | Type::Timestamp, .. } => self.model.is_json(),
            Function::Exact { function, .. } => self.returns_temporal(function, operands),
            Function::DateArithmetic(_) => operands.iter().any(|operand| self.is_date_operand(operand)),
            Function::Named(function) if CHOOSING_FUNCTIONS.contains(&function.name) => {
                (function.name == "GENERATE_SERIES" || !operands.iter().any(is_text)) && has_temporal()
            }
            Function::Named(function) => TEMPORAL_FUNCTIONS.contains(&function.name),
            Function::Case => !operands.iter().any(is_text) && has_temporal(),
            _ => false,
        }
    }

    /// Whether arithmetic with this operand must be about times.
    fn is_date_operand(&self, operand: &Scalar) -> bool {
        match operand {
            Scalar::Call(Function::Named(function), _) if TEXT_TIME_FUNCTIONS.contains(&function.name) => true,
            Scalar::Call(Function::Cast { to: Type::Date | Type::Timestamp, .. }, _) => true,
            Scalar::Literal(Some(json)) => date_arithmetic::is_temporal(self.model.value(json)),
            _ => self.is_temporal(operand),
        }
    }

    /// Operators from left to right. `apply` evaluates only plain arithmetic, so a write uses that unless it names a time.
    pub fn arithmetic(&self, operators: Vec<Operator>, operands: Vec<Scalar>) -> Scalar {
        if self.record.is_modification && !operands.iter().any(|operand| self.is_date_operand(operand)) {
            return Scalar::Call(Function::Arithmetic(operators), operands);
        }
        Scalar::Call(Function::DateArithmetic(operators), operands)
    }

    /// Prepares values that are compared with each other.
    pub fn align(&self, operands: &mut [Scalar]) -> Result<()> {
        if !operands.iter().any(|operand| self.is_temporal(operand)) {
            return Ok(());
        }

        for operand in operands {
            // A `bson` database never converts the text of a stored field, and its dates have one form.
            if self.model.is_bson() && matches!(operand, Scalar::Field { .. }) && !self.is_temporal(operand) {
                continue;
            }

            let aligned = self.placed(
                Scalar::Call(Function::Chronological, vec![operand.clone()]).folded(self.model, self.shared.constants),
            )?;
            if let (Some(text), Scalar::Literal(None)) = (operand.constant(self.model), &aligned) {
                return Err(self.error(format!("{} is not a time or an interval; write '2026-01-31'", quoted(text))));
            }
            *operand = aligned;
        }
        Ok(())
    }

    /// A constant such as `DATE '2026-01-31'`. It is converted now, and keeps its cast if that makes it temporal.
    pub fn typed_constant(&self, to: Type, text: Scalar) -> Result<Scalar> {
        let cast = |operand| Scalar::Call(Function::Cast { to, is_lenient: false }, vec![operand]);
        let written = cast(text);
        let is_temporal = self.is_temporal(&written);

        let value = self.placed(written.folded(self.model, self.shared.constants))?;
        Ok(if is_temporal { cast(value) } else { value })
    }

    /// `INTERVAL '3 days'` or `INTERVAL '3' DAY`.
    pub fn interval(&mut self, interval: &Interval) -> Result<Scalar> {
        // The precision of the leading field only limits its digits.
        let Interval { value, leading_field, leading_precision: _, last_field, fractional_seconds_precision } =
            interval;
        let has_range = last_field.is_some() || fractional_seconds_precision.is_some();
        self.refuse(&[(has_range, "this form of INTERVAL", "write INTERVAL '1 day 2 hours'")])?;

        let mut text = self.scalar(value)?;
        if let Some(unit) = leading_field {
            text = self.function("CONCAT", vec![text, Scalar::text(&format!(" {unit}"))])?;
        }
        self.typed_constant(Type::Interval, text)
    }

    pub fn extract(&mut self, field: &DateTimeField, source: &Expr) -> Result<Scalar> {
        let field = field.to_string();
        let source = self.scalar(source)?;
        if WHOLE_FIELDS.contains(&&*field) && !self.is_temporal(&source) {
            return self.function(&field, vec![source]);
        }
        self.function("DATE_PART", vec![Scalar::text(&field), source])
    }
}
