//! Excerpts of an input, with a caret under the position of an error.

use crate::text;

/// The number of characters shown before the error position, and from it onwards.
const BEFORE: usize = 40;
const FROM: usize = 34;

/// An excerpt of `line` with a caret under `column`. Both are counted from 1.
pub fn at_column(text: &str, line: usize, column: usize) -> Option<String> {
    let line: Vec<char> = text.lines().nth(line.checked_sub(1)?)?.chars().collect();
    let at = column.checked_sub(1)?.min(line.len());
    let shown = |part: &[char]| text::plain(&part.iter().collect::<String>());
    let from = at.saturating_sub(BEFORE);
    let to = (at + FROM).min(line.len());
    let before = format!("{}{}", if from > 0 { "…" } else { "" }, shown(&line[from..at]));
    let behind = format!("{}{}", shown(&line[at..to]), if to < line.len() { "…" } else { "" });
    Some(format!("  {before}{behind}\n  {}^", " ".repeat(before.chars().count())))
}

/// An excerpt of a JSON text with a caret at a path of keys and array indexes, such as `$or.1.age`.
pub fn at_path(json: &str, path: &str) -> Option<String> {
    let found = find(json, 0, path)?;
    let before = &json[..found];
    let line_start = before.rfind('\n').map_or(0, |end| end + 1);
    at_column(json, before.matches('\n').count() + 1, before[line_start..].chars().count() + 1)
}

/// The byte offset of the key or array element at `path`, within the value at `start`. If only a prefix of the path exists,
/// returns the offset of that prefix.
fn find(json: &str, start: usize, path: &str) -> Option<usize> {
    let start = start + blanks(&json[start..]);
    let bracket = json[start..].chars().next().filter(|c| matches!(c, '{' | '['))?;
    let mut at = start + 1;
    for place in 0.. {
        at += blanks(&json[at..]);
        let member = at;
        let name = match bracket {
            '[' => place.to_string(),
            _ => {
                let length = value(&json[at..])?;
                at += length;
                at += blanks(&json[at..]) + 1;
                serde_json::from_str::<String>(&json[member..member + length]).ok()?
            }
        };
        if path == name {
            return Some(member);
        }
        // Match by prefix instead of splitting the path, because a key may contain dots.
        if let Some(rest) = path.strip_prefix(&name).and_then(|rest| rest.strip_prefix('.')) {
            return find(json, at, rest).or(Some(member));
        }
        at += blanks(&json[at..]);
        at += value(&json[at..])?;
        at += blanks(&json[at..]);
        if !json[at..].starts_with(',') {
            return None;
        }
        at += 1;
    }
    None
}

fn blanks(json: &str) -> usize {
    json.len() - json.trim_start().len()
}

/// The length in bytes of the JSON value at the start of `json`.
fn value(json: &str) -> Option<usize> {
    let mut values = serde_json::Deserializer::from_str(json).into_iter::<serde::de::IgnoredAny>();
    values.next()?.ok()?;
    Some(values.byte_offset())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caret_stands_under_the_place() {
        assert_eq!(at_column("SELECT a\nFORM é b", 2, 6).unwrap(), "  FORM é b\n       ^");
        assert_eq!(at_column("ab", 1, 9).unwrap(), "  ab\n    ^", "behind the end is at the end");
        assert_eq!(at_column("ab", 2, 1), None);
        let long = at_column(&format!("{}!{}", "a".repeat(1_000), "b".repeat(1_000)), 1, 1_001).unwrap();
        let (line, caret) = long.split_once('\n').unwrap();
        assert_eq!((line.chars().count(), line.chars().nth(caret.len() - 1)), (78, Some('!')));
    }

    #[test]
    fn places_in_json_are_found() {
        let json = r#"{"a b": [1, {"x": 2}], "$or": [{"a": 1}, {"l.s": {"$gtt": 1}}]}"#;
        let found = |path: &str| find(json, 0, path).map(|at| &json[at..at + 4]);
        assert_eq!(found("$or.1.l.s.$gtt"), Some("\"$gt"));
        assert_eq!(found("$or.1"), Some(r#"{"l."#));
        assert_eq!(found("a b.1.x"), Some("\"x\":"));
        assert_eq!(found("$or.1.other"), Some(r#"{"l."#), "as far as it goes");
        assert_eq!(found("c"), None);
        assert_eq!(at_path("{\"a\":\n {\"$gtt\": 1}}", "a.$gtt").unwrap(), "   {\"$gtt\": 1}}\n    ^");
    }
}
