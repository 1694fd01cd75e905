//! Expressions, which compute values from a document, as in MongoDB's aggregation framework.
//!
//! An expression is parsed once into nodes and evaluated directly on raw JSON, without building a tree of the document. A
//! result that occurs unchanged in the document is borrowed from it. Numbers in a `json` database are exact decimals.
//!
//! - `parse`: converts JSON to nodes
//! - `path`: `"$a.b"`; `field_set`: the fields that an expression reads
//! - `predicate`: the parts that the planner understands; `patterns`: constant and computed regular expressions
//! - `arguments`: how an operator reads its arguments and returns its result
//! - `hoist`, `invariant`, `slot`: the parts of a loop that are evaluated once
//! - `sql`: the operators of SQL, which have no name in JSON
//! - `replicated`: the operators that `apply` knows at each feature level; `numeric_text`: numbers in strings
//! - `decimal_trigonometry`: the series behind `mathematics`
//! - `operators`: the list of operator families. Each other module is one family, with its table

mod arguments;
mod arithmetic;
mod arrays;
mod binary;
mod bson_casts;
mod calendar;
mod conditions;
mod date_text;
mod dates;
mod decimal_trigonometry;
mod field_set;
mod hash;
mod hoist;
mod invariant;
#[cfg(test)]
mod loop_tests;
mod mathematics;
mod numeric_text;
mod objects;
mod operators;
mod parse;
mod path;
mod patterns;
mod predicate;
mod replicated;
mod sets;
mod slot;
pub(crate) mod sql;
mod strings;
mod summaries;
#[cfg(test)]
mod tests;
mod values;

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use jettra_client::wire::ErrorCode;

use arguments::{Arguments, Operator, Scope, Variable, Yields};
pub use calendar::Unit;
#[cfg(test)]
pub(crate) use operators::{names, reference};
pub(crate) use parse::is_variable;
use path::{FieldPath, Start};
pub use predicate::Predicate;

use super::budget::steps::StepBudget;
use super::number::Number;
use super::parsing::context::{ParseContext, ParseTotals};
use super::parsing::semantics::Semantics;
use super::path::Path;
use super::pattern::Pattern;
use super::projection::metadata::Meta;
use super::sort::ElementOrder;
use super::value::Kind;
use super::value::compose::{self, ArrayWriter, ObjectWriter};
use crate::document::{Collate, Collation, Value, ValueModel};
use crate::error::{Error, Result};
use crate::feature;
use crate::replay;

/// Steps to build a value up to its maximum length.
const ABANDONED_VALUE_STEPS: u64 = 8 * compose::MAX_VALUE_BYTES as u64;

/// The result of an expression as checked, compact JSON. `None` is a missing value.
pub type Evaluated<'a> = Option<Cow<'a, [u8]>>;

/// A parsed expression.
#[derive(Debug, Clone)]
pub struct Expression {
    json: Box<[u8]>,
    node: Node,
    /// The state shared with the other expressions of the same request.
    together: Arc<ParseTotals>,
    collation: Collation,
    model: ValueModel,
}

#[derive(Debug, Clone)]
enum Node {
    Literal(Box<[u8]>),
    /// A date literal, as its canonical string.
    Date(Box<[u8]>),
    /// `$$REMOVE`, or SQL's NULL.
    Missing,
    Path(FieldPath),
    Meta(Meta),
    /// The members, and for each whether a missing value leaves a placeholder: see [`Expression::reserve_positions`].
    Object(Box<[(Box<str>, Node)]>, Box<[bool]>),
    Array(Box<[Node]>),
    Call(Box<Call>),
    Invariant(Box<invariant::Invariant>),
    /// A column of the row. An empty column or `null` yields no value.
    Column(usize),
    /// The value at a path in a column, without searching arrays. `null` yields no value.
    Field(usize, Box<Path>),
    /// An SQL operator. It has no position for errors, and no loops that would need a work limit.
    Sql(Box<Call>),
}

/// A call of an operator.
#[derive(Debug, Clone)]
struct Call {
    operator: &'static Operator,
    /// The position in the request, for errors.
    at: Box<str>,
    /// `None` for an omitted argument.
    arguments: Box<[Option<Node>]>,
    prepared: Prepared,
    coercion: Coercion,
    semantics: Semantics,
}

/// A constant argument that is compiled when the expression is parsed.
#[derive(Debug, Clone)]
enum Prepared {
    None,
    Pattern(Arc<Pattern>),
    ComputedPattern(patterns::LastPattern),
    Order(ElementOrder),
    Random(Arc<ParseTotals>),
    /// The number of invariants of a loop.
    Slots(usize),
    Sql(sql::Parameter),
}

