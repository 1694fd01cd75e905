//! Character properties for code that `apply` runs.
//!
//! The standard library follows each new version of Unicode, so two builds of one release could disagree about a
//! name, a validator or a stored error message. These functions give the results of Rust 1.95 with every compiler.

mod tables;

use self::tables::Run;

fn contains(set: &[u32], c: char) -> bool {
    set.partition_point(|boundary| *boundary <= u32::from(c)) % 2 == 1
}

pub fn is_alphanumeric(c: char) -> bool {
    contains(tables::ALPHANUMERIC, c)
}

pub fn is_whitespace(c: char) -> bool {
    contains(tables::WHITESPACE, c)
}

pub fn is_control(c: char) -> bool {
    matches!(c, '\0'..='\x1f' | '\x7f'..='\u{9f}')
}

pub fn trim(text: &str) -> &str {
    text.trim_matches(is_whitespace)
}

/// The first character of the lowercase form, without regard to its neighbours.
pub fn simple_lowercase(c: char) -> char {
    let expanded = expansion(tables::LOWERCASE_EXPANSIONS, c).and_then(|text| text.chars().next());
    expanded.unwrap_or_else(|| other_case(tables::LOWERCASE, c))
}

pub fn lowercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }

    let mut out = String::with_capacity(text.len());
    for (offset, c) in text.char_indices() {
        match expansion(tables::LOWERCASE_EXPANSIONS, c) {
            Some(expanded) => out.push_str(expanded),
            None if c == 'Σ' && ends_word(text, offset) => out.push('ς'),
            None => out.push(other_case(tables::LOWERCASE, c)),
        }
    }
    out
}

pub fn uppercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_uppercase();
    }

    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match expansion(tables::UPPERCASE_EXPANSIONS, c) {
            Some(expanded) => out.push_str(expanded),
            None => out.push(other_case(tables::UPPERCASE, c)),
        }
    }
    out
}

fn expansion(expansions: &[(char, &'static str)], c: char) -> Option<&'static str> {
    expansions.binary_search_by_key(&c, |(from, _)| *from).ok().map(|index| expansions[index].1)
}

fn other_case(runs: &[Run], c: char) -> char {
    let code = u32::from(c);

    match runs.get(runs.partition_point(|(_, last, ..)| *last < code)) {
        Some(&(first, _, stride, distance)) if first <= code && (code - first).is_multiple_of(stride) => {
            char::from_u32(code.wrapping_add_signed(distance)).unwrap_or(c)
        }
        _ => c,
    }
}

/// Whether the character at `offset` meets Unicode's condition Final_Sigma.
fn ends_word(text: &str, offset: usize) -> bool {
    let counts = |c: &char| !contains(tables::CASE_IGNORABLE, *c);
    let is_cased = |c: char| contains(tables::CASED, c);

    let before = text[..offset].chars().rfind(counts);
    let after = text[offset..].chars().skip(1).find(counts);
    before.is_some_and(is_cased) && !after.is_some_and(is_cased)
}

/// A string as Rust's `Debug` writes it.
pub fn quote(text: &str) -> String {
    enclose(text.chars(), '"')
}

/// Like [`quote`], with the escapes of JSON, which a user can paste into a filter.
pub fn quote_json(text: &str) -> String {
    let mut out = String::from('"');

    for c in text.chars() {
        match c {
            '\t' | '\n' | '\r' | '\\' | '"' => out.extend(c.escape_default()),
            _ if c.is_ascii_control() || contains(tables::ESCAPED, c) => {
                out.extend(c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
            }
            _ => out.push(c),
        }
    }
    out.push('"');
    out
}

/// A character as Rust's `Debug` writes it.
pub fn quote_char(c: char) -> String {
    enclose([c], '\'')
}

fn enclose(characters: impl IntoIterator<Item = char>, mark: char) -> String {
    let mut out = String::from(mark);

    for c in characters {
        match c {
            '\0' => out.push_str(r"\0"),
            '\t' | '\n' | '\r' | '\\' => out.extend(c.escape_default()),
            _ if c == mark => out.extend(['\\', mark]),
            _ if contains(tables::ESCAPED, c) => out.extend(c.escape_unicode()),
            _ => out.push(c),
        }
    }
    out.push(mark);
    out
}

/// The ASCII name that a word most likely misspells.
pub fn nearest<'a>(word: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // The client's function lowercases with the standard library, so it gets only characters whose case is settled.
    let settled = |c: char| if simple_lowercase(c).is_ascii() { c } else { char::REPLACEMENT_CHARACTER };
    jettra_client::nearest(&word.chars().map(settled).collect::<String>(), known)
}
