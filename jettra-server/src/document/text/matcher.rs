//! A text search that has been bound to an index, which supplies the fields and the default language.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::language::may_be_stop_word;
use super::query::{TextQuery, Wording};
use super::{Language, Sensitivity};
use crate::document::index::special::text::TextIndex;
use crate::document::value::Value;
use crate::error::{Error, Result};

/// Each phrase is searched in each candidate.
pub const MAX_PHRASES: usize = 256;

#[derive(Debug, Clone)]
pub struct TextMatcher {
    index: Arc<TextIndex>,
    language: &'static Language,
    sensitivity: Sensitivity,
    /// The terms to look up in the index.
    pub terms: BTreeSet<String>,
    /// The remaining fields respect `sensitivity`. A document needs one of `wanted`, if that is present.
    wanted: Option<BTreeSet<String>>,
    negated: BTreeSet<String>,
    phrases: Vec<String>,
    negated_phrases: Vec<String>,
}

impl TextMatcher {
    pub fn new(query: &TextQuery, index: &Arc<TextIndex>) -> Result<TextMatcher> {
        let (language, sensitivity) = (query.language.unwrap_or(index.language), query.sensitivity);
        let [wanted, negated] = query.wording();
        if wanted.phrases.len() + negated.phrases.len() > MAX_PHRASES {
            return Err(Error::bad_request(format!("$search has more than {MAX_PHRASES} phrases")));
        }
        let phrases = |part: &Wording<'_>| {
            part.phrases.iter().map(|text| language.normalize(text, sensitivity).into_owned()).collect()
        };
        Ok(TextMatcher {
            index: index.clone(),
            language,
            sensitivity,
            terms: wanted.terms(language, Sensitivity::default()),
            wanted: (sensitivity != Sensitivity::default()).then(|| wanted.terms(language, sensitivity)),
            negated: negated.terms(language, sensitivity),
            phrases: phrases(&wanted),
            negated_phrases: phrases(&negated),
        })
    }

    /// Hands over the negated terms to a caller that looks them up in the index, if the index can decide them and there
    /// are at most `limit`.
    pub fn take_negated(&mut self, limit: usize) -> BTreeSet<String> {
        if self.wanted.is_none()
            && self.negated.len() <= limit
            && !self.negated.iter().any(|term| may_be_stop_word(term))
        {
            std::mem::take(&mut self.negated)
        } else {
            BTreeSet::new()
        }
    }

    /// Whether [`TextMatcher::accepts`] may reject a document.
    pub fn needs_document(&self) -> bool {
        self.needs_terms() || !self.phrases.is_empty() || !self.negated_phrases.is_empty()
    }

    fn needs_terms(&self) -> bool {
        self.wanted.is_some() || !self.negated.is_empty()
    }

    /// Whether a document that has one of the terms matches.
    pub fn accepts(&self, document: Value<'_>) -> Result<bool> {
        let (mut has_term, mut is_excluded) = (self.wanted.is_none(), false);
        let mut missing: Vec<&String> = self.phrases.iter().collect();
        self.index.strings(document, &mut |text, language, _| {
            if !missing.is_empty() || !self.negated_phrases.is_empty() {
                let text = self.language.normalize(text, self.sensitivity);
                missing.retain(|phrase| !text.contains(phrase.as_str()));
                is_excluded |= self.negated_phrases.iter().any(|phrase| text.contains(phrase.as_str()));
            }
            let mut terms = language.all_terms(text, self.sensitivity);
            while !is_excluded
                && (!has_term || !self.negated.is_empty())
                && let Some(term) = terms.next()
            {
                has_term |= self.wanted.as_ref().is_some_and(|wanted| wanted.contains(&term));
                is_excluded |= self.negated.contains(&term);
            }
            Ok(())
        })?;
        Ok(has_term && missing.is_empty() && !is_excluded)
    }

    /// The score of a matching document. It equals the sum over its index entries, in the order of the terms.
    pub fn score(&self, document: Value<'_>) -> Result<Option<f64>> {
        if self.needs_document() && !self.accepts(document)? {
            return Ok(None);
        }
        let found = self.index.scores(document)?.into_iter().filter(|(term, _)| self.terms.contains(term));
        Ok(found.map(|(_, score)| score).reduce(|sum, score| sum + score))
    }
}
