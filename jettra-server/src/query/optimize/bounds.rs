//! What of an index a condition needs: ranges of values, as `order_key` writes them.

use std::cmp::Ordering;

use crate::document::ValueModel;
use crate::document::date::{DAY, Moment};
use crate::document::date_literal;
use crate::document::extended::UNDEFINED;
use crate::document::filter::{Comparison, Condition, DateCondition, ElementTest, Operand, Test, TypeName};
use crate::document::filter::{has_null, is_nan};
use crate::document::order_key;
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::storage::keys::after_prefix;

/// Values from one on and before another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::query) struct Range {
    pub from: Vec<u8>,
    /// None: up to the end.
    pub to: Option<Vec<u8>>,
    /// Both bounds for people: `[10` and `∞)`.
    pub shown: [String; 2],
}

/// What a condition needs of the values at its path.
#[derive(Debug, Clone)]
pub(in crate::query) struct Bounds {
    /// In order, apart from each other.
    pub ranges: Vec<Range>,
    /// Whether whatever lies there also meets the condition.
    pub are_exact: bool,
    /// Whether each range is one value.
    pub are_points: bool,
}

/// Values in the most ranges that one path has.
const MOST: usize = 1_000;

/// What a filter's parts say of the values at `path`, one by one.
pub(in crate::query) fn of_path(conjuncts: &[&Test], path: &Path, model: ValueModel) -> Vec<Bounds> {
    let mut found = Vec::new();
    for test in conjuncts {
        of_test(test, "", path.text(), model, &mut |bounds| found.push(bounds));
    }
    found
}

/// Whether a part of a filter says nothing else than the bounds that are found for `path`.
pub(in crate::query) fn covers(test: &Test, path: &Path, model: ValueModel) -> bool {
    fn is_exact(condition: &Condition, model: ValueModel) -> bool {
        match condition {
            Condition::All(conditions) => conditions.iter().all(|condition| is_exact(condition, model)),
            condition => Bounds::of(condition, model).is_some_and(|bounds| bounds.are_exact),
        }
    }
    // An index has keys for the elements of an array at a position, but a filter does not look at them.
    let has_extra_keys = model.is_bson() && path.ends_in_position();
    !has_extra_keys && matches!(test, Test::At(at, condition) if at == path && is_exact(condition, model))
}

fn of_test(test: &Test, before: &str, path: &str, model: ValueModel, found: &mut dyn FnMut(Bounds)) {
    match test {
        Test::All(tests) => tests.iter().for_each(|test| of_test(test, before, path, model, found)),
        Test::At(at, condition) => of_condition(condition, &format!("{before}{at}"), path, model, found),
        Test::Any(_) | Test::Not(_) | Test::Expression(_) => {}
    }
}

fn of_condition(condition: &Condition, at: &str, path: &str, model: ValueModel, found: &mut dyn FnMut(Bounds)) {
    match condition {
        Condition::All(conditions) => {
            conditions.iter().for_each(|condition| of_condition(condition, at, path, model, found))
        }
        Condition::Element(test) => match &**test {
            ElementTest::Value(condition) if at == path => {
                // All of it is about one element, so its ranges may be joined.
                let mut joined: Option<Bounds> = None;
                of_element(condition, model, &mut |bounds| {
                    joined = Some(joined.take().map_or(bounds.clone(), |joined| joined.both(&bounds)));
                });
                if let Some(joined) = joined {
                    found(Bounds { are_exact: false, ..joined });
                }
            }
            // A name that is a number may select from a nested array, for which the index has no key.
            ElementTest::Object(_) if model.is_bson() && path.split('.').any(|name| name.parse::<usize>().is_ok()) => {}
            ElementTest::Object(test) => of_test(test, &format!("{at}."), path, model, &mut |bounds| {
                // What one element lacks, another one may have, and then it alone has an entry.
                if !bounds.take_missing(model) {
                    found(Bounds { are_exact: false, ..bounds });
                }
            }),
            ElementTest::Value(_) => {}
        },
        condition if at == path => {
            if let Some(bounds) = Bounds::of(condition, model) {
                found(bounds);
            }
        }
        _ => {}
    }
}

/// What conditions on one element need. An index has no entries for the elements of an element.
fn of_element(condition: &Condition, model: ValueModel, found: &mut dyn FnMut(Bounds)) {
    match condition {
        Condition::All(conditions) => conditions.iter().for_each(|condition| of_element(condition, model, found)),
        // An element that is an array passes as well where one of its own is null.
        Condition::Equal(operand) | Condition::Compare(_, operand) if operand.is_null() => {}
        Condition::In(operands) if has_null(operands) => {}
        condition => Bounds::of(condition, model).into_iter().for_each(found),
    }
}

