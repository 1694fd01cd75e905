//! Calls of functions, and casts.

use jettra_client::nearest;
use sqlparser::ast::{
    CastKind, CeilFloorKind, CharacterLength, DataType, DateTimeField, ExactNumberInfo, Expr, Function as Call,
    FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments, ObjectNamePart, TimezoneInfo,
    TrimWhereField,
};

use super::aggregate::{AGGREGATES, CallArguments, Form};
use super::binder::Binder;
use super::from::TABLE_FUNCTIONS;
use crate::dialect::scalar::{FUNCTIONS, Function, Scalar, Type};
use crate::document::date_literal;
use crate::document::expression::sql::{REGEXP_LIKE, similarity_of};
use crate::document::table::{self, Entry, entry};
use crate::error::Result;

/// The regular expressions of one statement. Each retains its compiled form.
const MAX_PATTERNS: usize = 32;

/// A function that needs `OVER`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Builtin {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    First,
    Last,
    Nth,
}

pub(in crate::dialect) static WINDOW_FUNCTIONS: &[Entry<Builtin>] = &[
    entry("ROW_NUMBER", "`()`: the position in the partition, from 1", Builtin::RowNumber),
    entry("RANK", "`()`: the position of the first peer", Builtin::Rank),
    entry("DENSE_RANK", "`()`: the rank without gaps", Builtin::DenseRank),
    entry("PERCENT_RANK", "`()`: (rank - 1) / (rows - 1), or 0 for a single row", Builtin::PercentRank),
    entry("CUME_DIST", "`()`: the fraction of the rows up to the last peer", Builtin::CumeDist),
    entry("NTILE", "`(n)`: the number of the row's bucket, of `n` with nearly equal sizes", Builtin::Ntile),
    entry("LAG", "`(value, n?, default?)`: the value one or `n` rows earlier, or else `default`", Builtin::Lag),
    entry("LEAD", "`(value, n?, default?)`: the value one or `n` rows later, or else `default`", Builtin::Lead),
    entry("FIRST_VALUE", "`(value)`: the value for the first row of the frame", Builtin::First),
    entry("LAST_VALUE", "`(value)`: the value for the last row of the frame", Builtin::Last),
    entry("NTH_VALUE", "`(value, n)`: the value for row `n` of the frame, from 1", Builtin::Nth),
];

/// The constructors of mongosh that are constants in a `bson` database, so that a printed value can be pasted into SQL.
const CONSTRUCTORS: [&str; 13] = [
    "ObjectId",
    "ISODate",
    "UUID",
    "Int32",
    "Long",
    "Double",
    "Decimal128",
    "NumberInt",
    "NumberLong",
    "NumberDecimal",
    "BinData",
    "Binary.createFromBase64",
    "Timestamp",
];

