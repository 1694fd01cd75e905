//! Where in a text something is wrong, shown under it.

use crate::text;

/// Characters of the line that are shown before the place, and from it on.
const BEFORE: usize = 40;
const FROM: usize = 34;

/// The line of a text with a caret under one of its characters, both counted from 1.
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

/// The same for a place in a JSON text that is given as the names and numbers on the way there, `$or.1.age`.
pub fn at_path(json: &str, path: &str) -> Option<String> {
    let found = find(json, 0, path)?;
    let before = &json[..found];
    let line_start = before.rfind('\n').map_or(0, |end| end + 1);
    at_column(json, before.matches('\n').count() + 1, before[line_start..].chars().count() + 1)
}

/// Where the value at a path begins, or its name, looking from the value at `start` on; bytes.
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
        // A name may have dots in it.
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

/// The length of the JSON value that a text begins with.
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
