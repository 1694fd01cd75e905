//! Helpers that the unit tests share.

/// The number of cases to try for a property. `thorough` applies if `PROPTEST_THOROUGH` is set, as it is in `.ci/long`;
/// `PROPTEST_CASES` overrides both.
pub fn cases(quick: u32, thorough: u32) -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(scaled(quick, thorough))
}

/// A size or a step of a test, which `.ci/long` runs with the `thorough` value.
pub fn scaled<T>(quick: T, thorough: T) -> T {
    if std::env::var_os("PROPTEST_THOROUGH").is_some() { thorough } else { quick }
}

/// Shallow JSON with `core` inside so many strings under serde_json's private key, each of which adds 121 levels.
pub fn embedded_json(core: &str, rounds: usize) -> String {
    (0..rounds).fold(core.to_owned(), |inner, _| {
        let inner = inner.replace('\\', r"\u005c").replace('"', r"\u0022");
        format!(r#"{{"$serde_json::private::RawValue":"{}{inner}{}"}}"#, "[".repeat(120), "]".repeat(120))
    })
}

/// A schema with `layers` pairs of resources, each of which refers to both of the next pair.
pub fn layered_schema(layers: usize) -> serde_json::Value {
    use serde_json::{Map, json};

    let both = |n: usize| json!({ "l": { "$ref": format!("l{n}") }, "r": { "$ref": format!("r{n}") } });
    let mut resources = Map::new();
    for n in 0..=layers {
        for name in [format!("l{n}"), format!("r{n}")] {
            let next = if n < layers { both(n + 1) } else { json!({}) };
            resources.insert(name.clone(), json!({ "$id": name, "type": "object", "properties": next }));
        }
    }
    json!({ "properties": both(0), "$defs": resources })
}

/// A regular expression with so many named groups, which the format `regex` checks in quadratic time.
pub fn named_groups(count: usize) -> String {
    (0..count).map(|n| format!("(?<a{n:05}>)")).collect()
}
