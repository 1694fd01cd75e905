//! What a transaction has read: so much that `apply` can tell whether it would read the same now.

use serde::{Deserialize, Serialize};

use crate::document::{CollectionName, DatabaseName};

/// What a transaction has read of one collection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reads {
    /// The database.
    pub db: DatabaseName,
    /// The collection.
    pub col: CollectionName,
    /// The details.
    pub seen: Seen,
}

/// Ranges of ids or keys: from the first on and before the second, if there is one.
pub type Range<T> = (T, Option<T>);

/// What was read of a collection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// What the collection held in all, as a mark: where it is the same nothing has changed.
    pub mark: String,
    /// Documents with their revisions; 0: it was not there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub documents: Vec<(String, u64)>,
    /// Ranges of ids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<Range<String>>,
    /// Ranges of an index, by its number. The keys are hexadecimal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<(u64, Range<String>)>,
    /// Indexes, by number, whose ranges cover a query only while no document has several keys in them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub single_key: Vec<u64>,
}

/// Ranges, put together so that a value is found among any number of them in few steps.
#[derive(Debug, Default)]
pub struct Ranges<'a>(Vec<Range<&'a str>>);

impl<'a> FromIterator<&'a Range<String>> for Ranges<'a> {
    fn from_iter<I: IntoIterator<Item = &'a Range<String>>>(ranges: I) -> Self {
        let mut ranges: Vec<_> = ranges.into_iter().map(|(from, to)| (from.as_str(), to.as_deref())).collect();
        ranges.sort_unstable();
        // Each ends where the longest of those ends that begin no later.
        for n in 1..ranges.len() {
            ranges[n].1 = ranges[n].1.zip(ranges[n - 1].1).map(|(own, before)| own.max(before));
        }
        Ranges(ranges)
    }
}

impl Ranges<'_> {
    /// Whether `value` lies in one of them.
    pub fn contains(&self, value: &str) -> bool {
        let begun = &self.0[..self.0.partition_point(|(from, _)| *from <= value)];
        begun.last().is_some_and(|(_, to)| to.is_none_or(|to| value < to))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn ranges_contain_what_one_of_them_does(
            ranges in prop::collection::vec(("[a-f]{0,2}", prop::option::weighted(0.9, "[a-f]{0,2}")), 0..6),
            value in "[a-f]{0,2}",
        ) {
            let is_in_one = ranges.iter().any(|(from, to)| value >= *from && to.as_ref().is_none_or(|to| value < *to));
            prop_assert_eq!(ranges.iter().collect::<Ranges<'_>>().contains(&value), is_in_one);
        }
    }
}
