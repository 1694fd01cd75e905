//! Times that are compared as text. Their order is chronological only if both are written in the same form.

use crate::document::date::Moment;
use crate::document::expression::sql::Relation;
use crate::document::value::{Kind, Value};

const DATE_BYTES: usize = "2026-01-31".len();
/// The lengths of the text of a time, from `20260131` on.
const TIME_BYTES: std::ops::RangeInclusive<usize> = 8..=40;

/// The values for which text order and time order may differ, given the forms of two times.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Risk {
    #[default]
    None,
    /// One form is more precise, so only times that are equal in the other one.
    Ties,
    /// The offsets from UTC differ.
    Offsets,
    /// The layouts differ.
    Any,
}

pub(in crate::dialect) fn is_time_text(value: Value<'_>) -> bool {
    value.kind() == Kind::String && parse(&value.text()).is_some()
}

/// Whether text that is not a valid time is still a bound for times, such as `2026-01`. A few digits may be either.
pub(super) fn is_time_prefix(text: &str) -> bool {
    let is_prefix = || text.bytes().zip(*b"0000-00-00").all(|(a, b)| is_alike(a, b)) && parse(text).is_none();
    (text.len() <= *TIME_BYTES.start() && text.bytes().all(|byte| byte.is_ascii_digit())) || is_prefix()
}

/// Reads ISO 8601, and the dates `2026-1-31`, `2026/01/31` and `20260131`.
fn parse(text: &str) -> Option<Moment> {
    if !TIME_BYTES.contains(&text.len()) || !text.bytes().take(4).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    if let Some(moment) = Moment::parse_stored(text) {
        return Some(moment);
    }

    let (date, time) = text.split_at(text.find([' ', 'T']).unwrap_or(text.len()));
    match date.split(['-', '/']).collect::<Vec<_>>()[..] {
        [year, month, day] => Moment::parse_stored(&format!("{year}-{month:0>2}-{day:0>2}{time}")),
        [digits] if digits.len() == "20260131".len() => Moment::parse_iso(text),
        _ => None,
    }
}

fn is_alike(a: u8, b: u8) -> bool {
    a == b || (a.is_ascii_digit() && b.is_ascii_digit())
}

/// The text of a time without its zone, and its offset from UTC, which may be empty.
fn without_zone(text: &str) -> (&str, &str) {
    let text = text.trim_end_matches('Z');
    let sign = text.bytes().skip(DATE_BYTES).position(|byte| matches!(byte, b'+' | b'-'));
    text.split_at(sign.map_or(text.len(), |position| DATE_BYTES + position))
}

/// The risk of `a relation b`, if both are times.
pub(super) fn risk(a: &str, relation: Relation, b: &str) -> Risk {
    let (local_a, offset_a) = without_zone(a);
    let (local_b, offset_b) = without_zone(b);
    if !local_a.bytes().zip(local_b.bytes()).all(|(a, b)| is_alike(a, b)) {
        return Risk::Any;
    }
    if offset_a != offset_b {
        return Risk::Offsets;
    }

    // A date sorts before every time of its day, which is right for the start of a range.
    let starts_at_date = |date: &str, relation| {
        date.len() == DATE_BYTES && matches!(relation, Relation::Less | Relation::GreaterOrEqual)
    };
    let is_same_form = a.len() == b.len() && local_a.len() == local_b.len();
    if is_same_form || starts_at_date(b, relation) || starts_at_date(a, relation.commuted()) {
        Risk::None
    } else {
        Risk::Ties
    }
}

/// Whether `a relation b` has another result for the text than for the times. `None` unless both are times.
pub(super) fn is_misordered(a: &str, relation: Relation, b: &str) -> Option<bool> {
    let chronological = parse(a)?.ms().cmp(&parse(b)?.ms());
    Some(relation.accepts(Some(chronological)) != relation.accepts(Some(a.cmp(b))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_without_a_risk_are_never_misordered() {
        let mut times = Vec::new();
        for day in ["2024-06-02", "2024-06-10", "2024-6-2", "2024/06/02"] {
            times.push(day.to_owned());
            for time in ["T00:00:00Z", "T00:00:00.000Z", " 00:00:00", " 10:00", "T10:00:00Z", "T11:00:00+02:00"] {
                times.push(format!("{day}{time}"));
            }
        }
        times.push("20240602".to_owned());

        let mut misordered = 0;
        for (a, b) in times.iter().flat_map(|a| times.iter().map(move |b| (a, b))) {
            for relation in [Relation::Less, Relation::LessOrEqual, Relation::Equal, Relation::Greater] {
                if is_misordered(a, relation, b).unwrap_or_else(|| panic!("{a} or {b} is not a time")) {
                    misordered += 1;
                    assert_ne!(risk(a, relation, b), Risk::None, "{a} {relation:?} {b}");
                }
            }
        }
        assert!(misordered > 100, "{misordered}");
    }
}
