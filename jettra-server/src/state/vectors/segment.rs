//! The quantized vectors of consecutive ids. A segment is immutable, and small enough to be copied for each write.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::filter_keys::FilterKey;
use super::quantize::{BLOCK, Scaling};
use super::rows::MAX_ROWS;

const MAX_CODE_BYTES: usize = 256 << 10;

/// The rows of a full segment.
pub fn max_rows(dimensions: usize) -> usize {
    (MAX_CODE_BYTES / dimensions).clamp(1, MAX_ROWS)
}

/// A document that has a usable vector.
pub struct Row<'a> {
    pub id: String,
    pub codes: Cow<'a, [i8]>,
    pub scaling: Scaling,
    pub filter_keys: Vec<FilterKey>,
}

/// At least one row, in id order.
pub(super) struct Segment {
    pub dimensions: usize,
    /// The rows are adjacent. Padding at the end lets a scan read each of them in whole blocks.
    pub codes: Box<[i8]>,
    pub scalings: Box<[Scaling]>,
    /// Sorted, each with its row.
    pub filter_keys: Box<[(FilterKey, u8)]>,
    pub last_id: Box<str>,
    /// The length of the prefix that all ids share with `last_id`.
    prefix_length: usize,
    /// The ids without that prefix, and the end of each.
    suffixes: Box<str>,
    suffix_ends: Box<[u32]>,
}

impl Segment {
    pub fn new(rows: &[Row<'_>], dimensions: usize) -> Segment {
        debug_assert!((1..=MAX_ROWS).contains(&rows.len()) && rows.is_sorted_by(|a, b| a.id < b.id));
        let last_id = rows[rows.len() - 1].id.as_str();
        let shared = rows[0].id.chars().zip(last_id.chars()).take_while(|(a, b)| a == b);
        let prefix_length: usize = shared.map(|(character, _)| character.len_utf8()).sum();

        let mut suffixes = String::with_capacity(rows.iter().map(|row| row.id.len() - prefix_length).sum());
        let mut suffix_ends = Vec::with_capacity(rows.len());
        for row in rows {
            suffixes.push_str(&row.id[prefix_length..]);
            suffix_ends.push(suffixes.len() as u32);
        }

        let length = (rows.len() - 1) * dimensions + dimensions.next_multiple_of(BLOCK);
        let mut codes = Vec::with_capacity(length);
        rows.iter().for_each(|row| codes.extend_from_slice(&row.codes));
        debug_assert_eq!(codes.len(), rows.len() * dimensions);
        codes.resize(length, 0);

        const { assert!(MAX_ROWS <= 1 << u8::BITS) };
        let mut filter_keys = Vec::new();
        for (n, row) in rows.iter().enumerate() {
            filter_keys.extend(row.filter_keys.iter().map(|key| (*key, n as u8)));
        }
        filter_keys.sort_unstable();

        Segment {
            dimensions,
            codes: codes.into(),
            scalings: rows.iter().map(|row| row.scaling).collect(),
            filter_keys: filter_keys.into(),
            last_id: last_id.into(),
            prefix_length,
            suffixes: suffixes.into(),
            suffix_ends: suffix_ends.into(),
        }
    }

    pub fn row_count(&self) -> usize {
        self.scalings.len()
    }

    pub fn bytes(&self) -> usize {
        let ids = self.last_id.len() + self.suffixes.len() + size_of_val(&*self.suffix_ends);
        size_of::<Segment>() + self.codes.len() + size_of_val(&*self.scalings) + size_of_val(&*self.filter_keys) + ids
    }

    pub fn id(&self, row: usize) -> String {
        [&self.last_id[..self.prefix_length], self.suffix(row)].concat()
    }

    fn suffix(&self, row: usize) -> &str {
        let start = row.checked_sub(1).map_or(0, |previous| self.suffix_ends[previous]);
        &self.suffixes[start as usize..self.suffix_ends[row] as usize]
    }

    pub fn find(&self, id: &str) -> Option<usize> {
        let suffix = id.strip_prefix(&self.last_id[..self.prefix_length])?;
        let mut range = 0..self.row_count();
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            match self.suffix(middle).cmp(suffix) {
                Ordering::Less => range.start = middle + 1,
                Ordering::Equal => return Some(middle),
                Ordering::Greater => range.end = middle,
            }
        }
        None
    }

    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        let mut keys_by_row = vec![Vec::new(); self.row_count()];
        for (key, row) in &self.filter_keys {
            keys_by_row[usize::from(*row)].push(*key);
        }

        keys_by_row.into_iter().enumerate().map(|(n, filter_keys)| {
            let codes = Cow::Borrowed(&self.codes[n * self.dimensions..][..self.dimensions]);
            Row { id: self.id(n), codes, scaling: self.scalings[n], filter_keys }
        })
    }
}
