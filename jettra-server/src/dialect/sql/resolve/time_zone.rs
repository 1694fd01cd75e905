//! The direction of `AT TIME ZONE`.
//!
//! PostgreSQL converts an instant to a local time, and a local time to an instant. Both are the same kind of value here,
//! so the type that PostgreSQL would give the operand is inferred from its syntax.

use sqlparser::ast::{
    DataType, Expr, Function as Call, FunctionArg, FunctionArgExpr, FunctionArguments, ObjectNamePart, TimezoneInfo,
};

use super::walker::Walker;
use crate::dialect::scalar::Function;
use crate::dialect::sql::term::{Kind, Term};
use crate::document::expression::sql::FROM_TIMEZONE;
use crate::error::Result;

const UTC_NAMES: [&str; 5] = ["UTC", "Etc/UTC", "GMT", "Etc/GMT", "Z"];

/// Where values of several types are combined, the later variant wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TimeType {
    /// The syntax does not show a type, as for a field or a parameter. Such a time is converted like an instant.
    Unknown,
    Interval,
    Date,
    Local,
    Instant,
}

impl TimeType {
    fn declared(data_type: &DataType) -> TimeType {
        match data_type {
            DataType::Timestamp(_, TimezoneInfo::WithTimeZone | TimezoneInfo::Tz) => TimeType::Instant,
            DataType::Timestamp(..) | DataType::Datetime(_) => TimeType::Local,
            DataType::Date => TimeType::Date,
            other if other.to_string().eq_ignore_ascii_case("INTERVAL") => TimeType::Interval,
            _ => TimeType::Unknown,
        }
    }

    /// The result of arithmetic. The only operation on two times is their difference.
    fn combined(self, other: TimeType) -> TimeType {
        match (self.min(other), self.max(other)) {
            (TimeType::Interval, TimeType::Date) => TimeType::Local,
            // A number of days.
            (TimeType::Date, TimeType::Date) => TimeType::Unknown,
            (TimeType::Date | TimeType::Local | TimeType::Instant, _) => TimeType::Interval,
            (_, greater) => greater,
        }
    }
}

impl Walker<'_, '_> {
    /// A conversion of `time`. The operands are the resolved zone and time.
    pub(super) fn at_time_zone(&mut self, time: &Expr, operands: Vec<Term>) -> Result<Term> {
        if self.time_type(time)? == TimeType::Local {
            return Ok(self.operation(Kind::Call(Function::Named(&FROM_TIMEZONE)), operands));
        }
        self.function("TIMEZONE", operands)
    }

    /// The expression must be resolved already, which limits the recursion. Chains of operators have no such limit.
    fn time_type(&mut self, mut expression: &Expr) -> Result<TimeType> {
        let mut later_operands = Vec::new();
        let first = loop {
            match expression {
                Expr::Nested(expr) | Expr::UnaryOp { expr, .. } => expression = expr,
                Expr::BinaryOp { left, right, .. } => {
                    later_operands.push(self.time_type(right)?);
                    expression = left;
                }
                Expr::TypedString(typed) => break TimeType::declared(&typed.data_type),
                Expr::Cast { data_type, .. } => break TimeType::declared(data_type),
                Expr::Interval(_) => break TimeType::Interval,
                Expr::AtTimeZone { timestamp, time_zone } => break self.converted_time_type(time_zone, timestamp)?,
                Expr::Function(call) => break self.returned_time_type(call)?,
                _ => break TimeType::Unknown,
            }
        };
        Ok(later_operands.into_iter().rev().fold(first, TimeType::combined))
    }

    fn returned_time_type(&mut self, call: &Call) -> Result<TimeType> {
        let [ObjectNamePart::Identifier(name)] = &call.name.0[..] else { return Ok(TimeType::Unknown) };
        let name = name.value.to_ascii_uppercase();
        let arguments = arguments_of(call);

        Ok(match (name.as_str(), arguments.as_slice()) {
            ("TIMEZONE", [zone, time]) => self.converted_time_type(zone, time)?,
            ("DATE_TRUNC", [_, time]) => match self.time_type(time)? {
                TimeType::Date => TimeType::Instant,
                other => other,
            },
            ("DATE_TRUNC" | "NOW" | "CURRENT_TIMESTAMP" | "TO_TIMESTAMP", _) => TimeType::Instant,
            ("DATE" | "CURRENT_DATE" | "MAKE_DATE" | "TO_DATE", _) => TimeType::Date,
            ("MIN" | "MAX", [time]) => self.time_type(time)?,
            _ => TimeType::Unknown,
        })
    }

    fn converted_time_type(&mut self, zone: &Expr, time: &Expr) -> Result<TimeType> {
        Ok(match self.time_type(time)? {
            TimeType::Local => TimeType::Instant,
            // `field AT TIME ZONE 'UTC' AT TIME ZONE zone` is PostgreSQL's idiom for a column that has UTC without a zone.
            // A field plus an interval is inferred as an interval.
            TimeType::Unknown | TimeType::Interval if self.is_utc(zone)? => TimeType::Instant,
            _ => TimeType::Local,
        })
    }

    /// Whether the zone is a constant or a parameter that names UTC.
    fn is_utc(&mut self, mut zone: &Expr) -> Result<bool> {
        while let Expr::Nested(expr) | Expr::Cast { expr, .. } = zone {
            zone = expr;
        }
        let Expr::Value(value) = zone else { return Ok(false) };

        let constant = self.value(value)?;
        let Some(name) = constant.constant(self.input.model()) else { return Ok(false) };
        let name = name.text();
        Ok(UTC_NAMES.iter().any(|utc| name.eq_ignore_ascii_case(utc)))
    }
}

fn arguments_of(call: &Call) -> Vec<&Expr> {
    let FunctionArguments::List(list) = &call.args else { return Vec::new() };
    let expressions = list.args.iter().filter_map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expression)) => Some(expression),
        _ => None,
    });
    expressions.collect()
}