/// How the arguments of a comparison are converted before they are compared.
#[derive(Debug, Clone, Copy)]
enum Coercion {
    None,
    /// One argument is a date, so date strings compare as instants.
    Dates,
    /// One argument is the `_id` of a stored document, so a number stands for its text.
    Ids,
}

impl Collate for Expression {
    fn collate(&mut self, collation: &Collation) {
        self.collation = collation.clone();
        self.node.sort_constants(self.model, collation);
    }
}

impl Expression {
    /// The value model of the documents that it applies to.
    pub fn model(&self) -> ValueModel {
        self.model
    }

    /// The collation of its comparisons.
    pub fn collation(&self) -> &Collation {
        &self.collation
    }

    /// The value of `$$NOW`, if this expression or one that was parsed with it uses the variable.
    pub(super) fn now_ms(&self) -> Option<u64> {
        self.together.now_ms.get().copied()
    }

    /// Parses checked, compact JSON as the expression at the position `at`.
    ///
    /// # Errors
    /// `bad_request` with the position of the invalid part in the detail `at`.
    pub(crate) fn parse(json: Value<'_>, at: &ParseContext) -> Result<Expression> {
        Expression::parse_with(json, if at.defers_now { &["NOW"] } else { &[] }, at)
    }

    /// Parses the expression of `$redact`, for [`Expression::evaluate_nested`].
    pub(crate) fn parse_nested(json: Value<'_>, at: &ParseContext) -> Result<Expression> {
        Expression::parse_with(json, &["ROOT"], at)
    }

    fn parse_with(json: Value<'_>, variables: &[&str], at: &ParseContext) -> Result<Expression> {
        let loops = at.together.loops.load(Ordering::Relaxed);
        let mut node = parse::node(json, variables, at)?;
        if at.semantics.has(replay::LOOP_INVARIANTS) {
            hoist::rewrite(&mut node, variables.len());
        }

        // The work limit is divided among the expressions that have loops, so all loops of this one count as one.
        at.together.loops.fetch_min(loops + 1, Ordering::Relaxed);
        Ok(Expression {
            json: json.into(),
            node,
            together: Arc::clone(&at.together),
            collation: Collation::default(),
            model: at.model,
        })
    }

    /// If it is written as an object, makes each member that `is_set_later` accepts leave a placeholder when missing.
    pub(crate) fn reserve_positions(&mut self, is_set_later: &mut dyn FnMut(&str) -> bool) {
        if let Node::Object(members, reserved) = &mut self.node {
            *reserved = members.iter().map(|(name, _)| is_set_later(name)).collect();
        }
    }

    /// Whether it is `{"$meta":…}`.
    pub fn is_metadata(&self) -> bool {
        matches!(self.node, Node::Meta(_))
    }

    /// Whether its evaluation takes time in proportion to the document. SQL's operators are not classified.
    pub fn is_linear(&self) -> bool {
        !self.json.is_empty() && !self.together.has_slow_operator.load(Ordering::Relaxed)
    }

    /// Whether it only reads a field or is a constant.
    pub fn is_field(&self) -> bool {
        matches!(self.node, Node::Literal(_) | Node::Path(_) | Node::Column(_) | Node::Field(..))
    }

    /// Whether it can compute a large value from a small document.
    pub fn can_expand(&self) -> bool {
        self.node.can_expand()
    }

    /// The path to a field, as the text after the `$` of `"$a.b"`. Not for `apply`.
    ///
    /// # Errors
    /// `bad_request`, as [`super::path::Path::parse`].
    pub(crate) fn of_path(text: &str, model: ValueModel, semantics: Semantics) -> Result<Expression> {
        let mut json = Vec::new();
        super::json::push_string(&mut json, &format!("${text}"));
        Ok(Expression {
            node: Node::Path(FieldPath::parse(Start::Document, text, model, semantics)?),
            json: json.into(),
            together: Arc::default(),
            collation: Collation::default(),
            model,
        })
    }

    /// Evaluates the expression on a document, which is checked, compact JSON.
    ///
    /// # Errors
    /// `bad_request` if an operator fails, with its position in the detail `at`; `too_large` beyond a size or work limit.
    pub fn evaluate<'a>(&'a self, document: &'a [u8]) -> Result<Evaluated<'a>> {
        self.evaluate_in(document, &[])
    }

