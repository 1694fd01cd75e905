//! Speeds up the search of point lookups in a table's index block.
//!
//! A plain search decodes an entry and compares a long common prefix at each step. Here the children form sections, and
//! each key is abbreviated to the eight bytes after the common prefix of its section. Most steps then compare two integers.

use std::cmp::Ordering;

use lsm_tree::table::BlockHandle;

use super::block::Block;

const SECTION_KEYS: usize = 64;

/// An index block with its abbreviated keys.
pub(super) struct KeyIndex {
    block: Block,
    sections: Vec<Section>,
}

struct Section {
    last_key: Box<[u8]>,
    /// The bytes that all keys share from the end of the previous section to `last_key`, whether they are stored or not.
    shared: usize,
    abbreviations: Box<[u64]>,
}

impl KeyIndex {
    /// `first_key` is that of the table.
    pub fn new(block: Block, first_key: &[u8]) -> KeyIndex {
        debug_assert!(block.is_index);
        let keys: Vec<_> = (0..block.restarts).map(|n| block.key(n)).collect();
        let sections = sections(first_key, &keys);
        KeyIndex { block, sections }
    }

    /// The data block for a key within the range of the table.
    pub fn child_for(&self, key: &[u8]) -> BlockHandle {
        self.block.child(search(&self.sections, key, |n| self.block.key(n)))
    }
}

fn sections<'a>(first_key: &'a [u8], keys: &[&'a [u8]]) -> Vec<Section> {
    let mut sections = Vec::new();
    let mut start = first_key;
    for keys in keys.chunks(SECTION_KEYS) {
        let last = keys[keys.len() - 1];
        let shared = start.iter().zip(last).take_while(|(a, b)| a == b).count();
        let abbreviations = keys.iter().map(|key| abbreviate(key, shared)).collect();
        sections.push(Section { last_key: last.into(), shared, abbreviations });
        start = last;
    }
    sections
}

/// The position of the first key that is not less than `key`.
fn search<'a>(sections: &[Section], key: &[u8], key_at: impl Fn(usize) -> &'a [u8]) -> usize {
    let number = sections.partition_point(|section| *section.last_key < *key);
    let section = &sections[number];
    debug_assert!(key.starts_with(&section.last_key[..section.shared]));

    let wanted = abbreviate(key, section.shared);
    let start = number * SECTION_KEYS;
    let mut low = 0;
    let mut high = section.abbreviations.len() - 1;
    while low < high {
        let middle = (low + high) / 2;
        match section.abbreviations[middle].cmp(&wanted).then_with(|| key_at(start + middle).cmp(key)) {
            Ordering::Less => low = middle + 1,
            Ordering::Equal | Ordering::Greater => high = middle,
        }
    }
    start + low
}

/// Keys whose abbreviations differ have the order of those.
fn abbreviate(key: &[u8], shared: usize) -> u64 {
    let mut bytes = [0; 8];
    bytes.iter_mut().zip(&key[shared..]).for_each(|(byte, stored)| *byte = *stored);
    u64::from_be_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn a_search_finds_the_same_child_as_a_comparison_of_whole_keys(mut all in vec(vec(0_u8..2, 0..24), 1..800)) {
            all.sort();
            let stored: Vec<&[u8]> = all.chunks(3).map(|block| &block[block.len() - 1][..]).collect();
            let sections = sections(&all[0], &stored);
            for key in &all {
                prop_assert_eq!(search(&sections, key, |n| stored[n]), stored.partition_point(|last| **last < key[..]));
            }
        }
    }
}
