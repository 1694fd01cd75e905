//! Text that is safe to print.
//!
//! Anyone with write access chooses names and documents, and a terminal would interpret control characters in them. The
//! functions here replace those characters with escape sequences.

pub mod caret;
pub mod colour;
pub mod encoding;
pub mod mongosh;
pub mod time;
mod width;

use std::fmt::Write;

pub use width::{truncated, width};

/// Whether a character is a control character, is invisible, or changes the direction of text.
fn drives_terminal(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

/// Escapes the control characters in a name or message.
pub fn plain(text: &str) -> String {
    if is_printable_ascii(text) {
        return text.to_owned();
    }

    let mut plain = String::with_capacity(text.len());
    for c in text.chars() {
        if drives_terminal(c) { plain.extend(c.escape_default()) } else { plain.push(c) }
    }
    plain
}

/// Like [`plain`], but line feeds stay.
pub fn plain_lines(text: &str) -> String {
    text.split('\n').map(plain).collect::<Vec<_>>().join("\n")
}

/// Whether a text has only ASCII characters from the space to the tilde.
pub fn is_printable_ascii(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// Whether a name has the form that needs no quotes in mongosh and SQL.
pub fn is_identifier(name: &str) -> bool {
    name.starts_with(|c: char| c.is_alphabetic() || c == '_') && name.chars().all(|c| c.is_alphanumeric() || c == '_')
}

/// Wraps text at `width` characters and indents continuation lines by `indent` spaces. The first line is assumed to start
/// at column `indent`.
pub fn wrapped(words: &str, width: usize, indent: usize) -> String {
    let mut out = String::new();
    let mut column = indent;
    for word in words.split(' ') {
        let length = word.chars().count();
        if column > indent && column + 1 + length > width {
            out.push('\n');
            out.extend(std::iter::repeat_n(' ', indent));
            column = indent;
        } else if column > indent {
            out.push(' ');
            column += 1;
        }
        out.push_str(word);
        column += length;
    }
    out
}

/// The byte range of the credentials in the first URL that has any: the text between `://` and `@`.
fn credentials(text: &str) -> Option<std::ops::Range<usize>> {
    let mut from = 0;
    while let Some(at) = text[from..].find("://") {
        let start = from + at + "://".len();
        let rest = &text[start..];
        // A password may contain `/`, `?` or `#`, so only whitespace or a quote ends the search.
        let end = rest.find(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '`')).unwrap_or(rest.len());
        if let Some(before) = rest[..end].rfind('@') {
            return Some(start..start + before);
        }
        from = start;
    }
    None
}

/// Whether the text contains a URL with credentials.
pub fn has_credentials(text: &str) -> bool {
    credentials(text).is_some()
}

/// Replaces the credentials of each URL in the text with `…`.
pub fn without_credentials(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(found) = credentials(rest) {
        shown.push_str(&rest[..found.start]);
        shown.push('…');
        shown.push('@');
        rest = &rest[found.end + 1..];
    }
    shown.push_str(rest);
    shown
}

/// Formats JSON on one line, without whitespace between tokens and with control characters escaped. The value is unchanged.
pub fn compact(json: &str) -> String {
    if is_compact(json) { json.to_owned() } else { layout(json, None) }
}

/// Whether [`compact`] has nothing to change, which is usual and much cheaper to check than to rewrite.
fn is_compact(json: &str) -> bool {
    let mut is_in_string = false;
    let mut bytes = json.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => drop(bytes.next()),
            b' ' if !is_in_string => return false,
            ..b' ' | 0x7f => return false,
            0xc0.. if json[at..].starts_with(drives_terminal) => return false,
            _ => {}
        }
    }
    true
}

/// Formats JSON with an indent of two spaces and with control characters escaped. The value is unchanged, and numbers keep
/// their spelling.
pub fn indented(json: &str) -> String {
    layout(json, Some(0))
}

fn layout(json: &str, mut depth: Option<usize>) -> String {
    let mut out = String::with_capacity(json.len());
    let mut chars = json.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '"' => string(&mut out, &mut chars),
            ' ' | '\t' | '\n' | '\r' => {}
            '{' | '[' => {
                out.push(c);
                while chars.next_if(|next| next.is_ascii_whitespace()).is_some() {}
                if let Some(close) = chars.next_if(|next| matches!(next, '}' | ']')) {
                    out.push(close);
                } else {
                    depth = depth.map(|depth| depth + 1);
                    new_line(&mut out, depth);
                }
            }
            '}' | ']' => {
                depth = depth.map(|depth| depth.saturating_sub(1));
                new_line(&mut out, depth);
                out.push(c);
            }
            ',' => {
                out.push(c);
                new_line(&mut out, depth);
            }
            ':' => out.push_str(if depth.is_some() { ": " } else { ":" }),
            other => out.push(other),
        }
    }
    out
}

