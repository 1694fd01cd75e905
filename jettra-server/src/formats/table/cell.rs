//! The notations in which spreadsheets write numbers, booleans and dates.

use serde::Serialize;

use crate::document::date::Moment;
use crate::document::placeholder::is_placeholder;

/// The decimal separator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(in crate::formats) enum Decimal {
    /// `1234.5`, `1,234.5` or `1'234.5`.
    Point,
    /// `1234,5`, `1.234,5` or `1 234,5`.
    Comma,
}

/// What a cell looks like, regardless of its column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// `12`: the same number with either decimal separator.
    Integer,
    /// `1.5` or `1,234.5`.
    PointFraction,
    /// `1,5` or `1.234,5`.
    CommaFraction,
    /// `1,234,567`: a number only with a decimal point.
    PointGroups,
    /// `1.234.567` or `1 234`: a number only with a decimal comma.
    CommaGroups,
    /// `1.234`: a different number with each decimal separator.
    AmbiguousPoint,
    /// `1,234`: a different number with each decimal separator.
    AmbiguousComma,
    Boolean,
    /// `007`: digits with a leading zero.
    Code,
    /// `31.01.2024` or `1/31/24`.
    Date,
    /// `$1.50`, `12 %` or `(3)`: a number with a symbol.
    Amount,
    Text,
    /// Empty, `null`, `n/a`, `#DIV/0!` and the like.
    Placeholder,
}

impl Shape {
    pub const COUNT: usize = Shape::Placeholder as usize + 1;

    /// Classifies a cell. Spaces around it are ignored.
    pub fn of(cell: &str) -> Shape {
        let cell = cell.trim_ascii();
        if !cell.bytes().any(|byte| byte.is_ascii_digit()) || cell.starts_with('#') {
            return if boolean(cell).is_some() {
                Shape::Boolean
            } else if is_placeholder(cell) {
                Shape::Placeholder
            } else {
                Shape::Text
            };
        }
        if cell.bytes().all(|byte| byte.is_ascii_digit()) {
            return if cell.len() > 1 && cell.starts_with('0') { Shape::Code } else { Shape::Integer };
        }
        if cell.as_bytes()[0].is_ascii_alphabetic() {
            return Shape::Text;
        }
        match (number(cell, Decimal::Point), number(cell, Decimal::Comma)) {
            (Some(point), Some(comma)) if point == comma => Shape::Integer,
            (Some(_), Some(_)) if cell.contains('.') => Shape::AmbiguousPoint,
            (Some(_), Some(_)) => Shape::AmbiguousComma,
            (Some(_), None) if cell.contains('.') => Shape::PointFraction,
            (Some(_), None) => Shape::PointGroups,
            (None, Some(_)) if cell.contains(',') => Shape::CommaFraction,
            (None, Some(_)) => Shape::CommaGroups,
            (None, None) if is_regional_date(cell) => Shape::Date,
            (None, None) if is_amount(cell) => Shape::Amount,
            (None, None) => Shape::Text,
        }
    }

    pub fn is_number(self) -> bool {
        self as usize <= Shape::AmbiguousComma as usize
    }
}

fn is_amount(cell: &str) -> bool {
    let is_symbol = |c: char| matches!(c, '$' | '€' | '£' | '¥' | '%' | '(' | ')' | '-') || c.is_whitespace();
    let digits = cell.trim_matches(is_symbol);
    number(digits, Decimal::Point).or_else(|| number(digits, Decimal::Comma)).is_some()
}

fn is_regional_date(cell: &str) -> bool {
    // A version such as 1.2.10 is not a date.
    let is_version = cell.contains('.') && cell.len() < 8;
    !is_version && date(cell, true).or_else(|| date(cell, false)).is_some()
}

