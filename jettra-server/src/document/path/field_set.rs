//! The top-level fields that a computation reads, and their extraction in one pass.
//!
//! The steps that `apply` charges on a large document depend on these sets (`budget/narrow.rs`).

use super::Path;
use crate::document::json::{Fields, is_same_key, plain_field};

/// A larger set counts as all fields, since searching it would cost more than it saves.
const MAX_NAMES: usize = 32;

/// Some names of top-level fields, or all fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldSet(Option<Vec<Box<str>>>);

impl FieldSet {
    pub const ALL: FieldSet = FieldSet(None);
    pub const EMPTY: FieldSet = FieldSet(Some(Vec::new()));

    /// The number of fields; `None` for all.
    pub fn count(&self) -> Option<usize> {
        self.0.as_ref().map(Vec::len)
    }

    /// `None` for all fields.
    pub fn names(&self) -> Option<&[Box<str>]> {
        self.0.as_deref()
    }

    pub fn add(&mut self, name: &str) {
        match &mut self.0 {
            Some(names) if names.iter().any(|known| **known == *name) => {}
            Some(names) if names.len() < MAX_NAMES => names.push(name.into()),
            _ => self.0 = None,
        }
    }

    /// Adds the field at which a path begins.
    pub fn add_path(&mut self, path: &Path) {
        path.names().take(1).for_each(|name| self.add(name));
    }

    /// A document with only these fields, in their stored order. `None` if the set has all fields.
    pub fn extract(&self, document: &[u8]) -> Option<Vec<u8>> {
        let (names, mut fields) = (self.0.as_ref()?, Fields::of_object(document).ok()?);
        if let [name] = &names[..]
            && let Some(field) = plain_field(document, name)
        {
            return Some([b"{", field, b"}"].concat());
        }

        let mut out = Vec::with_capacity(document.len().min(1 << 10));
        out.push(b'{');
        let is_wanted = |key: &[u8]| names.iter().any(|name| is_same_key(key, name.as_bytes()));
        for (start, value) in std::iter::from_fn(|| fields.find_by(is_wanted)).take(names.len()) {
            // Each field but the first is copied with the comma before it.
            out.extend_from_slice(&document[start - usize::from(out.len() > 1)..value.end]);
        }
        out.push(b'}');
        Some(out)
    }
}
