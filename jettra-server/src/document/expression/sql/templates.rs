//! `TO_CHAR`, `TO_DATE` and `TO_TIMESTAMP` (<https://www.postgresql.org/docs/current/functions-formatting.html>).
//!
//! A letter that is not part of a supported pattern is an error, because PostgreSQL may give it a meaning.

use super::calendar;
use super::cast::text_of;
use super::date_arithmetic::Time;
use super::dates::read_moment;
use super::operands::{Operands, Returned};
use crate::document::date::notation::names::{MONTHS, WEEKDAYS};
use crate::document::date::{DAY, HOUR, MINUTE, Moment, SECOND};
use crate::document::expression::arguments::{owned, text};
use crate::document::names::quote_truncated;
use crate::document::number::decimal::{Decimal, Rounding};
use crate::document::value::Kind;
use crate::error::Result;

const MAX_TEMPLATE_BYTES: usize = 1_000;

/// The patterns for times with their widths. Each precedes those that it begins with.
const PATTERNS: [(&str, usize); 22] = [
    ("YYYY", 4),
    ("YY", 2),
    ("IYYY", 4),
    ("IW", 2),
    ("ID", 1),
    ("Q", 1),
    ("MONTH", 9),
    ("MON", 3),
    ("MM", 2),
    ("WW", 2),
    ("DAY", 9),
    ("DY", 3),
    ("DDD", 3),
    ("DD", 2),
    ("D", 1),
    ("HH24", 2),
    ("HH12", 2),
    ("HH", 2),
    ("MI", 2),
    ("SS", 2),
    ("MS", 3),
    ("AM", 2),
];

enum Token<'t> {
    Text(&'t str),
    Pattern { name: &'static str, written: &'t str, width: usize, is_padded: bool },
}