/// Whether the cell has commas and can be a list of integers. A list has no elements such as `000`, `05` or `-0`.
pub(super) fn is_integer_list(cell: &str) -> bool {
    let is_integer = |element: &str| match element.as_bytes() {
        b"0" => true,
        [b'-', b'1'..=b'9', rest @ ..] | [b'1'..=b'9', rest @ ..] => rest.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    cell.contains(',') && cell.trim_ascii().split(',').all(is_integer)
}

/// Whether the cell is a number in the grammar of JSON.
pub(super) fn is_json_number(cell: &str) -> bool {
    fn after_digits(mut bytes: &[u8]) -> Option<&[u8]> {
        let length = bytes.len();
        while let [b'0'..=b'9', rest @ ..] = bytes {
            bytes = rest;
        }
        (bytes.len() < length).then_some(bytes)
    }
    let mut rest = match cell.as_bytes() {
        [b'-', b'0', rest @ ..] | [b'0', rest @ ..] => Some(rest),
        [b'-', rest @ ..] | rest => after_digits(rest),
    };
    if let Some([b'.', fraction @ ..]) = rest {
        rest = after_digits(fraction);
    }
    if let Some([b'e' | b'E', b'+' | b'-', exponent @ ..] | [b'e' | b'E', exponent @ ..]) = rest {
        rest = after_digits(exponent);
    }
    matches!(rest, Some([]))
}

/// The cell as a JSON number with the same digits, if it is a number with this decimal separator.
pub(super) fn number(cell: &str, decimal: Decimal) -> Option<String> {
    let (mark, separators): (char, &[char]) = match decimal {
        Decimal::Point => ('.', &[',', '\'', '’']),
        Decimal::Comma => (',', &['.', ' ', '\u{a0}', '\u{202f}']),
    };
    let unsigned = cell.strip_prefix(['-', '−']);
    let mut json = String::from(if unsigned.is_some() { "-" } else { "" });
    let unsigned = unsigned.unwrap_or(cell);
    if !unsigned.as_bytes().first()?.is_ascii_digit() {
        return None;
    }
    let (whole, fraction) = unsigned.split_once(mark).map_or((unsigned, None), |(whole, rest)| (whole, Some(rest)));
    match whole.chars().find(|c| separators.contains(c)) {
        None => json.push_str(whole),
        Some(separator) => {
            for (index, group) in whole.split(separator).enumerate() {
                let fits = if index == 0 { group.len() <= 3 && !group.starts_with('0') } else { group.len() == 3 };
                if !fits || !group.bytes().all(|byte| byte.is_ascii_digit()) {
                    return None;
                }
                json.push_str(group);
            }
        }
    }
    if let Some(fraction) = fraction {
        json.push('.');
        json.push_str(fraction);
    }
    is_json_number(&json).then_some(json)
}

/// Completes a number that only a declared column accepts: `.097`, `-,5`, `5.`, `1.E-3` or `+1`.
pub(super) fn completed_number(cell: &str) -> Option<String> {
    let unsigned = cell.strip_prefix(['-', '−', '+']).unwrap_or(cell);
    let sign = cell[..cell.len() - unsigned.len()].trim_start_matches('+');
    let (mantissa, exponent) = unsigned.split_at(unsigned.find(['e', 'E']).unwrap_or(unsigned.len()));
    let leading_zero = if mantissa.starts_with(['.', ',']) { "0" } else { "" };
    let trailing_zero = if mantissa.ends_with(['.', ',']) { "0" } else { "" };

    let is_incomplete = cell.starts_with('+') || !leading_zero.is_empty() || !trailing_zero.is_empty();
    let starts_with_digit = mantissa.trim_start_matches(['.', ',']).starts_with(|c: char| c.is_ascii_digit());
    (is_incomplete && starts_with_digit).then(|| format!("{sign}{leading_zero}{mantissa}{trailing_zero}{exponent}"))
}

/// Whether the cell is a number only in a declared column, and does not look like a telephone number.
pub(super) fn is_incomplete_number(cell: &str) -> bool {
    const MIN_TELEPHONE_DIGITS: usize = 7;

    let cell = cell.trim_ascii();
    let is_telephone = cell.strip_prefix('+').is_some_and(|rest| {
        rest.bytes().all(|byte| byte.is_ascii_digit() || byte == b' ') && rest.len() >= MIN_TELEPHONE_DIGITS
    });
    let is_number = |cell: String| number(&cell, Decimal::Point).or_else(|| number(&cell, Decimal::Comma)).is_some();
    !is_telephone && completed_number(cell).is_some_and(is_number)
}

/// Reads `true` and `false` in any case, and the capitals that spreadsheets write in other languages.
pub(super) fn boolean(cell: &str) -> Option<bool> {
    match cell {
        "true" | "WAHR" | "VRAI" | "VERDADERO" | "VERDADEIRO" | "VERO" | "WAAR" => Some(true),
        "false" | "FALSCH" | "FAUX" | "FALSO" | "ONWAAR" => Some(false),
        _ if cell.eq_ignore_ascii_case("true") => Some(true),
        _ if cell.eq_ignore_ascii_case("false") => Some(false),
        _ => None,
    }
}

/// Converts `31.01.2024` to `2024-01-31`, and `1/31/24 2:05 PM` to `2024-01-31T14:05:00`. A two-digit year is in 1930 to
/// 2029, as in Excel and LibreOffice.
pub(super) fn date(cell: &str, is_day_first: bool) -> Option<String> {
    let (day, time) = cell.split_once(' ').map_or((cell, None), |(day, time)| (day, Some(time)));
    let mut parts = day.split(['.', '/', '-']);
    let (first, second, year) = (digits(parts.next()?, 2)?, digits(parts.next()?, 2)?, parts.next()?);
    let year = match (year.len(), digits(year, 4)?) {
        _ if parts.next().is_some() => return None,
        (2, year @ 0..30) => 2000 + year,
        (2, year) => 1900 + year,
        (4, year) => year,
        _ => return None,
    };
    let (day, month) = if is_day_first { (first, second) } else { (second, first) };
    let date = format!("{year:04}-{month:02}-{day:02}");
    let with_time = format!("{date}T{}", time_of_day(time.unwrap_or("0:00"))?);
    Moment::parse(&format!("{with_time}Z"))?;
    Some(if time.is_some() { with_time } else { date })
}

/// Like [`date`], for `2024/01/31`.
pub(super) fn year_first_date(cell: &str) -> Option<String> {
    let (day, time) = cell.split_at(cell.find(' ').unwrap_or(cell.len()));
    let (year, month_and_day) = day.split_once(['.', '/', '-']).filter(|(year, _)| year.len() == 4)?;
    date(&format!("{month_and_day}/{year}{time}"), false)
}

fn time_of_day(text: &str) -> Option<String> {
    let (clock, half) = text.split_once([' ', '\u{202f}']).unwrap_or((text, ""));
    let mut parts = clock.splitn(3, ':');
    let (hour, minute) = (digits(parts.next()?, 2)?, digits(parts.next()?, 2)?);
    let second = digits(parts.next().unwrap_or("0"), 2)?;
    let hour = match (half, hour) {
        ("", _) => hour,
        ("AM" | "am", 1..=12) => hour % 12,
        ("PM" | "pm", 1..=12) => hour % 12 + 12,
        _ => return None,
    };
    Some(format!("{hour:02}:{minute:02}:{second:02}"))
}

fn digits(text: &str, max_length: usize) -> Option<u32> {
    (text.len() <= max_length && text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().ok())?
}
