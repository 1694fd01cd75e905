//! The index keys that a document must have to satisfy a condition.

use super::range::{Range, complement, in_order, missing, shown_value};
use crate::document::date::literal;
use crate::document::extended::UNDEFINED;
use crate::document::filter::{Comparison, Condition, DateCondition, ElementTest, Operand, Test, TypeName};
use crate::document::filter::{has_null, is_nan};
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::value::order_key;
use crate::document::{Collation, ValueModel};
use crate::storage::keys::after_prefix;

/// The conditions on one path that are turned into bounds. Combining them takes quadratic time.
pub const MAX_CONDITIONS: usize = 32;

/// The values of which a matching document has at least one as a key.
#[derive(Debug, Clone)]
pub struct Bounds {
    /// Sorted and disjoint.
    pub ranges: Vec<Range>,
    /// Whether every document with such a key matches.
    pub are_exact: bool,
    /// Whether every range contains a single value.
    pub are_points: bool,
}

/// The `$elemMatch` operators around a condition, each with the number of names that lead to its array.
#[derive(Clone, Default)]
pub struct Scope(Vec<(usize, *const ElementTest)>);

impl Scope {
    /// Whether the same element of the array at `depth` must satisfy both conditions.
    pub fn shares_element(&self, other: &Scope, depth: usize) -> bool {
        self.0.iter().any(|operator| operator.0 >= depth && other.0.contains(operator))
    }
}

/// Receives bounds that all apply.
type Collector<'a> = &'a mut dyn FnMut(Bounds, Scope);

/// One path of an index.
pub struct KeyPath<'a> {
    pub path: &'a Path,
    pub model: ValueModel,
    pub collation: &'a Collation,
    pub is_multikey: bool,
    /// Whether no document has an array on the path.
    pub is_scalar: bool,
    /// A longer list of values gives no bounds.
    pub max_values: usize,
}