/// Copies a JSON string, whose opening quote has been consumed, and escapes its control characters.
fn string(out: &mut String, chars: &mut impl Iterator<Item = char>) {
    out.push('"');
    let mut escaped = false;
    for c in chars {
        if drives_terminal(c) {
            // Each such character fits in one UTF-16 code unit. Writing to a string cannot fail.
            write!(out, "\\u{:04x}", u32::from(c)).unwrap_or_default();
        } else {
            out.push(c);
        }
        if c == '"' && !escaped {
            return;
        }
        escaped = c == '\\' && !escaped;
    }
}

fn new_line(out: &mut String, depth: Option<usize>) {
    if let Some(depth) = depth {
        out.push('\n');
        out.extend(std::iter::repeat_n("  ", depth));
    }
}

/// `1 document`, `2 documents`.
pub fn counted(count: u64, what: &str) -> String {
    if count == 1 { format!("1 {what}") } else { format!("{count} {what}s") }
}

/// Restores the letters and digits that the header `X-Jettra-Warning` has escaped, as in `\u{e9}`.
pub fn restore_letters(warning: &str) -> String {
    const ESCAPE: &str = "\\u{";
    let letter = |digits| char::from_u32(u32::from_str_radix(digits, 16).ok()?).filter(|c| c.is_alphanumeric());

    let mut parts = warning.split(ESCAPE);
    let mut restored = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}').and_then(|(digits, rest)| Some((letter(digits)?, rest))) {
            Some((letter, rest)) => restored.extend(std::iter::once(letter).chain(rest.chars())),
            None => restored.extend([ESCAPE, part]),
        }
    }
    restored
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_letters_of_a_warning_are_restored() {
        assert_eq!(restore_letters(r"gr\u{f6}\u{df}e \u{1b} \u{202e} \u{"), r"größe \u{1b} \u{202e} \u{");
    }

    #[test]
    fn names_cannot_drive_the_terminal() {
        assert_eq!(plain("a\u{1b}[31mé\n\u{202e}"), "a\\u{1b}[31mé\\n\\u{202e}");
    }

    #[test]
    fn what_stands_before_the_at_of_a_url_is_not_shown() {
        assert_eq!(
            without_credentials("no \"http://ad:min@host:1/x\", https://u:p/w#@b, http://c/ and d@e"),
            "no \"http://…@host:1/x\", https://…@b, http://c/ and d@e"
        );
        assert!(!has_credentials("http://host \"a@b\""));
    }

    proptest::proptest! {
        #[test]
        fn the_shortcut_of_compact_changes_nothing(text in "[a \"\\\\é\n\u{7f}\u{9b}\u{202e}]{0,4}", gap in "[ \n]?") {
            let json = format!("[{},{gap}1]", serde_json::Value::from(text));
            proptest::prop_assert_eq!(compact(&json), layout(&json, None));
        }
    }

    #[test]
    fn words_are_wrapped() {
        assert_eq!(wrapped("a bc def", 6, 2), "a bc\n  def");
        assert_eq!(wrapped("abcdef g", 4, 1), "abcdef\n g");
    }

    #[test]
    fn json_is_laid_out_and_means_the_same() {
        let json =
            "{ \"a\" : [1.0, {\"b\":\"x: {\\\"},\u{9b}\"} ], \"n\":12345678901234567890.10, \"e\":{}, \"f\":[ ] }";
        assert_eq!(
            compact(json),
            "{\"a\":[1.0,{\"b\":\"x: {\\\"},\\u009b\"}],\"n\":12345678901234567890.10,\"e\":{},\"f\":[]}"
        );
        let wanted = "{\n  \"a\": [\n    1.0,\n    {\n      \"b\": \"x: {\\\"},\\u009b\"\n    }\n  ],\n  \"n\": 12345678901234567890.10,\n  \"e\": {},\n  \"f\": []\n}";
        assert_eq!(indented(json), wanted);
        let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
        assert_eq!(parse(json), parse(&compact(json)));
        assert_eq!(parse(json), parse(&indented(json)));
    }
}
