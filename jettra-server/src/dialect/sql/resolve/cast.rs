//! The targets of casts, and constants with the name of their type.

use sqlparser::ast::{CharacterLength, DataType, ExactNumberInfo, Interval, TypedString};

use super::walker::Walker;
use crate::dialect::scalar::{Scalar, Type};
use crate::dialect::sql::term::{Kind, Term};
use crate::error::Result;

impl Walker<'_, '_> {
    /// A constant such as `DATE '2026-01-31'`.
    pub(super) fn typed_string(&mut self, typed: &TypedString) -> Result<Term> {
        let text = self.value(&typed.value)?;
        Ok(self.operation(Kind::TypedConstant(self.type_of(&typed.data_type)?), vec![self.literal(text)]))
    }

    /// `INTERVAL '3 days'` or `INTERVAL '3' DAY`.
    pub(super) fn interval(&mut self, interval: &Interval) -> Result<Term> {
        // The precision of the leading field only limits its digits.
        let Interval { value, leading_field, leading_precision: _, last_field, fractional_seconds_precision } =
            interval;
        let has_range = last_field.is_some() || fractional_seconds_precision.is_some();
        self.input.reject(&[(has_range, "this form of INTERVAL", "write INTERVAL '1 day 2 hours'")])?;

        let mut text = self.expression(value)?;
        if let Some(unit) = leading_field {
            text = self.function("CONCAT", vec![text, self.literal(Scalar::text(&format!(" {unit}")))])?;
        }
        Ok(self.operation(Kind::TypedConstant(Type::Interval), vec![text]))
    }

    /// The target of a cast, or the type of a typed constant.
    pub(super) fn type_of(&self, data_type: &DataType) -> Result<Type> {
        let is_bson = self.input.model().is_bson();
        Ok(match data_type {
            DataType::BigInt(None) if is_bson => Type::Long,
            DataType::Date => Type::Date,
            DataType::Timestamp(None, _) | DataType::Datetime(None) => Type::Timestamp,
            DataType::Interval { fields: None, precision: None } => Type::Interval,
            // Without a constant after it, the word is not a keyword.
            DataType::Custom(..) if data_type.to_string().eq_ignore_ascii_case("INTERVAL") => Type::Interval,
            DataType::Custom(..) if is_bson && data_type.to_string().eq_ignore_ascii_case("OBJECTID") => Type::ObjectId,
            DataType::Text | DataType::String(None) => Type::Text(None),
            DataType::Varchar(most)
            | DataType::CharacterVarying(most)
            | DataType::Char(most)
            | DataType::Character(most) => Type::Text(match most {
                None | Some(CharacterLength::Max) => None,
                Some(CharacterLength::IntegerLength { length, unit: None }) => usize::try_from(*length).ok(),
                Some(CharacterLength::IntegerLength { .. }) => {
                    return Err(self.input.error("VARCHAR takes a length in characters"));
                }
            }),
            DataType::Int(None)
            | DataType::Integer(None)
            | DataType::BigInt(None)
            | DataType::SmallInt(None)
            | DataType::Signed
            | DataType::SignedInteger => Type::Whole,
            DataType::Numeric(info) | DataType::Decimal(info) | DataType::Dec(info) => match info {
                ExactNumberInfo::None => Type::Number,
                ExactNumberInfo::Precision(digits) => self.decimal(*digits, 0)?,
                ExactNumberInfo::PrecisionAndScale(digits, places) => self.decimal(*digits, *places)?,
            },
            DataType::Float(ExactNumberInfo::None)
            | DataType::Double(ExactNumberInfo::None)
            | DataType::DoublePrecision
            | DataType::Float8
            | DataType::Real => {
                if is_bson {
                    Type::Double
                } else {
                    Type::Number
                }
            }
            DataType::Boolean | DataType::Bool => Type::Boolean,
            other => {
                let typed = if is_bson { "BIGINT, DATE, TIMESTAMP, OBJECTID, " } else { "DATE, TIMESTAMP, " };
                return Err(self.input.error(format!(
                    "CAST to {other} is not supported; use TEXT, INTEGER, {typed}DECIMAL, DOUBLE and BOOLEAN"
                )));
            }
        })
    }

    fn decimal(&self, digits: u64, places: i64) -> Result<Type> {
        match (u8::try_from(digits), u8::try_from(places)) {
            (Ok(digits @ 1..=34), Ok(places)) if places <= digits => Ok(Type::Decimal { digits, places }),
            _ => Err(self
                .input
                .error("DECIMAL takes a precision from 1 to 34 and a scale of at most the precision: DECIMAL(10, 2)")),
        }
    }
}
