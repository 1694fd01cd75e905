//! Relaxed JSON, as users type it: `{born: {$lt: 1900}, city: 'Paris',}`.

use std::borrow::Cow;

use serde::de::IgnoredAny;

use crate::failure::Failure;
use crate::text::caret;

/// Converts unquoted keys, single-quoted strings and trailing commas to strict JSON. Text that is already JSON is returned
/// unchanged. So is text that cannot be converted, for which the node reports the error.
pub fn json(text: &str) -> Cow<'_, str> {
    let is_json = |text: &str| serde_json::from_str::<IgnoredAny>(text).is_ok();
    if is_json(text) {
        return text.into();
    }
    let strict = strict(text);
    if is_json(&strict) { strict.into() } else { text.into() }
}

/// Like [`json`], but requires a valid result. `what` names the text in the error, such as `the filter`.
///
/// # Errors
/// If the text cannot be converted to JSON. The error marks the position.
pub fn checked<'a>(what: &str, text: &'a str) -> Result<Cow<'a, str>, Failure> {
    let json = json(text);
    if serde_json::from_str::<IgnoredAny>(&json).is_ok() {
        return Ok(json);
    }
    // Locate the error in the converted text, so that accepted relaxed syntax is not reported as the cause.
    let json = strict(text);
    let Err(error) = serde_json::from_str::<IgnoredAny>(&json) else { return Ok(json.into()) };
    let told = error.to_string();
    let why = told.split(" at line ").next().unwrap_or_default();
    let failure = Failure::Message(format!("{what} is not valid JSON: {why}"));
    Err(match caret::at_column(&json, error.line(), error.column()) {
        Some(place) => Failure::Located(Box::new(failure), place),
        None => failure,
    })
}

fn strict(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 16);
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let length = match c {
            '"' | '\'' => string(rest, c),
            _ if is_in_name(c) => rest.find(|c| !is_in_name(c)).unwrap_or(rest.len()),
            _ => c.len_utf8(),
        };
        let (piece, behind) = rest.split_at(length);
        rest = behind;
        let next = behind.trim_start().chars().next();
        match c {
            '\'' => requote(piece, &mut out),
            ',' if matches!(next, Some('}' | ']')) => {}
            _ if is_in_name(c) && next == Some(':') => out.extend(["\"", piece, "\""]),
            _ => out.push_str(piece),
        }
    }
    out
}

/// Whether a character can be part of an unquoted key or a number.
fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '$' | '.' | '-' | '+')
}

/// The length in bytes of the string literal at the start of `text`, including its quotes.
fn string(text: &str, quote: char) -> usize {
    let mut escaped = false;
    let end = text.char_indices().skip(1).find(|(_, c)| {
        let ends = *c == quote && !escaped;
        escaped = *c == '\\' && !escaped;
        ends
    });
    end.map_or(text.len(), |(at, _)| at + 1)
}

/// `'…'` as `"…"`.
fn requote(piece: &str, out: &mut String) {
    let inner = piece.trim_start_matches('\'');
    let inner = inner.strip_suffix('\'').unwrap_or(inner);
    out.push('"');
    let mut escaped = false;
    for c in inner.chars() {
        match c {
            // A single quote needs no backslash inside double quotes.
            '\'' if escaped => drop(out.pop()),
            '"' if !escaped => out.push('\\'),
            _ => {}
        }
        out.push(c);
        escaped = c == '\\' && !escaped;
    }
    out.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_people_type_becomes_json() {
        for (typed, wanted) in [
            ("{born: {$lt: 1.50e3}, 'city' : 'Paris',}", r#"{"born": {"$lt": 1.50e3}, "city" : "Paris"}"#),
            (
                "[{$match: {address.city: \"a: 'b'\", ok: true}}, ]",
                r#"[{"$match": {"address.city": "a: 'b'", "ok": true}} ]"#,
            ),
            (r#"{a: 'it\'s "so"', b: ''}"#, r#"{"a": "it's \"so\"", "b": ""}"#),
            (r#"{a: 'say \"hi\" \\'}"#, r#"{"a": "say \"hi\" \\"}"#),
        ] {
            assert_eq!(json(typed), wanted);
        }
        let wrong = checked("the filter", "{a: b}").unwrap_err();
        assert_eq!(wrong.to_string(), "the filter is not valid JSON: expected value");
        assert!(matches!(wrong, Failure::Located(_, place) if place == "  {\"a\": b}\n        ^"));
        for kept in ["{ \"a\" : 1.0 }", "{a", "{a: b}", "users", ""] {
            assert_eq!(json(kept), kept);
        }
    }
}
