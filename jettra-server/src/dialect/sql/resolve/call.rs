//! Calls of functions.

use sqlparser::ast::{
    CastKind, CeilFloorKind, DataType, DateTimeField, Expr, Function as Call, FunctionArg, FunctionArgExpr,
    FunctionArgumentList, FunctionArguments, ObjectNamePart, TimezoneInfo, TrimWhereField,
};

use super::tables::{AGGREGATES, CallArguments, Form, TABLE_FUNCTIONS, WINDOW_FUNCTIONS, suggestion};
use super::walker::Walker;
use crate::dialect::relaxed;
use crate::dialect::scalar::{FUNCTIONS, Function, Scalar};
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::term::{Kind, Term, Typed};
use crate::document::date::literal;
use crate::document::expression::sql::{REGEXP_LIKE, similarity_of};
use crate::document::parsing::table;
use crate::document::vector::{self, Defect, Similarity};
use crate::document::{ValueModel, json, value};
use crate::error::Result;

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

impl Walker<'_, '_> {
    /// A call in brackets, or one with keywords of its own.
    pub(super) fn call(&mut self, expression: &Expr) -> Result<Term> {
        let (name, operands): (&str, Vec<&Expr>) = match expression {
            Expr::Function(call) => return self.named(call),
            Expr::Cast { kind: _, expr, data_type: DataType::Time(None, TimezoneInfo::None), format: None } => {
                ("TIME", vec![expr])
            }
            Expr::Cast { kind, expr, data_type, format } => {
                self.input.reject(&[(format.is_some(), "FORMAT", "")])?;
                let is_lenient = matches!(kind, CastKind::TryCast | CastKind::SafeCast);
                let cast = Function::Cast { to: self.type_of(data_type)?, is_lenient };
                let operand = self.expression(expr)?;
                return Ok(self.operation(Kind::Call(cast), vec![operand]));
            }
            Expr::Substring { expr, substring_from, substring_for, special: _, shorthand: _ } => {
                let mut operands = vec![self.expression(expr)?];
                let start = substring_from.as_ref().map(|start| self.expression(start)).transpose()?;
                operands.push(start.unwrap_or_else(|| self.literal(Scalar::literal(b"1".to_vec()))));
                if let Some(count) = substring_for {
                    operands.push(self.expression(count)?);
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
            Expr::Extract { field, syntax: _, expr } => {
                let source = self.expression(expr)?;
                return Ok(self.operation(Kind::Extract(field.to_string()), vec![source]));
            }
            Expr::Position { expr, r#in } => ("STRPOS", vec![&**r#in, &**expr]),
            Expr::AtTimeZone { timestamp, time_zone } => {
                let operands = vec![self.expression(time_zone)?, self.expression(timestamp)?];
                return self.at_time_zone(timestamp, operands);
            }
            _ => return Err(self.input.unsupported("this form of a function", "")),
        };
        let operands = self.expressions(operands)?;
        self.function(name, operands)
    }

    fn named(&mut self, call: &Call) -> Result<Term> {
        let Call { name, uses_odbc_syntax, parameters, args, within_group, filter, null_treatment, over } = call;
        let has_arguments = matches!(args, FunctionArguments::List(list) if !list.args.is_empty());
        let spelled = name.to_string();
        if self.input.model().is_bson()
            && has_arguments
            && CONSTRUCTORS.contains(&&*spelled)
            && table::find(FUNCTIONS, &spelled.to_ascii_uppercase()).is_none()
        {
            let json = relaxed::literal(&call.to_string()).map_err(|error| self.input.error(error.message()))?;
            return Ok(self.literal(Scalar::literal(json)));
        }

        let [ObjectNamePart::Identifier(name)] = &name.0[..] else {
            return Err(self.input.error(format!("unknown function {name}")));
        };
        self.input.move_to_name(name);
        let upper = name.value.to_ascii_uppercase();
        let aggregate = table::find(AGGREGATES, &upper);
        let form = aggregate.map(|function| function.value);
        self.input.reject(&[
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
                return Err(self.input.error("a subquery as an argument needs brackets of its own"));
            }
            FunctionArguments::None => return self.function(&upper, Vec::new()),
        };
        let FunctionArgumentList { duplicate_treatment, args, clauses } = list;
        let takes_order = matches!(form, Some(Form::Array | Form::Text));
        self.input.reject(&[(!clauses.is_empty() && !takes_order, "a clause in a function", "")])?;

        let arguments = CallArguments { list, within_group, filter: filter.as_deref() };
        if let Some(over) = over {
            return self.window_call(&upper, arguments, over);
        }
        if let Some(function) = aggregate {
            return self.group_aggregate(function, arguments);
        }
        if table::find(WINDOW_FUNCTIONS, &upper).is_some() {
            return Err(self.input.error(format!("{upper} is a window function: add OVER (ORDER BY …)")));
        }

        self.input.reject(&[(duplicate_treatment.is_some(), "DISTINCT in such a function", "")])?;
        if TABLE_FUNCTIONS.contains(&&*upper) {
            return self.expanding_call(&upper, args);
        }
        let expressions = self.arguments(&upper, args)?;
        if upper == "GROUPING" {
            return self.grouping(&expressions);
        }

        if let [only] = expressions[..] {
            self.context.names.record_lone_text(only);
        }
        let operands = self.alternatives(&expressions, false)?;
        self.input.move_to_name(name);
        match (upper.as_str(), expressions.as_slice()) {
            (REGEXP_LIKE, _) => self.pattern_match(operands),
            ("TIMEZONE", [_, time]) => self.at_time_zone(time, operands),
            _ => self.function(&upper, operands),
        }
    }

    /// A call of a function of the library, by its name in uppercase.
    pub fn function(&self, name: &str, mut operands: Vec<Term>) -> Result<Term> {
        let Some(function) = table::find(FUNCTIONS, name) else {
            let known = [table::names(AGGREGATES), table::names(FUNCTIONS)].concat();
            let hint = suggestion(name, &known);
            return Err(self.input.error(format!("the function {name} is not supported; {hint}")));
        };
        if name == "AGE" && operands.len() == 1 {
            operands.insert(0, self.function("CURRENT_DATE", Vec::new())?);
        }
        if !function.value.arity().contains(&operands.len()) {
            return Err(self.input.error(format!("{name} does not take {} values", operands.len())));
        }

        if let Some(position) = function.value.time_argument {
            match operands.get(position).map(Term::as_value) {
                None => operands.push(self.now()?),
                Some(Some(Scalar::Literal(Some(text)))) if text.eq_ignore_ascii_case(b"\"now\"") => {
                    operands[position] = self.now()?;
                }
                Some(_) => {}
            }
        }
        if let Some(similarity) = similarity_of(name) {
            self.vector_constants(name, similarity, &mut operands)?;
        }
        Ok(self.operation(Kind::Call(Function::Named(function)), operands))
    }

    /// The time of the statement.
    fn now(&self) -> Result<Term> {
        let model = self.input.model();
        let now = literal::parse(model.value(self.input.now_ms().to_string().as_bytes()));
        Ok(self.literal(Scalar::literal(now.map_err(|message| self.input.error(message))?.to_json(model))))
    }

    pub(super) fn argument<'a>(&self, name: &str, argument: &'a FunctionArg) -> Result<&'a Expr> {
        match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(expression)) => Ok(expression),
            _ => Err(self.input.error(format!("{name} takes values: neither * nor names for them"))),
        }
    }

    pub(super) fn arguments<'e>(&self, name: &str, arguments: &'e [FunctionArg]) -> Result<Vec<&'e Expr>> {
        arguments.iter().map(|argument| self.argument(name, argument)).collect()
    }

    /// A match of a text, a regular expression and optionally its options.
    pub(super) fn pattern_match(&mut self, operands: Vec<Term>) -> Result<Term> {
        self.context.counters.add_pattern()?;
        self.function(REGEXP_LIKE, operands)
    }

    /// The array with the rows of one of the [`TABLE_FUNCTIONS`].
    pub fn array_of(&mut self, name: &str, arguments: &[FunctionArg]) -> Result<Term> {
        let mut operands = self.expressions(self.arguments(name, arguments)?)?;
        match name {
            "UNNEST" if operands.len() == 1 => Ok(operands.remove(0)),
            "UNNEST" => Err(self.input.error("UNNEST takes one array")),
            _ => self.function(name, operands),
        }
    }

    /// One of the [`TABLE_FUNCTIONS`] among the columns. It repeats the row for each element.
    fn expanding_call(&mut self, name: &str, arguments: &[FunctionArg]) -> Result<Term> {
        let array = self.array_of(name, arguments)?;
        if self.clause != Clause::List {
            let message = format!("{name} returns rows, so it is allowed only in FROM, or once among the columns");
            return Err(self.input.error(message));
        }
        Ok(self.operation(Kind::Expansion, vec![array]))
    }
}

