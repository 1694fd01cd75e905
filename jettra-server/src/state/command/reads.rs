//! The read set of a transaction, which `apply` validates at the commit.

use serde::{Deserialize, Serialize};

use super::{Definition, ObservedQuery, ObservedValues};
use crate::document::{CollectionName, DatabaseName, ValueModel};

/// The read set of one collection, with its names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reads {
    pub db: DatabaseName,
    pub col: CollectionName,
    pub seen: ReadSet,
}

/// A half-open range of ids or keys. `None` means no upper bound.
pub type Range<T> = (T, Option<T>);

/// The documents, ranges and queries that were read in a collection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Seen", expecting = "struct Seen")]
pub struct ReadSet {
    /// The collection's fingerprint at the snapshot. If it is unchanged, the ranges need no check.
    pub mark: String,
    /// Document ids with their revisions; 0 for an absent document.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub documents: Vec<(String, u64)>,
    /// Ranges of ids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<Range<String>>,
    /// Index ids with ranges of hexadecimal keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<(u64, Range<String>)>,
    /// Indexes, by number, whose ranges cover a query only while no further path of theirs becomes multikey.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub single_key: Vec<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<ObservedValues>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queries: Vec<ObservedQuery>,
    /// The value model of the queries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<ValueModel>,
    /// The number of documents, if they were counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The parts of the collection's definition that were used, with their digests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub definitions: Vec<(Definition, String)>,
}

/// A union of ranges that supports binary search.
#[derive(Debug, Default)]
pub struct Ranges<'a>(Vec<Range<&'a str>>);

impl<'a> FromIterator<&'a Range<String>> for Ranges<'a> {
    fn from_iter<I: IntoIterator<Item = &'a Range<String>>>(ranges: I) -> Self {
        let mut ranges: Vec<_> = ranges.into_iter().map(|(from, to)| (from.as_str(), to.as_deref())).collect();
        ranges.sort_unstable();
        // Extend each range to the greatest end so far, so that a lookup needs to check only one.
        for n in 1..ranges.len() {
            ranges[n].1 = ranges[n].1.zip(ranges[n - 1].1).map(|(own, before)| own.max(before));
        }
        Ranges(ranges)
    }
}

impl Ranges<'_> {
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
