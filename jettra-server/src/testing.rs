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