impl KeyPath<'_> {
    /// Whether a test may give bounds.
    pub fn occurs_in(&self, test: &Test) -> bool {
        match test {
            Test::All(tests) => tests.iter().any(|test| self.occurs_in(test)),
            Test::Any(tests) => tests.iter().all(|test| self.occurs_in(test)),
            Test::Not(test) => self.occurs_in(test),
            Test::At(at, _) => below(self.path.text(), at).is_some(),
            Test::Expression(_) | Test::Schema(_) | Test::Search(_) => false,
        }
    }

    /// Finds the bounds of a test. Returns whether they are exact and the test says nothing else.
    pub fn collect(&self, test: &Test, found: Collector<'_>) -> bool {
        let joined = |test| self.bounds_of(test);
        match test {
            Test::All(tests) => all(tests, |test| self.collect(test, found)),
            Test::Any(tests) => self.emit(self.union(tests.iter().map(joined)), found),
            Test::Not(test) => self.emit(self.negated(joined(test)), found),
            Test::At(at, condition) if at == self.path => self.of_condition(condition, found),
            Test::At(at, condition) => {
                below(self.path.text(), at)
                    .into_iter()
                    .for_each(|rest| self.of_nested(condition, rest, &Scope::default(), found));
                false
            }
            Test::Expression(_) | Test::Schema(_) | Test::Search(_) => false,
        }
    }

    /// One set of bounds for a whole test.
    pub fn bounds_of(&self, test: &Test) -> Option<Bounds> {
        self.joined(|found| self.collect(test, found))
    }

    fn of_condition(&self, condition: &Condition, found: Collector<'_>) -> bool {
        let joined = |condition| self.joined(|found| self.of_condition(condition, found));
        let bounds = match condition {
            Condition::All(parts) => return all(parts, |part| self.of_condition(part, found)),
            Condition::Any(parts) => self.union(parts.iter().map(joined)),
            Condition::Not(negated) => self.negated(joined(negated)),
            simple => self.of_simple(simple),
        };
        self.emit(bounds, found)
    }

    fn of_simple(&self, condition: &Condition) -> Option<Bounds> {
        // Below an array, a `bson` index also has the key null for elements that are not objects.
        let is_null_exact = self.is_scalar || self.path.names().len() == 1;
        match condition {
            _ if !condition.suits(self.collation) => None,
            // Sort keys have neither the prefixes of strings nor the order of dates.
            Condition::Regex(_) | Condition::Date(_) if !self.collation.is_simple() => None,
            Condition::Equal(operand) => Some(Bounds::points(std::slice::from_ref(operand), self.model, is_null_exact)),
            Condition::In(operands) if operands.len() <= self.max_values => {
                Some(Bounds::points(operands, self.model, is_null_exact))
            }
            Condition::Element(test) => match &**test {
                ElementTest::Value(condition) => Some(Bounds { are_exact: false, ..self.of_element(condition)? }),
                ElementTest::Object(_) => None,
            },
            _ => Bounds::of(condition, self.model),
        }
    }

    /// The bounds of conditions that one element satisfies together. The elements of an element have no keys.
    fn of_element(&self, condition: &Condition) -> Option<Bounds> {
        match condition {
            Condition::All(parts) => {
                parts.iter().filter_map(|part| self.of_element(part)).reduce(|a, b| a.intersection(&b))
            }
            // An element that is an array also matches if it contains null.
            Condition::Equal(operand) | Condition::Compare(_, operand) if operand.is_null() => None,
            Condition::In(operands) if has_null(operands) => None,
            Condition::Element(_) => None,
            simple => self.of_simple(simple),
        }
    }

    /// The bounds inside `$elemMatch`, for a condition on a value from which `rest` leads to the indexed one.
    fn of_nested(&self, condition: &Condition, rest: &str, scope: &Scope, found: Collector<'_>) {
        // A name that is a number may select from a nested array, for which the index has no key.
        if self.model.is_bson() && self.path.names().any(|name| name.parse::<usize>().is_ok()) {
            return;
        }
        match condition {
            Condition::All(parts) => parts.iter().for_each(|part| self.of_nested(part, rest, scope, found)),
            _ if rest.is_empty() => {
                // If one element lacks the field and another has it, only that one has a key.
                let bounds = self.of_simple(condition).filter(|bounds| !bounds.include_missing(self.model));
                bounds.into_iter().for_each(|bounds| found(Bounds { are_exact: false, ..bounds }, scope.clone()));
            }
            Condition::Element(test) => {
                let mut scope = scope.clone();
                if !self.path.has_position() {
                    scope.0.push((self.path.names().len() - rest.split('.').count(), &raw const **test));
                }

                let ElementTest::Object(test) = &**test else { return };
                for test in test.conjuncts() {
                    if let Test::At(at, condition) = test
                        && let Some(rest) = below(rest, at)
                    {
                        self.of_nested(condition, rest, &scope, found);
                    }
                }
            }
            _ => {}
        }
    }

    fn emit(&self, bounds: Option<Bounds>, found: Collector<'_>) -> bool {
        // An index has keys for the elements of an array at a position, but a filter does not look at them.
        let has_extra_keys = self.model.is_bson() && self.path.ends_in_position();
        let is_exact = !has_extra_keys && bounds.as_ref().is_some_and(|bounds| bounds.are_exact);
        bounds.into_iter().for_each(|bounds| found(bounds, Scope::default()));
        is_exact
    }

    /// One set of bounds for all that `collect` finds.
    fn joined(&self, collect: impl FnOnce(Collector<'_>) -> bool) -> Option<Bounds> {
        let mut found = Vec::new();
        let are_exact = collect(&mut |bounds, _| found.push(bounds))
            && found.len() <= if self.is_multikey { 1 } else { MAX_CONDITIONS };
        let bounds = match self.is_multikey {
            true => found.into_iter().min_by_key(Bounds::breadth),
            false => found.into_iter().take(MAX_CONDITIONS).reduce(|a, b| a.intersection(&b)),
        };
        Some(Bounds { are_exact, ..bounds? })
    }

    fn union(&self, branches: impl Iterator<Item = Option<Bounds>>) -> Option<Bounds> {
        let mut all = Bounds { ranges: Vec::new(), are_exact: true, are_points: true };
        for branch in branches {
            let branch = branch.filter(|branch| all.ranges.len() + branch.ranges.len() <= self.max_values)?;
            all.are_exact &= branch.are_exact;
            all.are_points &= branch.are_points;
            all.ranges.extend(branch.ranges);
        }
        Some(Bounds { ranges: in_order(all.ranges), ..all })
    }

    /// A document that fails a condition with exact bounds has all of its keys outside of them.
    fn negated(&self, bounds: Option<Bounds>) -> Option<Bounds> {
        let ranges = complement(&bounds.filter(|bounds| bounds.are_exact)?.ranges);
        Some(Bounds { ranges, are_exact: !self.is_multikey, are_points: false })
    }
}

/// Unlike [`Iterator::all`], this visits every part.
fn all<T>(parts: &[T], mut test: impl FnMut(&T) -> bool) -> bool {
    parts.iter().filter(|part| test(part)).count() == parts.len()
}

