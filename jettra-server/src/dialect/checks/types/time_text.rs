//! Times that are compared as text. Their order is chronological only if both are written in the same form.

use crate::document::date::Moment;
use crate::document::expression::sql::Relation;
use crate::document::value::{Kind, Value};

const DATE_BYTES: usize = "2026-01-31".len();
/// The lengths of the text of a time, from `20260131` on.
const TIME_BYTES: std::ops::RangeInclusive<usize> = 8..=40;

/// The values for which text order and time order may differ, given the forms of two times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Risk {
    None,
    /// One form is more precise, so only times that are equal in the other one.
    Ties,
    /// The offsets from UTC differ.
    Offsets,
    /// The layouts differ, or the year is last.
    Any,
}

/// The ways to read text as a time. Only two times of the same notation have an order.
const NOTATIONS: [fn(&str) -> Option<Moment>; 5] =
    [parse, parse_month, parse_clock, parse_month_first, parse_day_first];

/// Whether it is text with a full date that begins with the year.
pub(super) fn is_time_text(value: Value<'_>) -> bool {
    value.kind() == Kind::String && is_date(&value.text())
}

pub(super) fn is_date(text: &str) -> bool {
    parse(text).is_some()
}

/// Whether text spells a time in any notation.
pub(super) fn is_time(text: &str) -> bool {
    NOTATIONS.iter().any(|notation| notation(text).is_some())
}

/// Whether text that is not a valid time is still a bound for times, such as `2026-01`. A few digits may be either.
pub(super) fn is_time_prefix(text: &str) -> bool {
    // `2026-1` is meant as January, but is a prefix of October.
    let splits_month = text.len() == "2026-1".len();
    let has_layout = || text.bytes().zip(*b"0000-00-00").all(|(a, b)| is_alike(a, b));
    // `2026-02-31` ends a month, but `2026-31-02` has its day first.
    let has_month = || text.get("2026-".len().."2026-01".len()).is_none_or(|month| month <= "12");
    let is_prefix = || !splits_month && has_layout() && has_month() && !is_date(text);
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

    let (date, time) = split_date(text);
    match date.split(['-', '/']).collect::<Vec<_>>()[..] {
        [year, month, day] => assemble([year, month, day], time),
        [digits] if digits.len() == "20260131".len() => Moment::parse_iso(text),
        _ => None,
    }
}

/// Reads `2026-01` and `2026-1`.
fn parse_month(text: &str) -> Option<Moment> {
    let (year, month) = text.split_at_checked("2026".len())?;
    let month = month.strip_prefix(['-', '/']).filter(|month| month.len() <= 2)?;
    assemble([year, month, "1"], "")
}

/// Reads a time of day such as `9:30`.
fn parse_clock(text: &str) -> Option<Moment> {
    let is_clock = text.len() <= *TIME_BYTES.end() && text.bytes().take(3).any(|byte| byte == b':');
    if is_clock { assemble(["2000", "1", "1"], &format!(" {text}")) } else { None }
}

fn parse_month_first(text: &str) -> Option<Moment> {
    let ([month, day, year], time) = split_year_last(text)?;
    assemble([year, month, day], time)
}

fn parse_day_first(text: &str) -> Option<Moment> {
    let ([day, month, year], time) = split_year_last(text)?;
    assemble([year, month, day], time)
}

/// The parts of a date such as `01/31/2026` or `31.1.2026`, and the rest of the text.
fn split_year_last(text: &str) -> Option<([&str; 3], &str)> {
    if !TIME_BYTES.contains(&text.len()) || !text.bytes().take(3).any(|byte| matches!(byte, b'-' | b'/' | b'.')) {
        return None;
    }
    let (date, time) = split_date(text);
    let parts: Vec<&str> = date.split(['-', '/', '.']).collect();
    Some((parts.try_into().ok()?, time))
}

/// The date, and the time of day with its separator.
fn split_date(text: &str) -> (&str, &str) {
    text.split_at(text.find([' ', 'T']).unwrap_or(text.len()))
}

/// The month, the day and the hour may lack their leading zero. `time` is empty or begins with its separator.
fn assemble([year, month, day]: [&str; 3], time: &str) -> Option<Moment> {
    let (separator, clock) = time.split_at(time.len().min(1));
    let zero = if clock.find(':') == Some(1) { "0" } else { "" };
    Moment::parse_stored(&format!("{year}-{month:0>2}-{day:0>2}{separator}{zero}{clock}"))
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

/// The parts of a time that its [`risk`] depends on.
pub(super) fn form(text: &str) -> String {
    let local = without_zone(text).0;
    local.replace(|c: char| c.is_ascii_digit(), "0") + &text[local.len()..]
}

/// The risk of `a relation b`, if both are times.
pub(super) fn risk(a: &str, relation: Relation, b: &str) -> Risk {
    let (local_a, offset_a) = without_zone(a);
    let (local_b, offset_b) = without_zone(b);
    if !local_a.bytes().zip(local_b.bytes()).all(|(a, b)| is_alike(a, b)) {
        return Risk::Any;
    }
    if !matches!(relation, Relation::Equal | Relation::NotEqual) && split_year_last(a).is_some() {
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
///
/// If the day and the month can be read in either order, both readings must differ from the text.
pub(super) fn is_misordered(a: &str, relation: Relation, b: &str) -> Option<bool> {
    let as_text = relation.accepts(Some(a.cmp(b)));
    let orders = NOTATIONS.iter().filter_map(|notation| Some(notation(a)?.ms().cmp(&notation(b)?.ms())));
    orders.map(|order| relation.accepts(Some(order)) != as_text).reduce(|one, other| one && other)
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
