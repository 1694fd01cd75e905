//! The first or last `n` values of a group in some order, for `$top`, `$firstN`, `$minN` and related accumulators.

use std::collections::BTreeMap;

use crate::document::{Collation, Value};

/// What values are ordered by. Ties are in order of arrival.
#[derive(Clone, Copy)]
pub enum Rank {
    Arrival,
    /// The value itself. Nulls are skipped.
    Ascending,
    Descending,
    /// The `sortBy` key of the document.
    Document,
}

/// Which end of the order is retained.
#[derive(Clone, Copy)]
pub enum Keep {
    First,
    Last,
}

/// The retained values of one group.
pub struct Ranking {
    pub rank: Rank,
    pub keep: Keep,
    /// The most values that are retained.
    pub limit: usize,
    /// By sort key and arrival number.
    entries: BTreeMap<(Vec<u8>, u64), Box<[u8]>>,
    arrivals: u64,
    /// Bytes that were charged for entries that have been evicted since.
    spare: usize,
}

impl Ranking {
    /// Memory for an entry in addition to its key and value.
    const ENTRY_BYTES: usize = 96;
    /// Memory for the first node of the tree.
    const NODE_BYTES: usize = 544;

    pub fn new(rank: Rank, keep: Keep) -> Ranking {
        Ranking { rank, keep, limit: 1, entries: BTreeMap::new(), arrivals: 0, spare: 0 }
    }

    /// Removes all values.
    pub fn clear(&mut self) {
        *self = Ranking { limit: self.limit, ..Ranking::new(self.rank, self.keep) };
    }

    /// Offers a value. Returns the additional bytes of memory.
    pub fn add(&mut self, value: Value<'_>, document_key: &[u8], collation: &Collation) -> usize {
        let mut key = Vec::new();
        match self.rank {
            Rank::Arrival => {}
            Rank::Ascending | Rank::Descending if value == b"null" => return 0,
            Rank::Ascending => collation.push_key(&mut key, Some(&value), false, value.model()),
            Rank::Descending => collation.push_key(&mut key, Some(&value), true, value.model()),
            Rank::Document => key = document_key.to_vec(),
        }
        let needed =
            key.len() + value.len() + if self.entries.is_empty() { Self::NODE_BYTES } else { Self::ENTRY_BYTES };
        self.arrivals += 1;
        self.entries.insert((key, self.arrivals), value.into());
        let evicted = match self.keep {
            _ if self.entries.len() <= self.limit => None,
            Keep::First => self.entries.pop_last(),
            Keep::Last => self.entries.pop_first(),
        };
        self.spare += evicted.map_or(0, |((key, _), value)| key.len() + value.len() + Self::ENTRY_BYTES);
        let reused = needed.min(self.spare);
        self.spare -= reused;
        needed - reused
    }

    /// The retained sort keys and values, in order.
    pub fn entries(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.entries.iter().map(|((key, _), value)| (&**key, &**value))
    }

    /// The retained values, in order.
    pub fn values(&self) -> impl Iterator<Item = &[u8]> {
        self.entries.values().map(|value| &**value)
    }
}
