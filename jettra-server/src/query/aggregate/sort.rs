//! `$sort` and `$sample`: documents in the order of keys, of which only the first may be wanted.

use std::collections::BinaryHeap;

use bytes::Bytes;

use super::memory::Held;
use crate::document::order_key;
use crate::document::sort::Sort;
use crate::error::Result;
use crate::query::collections::Documents;

/// What an entry takes beside its key and its document.
const ENTRY: usize = size_of::<Entry>();

/// The key, which one it was, and the document.
type Entry = (Vec<u8>, usize, Bytes);

/// In the order of what stands at paths, then by `_id`, then as they came.
pub(super) fn by_values<'a>(
    sort: &Sort,
    input: Documents<'a>,
    first: Option<usize>,
    held: Held<'a>,
) -> Result<Documents<'a>> {
    let key = |document: &[u8], key: &mut Vec<u8>| {
        sort.push_values(key, document);
        order_key::push(key, sort.model().value(document).member("_id").as_deref(), false, sort.model());
    };
    by_keys(input, key, first.unwrap_or(usize::MAX), held)
}

/// So many documents; the same seed takes the same ones.
pub(super) fn at_random<'a>(seed: u64, input: Documents<'a>, size: usize, held: Held<'a>) -> Result<Documents<'a>> {
    let mut state = seed;
    by_keys(input, |_, key| key.extend_from_slice(&next_random(&mut state).to_be_bytes()), size, held)
}

/// The documents with the `first` least keys, in order.
fn by_keys<'a>(
    input: Documents<'a>,
    mut write_key: impl FnMut(&[u8], &mut Vec<u8>),
    first: usize,
    mut held: Held<'a>,
) -> Result<Documents<'a>> {
    let (mut least, mut key): (BinaryHeap<Entry>, _) = (BinaryHeap::new(), Vec::new());
    for (n, document) in input.enumerate() {
        let document = document?;
        key.clear();
        write_key(&document, &mut key);
        if least.len() >= first {
            // Of equal ones the earlier stays.
            if least.peek().is_none_or(|(last, ..)| *last <= key) {
                continue;
            }
            least.pop().iter().for_each(|entry| held.give_back(bytes(entry)));
        }
        let entry = (key.clone(), n, document);
        held.take(bytes(&entry))?;
        least.push(entry);
    }
    Ok(Box::new(least.into_sorted_vec().into_iter().map(move |entry| {
        held.give_back(bytes(&entry));
        Ok(entry.2)
    })))
}

fn bytes((key, _, document): &Entry) -> usize {
    key.len() + document.len() + ENTRY
}

/// SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators", 2014).
fn next_random(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mut value = *state;
    value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    value ^ (value >> 31)
}
