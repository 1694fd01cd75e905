//! The values of a vector index's filter fields, as index keys that are abbreviated to a fixed size.
//!
//! An abbreviation can only add candidates, and a search tests the document of each.

use std::ops::RangeInclusive;

use crate::document::index::key::{self, KEY_PREFIX_BYTES, KeyVersion, Missing};
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::{Collation, Value};

/// Enough for an ObjectId, a date and most numbers. With its row, a key takes 24 bytes.
const PREFIX_BYTES: usize = 17;
/// A document with more values at one path is a candidate for every condition on it.
const MAX_KEYS: usize = 256;

/// Keys of one field keep their order, except for those that are longer than the prefix and share it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilterKey {
    /// The position among the filter fields.
    field: u8,
    /// Padded with zeros.
    prefix: [u8; PREFIX_BYTES],
    /// At most one more than the length of the prefix.
    length: u8,
    /// Tells long keys apart for equality. Never zero, so that an exclusive bound can precede all hashes.
    hash: [u8; 4],
}

impl FilterKey {
    fn new(field: usize, key: &[u8]) -> FilterKey {
        let kept = key.len().min(PREFIX_BYTES);
        let mut prefix = [0; PREFIX_BYTES];
        prefix[..kept].copy_from_slice(&key[..kept]);

        // The key of a document is truncated, but that of a condition is not.
        let hash = xxhash_rust::xxh3::xxh3_64(&key[..key.len().min(KEY_PREFIX_BYTES)]) as u32 | 1;
        FilterKey {
            field: field as u8,
            prefix,
            length: key.len().min(PREFIX_BYTES + 1) as u8,
            hash: hash.to_be_bytes(),
        }
    }

    /// The keys of a document at all `paths`.
    pub(in crate::state) fn all_of(paths: &[Path], document: Value<'_>) -> Vec<FilterKey> {
        let mut all = Vec::with_capacity(paths.len());
        for (field, path) in paths.iter().enumerate() {
            let parts = [SortPart { path: path.clone(), is_descending: false }];
            match key::of(&parts, document, Missing::Apart, Collation::SIMPLE, MAX_KEYS, KeyVersion::PerPath) {
                Ok(keys) if !keys.is_empty() => all.extend(keys.iter().map(|key| FilterKey::new(field, key))),
                _ => all.push(FilterKey::unknown(field)),
            }
        }
        all
    }

    /// Stands for any value.
    fn unknown(field: usize) -> FilterKey {
        FilterKey::new(field, &[])
    }
}

/// The keys of one field that a condition allows. Their starts and their ends both ascend.
pub struct FilterRanges(Vec<RangeInclusive<FilterKey>>);

impl FilterRanges {
    /// `ranges` are disjoint ranges of index keys without their ends. If they `are_points`, each is one key.
    pub fn new<'a>(field: usize, ranges: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>, are_points: bool) -> Self {
        let abbreviate = |(from, to): (&[u8], Option<&[u8]>)| {
            let first = FilterKey::new(field, from);
            if are_points {
                return first..=first;
            }

            // Keys before a long end may have the same prefix.
            let to = to.unwrap_or(&[u8::MAX]);
            let hash = if to.len() > PREFIX_BYTES { [u8::MAX; 4] } else { [0; 4] };
            FilterKey { hash: [0; 4], ..first }..=FilterKey { hash, ..FilterKey::new(field, to) }
        };

        let mut ranges = Vec::from_iter(ranges.map(abbreviate));
        let unknown = FilterKey::unknown(field);
        if !ranges.iter().any(|range| range.contains(&unknown)) {
            ranges.push(unknown..=unknown);
        }
        ranges.sort_unstable_by_key(|range| (*range.start(), *range.end()));
        debug_assert!(ranges.is_sorted_by_key(|range| *range.end()));
        FilterRanges(ranges)
    }

    /// Visits the rows of the allowed ones among sorted `keys`. Each list skips ahead in the other.
    pub(super) fn visit_rows(&self, mut keys: &[(FilterKey, u8)], mut visit: impl FnMut(usize)) {
        let mut ranges = &self.0[..];
        while let Some((first, _)) = keys.first() {
            ranges = &ranges[ranges.partition_point(|range| range.end() < first)..];
            let Some(range) = ranges.split_off_first() else { return };

            keys = &keys[keys.partition_point(|(key, _)| key < range.start())..];
            let (allowed, rest) = keys.split_at(keys.partition_point(|(key, _)| key <= range.end()));
            allowed.iter().for_each(|(_, row)| visit(usize::from(*row)));
            keys = rest;
        }
    }
}