/// The names of `path` after those of `prefix`.
fn below<'a>(path: &'a str, prefix: &Path) -> Option<&'a str> {
    let rest = path.strip_prefix(prefix.text())?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix('.') }
}

impl Bounds {
    /// Orders bounds by how many entries they are likely to contain.
    pub fn breadth(&self) -> (bool, usize) {
        (!self.are_points, self.ranges.len())
    }

    /// The bounds of a condition that accepts ranges of values.
    fn of(condition: &Condition, model: ValueModel) -> Option<Bounds> {
        match condition {
            Condition::Compare(comparison, operand) => Bounds::compared(*comparison, operand, model),
            Condition::Date(date) => Bounds::dated(date, model),
            // A `bson` index has a missing field under null.
            Condition::Exists(false) if model.is_bson() => {
                Some(Bounds::inexact(vec![Range::point(model.value(b"null"))]))
            }
            Condition::Exists(true) if model.is_bson() => {
                Some(Bounds::inexact(vec![Range::starting_at(&[Kind::MinKey as u8], "(-∞")]))
            }
            Condition::Exists(false) => Some(Bounds::exact(vec![missing()])),
            Condition::Exists(true) => {
                Some(Bounds::exact(vec![Range::starting_at(&[order_key::MISSING + 1], "(missing")]))
            }
            Condition::Type(names) => Bounds::typed(names, model),
            Condition::Regex(pattern) => {
                let prefix = pattern.prefix();
                let kind = Kind::String;
                let range =
                    if prefix.is_empty() { Range::of_kind(kind, model) } else { Range::beginning(&prefix, model) };
                Some(Bounds::inexact(
                    [range].into_iter().chain(model.is_bson().then(|| Range::of_kind(Kind::Regex, model))).collect(),
                ))
            }
            Condition::Remainder { .. } => {
                Some(Bounds { ranges: vec![Range::of_kind(Kind::Number, model)], are_exact: false, are_points: false })
            }
            Condition::Equal(_)
            | Condition::Bits(_)
            | Condition::In(_)
            | Condition::Size(_)
            | Condition::Within(_)
            | Condition::All(_)
            | Condition::Any(_)
            | Condition::Not(_)
            | Condition::Element(_) => None,
        }
    }

    fn exact(ranges: Vec<Range>) -> Bounds {
        Bounds { ranges, are_exact: true, are_points: false }
    }

    fn inexact(ranges: Vec<Range>) -> Bounds {
        Bounds { ranges, are_exact: false, are_points: false }
    }

    /// The bounds for equality with any of the operands.
    fn points(operands: &[Operand], model: ValueModel, is_null_exact: bool) -> Bounds {
        let (mut ranges, mut are_exact) = (Vec::new(), true);
        for operand in operands {
            ranges.push(Range::equal_to(operand.value(), operand.collation()));
            if model.is_bson() {
                // An empty array is indexed as undefined, and a missing field as null.
                ranges.extend((operand.value() == b"[]").then(|| Range::point(model.value(UNDEFINED))));
                are_exact &= !matches!(operand.bytes(), b"[]" | UNDEFINED) && (is_null_exact || !operand.is_null());
            } else if operand.is_null() {
                ranges.push(missing());
            }
            // An index has the elements of an array, so an array operand is looked up by its first element.
            if let Some(first) = operand.value().elements().next() {
                ranges.push(Range::equal_to(first, operand.collation()));
                are_exact = false;
            }
        }
        Bounds { ranges: in_order(ranges), are_exact, are_points: true }
    }

