//! Filters, which select documents for queries, counts, watches, partial indexes, updates and aggregation.
//!
//! A filter is parsed once (`parse`) and evaluated directly on raw JSON, without building a tree of the document. `implies`
//! tests whether one filter implies another, and `show` converts a filter back to JSON. `logged` is its form in a command,
//! and `metered` evaluates that form inside `apply`.

mod bits;
mod collate;
mod cost;
mod dates;
mod evaluate;
mod implies;
mod logged;
mod memory;
mod metered;
mod needles;
mod operand;
mod parse;
pub(super) mod position;
mod redact;
mod search;
mod show;
#[cfg(test)]
mod tests;

pub(crate) use dates::{DateCondition, DateOperands, sorted};
pub(crate) use implies::{implies, needs_one_of};
pub use logged::LoggedFilter;
pub use metered::MeteredFilter;
pub(crate) use needles::Needles;
pub(crate) use operand::{Comparison, Operand, TypeName, has_null, is_nan};
#[cfg(test)]
pub(crate) use parse::reference;
pub(crate) use search::{Search, SearchForm};

pub(crate) use super::parsing::context::{ParseContext, quoted};
pub(crate) use super::pattern::{Pattern, regex};

use super::expression::Expression;
use super::geo::region::Region;
use super::names::DocumentId;
use super::path::Path;
use super::path::field_set::FieldSet;
use super::validation::json_schema::JsonSchema;
use super::value::{Kind, Value};
use crate::document::{Collation, ValueModel};
use crate::error::Result;

/// A filter, parsed.
#[derive(Debug, Clone)]
pub struct Filter {
    pub(crate) test: Test,
    model: ValueModel,
}

/// A predicate on a document.
#[derive(Debug, Clone)]
pub(crate) enum Test {
    /// A conjunction. An empty one matches every document.
    All(Vec<Test>),
    /// A disjunction.
    Any(Vec<Test>),
    /// A negation.
    Not(Box<Test>),
    /// The values at a path satisfy a condition.
    At(Path, Condition),
    /// `$expr`: the result of the expression is truthy.
    Expression(std::sync::Arc<Expression>),
    /// `$text` or `$near`.
    Search(std::sync::Arc<Search>),
    /// The document satisfies a `$jsonSchema`. It is never part of a replicated search.
    Schema(std::sync::Arc<JsonSchema>),
}

/// A predicate on the values at a path. Most conditions hold if any one of the values satisfies them.
#[derive(Debug, Clone)]
pub(crate) enum Condition {
    /// A value or one of its array elements equals the operand. Null also matches a missing field.
    Equal(Operand),
    /// A value equals one of the operands, which are sorted and distinct.
    In(std::sync::Arc<[Operand]>),
    /// A value has the type of the operand and satisfies the comparison.
    Compare(Comparison, Operand),
    /// A value satisfies a condition with date literals.
    Date(DateCondition),
    /// The path has a value (`true`) or has none (`false`).
    Exists(bool),
    /// A value has one of these types.
    Type(Vec<TypeName>),
    /// A string matches.
    Regex(Pattern),
    /// A point lies in the region.
    Within(std::sync::Arc<Region>),
    /// An array has exactly this many elements.
    Size(u64),
    /// `$mod`: dividing an integer by `divisor` leaves `remainder`.
    Remainder { divisor: i64, remainder: i64 },
    /// An integer or binary data has some bits set or clear.
    Bits(Box<bits::BitTest>),
    /// `$elemMatch`: some element of an array passes the test.
    Element(Box<ElementTest>),
    /// All of these hold.
    All(Vec<Condition>),
    /// One of these holds: the values and the patterns of an `$in`.
    Any(Vec<Condition>),
    /// It does not hold.
    Not(Box<Condition>),
}

/// The operand of `$elemMatch`: a predicate on one array element.
#[derive(Debug, Clone)]
pub(crate) enum ElementTest {
    /// A condition on the element itself.
    Value(Condition),
    /// A filter on the fields of an element that is an object.
    Object(Test),
}