fn starts_with(text: &str, prefix: &str) -> bool {
    text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

fn template(args: &Operands<'_>) -> Result<String> {
    let template = args.text(1)?;
    if template.len() > MAX_TEMPLATE_BYTES {
        return Err(args.error(format_args!("takes a template of at most {MAX_TEMPLATE_BYTES} bytes")));
    }
    Ok(template.into_owned())
}

fn tokens<'t>(mut rest: &'t str, args: &Operands<'_>) -> Result<Vec<Token<'t>>> {
    let mut tokens = Vec::new();
    while let Some(first) = rest.chars().next() {
        if first == '"' {
            let (quoted, after) = rest[1..].split_once('"').unwrap_or((&rest[1..], ""));
            tokens.push(Token::Text(quoted));
            rest = after;
        } else if !first.is_ascii_alphabetic() {
            tokens.push(Token::Text(&rest[..first.len_utf8()]));
            rest = &rest[first.len_utf8()..];
        } else {
            let is_padded = !starts_with(rest, "FM");
            rest = if is_padded { rest } else { &rest[2..] };

            let sought = if starts_with(rest, "PM") { "AM" } else { rest };
            let found = PATTERNS.iter().find(|(name, _)| starts_with(sought, name) && !starts_with(sought, "SSSS"));
            let Some(&(name, width)) = found else {
                let advice = "put other text in double quotes";
                return Err(
                    args.error(format_args!("does not support the pattern at {}; {advice}", quote_truncated(rest)))
                );
            };
            tokens.push(Token::Pattern { name, written: &rest[..name.len()], width, is_padded });
            rest = &rest[name.len()..];
        }
    }
    Ok(tokens)
}

pub(super) fn to_char(args: &Operands<'_>) -> Returned {
    let template = template(args)?;
    if args.value(0).kind() == Kind::Number {
        return text(&format_number(&template, args)?);
    }

    let tokens = tokens(&template, args)?;
    let Some(time) = read_moment(args, 0)? else { return Ok(None) };
    text(&tokens.iter().map(|token| format_token(token, time)).collect::<String>())
}

fn format_token(token: &Token<'_>, time: Moment) -> String {
    let (name, written, width) = match *token {
        Token::Text(text) => return text.to_owned(),
        Token::Pattern { name, written, width, is_padded } => (name, written, if is_padded { width } else { 0 }),
    };
    let (year, month, day) = time.date();
    let hour = time.within(DAY, HOUR);
    let word = |word: &str| format!("{:width$}", in_case_of(written, word));

    let number = match name {
        "MONTH" => return word(MONTHS[month as usize - 1]),
        "MON" => return word(&MONTHS[month as usize - 1][..3]),
        "DAY" => return word(WEEKDAYS[time.day_of_week() as usize]),
        "DY" => return word(&WEEKDAYS[time.day_of_week() as usize][..3]),
        "AM" => return word(if hour < 12 { "am" } else { "pm" }),
        "YYYY" => year,
        "YY" => year % 100,
        "IYYY" => time.week().0,
        "IW" => time.week().1,
        "ID" => time.iso_day_of_week(),
        "Q" => (month + 2) / 3,
        "MM" => month,
        "WW" => (time.day_of_year() + 6) / 7,
        "DDD" => time.day_of_year(),
        "DD" => day,
        "D" => time.day_of_week() + 1,
        "HH24" => hour,
        "HH12" | "HH" => (hour + 11) % 12 + 1,
        "MI" => time.within(HOUR, MINUTE),
        "SS" => time.within(MINUTE, SECOND),
        _ => time.within(SECOND, 1),
    };
    format!("{number:0width$}")
}

/// An ASCII word in uppercase, capitalized or in lowercase, like its pattern.
fn in_case_of(pattern: &str, word: &str) -> String {
    let mut word = word.to_ascii_lowercase();
    match pattern.as_bytes() {
        [b'A'..=b'Z', b'A'..=b'Z', ..] => word.make_ascii_uppercase(),
        [b'A'..=b'Z', ..] => word[..1].make_ascii_uppercase(),
        _ => {}
    }
    word
}

fn format_number(template: &str, args: &Operands<'_>) -> Result<String> {
    let normal = template.to_ascii_uppercase().replace('D', ".").replace('G', ",");
    let is_padded = !normal.starts_with("FM");
    let pattern = normal.strip_prefix("FM").unwrap_or(&normal);
    let (before, after) = pattern.split_once('.').unwrap_or((pattern, ""));
    if !before.chars().all(|c| "09,".contains(c)) || !after.chars().all(|c| "09".contains(c)) {
        let known = "FM, 9, 0, a comma or G, and a point or D";
        return Err(args.error(format_args!(
            "does not support the template {} for a number; use {known}",
            quote_truncated(template)
        )));
    }

    let number = Decimal::of(text_of(args.value(0)).as_bytes())?;
    let (coefficient, exponent) = number.rounded(after.len() as i32, Rounding::HalfUp).parts();
    let sign = if coefficient < 0 { "-" } else { "" };
    let zeros = "0".repeat((exponent + after.len() as i32).clamp(0, 2 * MAX_TEMPLATE_BYTES as i32) as usize);
    let digits = format!("{}{zeros}", coefficient.unsigned_abs());
    let digits = format!("{:0>width$}", digits.trim_start_matches('0'), width = after.len().max(1));
    let (whole, mut fraction) = digits.split_at(digits.len() - after.len());

    if !is_padded {
        let required = after.trim_end_matches('9').len();
        fraction = &fraction[..fraction.trim_end_matches('0').len().max(required)];
    }
    let whole = if whole.is_empty() && fraction.is_empty() { "0" } else { whole };
    let point = if after.is_empty() { "" } else { "." };
    let number = match grouped(whole, before) {
        Some(whole) => format!("{sign}{whole}{point}{fraction}"),
        None => format!("{sign}{}", pattern.replace(['0', '9'], "#")),
    };

    // The sign has a position of its own.
    let width = if is_padded { pattern.len() + 1 } else { 0 };
    Ok(format!("{number:>width$}"))
}

/// Fills a pattern with digits from the right; `None` if they do not fit.
fn grouped(digits: &str, pattern: &str) -> Option<String> {
    let first_zero = pattern.find('0').unwrap_or(pattern.len());
    let mut digits = digits.chars().rev().peekable();

    let mut reversed = Vec::new();
    for (position, symbol) in pattern.char_indices().rev() {
        if digits.peek().is_none() && position < first_zero {
            break;
        }
        reversed.push(if symbol == ',' { ',' } else { digits.next().unwrap_or('0') });
    }
    digits.next().is_none().then(|| reversed.into_iter().rev().collect())
}

pub(super) fn to_date(args: &Operands<'_>) -> Returned {
    owned(Time::day_of(parse(args)?).to_json(args.model))
}

pub(super) fn to_timestamp(args: &Operands<'_>) -> Returned {
    if args.has(1) { owned(parse(args)?.to_json(args.model)) } else { calendar::of_epoch(args) }
}

fn parse(args: &Operands<'_>) -> Result<Moment> {
    let template = template(args)?;
    let input = text_of(args.value(0));
    scan(&input, &tokens(&template, args)?).ok_or_else(|| {
        let known = "YYYY, MM, Month, Mon, DD, HH24, MI and SS";
        args.error(format_args!(
            "cannot read {} as {}; it reads {known}",
            quote_truncated(&input),
            quote_truncated(&template)
        ))
    })
}

fn scan(mut rest: &str, tokens: &[Token<'_>]) -> Option<Moment> {
    let mut year = 0;
    let mut month = 1;
    let mut day = 1;
    let mut ms = 0;

    for token in tokens {
        // Any separator matches any other.
        rest = rest.trim_start_matches(|c: char| !c.is_alphanumeric());
        let (name, width) = match *token {
            Token::Pattern { name, width, .. } => (name, width),
            Token::Text(text) => {
                rest = rest.strip_prefix(text).unwrap_or(rest);
                continue;
            }
        };

        if matches!(name, "MONTH" | "MON") {
            let names = MONTHS.iter().map(|name| &name[..width.min(name.len())]);
            let (name, number) = names.zip(1..).find(|(name, _)| starts_with(rest, name))?;
            month = number;
            rest = &rest[name.len()..];
            continue;
        }

        let (digits, after) = rest.split_at(rest.bytes().take(width).take_while(u8::is_ascii_digit).count());
        rest = after;
        match (name, digits.parse::<i64>().ok()?) {
            ("YYYY", number) => year = number,
            ("MM", number) => month = number,
            ("DD", number) => day = number,
            ("HH24", number @ ..24) => ms += number * HOUR,
            ("MI", number @ ..60) => ms += number * MINUTE,
            ("SS", number @ ..60) => ms += number * SECOND,
            _ => return None,
        }
    }
    calendar::date_of(year, month, day)?.plus(ms)
}