    fn compared(comparison: Comparison, operand: &Operand, model: ValueModel) -> Option<Bounds> {
        if operand.is_null() || (operand.kind() == Kind::Number && is_nan(operand.bytes())) {
            return Some(if comparison.takes_equal() {
                Bounds::points(std::slice::from_ref(operand), model, false)
            } else {
                Bounds::exact(Vec::new())
            });
        }
        // An index has no entry for an array as a whole, so it cannot serve a comparison with one.
        if matches!(operand.kind(), Kind::Array | Kind::MinKey | Kind::MaxKey | Kind::Undefined) {
            return None;
        }
        let value = operand.collation().key(operand.value());
        let text = shown_value(operand.bytes());
        let mut range = Range::of_kind(operand.kind(), model);
        if model.is_bson() && operand.kind() == Kind::Number {
            // NaN sorts below all numbers without being less than them.
            range.from = model.value(br#"{"$numberDouble":"-Infinity"}"#).order_key();
        }
        match comparison {
            Comparison::Greater => (range.from, range.shown[0]) = (after_prefix(&value)?, format!("({text}")),
            Comparison::GreaterOrEqual => (range.from, range.shown[0]) = (value, format!("[{text}")),
            Comparison::Less => (range.to, range.shown[1]) = (Some(value), format!("{text})")),
            Comparison::LessOrEqual => (range.to, range.shown[1]) = (after_prefix(&value), format!("{text}]")),
        }
        let ranges = if range.is_empty() { Vec::new() } else { vec![range] };
        Some(Bounds::exact(ranges))
    }

    /// A superset of the strings that satisfy a date condition.
    fn dated(condition: &DateCondition, model: ValueModel) -> Option<Bounds> {
        let ranges = match condition {
            DateCondition::Compare(comparison, moment) if comparison.is_below() => {
                vec![Range::of_dates(None, Some(*moment), model)]
            }
            DateCondition::Compare(_, moment) => vec![Range::of_dates(Some(*moment), None, model)],
            DateCondition::In(_) if condition.accepts_null() => return None,
            DateCondition::In(set) => {
                let mut ranges = Bounds::points(&set.plain, model, false).ranges;
                for operand in &set.dated {
                    let moment = literal::instant(operand.value())?;
                    ranges.push(Range::of_dates(Some(moment), Some(moment), model));
                }
                ranges
            }
        };
        Some(Bounds { ranges: in_order(ranges), are_exact: false, are_points: false })
    }

    fn typed(names: &[TypeName], model: ValueModel) -> Option<Bounds> {
        let (mut ranges, mut are_exact) = (Vec::new(), true);
        for name in names {
            match name {
                TypeName::Null => ranges.push(Range::of_kind(Kind::Null, model)),
                TypeName::Bool => ranges.push(Range::of_kind(Kind::False, model)),
                TypeName::Number => ranges.push(Range::of_kind(Kind::Number, model)),
                TypeName::Int => {
                    ranges.push(Range::of_kind(Kind::Number, model));
                    are_exact = false;
                }
                TypeName::String => ranges.push(Range::of_kind(Kind::String, model)),
                TypeName::Object => ranges.push(Range::of_kind(Kind::Object, model)),
                TypeName::Array => return None,
                TypeName::Bson(bson) if bson.kind == Kind::Array => return None,
                TypeName::Bson(bson) => {
                    ranges.push(Range::of_kind(bson.kind, model));
                    are_exact = false;
                }
            }
        }
        Some(Bounds { ranges: in_order(ranges), are_exact, are_points: false })
    }

    /// Whether a document may lie within them only because an element lacks the field.
    pub fn depend_on_missing(&self, model: ValueModel) -> bool {
        let are_unlimited =
            matches!(&self.ranges[..], [Range { from, to: None, .. }] if from[..] <= [Kind::MinKey as u8][..]);
        self.include_missing(model) && !are_unlimited
    }

    /// Whether the ranges include the key of a missing field.
    fn include_missing(&self, model: ValueModel) -> bool {
        let missing = if model.is_bson() { Kind::Null as u8 } else { order_key::MISSING };
        self.ranges.iter().any(|range| range.from[..] <= [missing][..])
    }

    /// The bounds in a unique `json` index, which has a missing field under null.
    pub fn with_missing_as_null(mut self) -> Bounds {
        let null = Range::point(ValueModel::Json.value(b"null"));
        for range in &mut self.ranges {
            let ends_before_values = range.to.as_ref().is_some_and(|to| *to <= null.from);
            if ends_before_values {
                *range = null.clone();
            }
            // Null and missing share a key, so a match in such a range must be checked against the document.
            self.are_exact &= range.from > null.from;
        }
        self.ranges = in_order(self.ranges);
        self
    }

    pub fn intersection(&self, other: &Bounds) -> Bounds {
        let mut ranges = Vec::new();
        for one in &self.ranges {
            let first = other.ranges.partition_point(|two| two.to.as_ref().is_some_and(|to| *to <= one.from));
            let overlapping =
                other.ranges[first..].iter().take_while(|two| one.to.as_ref().is_none_or(|to| two.from < *to));
            ranges.extend(overlapping.map(|two| one.intersection(two)).filter(|range| !range.is_empty()));
        }
        let are_points = self.are_points || other.are_points;
        Bounds { ranges: in_order(ranges), are_exact: self.are_exact && other.are_exact, are_points }
    }
}