    /// Its value for a row of checked, compact JSON values. A pipeline expression reads column 0. SQL's NULL is `None`.
    pub fn evaluate_row<'a>(&'a self, row: &'a [Bytes]) -> Result<Evaluated<'a>> {
        match row {
            [first, others @ ..] => self.evaluate_in(first, others),
            [] => self.evaluate_in(&[], &[]),
        }
    }

    /// Whether its value for a row is the boolean `true`, as an SQL condition requires.
    pub fn holds_for_row(&self, row: &[Bytes]) -> Result<bool> {
        Ok(self.evaluate_row(row)?.is_some_and(|value| &*value == b"true"))
    }

    /// Its value for an object inside the document `root`.
    pub(crate) fn evaluate_nested(&self, object: &[u8], root: &[u8]) -> Result<Option<Vec<u8>>> {
        let (work, root) = (self.initial_work(), Variable::outermost(root));
        let scope = Scope::new(self.model.value(object), &self.collation, &work).with_variable(&root);
        Ok(self.node.evaluate(scope)?.map(Cow::into_owned))
    }

    /// A work counter that leaves this expression its share of the limit.
    fn initial_work(&self) -> Cell<usize> {
        Cell::new(arguments::MAX_WORK - arguments::MAX_WORK / self.together.loops.load(Ordering::Relaxed).max(1))
    }

    fn evaluate_in<'a>(&'a self, document: &'a [u8], other_columns: &'a [Bytes]) -> Result<Evaluated<'a>> {
        let work = self.initial_work();
        self.node.evaluate(Scope::new(self.model.value(document), &self.collation, &work).with_columns(other_columns))
    }

    /// Whether the result is truthy: any value other than false, null, zero and missing.
    pub fn is_true(&self, document: &[u8]) -> Result<bool> {
        Ok(self.evaluate(document)?.is_some_and(|value| is_true(self.model.value(&value))))
    }

    /// Like [`Expression::is_true`] inside `apply`.
    pub(super) fn is_true_within(&self, document: &[u8], budget: &StepBudget) -> Result<bool> {
        self.is_true_at(document, None, budget)
    }

    /// Like [`Expression::is_true_within`], with the value of `$$NOW` for [`ParseContext::defers_now`].
    pub(super) fn is_true_at(&self, document: &[u8], now: Option<&[u8]>, budget: &StepBudget) -> Result<bool> {
        let now = now.map(Variable::outermost);
        let value = self.evaluate_metered(document, now.as_ref(), budget)?;
        Ok(value.is_some_and(|value| is_true(self.model.value(&value))))
    }

    /// Like [`Expression::evaluate`] inside `apply`: it stops when its work exceeds the budget. The expression must
    /// have been parsed under [`ParseContext::at_level`].
    pub(super) fn evaluate_within<'a>(&'a self, document: &'a [u8], budget: &StepBudget) -> Result<Evaluated<'a>> {
        self.evaluate_metered(document, None, budget)
    }

    fn evaluate_metered<'a>(
        &'a self,
        document: &'a [u8],
        now: Option<&'a Variable<'a>>,
        budget: &StepBudget,
    ) -> Result<Evaluated<'a>> {
        debug_assert!(!matches!(&self.node, Node::Call(call) if call.semantics == Semantics::Latest));

        // Steps for each byte that the operators go through. Matching is linear in the size of the patterns.
        let collating = if self.collation.is_simple() { 0 } else { super::collation::COLLATION_SCANS };
        let byte_steps = 32 + collating + self.together.regexes.load(Ordering::Relaxed) as u64 / 256;
        let affordable = usize::try_from(budget.available() / byte_steps).unwrap_or(usize::MAX);
        let start = arguments::MAX_WORK.saturating_sub(affordable);
        let work = Cell::new(start);
        let scope = Scope::new(self.model.value(document), &self.collation, &work).with_prices_of(budget);
        let value = self.node.evaluate(now.map_or(scope, |now| scope.with_variable(now)));
        budget.charge(((work.get() - start + self.json.len()) as u64).saturating_mul(byte_steps))?;

        // A result is counted when it is complete, so one that was abandoned at its maximum length has not been.
        let is_abandoned = value.as_ref().is_err_and(|error| error.code() == ErrorCode::TooLarge);
        if is_abandoned && budget.has(feature::SCHEMA_DIALECT) {
            budget.charge(ABANDONED_VALUE_STEPS)?;
        }
        value
    }

    /// The approximate size in bytes, including the patterns that were compiled with it.
    pub(crate) fn memory(&self) -> usize {
        crate::limits::PARSED_BYTES_PER_BYTE * self.json.len() + self.together.regexes.load(Ordering::Relaxed)
    }

    /// As it was written; empty for an SQL expression.
    pub fn json(&self) -> &[u8] {
        &self.json
    }
}