impl Bounds {
    /// What a condition needs; `None`: anything.
    fn of(condition: &Condition, model: ValueModel) -> Option<Bounds> {
        match condition {
            Condition::Equal(operand) => Some(Bounds::points(std::slice::from_ref(operand), model)),
            Condition::In(operands) if operands.len() <= MOST => Some(Bounds::points(operands, model)),
            Condition::Compare(comparison, operand) => Bounds::compared(*comparison, operand, model),
            Condition::Date(date) => Bounds::dated(date, model),
            // A `bson` index has a missing field under null.
            Condition::Exists(false) if model.is_bson() => {
                Some(Bounds::inexact(vec![Range::point(model.value(b"null"))]))
            }
            Condition::Exists(true) if model.is_bson() => {
                Some(Bounds::inexact(vec![Range::from(&[Kind::MinKey as u8], "(-∞")]))
            }
            Condition::Exists(false) => Some(Bounds::exact(vec![missing()])),
            Condition::Exists(true) => Some(Bounds::exact(vec![Range::from(&[order_key::MISSING + 1], "(missing")])),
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
            Condition::In(_)
            | Condition::Size(_)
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

    /// Values that equal one of these.
    fn points(operands: &[Operand], model: ValueModel) -> Bounds {
        let (mut ranges, mut are_exact) = (Vec::new(), true);
        for operand in operands {
            ranges.push(Range::point(operand.value()));
            if model.is_bson() {
                // An empty array is indexed as undefined, and a missing field as null.
                ranges.extend((operand.value() == b"[]").then(|| Range::point(model.value(UNDEFINED))));
                are_exact &= !matches!(operand.bytes(), b"[]" | b"null" | UNDEFINED);
            } else if operand.is_null() {
                ranges.push(missing());
            }
            // A whole array is found by its first element.
            if let Some(first) = operand.value().elements().next() {
                ranges.push(Range::point(first));
                are_exact = false;
            }
        }
        Bounds { ranges: in_order(ranges), are_exact, are_points: true }
    }

    fn compared(comparison: Comparison, operand: &Operand, model: ValueModel) -> Option<Bounds> {
        if operand.is_null() || (operand.kind() == Kind::Number && is_nan(operand.bytes())) {
            return Some(if comparison.takes_equal() {
                Bounds::points(std::slice::from_ref(operand), model)
            } else {
                Bounds::exact(Vec::new())
            });
        }
        // A whole array has no entry of its own.
        if matches!(operand.kind(), Kind::Array | Kind::MinKey | Kind::MaxKey | Kind::Undefined) {
            return None;
        }
        let value = operand.value().order_key();
        let text = String::from_utf8_lossy(operand.bytes()).chars().take(64).collect::<String>();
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
                let mut ranges = Bounds::points(&set.plain, model).ranges;
                for operand in &set.dated {
                    let moment = date_literal::instant(operand.value())?;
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

    /// Whether what is missing lies there.
    fn take_missing(&self, model: ValueModel) -> bool {
        let missing = if model.is_bson() { Kind::Null as u8 } else { order_key::MISSING };
        self.ranges.iter().any(|range| range.from[..] <= [missing][..])
    }

    /// The same in an index where what is missing stands as null.
    pub fn with_missing_as_null(mut self, model: ValueModel) -> Bounds {
        if model.is_bson() {
            return self;
        }
        let null = Range::point(model.value(b"null"));
        for range in &mut self.ranges {
            let ends_before_values = range.to.as_ref().is_some_and(|to| *to <= null.from);
            if ends_before_values {
                *range = null.clone();
            }
            // What is found there may be the other one.
            self.are_exact &= range.from > null.from;
        }
        self.ranges = in_order(self.ranges);
        self
    }

    /// What both need.
    pub fn both(&self, other: &Bounds) -> Bounds {
        let mut ranges = Vec::new();
        for one in &self.ranges {
            let first = other.ranges.partition_point(|two| two.to.as_ref().is_some_and(|to| *to <= one.from));
            let overlapping =
                other.ranges[first..].iter().take_while(|two| one.to.as_ref().is_none_or(|to| two.from < *to));
            ranges.extend(overlapping.map(|two| one.both(two)).filter(|range| !range.is_empty()));
        }
        let are_points = self.are_points || other.are_points;
        Bounds { ranges: in_order(ranges), are_exact: self.are_exact && other.are_exact, are_points }
    }
}

impl Range {
    fn from(from: &[u8], shown: &str) -> Range {
        Range { from: from.to_vec(), to: None, shown: [shown.to_owned(), "∞)".to_owned()] }
    }

    /// One value.
    fn point(value: Value<'_>) -> Range {
        let text = String::from_utf8_lossy(value.bytes()).chars().take(64).collect::<String>();
        let from = value.order_key();
        Range { to: after_prefix(&from), from, shown: [format!("[{text}"), format!("{text}]")] }
    }

    /// All values of a type.
    fn of_kind(kind: Kind, model: ValueModel) -> Range {
        let (first, last) = match kind {
            Kind::False | Kind::True => (Kind::False, Kind::True),
            kind => (kind, kind),
        };
        let (first, last) = (order_key::first_byte(first, model), order_key::first_byte(last, model));
        Range { from: vec![first], to: Some(vec![last + 1]), shown: ["(-∞".to_owned(), "∞)".to_owned()] }
    }

    /// Strings that begin so.
    fn beginning(prefix: &str, model: ValueModel) -> Range {
        let mut quoted = Vec::new();
        crate::document::json::push_string(&mut quoted, prefix);
        let mut from = model.value(&quoted).order_key();
        // Without the byte that ends a string.
        from.pop();
        Range { to: after_prefix(&from), from, shown: [format!("[{prefix:?}"), format!("{prefix:?}…)")] }
    }

    /// The strings that may spell an instant from `first` to `last`. A date string begins with its local day, which is at
    /// most one day from the day in UTC.
    fn of_dates(first: Option<Moment>, last: Option<Moment>, model: ValueModel) -> Range {
        let day = |moment: Option<Moment>, days: i64| {
            let (year, month, day) = Moment::of_ms(moment?.ms() + days * DAY)?.date();
            Some(format!("\"{year:04}-{month:02}-{day:02}\""))
        };
        let mut range = Range::of_kind(Kind::String, model);
        if let Some(from) = day(first, -1) {
            (range.from, range.shown[0]) = (model.value(from.as_bytes()).order_key(), format!("[{from}"));
        }
        if let Some(to) = day(last, 2) {
            (range.to, range.shown[1]) = (Some(model.value(to.as_bytes()).order_key()), format!("{to})"));
        }
        range
    }

    fn is_empty(&self) -> bool {
        self.to.as_ref().is_some_and(|to| self.from >= *to)
    }

    fn both(&self, other: &Range) -> Range {
        let from = if self.from >= other.from { self } else { other };
        let to = match (&self.to, &other.to) {
            (None, _) => other,
            (_, None) => self,
            (Some(a), Some(b)) => {
                if a <= b {
                    self
                } else {
                    other
                }
            }
        };
        Range { from: from.from.clone(), to: to.to.clone(), shown: [from.shown[0].clone(), to.shown[1].clone()] }
    }

    /// The same values in an index that is in descending order by them. What begins there with a single value is not the same: its
    /// bytes are complemented.
    pub fn reversed(&self) -> Range {
        let flip = |bound: &[u8]| {
            let mut bound = bound.to_vec();
            order_key::complement(&mut bound);
            after_prefix(&bound)
        };
        let from = self.to.as_deref().and_then(flip).unwrap_or_default();
        // What begins nowhere ends nowhere.
        let to = if self.from.is_empty() { None } else { flip(&self.from) };
        Range { from, to, shown: self.shown.clone() }
    }
}

fn missing() -> Range {
    Range {
        from: vec![order_key::MISSING],
        to: Some(vec![order_key::MISSING + 1]),
        shown: ["[missing".to_owned(), "missing]".to_owned()],
    }
}

/// Ranges in order, without those that lie in another one.
fn in_order(mut ranges: Vec<Range>) -> Vec<Range> {
    ranges.sort_by(|a, b| {
        a.from.cmp(&b.from).then_with(|| match (&a.to, &b.to) {
            (None, None) => Ordering::Equal,
            (None, _) => Ordering::Less,
            (_, None) => Ordering::Greater,
            (Some(a), Some(b)) => b.cmp(a),
        })
    });
    let mut apart: Vec<Range> = Vec::with_capacity(ranges.len());
    for range in ranges {
        match apart.last_mut() {
            Some(last) if last.to.as_ref().is_none_or(|to| range.from < *to) => {
                if last.to.is_some() && range.to.as_ref().is_none_or(|to| Some(to) > last.to.as_ref()) {
                    last.to = range.to;
                    last.shown[1].clone_from(&range.shown[1]);
                }
            }
            _ => apart.push(range),
        }
    }
    apart
}
