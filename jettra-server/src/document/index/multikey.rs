//! The arrays that an index has met, which restrict the bounds and orders that it can give. This is replicated logic.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::IndexDefinition;
use super::special::Layout;
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::replay;

/// The number and total length of the paths that one index records.
pub(crate) const MAX_ARRAY_PATHS: usize = 256;
const MAX_ARRAY_PATH_BYTES: usize = 8 << 10;

/// The paths at which the keys of one document may differ. Writes only ever widen it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Multikey {
    /// No document has had several keys.
    #[default]
    No,
    /// At these arrays and below them.
    At(Arc<ArrayPaths>),
    /// The arrays are too many, or predate [`replay::MULTIKEY_PATHS`], or the index is a text or geospatial one.
    Anywhere,
}

/// The stored form of [`Multikey::At`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrayPaths {
    paths: BTreeSet<String>,
    /// The revision that last added a path. Plans from before it may miss documents.
    changed_at: u64,
}

impl Multikey {
    /// The state of an index without entries.
    pub(crate) fn initial(index: &IndexDefinition, level: u64) -> Multikey {
        match index.layout() {
            Some(Layout::Wildcard(_)) if replay::MULTIKEY_PATHS.is_on(level) => Multikey::At(Arc::default()),
            _ => Multikey::No,
        }
    }

    /// The inverse of [`Self::is_set`] and [`Self::arrays`].
    pub(crate) fn of_stored(is_set: bool, arrays: Option<ArrayPaths>) -> Multikey {
        match arrays {
            Some(arrays) => Multikey::At(Arc::new(arrays)),
            None if is_set => Multikey::Anywhere,
            None => Multikey::No,
        }
    }

    /// Whether a document may have several keys.
    pub(crate) fn is_set(&self) -> bool {
        *self != Multikey::No
    }

    pub(crate) fn arrays(&self) -> Option<&ArrayPaths> {
        if let Multikey::At(arrays) = self { Some(arrays) } else { None }
    }

    /// The revision of the recorded paths, if there is such a record.
    pub(crate) fn changed_at(&self) -> Option<u64> {
        self.arrays().map(|arrays| arrays.changed_at)
    }

    /// Whether the keys of one document may differ at a path.
    pub(crate) fn covers(&self, path: &Path) -> bool {
        self.shared_depth(path, path).is_some()
    }

    /// The number of names that lead to the innermost array that may lie on both paths.
    pub(crate) fn shared_depth(&self, one: &Path, other: &Path) -> Option<usize> {
        (1..=one.common_depth(other)).rfind(|depth| self.contains(one.prefix(*depth)))
    }

    /// Whether there may be an array at exactly this path.
    pub(in crate::document) fn contains(&self, path: &str) -> bool {
        self.arrays().map_or(self.is_set(), |arrays| arrays.paths.contains(path))
    }

    /// Takes account of a document that has `keys` keys in the index and is written at the revision `rev`.
    pub(crate) fn record(&mut self, index: &IndexDefinition, document: &[u8], keys: usize, level: u64, rev: u64) {
        let document = index.model.value(document);
        match index.layout() {
            _ if *self == Multikey::Anywhere => {}
            // These two kinds have no key for some elements, so even the arrays of a document with one key matter.
            Some(Layout::Wildcard(layout)) if self.is_set() => {
                layout.visit_arrays(document, &mut |path| self.add(path, rev));
            }
            _ if keys <= 1 && !index.omits_nulls() => {}
            None if replay::MULTIKEY_PATHS.is_on(level) => {
                index.keys.iter().for_each(|part| self.add_arrays_on(&part.path, document, rev));
            }
            _ => *self = Multikey::Anywhere,
        }
        debug_assert!(keys <= 1 || self.is_set());
    }

    fn add_arrays_on(&mut self, path: &Path, document: Value<'_>, rev: u64) {
        let Some((array, remaining)) = path.enter(document).array() else { return };
        let first = path.names().len() - remaining;

        for depth in first..=path.names().len() {
            if !self.contains(path.prefix(depth))
                && path.section(first..depth, Some(array)).any(&mut |value| value.kind() == Kind::Array)
            {
                self.add(path.prefix(depth), rev);
            }
        }
    }

    fn add(&mut self, path: &str, rev: u64) {
        if self.contains(path) {
            return;
        }

        let mut paths = self.arrays().map(|arrays| arrays.paths.clone()).unwrap_or_default();
        paths.insert(path.to_owned());
        let fits =
            paths.len() <= MAX_ARRAY_PATHS && paths.iter().map(String::len).sum::<usize>() <= MAX_ARRAY_PATH_BYTES;
        *self = if fits { Multikey::At(Arc::new(ArrayPaths { paths, changed_at: rev })) } else { Multikey::Anywhere };
    }
}
