//! Conditions on the values in an index key, which reject an entry without its document and show how far to skip.
//!
//! `apply` evaluates them, so their results must not change.

use super::IndexDefinition;
use super::key::KEY_PREFIX_BYTES;
use crate::document::value::key_parts::{self, KeyPart};
use crate::storage::Order;
use crate::storage::keys::after_prefix;

/// Sorts after every key and every value in a key, because no type is encoded as this byte in either direction.
pub const END: [u8; 1] = [u8::MAX];
/// After this many rejected keys with the same target, a seek is cheaper than reading on.
const MAX_REPEATS: usize = 16;

/// A position in a key, and the sorted, disjoint ranges of its value in the encoding of the index.
pub type KeyCondition<Bound = Vec<u8>> = (usize, Vec<(Bound, Bound)>);

/// Alternatives, each of which is a list of conditions in the order of their positions.
#[derive(Debug, Clone)]
pub struct KeyConditions(pub Vec<Vec<KeyCondition>>);

impl KeyConditions {
    /// `None` if the key satisfies an alternative. Otherwise no key does from here to the returned bound, which is the
    /// new start of an ascending range or the new end of a descending one. The key must not be truncated.
    pub fn skip_target(&self, key: &[u8], index: &IndexDefinition, order: Order) -> Option<Vec<u8>> {
        debug_assert!(key.len() < KEY_PREFIX_BYTES);
        let parts = Vec::from_iter(key_parts::all_of(key, &index.keys, index.model));
        let mut nearest: Option<Vec<u8>> = None;

        for conditions in &self.0 {
            let target =
                conditions.iter().find_map(|(position, ranges)| next_allowed(parts.get(*position)?, ranges, order))?;
            nearest = Some(match (nearest, order) {
                (None, _) => target,
                (Some(known), Order::Ascending) => known.min(target),
                (Some(known), Order::Descending) => known.max(target),
            });
        }
        nearest
    }
}

/// `None` if the value is in one of the ranges.
fn next_allowed(part: &KeyPart<'_>, ranges: &[(Vec<u8>, Vec<u8>)], order: Order) -> Option<Vec<u8>> {
    let (before, after) = ranges.split_at(ranges.partition_point(|(from, _)| from.as_slice() <= part.bytes));
    let previous_end = before.last().map(|(_, to)| to.as_slice());
    if previous_end.is_some_and(|end| part.bytes < end) {
        return None;
    }

    let bound = match order {
        Order::Ascending => after.first().map(|(from, _)| from.as_slice()),
        Order::Descending => previous_end,
    };
    let Some(bound) = bound else { return Some(bound_past(part.prefix, order)) };

    // Truncated keys with the same beginning are in no order, so none of them may be skipped.
    let target = [part.prefix, bound].concat();
    Some(match order {
        _ if target.len() <= KEY_PREFIX_BYTES => target,
        Order::Ascending => target[..KEY_PREFIX_BYTES].to_vec(),
        Order::Descending => bound_past(&target[..KEY_PREFIX_BYTES], Order::Ascending),
    })
}

/// The bound that follows all keys with a prefix, in the direction of a scan.
pub fn bound_past(prefix: &[u8], order: Order) -> Vec<u8> {
    match order {
        Order::Ascending => after_prefix(prefix).unwrap_or_else(|| END.to_vec()),
        Order::Descending => prefix.to_vec(),
    }
}

/// Recognizes a long run of rejected keys by their common target.
#[derive(Default)]
pub struct RejectedRun {
    target: Vec<u8>,
    length: usize,
}

impl RejectedRun {
    /// Counts a rejected key, and returns its target once a seek is worthwhile.
    pub fn add(&mut self, target: Vec<u8>) -> Option<Vec<u8>> {
        self.length = if target == self.target { self.length + 1 } else { 1 };
        self.target = target;
        (self.length == MAX_REPEATS).then(|| self.target.clone())
    }
}