impl Binder<'_> {
    /// What is called, in brackets or with words of its own.
    pub fn call(&mut self, expression: &Expr) -> Result<Scalar> {
        let (name, operands): (&str, Vec<&Expr>) = match expression {
            Expr::Function(call) => return self.named(call),
            Expr::Cast { kind: _, expr, data_type: DataType::Time(None, TimezoneInfo::None), format: None } => {
                ("TIME", vec![expr])
            }
            Expr::Cast { kind, expr, data_type, format } => {
                self.refuse(&[(format.is_some(), "FORMAT", "")])?;
                let is_lenient = matches!(kind, CastKind::TryCast | CastKind::SafeCast);
                let cast = Function::Cast { to: self.type_of(data_type)?, is_lenient };
                return Ok(Scalar::Call(cast, vec![self.scalar(expr)?]));
            }
            Expr::Substring { expr, substring_from, substring_for, special: _, shorthand: _ } => {
                let mut operands = vec![self.scalar(expr)?];
                let start = substring_from.as_ref().map(|start| self.scalar(start)).transpose()?;
                operands.push(start.unwrap_or_else(|| Scalar::literal(b"1".to_vec())));
                if let Some(count) = substring_for {
                    operands.push(self.scalar(count)?);
                }
                return self.function("SUBSTRING", operands);
            }
            Expr::Trim { trim_where, trim_what, expr, trim_characters: None } => {
                let name = match trim_where {
                    None | Some(TrimWhereField::Both) => "TRIM",
                    Some(TrimWhereField::Leading) => "LTRIM",
                    Some(TrimWhereField::Trailing) => "RTRIM",
                };
                (name, std::iter::once(&**expr).chain(trim_what.as_deref()).collect())
            }
            Expr::Ceil { expr, field: CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) } => {
                ("CEILING", vec![expr])
            }
            Expr::Floor { expr, field: CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) } => {
                ("FLOOR", vec![expr])
            }
            Expr::Extract { field, syntax: _, expr } => return self.extract(field, expr),
            Expr::Position { expr, r#in } => ("STRPOS", vec![&**r#in, &**expr]),
            Expr::AtTimeZone { timestamp, time_zone } => {
                let operands = vec![self.scalar(time_zone)?, self.scalar(timestamp)?];
                return self.at_time_zone(timestamp, operands);
            }
            _ => return Err(self.unsupported("this form of a function", "")),
        };
        let operands = operands.into_iter().map(|operand| self.scalar(operand)).collect::<Result<_>>()?;
        self.function(name, operands)
    }

    fn named(&mut self, call: &Call) -> Result<Scalar> {
        let Call { name, uses_odbc_syntax, parameters, args, within_group, filter, null_treatment, over } = call;
        let has_arguments = matches!(args, FunctionArguments::List(list) if !list.args.is_empty());
        let spelled = name.to_string();
        if self.model.is_bson()
            && has_arguments
            && CONSTRUCTORS.contains(&&*spelled)
            && table::find(FUNCTIONS, &spelled.to_ascii_uppercase()).is_none()
        {
            let json = crate::dialect::literal(&call.to_string());
            return json.map(Scalar::literal).map_err(|error| self.error(error.message().to_owned()));
        }
        let [ObjectNamePart::Identifier(name)] = &name.0[..] else {
            return Err(self.error(format!("unknown function {name}")));
        };
        self.at(name);
        let upper = name.value.to_ascii_uppercase();
        let aggregate = table::find(AGGREGATES, &upper);
        let form = aggregate.map(|function| function.value);
        self.refuse(&[
            (filter.is_some() && aggregate.is_none(), "FILTER without an aggregate", ""),
            (
                !within_group.is_empty() && !matches!(form, Some(Form::Percentile { .. })),
                "WITHIN GROUP",
                "only percentiles take it",
            ),
            (null_treatment.is_some(), "NULLS in a function", "only aggregates skip NULL"),
            (*uses_odbc_syntax || *parameters != FunctionArguments::None, "this form of a function", ""),
        ])?;
        let list = match args {
            FunctionArguments::List(list) => list,
            FunctionArguments::Subquery(_) => {
                return Err(self.error("a subquery as an argument needs brackets of its own"));
            }
            FunctionArguments::None => return self.function(&upper, Vec::new()),
        };
        let FunctionArgumentList { duplicate_treatment, args, clauses } = list;
        let takes_order = matches!(form, Some(Form::Array | Form::Text));
        self.refuse(&[(!clauses.is_empty() && !takes_order, "a clause in a function", "")])?;

        let arguments = CallArguments { list, within_group, filter: filter.as_deref() };
        if let Some(over) = over {
            return self.window_call(&upper, arguments, over);
        }
        if let Some(function) = aggregate {
            return self.group_aggregate(function, arguments);
        }
        if table::find(WINDOW_FUNCTIONS, &upper).is_some() {
            return Err(self.error(format!("{upper} is a window function: add OVER (ORDER BY …)")));
        }

        self.refuse(&[(duplicate_treatment.is_some(), "DISTINCT in such a function", "")])?;
        if TABLE_FUNCTIONS.contains(&&*upper) {
            return self.expanding_call(&upper, args);
        }
        let expressions = args.iter().map(|arg| self.argument(&upper, arg)).collect::<Result<Vec<_>>>()?;
        let operands = self.beside(&expressions, false)?;
        self.at(name);
        match (upper.as_str(), expressions.as_slice()) {
            (REGEXP_LIKE, _) => self.pattern_match(operands),
            ("TIMEZONE", [_, time]) => self.at_time_zone(time, operands),
            _ => self.function(&upper, operands),
        }
    }

    /// A call of a function of the library, by its name in uppercase.
    pub fn function(&self, name: &str, mut operands: Vec<Scalar>) -> Result<Scalar> {
        let Some(function) = table::find(FUNCTIONS, name) else {
            let known = [table::names(AGGREGATES), table::names(FUNCTIONS)].concat();
            let hint = suggestion(name, &known);
            return Err(self.error(format!("the function {name} is not supported; {hint}")));
        };
        if name == "AGE" && operands.len() == 1 {
            operands.insert(0, self.function("CURRENT_DATE", Vec::new())?);
        }
        if !function.value.arity().contains(&operands.len()) {
            return Err(self.error(format!("{name} does not take {} values", operands.len())));
        }
        if let Some(position) = function.value.time_argument {
            let now = date_literal::parse(self.model.value(self.now_ms.to_string().as_bytes()))
                .map_err(|message| self.error(message))?;
            let now = Scalar::literal(now.to_json(self.model));
            match operands.get(position) {
                None => operands.push(now),
                Some(Scalar::Literal(Some(text))) if text.eq_ignore_ascii_case(b"\"now\"") => operands[position] = now,
                Some(_) => {}
            }
        }
        if let Some(similarity) = similarity_of(name) {
            self.vector_constants(name, similarity, &mut operands)?;
        }
        Ok(Scalar::Call(Function::Named(function), operands))
    }

    pub fn argument<'a>(&self, name: &str, argument: &'a FunctionArg) -> Result<&'a Expr> {
        match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(expression)) => Ok(expression),
            _ => Err(self.error(format!("{name} takes values: neither * nor names for them"))),
        }
    }

    /// A match of a text, a regular expression and optionally its options.
    pub fn pattern_match(&mut self, operands: Vec<Scalar>) -> Result<Scalar> {
        self.record.patterns += 1;
        if self.record.patterns > MAX_PATTERNS {
            return Err(
                self.error(format!("the statement has more than {MAX_PATTERNS} regular expressions: join them with |"))
            );
        }
        self.function(REGEXP_LIKE, operands)
    }

    /// The target of a cast, or the type of a typed constant.
    pub fn type_of(&mut self, data_type: &DataType) -> Result<Type> {
        let is_bson = self.model.is_bson();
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
                    return Err(self.error("VARCHAR takes a length in characters"));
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
                return Err(self.error(format!(
                    "CAST to {other} is not supported; use TEXT, INTEGER, {typed}DECIMAL, DOUBLE and BOOLEAN"
                )));
            }
        })
    }

    fn decimal(&self, digits: u64, places: i64) -> Result<Type> {
        match (u8::try_from(digits), u8::try_from(places)) {
            (Ok(digits @ 1..=34), Ok(places)) if places <= digits => Ok(Type::Decimal { digits, places }),
            _ => Err(self
                .error("DECIMAL takes a precision from 1 to 34 and a scale of at most the precision: DECIMAL(10, 2)")),
        }
    }
}

/// The end of the message for an unknown function.
pub(super) fn suggestion(name: &str, known: &[&str]) -> String {
    // `nearest` compares in lowercase.
    let lowercase: Vec<String> = known.iter().map(|name| name.to_ascii_lowercase()).collect();
    match nearest(name, lowercase.iter().map(String::as_str)) {
        Some(near) => format!("did you mean {}?", near.to_ascii_uppercase()),
        None => format!("expected one of {}", known.join(" ")),
    }
}
