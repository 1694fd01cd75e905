//! Recognizes an update that leaves the keys of an index unchanged, without computing them.
//!
//! From [`crate::feature::UNCHANGED_INDEXES`] on, the result decides what an update is charged, so this is replicated logic.

use super::index::IndexDefinition;
use super::index_key;
use super::sort::SortPart;
use super::special_index::Layout;
use super::steps::{Shape, StepBudget};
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
        if new.len() < old.len() && !index_key::fits_any_document(self.ordinary_parts(), new) {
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
            Some(Layout::Geo(_) | Layout::Hashed(_)) | None => true,
        }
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
    fn ordinary_parts(&self) -> &[SortPart] {
        match self.layout() {
            Some(Layout::Text(index)) => &index.ordinary.0,
            Some(Layout::Wildcard(index)) => &index.partition.0,
            Some(Layout::Geo(index)) => &index.partition.0,
            Some(Layout::Hashed(_)) | None => &self.keys,
        }
    }

    /// The paths that it reads, apart from text and wildcards.
    fn input_parts(&self) -> impl Iterator<Item = &SortPart> {
        let locations = if let Some(Layout::Geo(index)) = self.layout() { &index.fields[..] } else { &[] };
        self.ordinary_parts().iter().chain(locations)
    }
}
