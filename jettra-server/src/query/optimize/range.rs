//! Ranges of values, in the encoding of `order_key`.

use std::borrow::Cow;
use std::cmp::Ordering;

use crate::document::date::{DAY, Moment};
use crate::document::value::order_key;
use crate::document::value::{Kind, Value};
use crate::document::{Collation, ValueModel};
use crate::storage::keys::after_prefix;

/// A half-open range of order keys: `from` is included and `to` is excluded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Range {
    pub from: Vec<u8>,
    /// `None` if there is no upper bound.
    pub to: Option<Vec<u8>>,
    /// Both bounds as `explain` shows them, such as `[10` and `∞)`.
    pub shown: [String; 2],
}

impl Range {
    pub fn starting_at(from: &[u8], shown: &str) -> Range {
        Range { from: from.to_vec(), to: None, shown: [shown.to_owned(), "∞)".to_owned()] }
    }

    /// One value.
    pub fn point(value: Value<'_>) -> Range {
        Range::equal_to(value, Collation::SIMPLE)
    }

    /// The values that equal one under a collation.
    pub fn equal_to(value: Value<'_>, collation: &Collation) -> Range {
        let text = shown_value(value.bytes());
        let from = collation.key(value);
        Range { to: after_prefix(&from), from, shown: [["[", &text].concat(), [&text, "]"].concat()] }
    }

    /// The range of all values of one type. Both booleans count as one type.
    pub fn of_kind(kind: Kind, model: ValueModel) -> Range {
        let (first, last) = match kind {
            Kind::False | Kind::True => (Kind::False, Kind::True),
            kind => (kind, kind),
        };
        let (first, last) = (order_key::first_byte(first, model), order_key::first_byte(last, model));
        Range { from: vec![first], to: Some(vec![last + 1]), shown: ["(-∞".to_owned(), "∞)".to_owned()] }
    }

    /// The strings that start with `prefix`.
    pub fn beginning(prefix: &str, model: ValueModel) -> Range {
        let mut quoted = Vec::new();
        crate::document::json::push_string(&mut quoted, prefix);
        let mut from = model.value(&quoted).order_key();
        // Remove the string's terminator, so that the key is a prefix of the keys of longer strings.
        from.pop();
        Range { to: after_prefix(&from), from, shown: [format!("[{prefix:?}"), format!("{prefix:?}…)")] }
    }

    /// The strings that may spell an instant from `first` to `last`. A date string begins with its local day, which is at
    /// most one day from the day in UTC.
    pub fn of_dates(first: Option<Moment>, last: Option<Moment>, model: ValueModel) -> Range {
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

    pub fn is_empty(&self) -> bool {
        self.to.as_ref().is_some_and(|to| self.from >= *to)
    }

    pub fn intersection(&self, other: &Range) -> Range {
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

    /// The range of the same values in a descending index, whose key bytes are complemented.
    pub fn reversed(&self) -> Range {
        let flip = |bound: &[u8]| {
            let mut bound = bound.to_vec();
            order_key::complement(&mut bound);
            after_prefix(&bound)
        };
        let from = self.to.as_deref().and_then(flip).unwrap_or_default();
        // A missing lower bound becomes a missing upper bound.
        let to = if self.from.is_empty() { None } else { flip(&self.from) };
        Range { from, to, shown: self.shown.clone() }
    }
}

/// The start of a value, as `explain` shows it.
pub fn shown_value(json: &[u8]) -> Cow<'_, str> {
    const MAX_CHARACTERS: usize = 64;
    match std::str::from_utf8(json) {
        Ok(text) if text.len() <= MAX_CHARACTERS => text.into(),
        _ => String::from_utf8_lossy(json).chars().take(MAX_CHARACTERS).collect(),
    }
}

pub fn missing() -> Range {
    Range {
        from: vec![order_key::MISSING],
        to: Some(vec![order_key::MISSING + 1]),
        shown: ["[missing".to_owned(), "missing]".to_owned()],
    }
}

/// Sorts ranges and merges those that overlap.
pub fn in_order(mut ranges: Vec<Range>) -> Vec<Range> {
    if ranges.len() < 2 {
        return ranges;
    }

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

/// The values outside of sorted, disjoint ranges.
pub fn complement(ranges: &[Range]) -> Vec<Range> {
    let (mut gaps, mut rest) = (Vec::new(), Some(Range::starting_at(&[order_key::MISSING], "(-∞")));
    for Range { from, to, shown: [start, end] } in ranges {
        let Some(mut gap) = rest else { break };
        gap.to = Some(from.clone());
        gap.shown[1] = format!("{}{}", &start[1..], if start.starts_with('[') { ')' } else { ']' });
        gaps.extend((!gap.is_empty()).then_some(gap));
        let next = format!("{}{}", if end.ends_with(']') { '(' } else { '[' }, &end[..end.len() - 1]);
        rest = to.as_ref().map(|to| Range::starting_at(to, &next));
    }
    gaps.extend(rest);
    gaps
}
