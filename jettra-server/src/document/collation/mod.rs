//! Collations: the order and equality of strings in a language, by the Unicode Collation Algorithm (UTS #10) of ICU4X.
//!
//! A collection's default is known only once a query has its snapshot. So requests are parsed without a collation, and
//! [`Collate`] then gives one to every part that compares values.

mod locale;
mod parse;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::sync::Arc;

use icu_collator::CollatorBorrowed;

use super::value::{Kind, Value};

/// Stored with each collated index. It names the sort keys that this module produces, whatever the versions of the crates are
/// now. An index with another value is not opened.
pub const VERSION: &str = "icu4x-2.4.1/cldr-49";
/// Collating a value in `apply` is charged like scanning it this many times. That also limits the memory of its sort key.
pub(crate) const COLLATION_SCANS: u64 = 512;
/// The same for an estimate that already assumes several passes over each value.
const ESTIMATE_FACTOR: u64 = 64;

/// An order of strings. The default is the simple one, by code points.
#[derive(Clone, Default)]
pub struct Collation(Option<Arc<Language>>);

struct Language {
    collator: CollatorBorrowed<'static>,
    /// All options, as they are stored and listed.
    json: String,
    /// The options that affect comparisons, which `normalization` does not.
    identity: String,
}

/// A parsed part of a request that compares values.
pub trait Collate {
    /// Makes it compare strings under `collation`, also inside arrays and objects.
    fn collate(&mut self, collation: &Collation);
}

impl<T: Collate + Clone> Collate for Arc<T> {
    fn collate(&mut self, collation: &Collation) {
        Arc::make_mut(self).collate(collation);
    }
}

impl<T: Collate> Collate for [T] {
    fn collate(&mut self, collation: &Collation) {
        self.iter_mut().for_each(|part| part.collate(collation));
    }
}

impl Collation {
    /// The order of code points.
    pub const SIMPLE: &Collation = &Collation(None);

    /// Whether it is the order of code points.
    pub fn is_simple(&self) -> bool {
        self.0.is_none()
    }

    /// Adapts an estimate of steps to comparisons under this collation.
    pub(super) fn scale(&self, steps: u64) -> u64 {
        if self.is_simple() { steps } else { steps.saturating_mul(ESTIMATE_FACTOR) }
    }

    /// The options as a JSON object, including the defaults of the locale.
    pub fn json(&self) -> &str {
        self.0.as_ref().map_or(r#"{"locale":"simple"}"#, |language| &language.json)
    }

    /// Like [`Value::compare`].
    #[inline]
    pub fn compare(&self, a: Value<'_>, b: Value<'_>) -> Ordering {
        match &self.0 {
            None => a.compare(b),
            Some(language) => self.compare_in(language, a, b),
        }
    }

    fn compare_in(&self, language: &Language, a: Value<'_>, b: Value<'_>) -> Ordering {
        match (a.kind(), b.kind()) {
            (Kind::String, Kind::String) => language.collator.compare(&a.text(), &b.text()),
            (Kind::Object, Kind::Object) | (Kind::Array, Kind::Array) => self.compare_keys(a, b),
            _ => a.compare(b),
        }
    }

    /// Like [`Value::equals`].
    #[inline]
    pub fn equals(&self, a: Value<'_>, b: Value<'_>) -> bool {
        a.bytes() == b.bytes() || self.compare(a, b).is_eq()
    }

    /// The bytes that replace a string in its order key, unless the collation is simple.
    #[inline]
    pub(super) fn sort_key(&self, string: Value<'_>) -> Option<Vec<u8>> {
        let (language, mut key) = (self.0.as_ref()?, Vec::with_capacity(2 * string.len()));
        let Ok(()) = language.collator.write_sort_key_to(&string.text(), &mut key);
        Some(key)
    }
}

/// Equal collations may differ in [`Collation::json`], which is what `apply` compares in stored definitions.
impl PartialEq for Collation {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_ref().map(|language| &language.identity) == other.0.as_ref().map(|language| &language.identity)
    }
}

impl Eq for Collation {}

impl std::fmt::Debug for Collation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.json())
    }
}

impl Value<'_> {
    /// Whether it is or contains a string. Other values compare alike under all collations.
    pub(crate) fn has_string(self) -> bool {
        match self.kind() {
            Kind::Object => self.members().any(|(_, value)| value.has_string()),
            Kind::Array => self.elements().any(Value::has_string),
            kind => kind == Kind::String,
        }
    }
}