pub(crate) fn is_true(value: Value<'_>) -> bool {
    match value.kind() {
        Kind::Null | Kind::Undefined | Kind::False => false,
        Kind::Number => !Number::of(&value).is_zero(),
        _ => true,
    }
}

impl Node {
    fn can_expand(&self) -> bool {
        match self {
            Node::Array(nodes) => nodes.iter().any(Node::can_expand),
            Node::Object(members, _) => members.iter().any(|(_, node)| node.can_expand()),
            Node::Invariant(invariant) => invariant.node.can_expand(),
            Node::Call(call) => {
                matches!(call.operator.name, "$range" | "$map" | "$reduce" | "$replaceAll" | "$zip" | "$regexFindAll")
                    || call.arguments.iter().flatten().any(Node::can_expand)
            }
            _ => false,
        }
    }

    /// Whether the value is known to be a date, or to contain one.
    fn has_date(&self) -> bool {
        match self {
            Node::Date(_) => true,
            Node::Array(nodes) => nodes.iter().any(Node::has_date),
            Node::Object(members, _) => members.iter().any(|(_, node)| node.has_date()),
            Node::Call(call) => match call.operator.yields {
                Yields::Date => true,
                Yields::Argument | Yields::NumberOrDate => call.arguments.iter().flatten().any(Node::has_date),
                Yields::Other => false,
            },
            Node::Path(path) => path.is_date,
            Node::Invariant(invariant) => invariant.node.has_date(),
            Node::Literal(_) | Node::Missing | Node::Meta(_) | Node::Column(_) | Node::Field(..) | Node::Sql(_) => {
                false
            }
        }
    }

    /// Evaluates the node. The parser limits the nesting depth, and therefore this recursion.
    fn evaluate<'a>(&'a self, scope: Scope<'a, '_>) -> Result<Evaluated<'a>> {
        let value = match self {
            Node::Literal(json) | Node::Date(json) => Some(Cow::Borrowed(&**json)),
            Node::Missing => None,
            Node::Path(path) => return path.value(scope),
            Node::Invariant(invariant) => return invariant.evaluate(scope),
            Node::Meta(meta) => meta.of(scope.document)?.map(Into::into),
            Node::Column(column) => return Ok(sql::non_null(scope.column(*column))),
            Node::Field(column, path) => {
                return Ok(sql::non_null(scope.column(*column).and_then(|document| path.value(document))));
            }
            Node::Sql(call) => {
                let value = (call.operator.run)(Arguments { call, scope })?;
                if let Some(Cow::Owned(value)) = &value {
                    scope.note_computed(value)?;
                }
                return Ok(value);
            }
            Node::Object(members, reserved) => {
                let mut out = Vec::new();
                let mut object = ObjectWriter::new(&mut out);
                for (n, (key, node)) in members.iter().enumerate() {
                    if let Some(value) = node.evaluate(scope)? {
                        let out = object.key(key);
                        out.extend_from_slice(&value);
                        compose::check_object_length(out.len())?;
                    } else if reserved.get(n) == Some(&true) {
                        object.placeholder(key);
                    }
                }
                object.end();
                Some(Cow::Owned(out))
            }
            Node::Array(nodes) => {
                let mut out = Vec::new();
                let mut array = ArrayWriter::new(&mut out);
                for node in nodes {
                    let value = node.evaluate(scope)?;
                    let out = array.element();
                    out.extend_from_slice(value.as_deref().unwrap_or(b"null"));
                    compose::check_length(out.len())?;
                }
                array.end();
                Some(Cow::Owned(out))
            }
            Node::Call(call) => (call.operator.run)(Arguments { call, scope }).map_err(|error| call.placed(error))?,
        };
        if let Some(value) = &value {
            scope.note(value.len())?;
            if let Cow::Owned(value) = value {
                compose::check(value)?;
                scope.note_computed(value)?;
            }
        }
        Ok(value)
    }
}

impl Call {
    fn error(&self, message: impl std::fmt::Display) -> Error {
        Error::bad_request(format!("{} {message}", self.operator.name)).with_location(&*self.at)
    }

    /// Adds the operator's name and position to an error, unless an inner operator has already done so.
    fn placed(&self, error: Error) -> Error {
        if error.location().is_some() {
            return error;
        }
        Error::new(error.code(), format!("{}: {}", self.operator.name, error.message())).with_location(&*self.at)
    }
}
