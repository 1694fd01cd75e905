//! Text indexes. A key is `partition | term | document id | score`.
//!
//! The id precedes the score so that the entries of each term are in id order. A search can then merge them as streams,
//! stop early, and rank documents without reading them.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::keys::{self, Keys, Partition};
use super::{invalid, option, parts};
use crate::document::geo::float;
use crate::document::index::fault::IndexFault;
use crate::document::index::key::{KeyVersion, MAX_KEYS};
use crate::document::index::pattern::{Key, KeyPattern, KeyType, WILDCARD};
use crate::document::json::push_string;
use crate::document::names::{DocumentId, quote_truncated};
use crate::document::path::Path;
use crate::document::text::{ANALYZER, Language, Sensitivity};
use crate::document::value::compose::ObjectWriter;
use crate::document::value::order_key;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The two keys that stand for the text fields in MongoDB's listings.
pub const TERM_KEY: &str = "_fts";
const SCORE_KEY: &str = "_ftsx";
const MAX_WEIGHT: f64 = 100_000.0;
/// A longer term is stored as its hash, so that no key is truncated.
const MAX_TERM_BYTES: usize = 128;
/// Steps to split, stem and count one byte of text.
const STEPS_PER_BYTE: u64 = 64;

/// Receives an indexed string with its language and weight.
type Visitor<'v> = &'v mut dyn FnMut(&str, &'static Language, u32) -> Result<()>;

#[derive(Debug)]
pub struct TextIndex {
    /// The fields before the text fields.
    pub partition: Partition,
    /// The fields before and after the text fields.
    pub ordinary: Partition,
    /// By path, including [`WILDCARD`].
    weights: BTreeMap<String, u32>,
    is_wildcard: bool,
    is_unique: bool,
    pub language: &'static Language,
    /// `default_language` as it was given.
    language_name: String,
    /// The field that names the language of its object.
    language_override: String,
}

impl TextIndex {
    pub(super) fn parse(pattern: &KeyPattern, options: Value<'_>) -> Result<TextIndex> {
        let from_first = pattern.0.iter().skip_while(|key| key.is_ordinary());
        if from_first.skip_while(|key| !key.is_ordinary()).any(|key| !key.is_ordinary()) {
            return Err(invalid("the text fields of an index must be adjacent"));
        }
        let string = |name: &str, default: &str| match option(options, name) {
            Some(value) if value.kind() != Kind::String => Err(invalid(format!("{name} must be a string"))),
            value => Ok(value.map_or_else(|| default.to_owned(), |value| value.text().into_owned())),
        };
        if option(options, "textIndexVersion").is_some_and(|version| version.integer() != Some(3)) {
            return Err(invalid("only textIndexVersion 3 is supported: omit the option"));
        }
        if string("analyzer", ANALYZER)? != ANALYZER {
            return Err(invalid(format!("the text index needs another analyzer than this version's, {ANALYZER}")));
        }
        let (language_name, weights) = (string("default_language", "english")?, weights(pattern, options)?);
        let language_override = string("language_override", "language")?;
        if language_override.is_empty() || language_override.starts_with('$') || language_override.contains('.') {
            return Err(invalid("language_override must be a field name without dots or $"));
        }
        let ordinary = pattern.0.iter().filter(|key| key.is_ordinary() && key.path != SCORE_KEY);
        Ok(TextIndex {
            partition: Partition(parts(pattern.0.iter().take_while(|key| key.is_ordinary()), options)?),
            ordinary: Partition(parts(ordinary, options)?),
            is_wildcard: weights.contains_key(WILDCARD),
            is_unique: option(options, "unique").is_some_and(|unique| unique == b"true"),
            weights,
            language: Language::named(&language_name).ok_or_else(|| {
                invalid(format!("default_language {} is not supported", quote_truncated(&language_name)))
            })?,
            language_name,
            language_override,
        })
    }

    pub(super) fn options(&self) -> Vec<(&'static str, Vec<u8>)> {
        let (mut weights, mut language, mut field) = (Vec::new(), Vec::new(), Vec::new());
        let mut object = ObjectWriter::new(&mut weights);
        self.weights.iter().for_each(|(path, weight)| object.key(path).extend(weight.to_string().bytes()));
        object.end();
        push_string(&mut language, &self.language_name);
        push_string(&mut field, &self.language_override);
        vec![
            ("weights", weights),
            ("default_language", language),
            ("language_override", field),
            ("textIndexVersion", b"3".to_vec()),
        ]
    }

    /// The pattern with the text fields in place of the two keys that stand for them.
    pub fn pattern(&self) -> KeyPattern {
        let (mut pattern, position) = (KeyPattern::of_parts(&self.ordinary.0), self.partition.0.len());
        let fields = self.weights.keys().map(|path| Key { path: path.clone(), kind: KeyType::Text });
        pattern.0.splice(position..position, fields);
        pattern
    }

    /// Visits the indexed strings of a document.
    pub fn strings(&self, document: Value<'_>, found: Visitor<'_>) -> Result<()> {
        self.visit(document, &mut String::new(), self.language, found)
    }

    fn visit(
        &self,
        value: Value<'_>,
        path: &mut String,
        language: &'static Language,
        found: Visitor<'_>,
    ) -> Result<()> {
        match value.kind() {
            Kind::String => match self.weights.get(path).copied().or(self.is_wildcard.then_some(1)) {
                Some(weight) => found(&value.text(), language, weight),
                None => Ok(()),
            },
            Kind::Array if self.reaches(path) => {
                let mut elements = value.elements().filter(|element| self.is_wildcard || element.kind() != Kind::Array);
                elements.try_for_each(|element| self.visit(element, path, language, found))
            }
            Kind::Object => {
                let length = path.len();
                path.extend((length > 0).then_some('.'));
                if self.reaches(path) {
                    let (language, start) = (self.language_of(value)?.unwrap_or(language), path.len());
                    let is_text = |name: &str| !self.is_wildcard || name != self.language_override;
                    for (name, member) in value.members().filter(|(name, _)| is_text(name)) {
                        path.replace_range(start.., &name);
                        self.visit(member, path, language, found)?;
                    }
                }
                path.truncate(length);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Whether an indexed path begins with `prefix`.
    fn reaches(&self, prefix: &str) -> bool {
        let mut later = self.weights.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        self.is_wildcard || later.next().is_some_and(|(path, _)| path.starts_with(prefix))
    }

    fn language_of(&self, object: Value<'_>) -> Result<Option<&'static Language>> {
        let field = &self.language_override;
        let Some(name) = object.member(field) else { return Ok(None) };
        let fault =
            if name.kind() == Kind::String { IndexFault::UnknownLanguage } else { IndexFault::LanguageNotString };
        Language::named(&name.text()).map(Some).ok_or_else(|| {
            fault.error(format!(
                "language override unsupported: {field} is {}; name a language, or change language_override of the text index",
                crate::document::parsing::context::quoted(name)
            ))
        })
    }

    /// The score of each term in a document. As in MongoDB, each repetition in a string counts half as much as the one
    /// before, short strings count more, and a string that is exactly the term gets a tenth more.
    pub fn scores(&self, document: Value<'_>) -> Result<BTreeMap<String, f64>> {
        let mut scores = BTreeMap::new();
        self.strings(document, &mut |text, language, weight| {
            let (mut counts, mut total) = (BTreeMap::<String, i32>::new(), 0.0);
            for term in language.terms(text, Sensitivity::default()) {
                *counts.entry(term).or_default() += 1;
                total += 1.0;
                if counts.len().max(scores.len()) > MAX_KEYS {
                    return Err(keys::too_many());
                }
            }
            for (term, count) in counts {
                let frequency = 2.0 - libm::ldexp(1.0, 1 - count);
                let density = 0.5 * f64::from(count) / total + 0.5;
                let bonus = if text.eq_ignore_ascii_case(&term) { 1.1 } else { 1.0 };
                *scores.entry(term).or_default() += f64::from(weight) * frequency * density * bonus;
            }
            Ok(())
        })?;
        Ok(scores)
    }

    /// Whether two versions of a document have the same indexed strings, with the same languages and weights.
    pub fn has_same_strings(&self, old: Value<'_>, new: Value<'_>) -> bool {
        let digest = |document: Value<'_>| {
            let mut hasher = blake3::Hasher::new();
            let visited = self.strings(document, &mut |text, language, weight| {
                // UTF-8 never contains the separator.
                hasher.update(&weight.to_be_bytes()).update(language.code.as_bytes()).update(&[0xFF]);
                hasher.update(text.as_bytes()).update(&[0xFF]);
                Ok(())
            });
            visited.ok().map(|()| hasher.finalize())
        };
        digest(old).is_some_and(|old| Some(old) == digest(new))
    }

    pub(super) fn analysis_steps(&self, document: Value<'_>) -> u64 {
        let mut bytes = 0;
        // Key generation stops at the same error, and reports it.
        self.strings(document, &mut |text, _, _| {
            bytes += text.len() as u64;
            Ok(())
        })
        .ok();
        bytes * STEPS_PER_BYTE
    }

    pub(super) fn keys_of(&self, document: Value<'_>) -> Result<Vec<Vec<u8>>> {
        keys::reject_arrays(&self.ordinary.0, document, IndexFault::ArrayInTextIndex)?;
        let id = document.member("_id").ok_or_else(|| Error::bad_request("the document has no _id"))?;
        let id = if id.model().is_bson() { id_key(DocumentId::of_value(&id)?.as_str()) } else { id_key(&id.text()) };
        let (partition, mut keys) =
            (self.partition.of_document(document, KeyVersion::PerPath)?.concat(), Keys::default());
        let unique = self
            .is_unique
            .then(|| self.ordinary.of_document(document, KeyVersion::PerPath))
            .transpose()?
            .map(|all| all.concat());
        for (term, score) in self.scores(document)? {
            let (term, score) = (term_key(&term), score.to_be_bytes());
            keys.add_whole(&[&partition, &term, &id, &score])?;
            // MongoDB's constraint is on a term with its score. No term begins with 0xFF, so searches skip these keys.
            unique.iter().try_for_each(|others| keys.add(&[&partition, &[0xFF], &term, &score, others]))?;
        }
        Ok(keys.sorted())
    }
}

/// The part of a key that follows the partition.
pub fn term_key(term: &str) -> Vec<u8> {
    if term.len() > MAX_TERM_BYTES {
        [&[0xFE][..], blake3::hash(term.as_bytes()).as_bytes()].concat()
    } else {
        id_key(term)
    }
}

/// The part of a key that follows the term.
pub fn id_key(id: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(id.len() + 1);
    order_key::push_text(&mut key, id);
    key
}

/// Replaces the text fields of a pattern, if it has any, as MongoDB's listings do.
pub(super) fn listed_pattern(pattern: &KeyPattern) -> KeyPattern {
    let mut keys = pattern.0.clone();
    if let Some(first) = keys.iter().position(|key| key.kind == KeyType::Text) {
        let later = keys.split_off(first).into_iter().filter(|key| key.is_ordinary() && key.path != SCORE_KEY);
        let stand_ins = [(TERM_KEY, KeyType::Text), (SCORE_KEY, KeyType::Ascending)];
        keys.extend(stand_ins.into_iter().map(|(path, kind)| Key { path: path.to_owned(), kind }).chain(later));
    }
    KeyPattern(keys)
}

fn weights(pattern: &KeyPattern, options: Value<'_>) -> Result<BTreeMap<String, u32>> {
    let fields = pattern.0.iter().filter(|key| key.kind == KeyType::Text && key.path != TERM_KEY);
    let mut weights: BTreeMap<_, _> = fields.map(|key| (key.path.clone(), 1)).collect();
    let malformed =
        || invalid(format!("weights takes an object of paths, each with a number from 1 to below {MAX_WEIGHT}"));
    match option(options, "weights") {
        Some(given) if given.text() == WILDCARD => weights.extend([(WILDCARD.to_owned(), 1)]),
        Some(given) if !given.is_object() => return Err(malformed()),
        given => {
            for (path, weight) in given.into_iter().flat_map(Value::members) {
                let weight = float(weight).filter(|weight| (1.0..MAX_WEIGHT).contains(weight)).ok_or_else(malformed)?;
                weights.insert(path.into_owned(), weight as u32);
            }
        }
    }
    for path in weights.keys().filter(|path| *path != WILDCARD) {
        Path::parse(path, options.model()).map_err(|error| invalid(error.message()))?;
    }
    if weights.is_empty() { Err(invalid("a text index needs at least one field")) } else { Ok(weights) }
}