impl Filter {
    /// Matches the documents that both filters match.
    #[must_use]
    pub fn and(self, other: Filter) -> Filter {
        match (self.is_all(), other.is_all()) {
            (true, _) => other,
            (_, true) => self,
            _ => Filter::new(Test::All(vec![self.test, other.test]), self.model),
        }
    }

    /// A filter of `test`, whose operands and expressions must be of `model`.
    pub(crate) fn new(test: Test, model: ValueModel) -> Filter {
        Filter { test, model }
    }

    /// The value model of the documents that it applies to.
    pub fn model(&self) -> ValueModel {
        self.model
    }

    /// The empty filter, which matches every document.
    pub fn all(model: ValueModel) -> Filter {
        Filter::new(Test::All(Vec::new()), model)
    }

    /// Whether every document passes.
    pub fn is_all(&self) -> bool {
        matches!(&self.test, Test::All(tests) if tests.is_empty())
    }

    /// Whether a document, which is checked, compact JSON, matches the filter.
    ///
    /// # Errors
    /// `bad_request` if an expression fails, for example on a sum of more than 34 digits.
    pub fn matches(&self, document: &[u8]) -> Result<bool> {
        self.test.holds(self.model.value(document))
    }

    /// The tests that must all hold, with nested conjunctions flattened.
    pub(crate) fn conjuncts(&self) -> Vec<&Test> {
        self.test.conjuncts()
    }

    /// The id of the only document that can pass, if the filter is nothing but an equality on `_id`.
    pub(crate) fn only_id(&self) -> Option<DocumentId> {
        let Test::At(path, Condition::Equal(operand)) = &self.test else { return None };
        match path.is_id() {
            true if self.model.is_bson() => DocumentId::of_value(operand.bytes()).ok(),
            true => DocumentId::of_string(&operand.value().text()).ok(),
            false => None,
        }
    }

    /// The two ids of a filter that only asks for an `_id` in either of two types, as SQL does for text that spells an
    /// ObjectId or a date.
    pub(crate) fn either_id(&self) -> Option<(DocumentId, DocumentId)> {
        let Test::At(path, Condition::In(operands)) = &self.test else { return None };
        let [first, second] = &operands[..] else { return None };
        if !path.is_id() || self.model.is_json() || first.kind() == second.kind() {
            return None;
        }
        DocumentId::of_value(first.bytes()).ok().zip(DocumentId::of_value(second.bytes()).ok())
    }

    /// The conjuncts that require a path to equal a number, an ObjectId or an uncollated string. A scalar satisfies one
    /// only if it has the same order key.
    pub(crate) fn scalar_equalities(&self) -> Vec<(&Path, Value<'_>)> {
        let mut equalities = Vec::new();
        for test in self.conjuncts() {
            if let Test::At(path, Condition::Equal(operand)) = test
                && operand.collation().is_simple()
                && matches!(operand.kind(), Kind::Number | Kind::String | Kind::ObjectId)
            {
                equalities.push((path, operand.value()));
            }
        }
        equalities
    }

    /// Whether one of its conjuncts is an `$or`.
    pub fn has_alternatives(&self) -> bool {
        self.conjuncts().iter().any(|test| matches!(test, Test::Any(_)))
    }

    /// Whether the filter has a condition with a regular expression.
    pub fn has_regex(&self) -> bool {
        self.test.has(&|condition| matches!(condition, Condition::Regex(_)))
    }

    /// Whether it has `$bitsAllSet` or a related operator.
    pub(crate) fn has_bit_test(&self) -> bool {
        self.test.has(&|condition| matches!(condition, Condition::Bits(_)))
    }

    /// Whether it has a condition that [`Filter::parse_replicated`] must not get.
    pub fn has_local_condition(&self) -> bool {
        self.test.has(&Condition::is_local) || self.has_search()
    }

    /// Whether it has a date literal outside `$expr`.
    pub fn has_date(&self) -> bool {
        self.test.has(&|condition| matches!(condition, Condition::Date(_)))
    }

