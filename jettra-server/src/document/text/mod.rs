//! Text analysis: from a string to the terms that a text index stores, which is replicated logic; and text queries.

mod characters;
mod language;
pub mod matcher;
pub mod query;
mod stop_words;

pub use characters::Sensitivity;
pub use language::Language;
pub use matcher::TextMatcher;
pub use query::TextQuery;

/// Stored with each text index. It names the terms that this module produces, whatever the versions of the crates are now.
/// An index with another value is not opened.
pub const ANALYZER: &str = "1; rust-stemmers 1.2.0; stop-words 0.10.1; icu_properties_data 2.4.0";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_those_of_mongodb() {
        for (language, text, expected) in [
            ("en", "The dogs' CAFÉS would now be running, e-mail", "dog cafe now run e mail"),
            ("none", "The dog's x_y ΟΔΟΣ Straße й 한글", "the dog s x_y οδοσ straße и 한글"),
            ("German", "für Häuser", "haus"),
            ("tr", "ISI", "ıs"),
        ] {
            let terms: Vec<_> = Language::named(language).unwrap().terms(text, Sensitivity::default()).collect();
            assert_eq!(terms.join(" "), expected);
        }
    }
}
