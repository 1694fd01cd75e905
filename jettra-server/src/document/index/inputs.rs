//! Recognizes an update that leaves the keys of an index unchanged or only adds some, without computing them.
//!
//! From [`crate::replay::UNCHANGED_INDEXES`] on, the result decides what an update is charged, so this is replicated logic.

use super::IndexDefinition;
use super::contents::Contents;
use super::key::{self, KeyVersion};
use super::multikey::Multikey;
use super::special::Layout;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::path::set::PathSet;
use crate::document::sort::SortPart;
use crate::document::value::Value;
use crate::error::Result;

impl IndexDefinition {
    /// Whether `new` certainly has the keys of `old`, which must be a document that the index accepts.
    pub(crate) fn has_same_inputs(&self, old: &[u8], new: &[u8]) -> bool {
        let old = self.model.value(old);
        let new = self.model.value(new);
        if !self.input_parts().all(|part| part.path.is_same_in(old, new)) {
            return false;
        }

        // The limit on the size of the keys depends on the size of the document.
        if new.len() < old.len() && !self.fits_any_document(new) {
            return false;
        }

        if let Some(filter) = &self.filter
            && !matches!((filter.matches(&old), filter.matches(&new)), (Ok(before), Ok(after)) if before == after)
        {
            return false;
        }

        match self.layout() {
            Some(Layout::Text(index)) => index.has_same_strings(old, new),
            Some(Layout::Wildcard(index)) => index.has_same_subtrees(old, new, ""),
            Some(Layout::Geo(_) | Layout::Hashed(_) | Layout::Vector(_)) | None => true,
        }
    }

    /// Whether it rejects a document for a key that another document has.
    pub(crate) fn rejects_duplicates(&self) -> bool {
        self.unique || self.prepares_unique
    }

    /// Whether it rejects duplicate keys or invalid geometry.
    pub(crate) fn is_enforced(&self) -> bool {
        self.rejects_duplicates() || matches!(self.layout(), Some(Layout::Geo(_)))
    }

    /// The parts of a document that can affect its keys.
    pub(crate) fn input_paths(&self) -> PathSet {
        if matches!(self.layout(), Some(Layout::Text(_) | Layout::Wildcard(_))) {
            return PathSet::All;
        }

        let mut paths = PathSet::Nothing;
        self.input_parts().for_each(|part| paths.add_path(&part.path));
        if let Some(filter) = &self.filter {
            paths.add_test(&filter.test);
        }
        paths
    }

    fn fits_any_document(&self, document: Value<'_>) -> bool {
        let parts = self.ordinary_parts();
        // Such keys can outnumber the elements.
        let is_combined = self.key_version == KeyVersion::PerElement
            && key::shares_array(parts.iter().map(|part| &part.path), document);
        !is_combined && key::fits_any_document(parts, document)
    }

    /// The sorted keys of the elements that an update appends to an indexed array, which the document may already have.
    ///
    /// The index must contain `old`. The result is `None` unless it is certain that no other key changes, no limit is
    /// exceeded, and `contents` and `multikey` remain valid.
    pub(crate) fn appended_keys(
        &self,
        old: &[u8],
        new: &[u8],
        contents: Contents,
        multikey: &Multikey,
        level: u64,
    ) -> Option<Vec<Vec<u8>>> {
        /// No byte of JSON takes more bytes in a key, except in [`Contents::VARIANTS`].
        const MAX_EXPANSION: usize = 4;

        let has_variants = contents.under(self.collation()).has(Contents::VARIANTS);
        if !multikey.is_set() || has_variants || self.special.is_some() || self.filter.is_some() {
            return None;
        }

        let old = self.model.value(old);
        let new = self.model.value(new);
        let mut arrays = self.keys.iter().enumerate().filter_map(|(n, part)| Some((n, part.path.enter(new).array()?)));
        let (Some((position, (array, 0))), None) = (arrays.next(), arrays.next()) else { return None };
        let part = &self.keys[position];
        let (old_array, 0) = part.path.enter(old).array()? else { return None };
        let appended = [b"[", array.strip_prefix(old_array.strip_suffix(b"]")?)?.strip_prefix(b",")?].concat();

        // The caller looks each key up, which takes longer than computing it.
        if appended.len() > old_array.len() / 8 {
            return None;
        }

        let unchanged = |parts: &[SortPart]| {
            let mut key = Vec::new();
            for part in parts {
                let rest = part.path.is_same_in(old, new).then(|| part.path.enter(new))?;
                key.extend(key::values(part, rest, self.missing(), self.collation(), self.model).concat());
            }
            Some(key)
        };
        let prefix = unchanged(&self.keys[..position])?;
        let suffix = unchanged(&self.keys[position + 1..])?;

        let max_count = Shape::bound(&array).values as usize;
        key::check_bytes(MAX_EXPANSION * array.len() + max_count * (prefix.len() + suffix.len()), new).ok()?;
        if max_count > self.max_keys(level) || !multikey.contains(part.path.text()) {
            return None;
        }

        let keys = self.model.value(&appended).elements().map(|element| {
            let mut key = prefix.clone();
            self.collation().push_key(&mut key, Some(&element), part.is_descending, self.model);
            key.extend_from_slice(&suffix);
            (Contents::of_value(element) == Contents::NONE).then_some(key)
        });
        keys.collect::<Option<_>>().map(key::finished)
    }

    /// Charges for one of the documents of [`Self::has_same_inputs`]. This is never more than [`Self::charge`].
    pub(crate) fn charge_comparison(&self, budget: &StepBudget, document: &[u8], shape: Shape) -> Result<()> {
        self.input_parts().try_for_each(|part| budget.charge(shape.walk(&part.path)))?;
        if matches!(self.layout(), Some(Layout::Text(_) | Layout::Wildcard(_))) {
            budget.charge(shape.traversal())?;
        }
        self.filter.as_ref().map_or(Ok(()), |filter| filter.charge(budget, document, shape))
    }

    /// The paths that are encoded as in an ordinary index.
    pub(in crate::document) fn ordinary_parts(&self) -> &[SortPart] {
        match self.layout() {
            Some(Layout::Text(index)) => &index.ordinary.0,
            Some(Layout::Wildcard(index)) => &index.partition.0,
            Some(Layout::Geo(index)) => &index.partition.0,
            Some(Layout::Hashed(_) | Layout::Vector(_)) | None => &self.keys,
        }
    }

    /// The paths that it reads, apart from text and wildcards.
    fn input_parts(&self) -> impl Iterator<Item = &SortPart> {
        let locations = if let Some(Layout::Geo(index)) = self.layout() { &index.fields[..] } else { &[] };
        self.ordinary_parts().iter().chain(locations)
    }
}
