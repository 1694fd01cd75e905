//! The properties of each character that `apply` uses. Version 0.3.0 took them from the standard library of Rust 1.95.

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
        record("lowercase", |c| format!("{c}Σ aΣ{c}a").to_lowercase()),
        record("uppercase", |c| c.to_string().to_uppercase()),
        record("alphanumeric", |c| c.is_alphanumeric().to_string()),
        record("whitespace", |c| c.is_whitespace().to_string()),
        record("control", |c| c.is_control().to_string()),
        record("quoted", |c| format!("{:?}{c:?}", c.to_string())),
    ];
    assert_eq!(found.concat(), GOLDEN);
}