impl Walker<'_, '_> {
    /// Checks the constants that a distance function compares, and turns text such as `'[1,2]'` into an array.
    fn vector_constants(&self, function: &str, similarity: Similarity, operands: &mut [Term]) -> Result<()> {
        let mut lengths = Vec::new();
        for operand in operands {
            let length = vector_constant(operand, similarity, self.input.model());
            lengths.extend(length.map_err(|defect| self.input.error(format!("the vector in {function} {defect}")))?);
        }

        match lengths[..] {
            [one, other] if one != other => {
                Err(self.input.error(format!("{function} cannot compare vectors of {one} and {other} dimensions")))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the length of a constant vector; `None` for NULL and for an operand that depends on the row.
fn vector_constant(operand: &mut Term, similarity: Similarity, model: ValueModel) -> Result<Option<usize>, Defect> {
    let given = operand.as_value().and_then(|value| value.constant(model));
    if let Some(text) = given.filter(|value| value.kind() == value::Kind::String) {
        let array = json::compact(text.text().as_bytes(), model).map_err(|_| Defect::NotVector)?.into_owned();
        *operand = Term::value(Typed::constant(Scalar::Literal(Some(array.into())), model), operand.place);
    }
    let Some(value) = operand.as_value().and_then(|value| value.constant(model)) else { return Ok(None) };

    let mut components = Vec::new();
    vector::read(value, &mut components)?;
    if similarity.distance(&components, &components).is_nan() {
        return Err(Defect::Zero);
    }
    Ok(Some(components.len()))
}
