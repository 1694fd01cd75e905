//! The properties of each character that `apply` uses. Version 0.3.0 took them from the standard library of Rust 1.95.

use crate::document::unicode;

const GOLDEN: &str = include_str!("../../../tests/golden/characters.txt");

/// The planes in which Unicode assigns characters, and a sample of the others.
fn characters() -> impl Iterator<Item = char> {
    ('\0'..'\u{40000}').chain('\u{e0000}'..'\u{e1000}').chain(('\u{40000}'..=char::MAX).step_by(257))
}

fn record(name: &str, property: impl Fn(char) -> String) -> String {
    let all: String = characters().map(property).collect();
    format!("{name} {}\n", blake3::hash(all.as_bytes()).to_hex())
}

#[test]
fn characters_keep_their_properties() {
    let found = [
        // The form of a sigma depends on the classes of its neighbours.
        record("lowercase", |c| unicode::lowercase(&format!("{c}Σ aΣ{c}a"))),
        record("uppercase", |c| unicode::uppercase(&c.to_string())),
        record("alphanumeric", |c| unicode::is_alphanumeric(c).to_string()),
        record("whitespace", |c| unicode::is_whitespace(c).to_string()),
        record("control", |c| unicode::is_control(c).to_string()),
        record("quoted", |c| unicode::quote(&c.to_string()) + &unicode::quote_char(c)),
    ];
    assert_eq!(found.concat(), GOLDEN);
}
