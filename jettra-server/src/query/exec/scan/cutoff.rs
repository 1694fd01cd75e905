//! Lets a sort with a limit discard documents where they are read, also on other threads.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::document::sort::SortPart;
use crate::document::{Collation, ValueModel};

const PREFIX_BYTES: usize = size_of::<u64>();
const USUAL_KEY_BYTES: usize = 48;

/// The start of a sort key beyond which no document is needed. It only falls, so an outdated value is safe.
pub struct Cutoff {
    paths: Vec<SortPart>,
    model: ValueModel,
    prefix: AtomicU64,
}

impl Cutoff {
    /// For a sort whose keys begin with the values at `paths`, under the simple collation.
    pub fn new(paths: &[SortPart], model: ValueModel) -> Cutoff {
        Cutoff { paths: paths.to_vec(), model, prefix: AtomicU64::new(u64::MAX) }
    }

    pub fn lower_to(&self, key: &[u8]) {
        self.prefix.fetch_min(prefix(key), Relaxed);
    }

    /// Whether a document certainly sorts after the cutoff.
    pub fn excludes(&self, document: &[u8]) -> bool {
        let cutoff = self.prefix.load(Relaxed);
        if cutoff == u64::MAX {
            return false;
        }

        let mut key = Vec::with_capacity(USUAL_KEY_BYTES);
        for part in &self.paths {
            part.push_value(&mut key, self.model.value(document), Collation::SIMPLE);
            if prefix(&key) > cutoff {
                return true;
            }
            if key.len() >= PREFIX_BYTES {
                break;
            }
        }
        false
    }
}

/// Pads a short key with zeros, so no key that extends it has a smaller prefix.
fn prefix(key: &[u8]) -> u64 {
    (0..PREFIX_BYTES).fold(0, |prefix, n| prefix << 8 | u64::from(key.get(n).copied().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::Sort;

    const DOCUMENT: &str = r#"\{"[ac]":(null|-?[1-3]{1,2}|"x{0,9}y?"|\[1,30\]),"b":[12]\}"#;

    proptest! {
        #[test]
        fn only_documents_after_the_cutoff_are_excluded(paths in "a(:desc)?(,b(:desc)?)?", last in DOCUMENT, other in DOCUMENT) {
            let sort = Sort::parse(&paths, ValueModel::Json).unwrap();
            let last = sort.values(last.as_bytes());
            let cutoff = Cutoff::new(&sort.parts, ValueModel::Json);
            cutoff.lower_to(&[&last[..], b"id"].concat());

            let is_after = sort.values(other.as_bytes()).iter().take(PREFIX_BYTES).gt(last.iter().take(PREFIX_BYTES));
            prop_assert_eq!(cutoff.excludes(other.as_bytes()), is_after);
        }
    }
}
