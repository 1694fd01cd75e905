//! The content and the formats that the library asserts in drafts before 2019-09. Only stored schemas can select those.

use std::borrow::Cow;

use serde::de::IgnoredAny;

use crate::document::json::skip_string;

/// The deepest nesting that serde_json accepts.
const MAX_DEPTH: usize = 127;
/// serde_json reads an object that begins with this key as the JSON in its string.
const EMBEDDING_KEY: &str = "$serde_json::private::RawValue";

/// Steps to check one byte of JSON content.
pub(super) const CONTENT_BYTE_STEPS: u64 = 32;
/// Steps to decode one byte, or to check it against a format.
const FORMAT_BYTE_STEPS: u64 = 8;
/// Steps for one group of a string in the format `regex`. They also limit the memory of the groups that are open.
const GROUP_STEPS: u64 = 1_024;

/// The steps of the most expensive format or encoding for a string.
///
/// All are linear except `regex`, which compares each name of a group with every other group and reference.
pub(super) fn format_steps(text: &str) -> u64 {
    let count = |wanted: u8| text.bytes().filter(|byte| *byte == wanted).count() as u64;
    let bytes = text.len() as u64;
    let groups = count(b'(');
    let names = (text.matches("(?<").count() + text.matches(r"\k<").count()) as u64;

    let per_name = 4 * (groups + count(b'\\')) + bytes / 8;
    FORMAT_BYTE_STEPS * bytes + GROUP_STEPS * groups + names * per_name
}

/// The check for `"contentMediaType": "application/json"`. It stops if `admit` refuses the length of a text.
///
/// Verdicts are replicated, so they stay those of parsing the text into a `Value` with serde_json 1.0.154. That parser
/// recursed into embedded JSON without a limit; this check queues it.
pub(super) fn is_json(text: &str, mut admit: impl FnMut(usize) -> bool) -> bool {
    let mut pending = vec![Cow::Borrowed(text)];
    while let Some(text) = pending.pop() {
        let has_grammar = admit(text.len()) && serde_json::from_str::<IgnoredAny>(&text).is_ok();
        if !has_grammar || check_tokens(&text, &mut pending).is_none() {
            return false;
        }
    }
    true
}

/// Checks the depth, the numbers and the escapes of grammatical JSON, and adds the embedded texts to `pending`.
fn check_tokens(text: &str, pending: &mut Vec<Cow<'_, str>>) -> Option<()> {
    let mut rest = text;
    let mut depth = 0;
    while let Some(first) = rest.bytes().next() {
        match first {
            b'[' | b'{' if depth == MAX_DEPTH => return None,
            b'[' | b'{' => {
                depth += 1;
                rest = rest[1..].trim_ascii_start();
                if first == b'{' && rest.starts_with('"') && take_string(&mut rest)? == EMBEDDING_KEY {
                    rest = rest.trim_ascii_start().strip_prefix(':')?.trim_ascii_start();
                    pending.push(Cow::Owned(take_string(&mut rest)?.into_owned()));
                    rest = rest.trim_ascii_start().strip_prefix('}')?;
                    depth -= 1;
                }
            }
            b']' | b'}' => {
                depth -= 1;
                rest = &rest[1..];
            }
            b'"' => drop(take_string(&mut rest)?),
            b'-' | b'0'..=b'9' => {
                let length = rest.bytes().take_while(|byte| b"+-.0123456789Ee".contains(byte)).count();
                serde_json::from_str::<f64>(&rest[..length]).ok()?;
                rest = &rest[length..];
            }
            _ => rest = &rest[1..],
        }
    }
    Some(())
}

/// Decodes the string at the start of `rest`. `None` for another value, or for an unpaired surrogate.
fn take_string<'t>(rest: &mut &'t str) -> Option<Cow<'t, str>> {
    if !rest.starts_with('"') {
        return None;
    }
    let (string, after) = rest.split_at(skip_string(rest.as_bytes(), 0)?);
    *rest = after;

    if string.contains('\\') {
        return serde_json::from_str::<String>(string).ok().map(Cow::Owned);
    }
    Some(Cow::Borrowed(&string[1..string.len() - 1]))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::embedded_json;

    #[test]
    fn embedded_json_is_checked_at_any_depth_without_stack() {
        let verdicts = || {
            [("0", true), ("0,", false), ("1e999", false)].map(|(core, is_valid)| {
                assert_eq!(is_json(&embedded_json(core, 150), |_| true), is_valid, "{core}");
            })
        };
        std::thread::Builder::new().stack_size(64 << 10).spawn(verdicts).unwrap().join().unwrap();
    }

    #[test]
    fn the_embedding_key_counts_only_in_first_place() {
        for (members, is_valid) in [
            (r#" "KEY" : " [1] " "#, true),
            (r#""a":1,"KEY":"[""#, true),
            (r#""KEY":"[""#, false),
            (r#""KEY":1"#, false),
            (r#""KEY":"1","a":1"#, false),
        ] {
            for key in [EMBEDDING_KEY.to_owned(), EMBEDDING_KEY.replace('$', r"\u0024")] {
                let text = format!("[{{{}}}]", members.replace("KEY", &key));
                assert_eq!(is_json(&text, |_| true), is_valid, "{text}");
            }
        }
    }

    proptest! {
        #[test]
        fn other_texts_get_the_verdict_of_serde_json(
            value in r#"-?[01](\.5)?([eE][+-]?[139]{1,3})?|"(é|\\n|\\ud800|\\udc00|\\"|\[)*"|true|false|nul|\{"(\\ud800|a)":1 \}|\{\}| "#,
            depth in prop_oneof![0..3_usize, 125..130_usize],
        ) {
            let text = format!("{}{value}{}", "[".repeat(depth), "]".repeat(depth));
            prop_assert_eq!(is_json(&text, |_| true), serde_json::from_str::<serde_json::Value>(&text).is_ok());
        }
    }
}
