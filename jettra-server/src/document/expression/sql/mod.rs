//! The operators of SQL. The JSON parser does not know them: an SQL expression is built from [`Term`]s.
//!
//! NULL is the absence of a value, so no operator here sees or yields `null`. A test yields true, false or NULL.
//!
//! - `logic`: three-valued logic and `CASE`; `compare`: comparisons; `like`: patterns
//! - `numbers`: literals and arithmetic; `cast`: conversions; `exact`: both with exact decimals in a `bson` database
//! - `interval`, `date_arithmetic`: operators on times; `conversions`: the forms in which values are compared
//! - `time_filter`: the ranges of an index that hold the candidates of a comparison of times
//! - `library`: the named functions, from `strings`, `mathematics`, `arrays`, `dates`, `calendar`, `templates` and `vectors`
//! - `operands`: the arguments of a strict function
//! - `replicated`: the subset that `apply` evaluates, with its form in the log and its cost

mod arrays;
mod calendar;
mod cast;
pub(crate) mod compare;
mod conversions;
pub(crate) mod date_arithmetic;
mod dates;
mod exact;
mod interval;
mod library;
mod like;
pub(crate) mod logic;
mod mathematics;
pub(crate) mod numbers;
mod operands;
mod replicated;
mod strings;
mod templates;
pub(crate) mod time_filter;
mod vectors;

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::sync::Arc;

pub(crate) use arrays::{ARRAY, Direction, LISTING, Listing};
pub(crate) use cast::{CAST, Type};
pub(crate) use compare::{Constants, Relation};
pub(crate) use conversions::Conversion;
pub(crate) use date_arithmetic::DATE_ARITHMETIC;
pub(crate) use library::{FROM_TIMEZONE, FUNCTIONS, REGEXP_LIKE};
pub(crate) use like::{LIKE, Like};
pub(crate) use numbers::Arithmetic;
#[cfg(test)]
pub(crate) use replicated::names as replicated_names;
pub(crate) use vectors::similarity_of;

use super::arguments::{Arguments, Operator, Run, Takes, list};
use super::{Call, Coercion, Evaluated, Expression, Node, Prepared};
use crate::document::parsing::semantics::Semantics;
use crate::document::parsing::table::Entry;
use crate::document::path::Path;
use crate::document::{Collation, Value, ValueModel};
use crate::error::{Error, Result};
use crate::replay;
use operands::Strict;

/// An SQL operator or function.
#[derive(Debug)]
pub(crate) struct Definition {
    operator: Operator,
    /// The body of a function that is called only if no argument is NULL.
    strict: Option<Strict>,
    /// The position of the argument that is the statement's time if it is `'now'` or omitted.
    pub time_argument: Option<usize>,
}

impl Definition {
    /// An operator that evaluates its `min` to `max` arguments itself.
    const fn new(name: &'static str, min: usize, max: usize, run: Run) -> Definition {
        Definition { operator: list(name, min, max, "", run), strict: None, time_argument: None }
    }

    /// The allowed numbers of arguments.
    pub fn arity(&self) -> RangeInclusive<usize> {
        if let Takes::List(min, max) = self.operator.takes { min..=max } else { 0..=0 }
    }
}

impl PartialEq for Entry<Definition> {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// The part of a call that is fixed when the statement is bound.
#[derive(Debug, Clone)]
pub(crate) enum Parameter {
    None,
    Strict(Strict),
    /// The operators between the operands, applied from left to right.
    Arithmetic(Vec<Arithmetic>),
    /// Like `Arithmetic`, for operands that may be times.
    DateArithmetic(Vec<Arithmetic>),
    Listing(Listing),
    Relation(Relation),
    Constants(Constants),
    Like(Like),
    Exact(exact::Exact),
    Cast {
        to: Type,
        is_lenient: bool,
    },
}

/// An SQL expression under construction.
pub(crate) struct Term(Node);

impl Term {
    /// A constant, given as checked, compact JSON; `None` is NULL.
    pub fn literal(json: Option<&[u8]>) -> Term {
        Term(json.filter(|json| *json != b"null").map_or(Node::Missing, |json| Node::Literal(json.into())))
    }

    pub fn column(column: usize) -> Term {
        Term(Node::Column(column))
    }

    pub fn field(column: usize, path: Path) -> Term {
        Term(Node::Field(column, Box::new(path)))
    }

    pub fn call(definition: &'static Definition, parameter: Parameter, operands: Vec<Term>) -> Term {
        let prepared = match definition.operator.name {
            REGEXP_LIKE => Prepared::ComputedPattern(Arc::default()),
            _ => Prepared::Sql(definition.strict.map_or(parameter, Parameter::Strict)),
        };
        Term(Node::Sql(Box::new(Call {
            operator: &definition.operator,
            at: Box::default(),
            arguments: operands.into_iter().map(|operand| Some(operand.0)).collect(),
            prepared,
            coercion: Coercion::None,
            // `apply` runs some SQL operators, and no later level has changed one.
            semantics: Semantics::Level(replay::FIRST_EXPRESSIONS),
        })))
    }

    pub fn into_expression(self, model: ValueModel) -> Expression {
        Expression {
            json: Box::default(),
            node: self.0,
            together: Arc::default(),
            collation: Collation::default(),
            model,
        }
    }
}

impl Node {
    /// Restores the order of the constants of each `IN`, which is searched by bisection.
    pub(super) fn sort_constants(&mut self, model: ValueModel, collation: &Collation) {
        let Node::Sql(call) = self else { return };
        if let Prepared::Sql(Parameter::Constants(constants)) = &mut call.prepared {
            constants.values.sort_by_cached_key(|value| collation.key(model.value(value)));
        }
        call.arguments.iter_mut().flatten().for_each(|node| node.sort_constants(model, collation));
    }
}

impl Call {
    fn parameter(&self) -> &Parameter {
        if let Prepared::Sql(parameter) = &self.prepared { parameter } else { &Parameter::None }
    }
}

/// The error for a call that lacks the parameter of its operator.
fn unprepared<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    Err(Error::internal(format!("{} was not prepared", args.call.operator.name)))
}

/// A stored value as SQL sees it.
pub(super) fn non_null(value: Option<Value<'_>>) -> Evaluated<'_> {
    value.filter(|value| !value.is_empty() && !value.is_null()).map(Cow::from)
}
