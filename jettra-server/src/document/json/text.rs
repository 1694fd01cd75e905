//! Escapes and unescapes JSON strings.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::skip::plain_text_end;

/// Decodes the escapes in the text between the quotes of a checked JSON string.
pub(crate) fn unescape(raw: &str) -> Cow<'_, str> {
    // Most strings are short, and a plain loop is then faster than setting up a search.
    let first = if raw.len() < 32 { raw.bytes().position(|byte| byte == b'\\') } else { raw.find('\\') };
    let Some(first) = first else { return Cow::Borrowed(raw) };
    let mut text = String::with_capacity(raw.len());
    text.push_str(&raw[..first]);
    let mut rest = raw[first..].chars();
    while let Some(next) = rest.next() {
        if next != '\\' {
            text.push(next);
            continue;
        }
        match rest.next() {
            Some('b') => text.push('\u{8}'),
            Some('f') => text.push('\u{c}'),
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('t') => text.push('\t'),
            Some('u') => {
                let unit = hex4(&mut rest);
                let scalar = if (0xD800..0xDC00).contains(&unit) {
                    // Read the low surrogate: `\u` and four digits. Mask it, since unchecked text may have anything here.
                    rest.next();
                    rest.next();
                    0x10000 + ((unit - 0xD800) << 10) + (hex4(&mut rest) & 0x3FF)
                } else {
                    unit
                };
                text.push(char::from_u32(scalar).unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            Some(other) => text.push(other),
            None => {}
        }
    }
    Cow::Owned(text)
}

fn hex4(chars: &mut std::str::Chars<'_>) -> u32 {
    (0..4).fold(0u32, |value, _| (value << 4) | chars.next().and_then(|c| c.to_digit(16)).unwrap_or(0))
}

/// The unescaped text of a checked JSON value, or `None` if the value is not a string.
pub(crate) fn unquote(value: &[u8]) -> Option<Cow<'_, str>> {
    let inside = value.strip_prefix(b"\"")?.strip_suffix(b"\"")?;
    Some(unescape(std::str::from_utf8(inside).ok()?))
}

/// Whether text is the same with and without JSON's escaping.
#[inline]
pub(crate) fn is_plain(text: &[u8]) -> bool {
    plain_text_end(text, 0) == text.len()
}

/// Compares two JSON strings, unless one has an escape up to their first difference.
#[inline]
pub(crate) fn compare_plain(a: &[u8], b: &[u8]) -> Option<Ordering> {
    let ([b'"', a @ .., b'"'], [b'"', b @ .., b'"']) = (a, b) else { return None };
    // `memcmp` is faster for a long common prefix.
    if a.len().min(b.len()) > 64 {
        return None;
    }
    match a.iter().zip(b).find(|(a, b)| a != b || **a == b'\\') {
        Some((b'\\', _) | (_, b'\\')) => None,
        Some((a, b)) => Some(a.cmp(b)),
        None => Some(a.len().cmp(&b.len())),
    }
}

/// Appends `text` as a quoted and escaped JSON string.
pub(crate) fn push_string(out: &mut Vec<u8>, text: &str) {
    out.push(b'"');
    let mut copied = 0;
    for (at, byte) in text.bytes().enumerate().skip(if text.len() < 8 { 0 } else { plain_text_end(text.as_bytes(), 0) })
    {
        let escape: &[u8] = match byte {
            b'"' => b"\\\"",
            b'\\' => b"\\\\",
            b'\n' => b"\\n",
            b'\r' => b"\\r",
            b'\t' => b"\\t",
            0x08 => b"\\b",
            0x0c => b"\\f",
            0..0x20 => &[b'\\', b'u', b'0', b'0', HEX[usize::from(byte >> 4)], HEX[usize::from(byte & 15)]],
            _ => continue,
        };
        out.extend_from_slice(&text.as_bytes()[copied..at]);
        out.extend_from_slice(escape);
        copied = at + 1;
    }
    out.extend_from_slice(&text.as_bytes()[copied..]);
    out.push(b'"');
}

const HEX: &[u8; 16] = b"0123456789abcdef";
