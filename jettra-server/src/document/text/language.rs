//! The languages of text indexes.

use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::{LazyLock, OnceLock};

use rust_stemmers::{Algorithm, Stemmer};

use super::characters::{Sensitivity, fold_case, is_delimiter, without_diacritics};
use super::stop_words;

/// Longer words are not stemmed, because some stemmers take quadratic time.
const MAX_STEMMED_BYTES: usize = 128;

#[derive(Debug)]
pub struct Language {
    name: &'static str,
    /// ISO 639-1.
    pub code: &'static str,
    stemmer: Option<Algorithm>,
    stop_words: OnceLock<HashSet<&'static str>>,
}

const fn language(name: &'static str, code: &'static str, stemmer: Algorithm) -> Language {
    Language { name, code, stemmer: Some(stemmer), stop_words: OnceLock::new() }
}

static LANGUAGES: [Language; 16] = [
    language("english", "en", Algorithm::English),
    language("danish", "da", Algorithm::Danish),
    language("dutch", "nl", Algorithm::Dutch),
    language("finnish", "fi", Algorithm::Finnish),
    language("french", "fr", Algorithm::French),
    language("german", "de", Algorithm::German),
    language("hungarian", "hu", Algorithm::Hungarian),
    language("italian", "it", Algorithm::Italian),
    language("norwegian", "nb", Algorithm::Norwegian),
    language("portuguese", "pt", Algorithm::Portuguese),
    language("romanian", "ro", Algorithm::Romanian),
    language("russian", "ru", Algorithm::Russian),
    language("spanish", "es", Algorithm::Spanish),
    language("swedish", "sv", Algorithm::Swedish),
    language("turkish", "tr", Algorithm::Turkish),
    Language { name: "none", code: "none", stemmer: None, stop_words: OnceLock::new() },
];

static STOP_WORD_STEMS: LazyLock<HashSet<String>> = LazyLock::new(|| {
    let mut stems = HashSet::new();
    for language in &LANGUAGES {
        for word in stop_words::of(language.code) {
            stems.extend(language.all_terms(word, Sensitivity::default()));
        }
    }
    stems
});

/// Whether a document in some language may contain the term as a stop word, and so have no entry for it.
pub fn may_be_stop_word(term: &str) -> bool {
    STOP_WORD_STEMS.contains(term)
}

impl Language {
    /// Finds a language by its English name or its code.
    pub fn named(name: &str) -> Option<&'static Language> {
        LANGUAGES.iter().find(|known| name.eq_ignore_ascii_case(known.name) || name.eq_ignore_ascii_case(known.code))
    }

    /// The stems of the words in `text`, without stop words.
    pub fn terms(&self, text: &str, sensitivity: Sensitivity) -> impl Iterator<Item = String> {
        self.stems(text, sensitivity, true)
    }

    /// The stems of all words in `text`.
    pub fn all_terms(&self, text: &str, sensitivity: Sensitivity) -> impl Iterator<Item = String> {
        self.stems(text, sensitivity, false)
    }

    fn stems(&self, text: &str, sensitivity: Sensitivity, omits_stop_words: bool) -> impl Iterator<Item = String> {
        let stop_words = self.stop_words.get_or_init(|| stop_words::of(self.code));
        let (stemmer, is_english) = (self.stemmer.map(Stemmer::create), self.stemmer == Some(Algorithm::English));
        let words = text.split(move |c| is_delimiter(c) && !(is_english && c == '\''));
        words.filter(|word| !word.is_empty()).filter_map(move |word| {
            let folded = self.fold_case(word);
            if omits_stop_words && stop_words.contains(folded.as_str()) {
                return None;
            }
            let word = if sensitivity.case { word } else { &folded };
            let stem = match &stemmer {
                Some(stemmer) if word.len() <= MAX_STEMMED_BYTES => stemmer.stem(word),
                _ => Cow::Borrowed(word),
            };
            Some(if sensitivity.diacritics { stem } else { without_diacritics(stem) }.into_owned())
        })
    }

    /// The form in which phrases are compared.
    pub fn normalize<'a>(&self, text: &'a str, sensitivity: Sensitivity) -> Cow<'a, str> {
        let text = if sensitivity.case { Cow::Borrowed(text) } else { Cow::Owned(self.fold_case(text)) };
        if sensitivity.diacritics { text } else { without_diacritics(text) }
    }

    fn fold_case(&self, text: &str) -> String {
        fold_case(text, self.stemmer == Some(Algorithm::Turkish))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn each_language_with_a_stemmer_has_stop_words() {
        for language in &LANGUAGES {
            assert_eq!(stop_words::of(language.code).len() > 50, language.stemmer.is_some(), "{}", language.name);
        }
    }

    /// A library update that changes this digest needs another [`super::super::ANALYZER`], and stored indexes need the old one.
    #[test]
    fn the_terms_are_those_of_stored_indexes() {
        let mut digest = blake3::Hasher::new();
        let mut add = |language: &Language, text: &str| {
            for term in language.terms(text, Sensitivity::default()) {
                digest.update(term.as_bytes()).update(b" ");
            }
        };

        // Stop words are short and inflected, so as endings of other words they reach the rules of a stemmer.
        for language in &LANGUAGES {
            let mut words: Vec<&str> = stop_words::of(language.code).into_iter().collect();
            words.sort_unstable();
            add(language, &words.join(" "));
            for stem in words.iter().step_by(8) {
                add(language, &words.iter().flat_map(|ending| [*stem, *ending, " "]).collect::<String>());
            }
        }
        let characters: String = ('\0'..'\u{20000}').flat_map(|character| ['a', character, ' ']).collect();
        add(Language::named("none").unwrap(), &characters);

        assert_eq!(&digest.finalize().to_hex()[..16], "dace7afe3a667db1");
    }

    proptest! {
        /// `apply` runs the stemmers, so they must accept words of any script.
        #[test]
        fn a_word_has_at_most_one_term(words in prop::collection::vec("[aeiouysnlrtdkmgéüıßçãőțяаи語😀]{1,9}", 20)) {
            for language in &LANGUAGES {
                prop_assert!(language.terms(&words.join(" "), Sensitivity::default()).count() <= words.len());
            }
        }
    }
}