    /// Whether the filter evaluates an expression, which may fail.
    pub fn has_expression(&self) -> bool {
        self.test.has_expression()
    }

    /// The conjuncts that a command can carry without an environment; see also [`Filter::logged`]. The result matches
    /// every document that this filter matches.
    pub fn replicable(&self) -> Filter {
        let parts = self.conjuncts().into_iter().map(|test| Filter::new(test.clone(), self.model));
        let parts = parts.filter(|part| !part.has_local_condition() && !part.has_expression());
        Filter::new(Test::All(parts.map(|part| part.test).collect()), self.model)
    }
}

impl Test {
    pub fn conjuncts(&self) -> Vec<&Test> {
        let mut all = Vec::new();
        self.add_conjuncts(&mut all);
        all
    }

    fn add_conjuncts<'a>(&'a self, all: &mut Vec<&'a Test>) {
        match self {
            Test::All(tests) => tests.iter().for_each(|test| test.add_conjuncts(all)),
            Test::Any(tests) if tests.len() == 1 && self.search().is_some() => tests[0].add_conjuncts(all),
            _ => all.push(self),
        }
    }

    /// Adds the top-level fields that it reads.
    pub fn add_inputs(&self, fields: &mut FieldSet) {
        match self {
            Test::All(tests) | Test::Any(tests) => tests.iter().for_each(|test| test.add_inputs(fields)),
            Test::Not(test) => test.add_inputs(fields),
            Test::At(path, _) => fields.add_path(path),
            Test::Search(_) => *fields = FieldSet::ALL,
            Test::Expression(expression) => expression.add_inputs(fields),
            Test::Schema(_) => *fields = FieldSet::ALL,
        }
    }

    /// Whether `wanted` accepts a condition at any depth.
    fn has(&self, wanted: &dyn Fn(&Condition) -> bool) -> bool {
        match self {
            Test::All(tests) | Test::Any(tests) => tests.iter().any(|test| test.has(wanted)),
            Test::Not(test) => test.has(wanted),
            Test::At(_, condition) => condition.has(wanted),
            Test::Expression(_) | Test::Schema(_) | Test::Search(_) => false,
        }
    }

    pub fn has_expression(&self) -> bool {
        match self {
            Test::All(tests) | Test::Any(tests) => tests.iter().any(Test::has_expression),
            Test::Not(test) => test.has_expression(),
            Test::At(_, condition) => condition.has_expression(),
            Test::Expression(_) | Test::Schema(_) => true,
            Test::Search(_) => false,
        }
    }
}

impl Condition {
    /// Whether only the node that runs a request evaluates it.
    fn is_local(&self) -> bool {
        !self.suits(Collation::SIMPLE)
            || matches!(self, Condition::Regex(_) | Condition::Bits(_) | Condition::Within(_))
    }

    fn has(&self, wanted: &dyn Fn(&Condition) -> bool) -> bool {
        match self {
            Condition::All(conditions) | Condition::Any(conditions) => {
                conditions.iter().any(|condition| condition.has(wanted))
            }
            Condition::Not(condition) => condition.has(wanted),
            Condition::Element(test) => match &**test {
                ElementTest::Value(condition) => condition.has(wanted),
                ElementTest::Object(test) => test.has(wanted),
            },
            condition => wanted(condition),
        }
    }

    fn has_expression(&self) -> bool {
        match self {
            Condition::Element(test) => match &**test {
                ElementTest::Value(condition) => condition.has_expression(),
                ElementTest::Object(test) => test.has_expression(),
            },
            Condition::All(conditions) => conditions.iter().any(Condition::has_expression),
            Condition::Not(condition) => condition.has_expression(),
            _ => false,
        }
    }
}

impl ElementTest {
    /// Whether `apply` can evaluate it: it has no local condition and no `$expr`.
    pub fn is_replicable(&self) -> bool {
        match self {
            ElementTest::Value(condition) => !condition.has(&Condition::is_local) && !condition.has_expression(),
            ElementTest::Object(test) => !test.has(&Condition::is_local) && !test.has_expression(),
        }
    }
}
