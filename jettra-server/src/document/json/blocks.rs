//! Searches checked, compact JSON 64 bytes at a time, with one bit for each byte.
//!
//! Strings are found as in simdjson: a byte is inside one if an odd number of quotes precedes it. The depth at a byte is
//! a difference of two bit counts, so the members that a search passes cost no branches.
//!
//! The generic functions get the processor's vector instructions only by being inlined into `dispatch!`.

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, u8x64};

pub(super) const BLOCK_BYTES: usize = 64;

/// Consecutive bytes of a text. Its masks have no bits beyond the end of the text.
#[derive(Clone, Copy)]
pub(super) struct Block<S: Simd> {
    bytes: u8x64<S>,
    /// The last block overlaps the previous one by this many bytes.
    overlap: usize,
}

impl<S: Simd> Block<S> {
    /// The block that starts at `at`; `None` at the end of the text.
    #[inline(always)]
    pub fn at(simd: S, json: &[u8], at: usize) -> Option<Self> {
        if at >= json.len() {
            return None;
        }
        let Some(last) = json.len().checked_sub(BLOCK_BYTES) else {
            return Some(Block { bytes: u8x64::from_slice(simd, &padded(json)), overlap: at });
        };

        let start = at.min(last);
        Some(Block { bytes: u8x64::from_slice(simd, &json[start..start + BLOCK_BYTES]), overlap: at - start })
    }

    #[inline(always)]
    pub fn equal(self, byte: u8) -> u64 {
        self.bytes.simd_eq(byte).to_bitmask() >> self.overlap
    }

    /// The bytes that equal a brace or the corresponding square bracket, which differs in one bit.
    #[inline(always)]
    pub fn brackets(self, brace: u8) -> u64 {
        (self.bytes | 0x20).simd_eq(brace).to_bitmask() >> self.overlap
    }
}

#[inline(never)]
fn padded(json: &[u8]) -> [u8; BLOCK_BYTES] {
    let mut bytes = [b' '; BLOCK_BYTES];
    bytes[..json.len()].copy_from_slice(json);
    bytes
}

/// The bytes from each opening quote up to, but excluding, its closing one. `previous` is the previous block's result.
#[inline(always)]
pub(super) fn inside_strings(quotes: u64, previous: u64) -> u64 {
    let mut odd = quotes ^ quotes << 1;
    odd ^= odd << 2;
    odd ^= odd << 4;
    odd ^= odd << 8;
    odd ^= odd << 16;
    odd ^= odd << 32;
    odd ^ (previous >> 63).wrapping_neg()
}

/// The quotes that no backslash escapes. `is_escaped` describes the first byte, and afterwards that of the next block.
#[inline(always)]
fn unescaped_quotes<S: Simd>(block: Block<S>, is_escaped: &mut bool) -> u64 {
    let mut escaped = u64::from(std::mem::take(is_escaped));
    let mut backslashes = block.equal(b'\\') & !escaped;
    while backslashes != 0 {
        let first = backslashes.isolate_lowest_one();
        escaped |= first << 1;
        backslashes &= !(first | escaped);
        *is_escaped = first >> 63 == 1;
    }
    block.equal(b'"') & !escaped
}

/// The number of bits of `mask` below the lowest bit of `marks`.
#[inline(always)]
fn count_before(mask: u64, marks: u64) -> usize {
    (mask & !marks & marks.wrapping_sub(1)).count_ones() as usize
}

/// The end of the object or array that starts at `start`.
pub(super) fn container_end(json: &[u8], start: usize) -> Option<usize> {
    dispatch!(Level::new(), simd => container_end_with(simd, json, start))
}

#[inline(always)]
fn container_end_with<S: Simd>(simd: S, json: &[u8], start: usize) -> Option<usize> {
    // Only brackets of the container's own type need counting.
    let [open, close] = if *json.get(start)? == b'{' { *b"{}" } else { *b"[]" };
    let mut at = start + 1;
    let mut opened = 1;
    let mut closed = 0;
    let mut strings = 0;
    let mut is_escaped = false;

    loop {
        let block = Block::at(simd, json, at)?;
        strings = inside_strings(unescaped_quotes(block, &mut is_escaped), strings);
        let openings = block.equal(open) & !strings;
        let mut closings = block.equal(close) & !strings;
        while closings != 0 {
            closed += 1;
            if closed == opened + count_before(openings, closings) {
                return Some(at + closings.trailing_zeros() as usize + 1);
            }
            closings &= closings - 1;
        }
        opened += openings.count_ones() as usize;
        at += BLOCK_BYTES;
    }
}

/// The position of the first quote or backslash from `at` on, for long strings.
pub(super) fn quote_or_backslash(json: &[u8], mut at: usize) -> Option<usize> {
    dispatch!(Level::new(), simd => loop {
        let block = Block::at(simd, json, at)?;
        match block.equal(b'"') | block.equal(b'\\') {
            0 => at += BLOCK_BYTES,
            stops => break Some(at + stops.trailing_zeros() as usize),
        }
    })
}

/// The result of [`find_key`].
pub(super) enum KeySearch {
    /// The position of the member's value.
    Found(usize),
    Absent,
    /// The object has an escape, so a key may be written differently. The caller must compare each key.
    Undecided,
}

/// Searches the keys of an object, but not those of the objects inside it.
pub(super) fn find_key(object: &[u8], name: &[u8]) -> KeySearch {
    dispatch!(Level::new(), simd => find_key_with(simd, object, name))
}

#[inline(always)]
fn find_key_with<S: Simd>(simd: S, object: &[u8], name: &[u8]) -> KeySearch {
    let Some(first) = name.first().filter(|_| name.len() < BLOCK_BYTES) else { return KeySearch::Undecided };
    let mut at = 0;
    let mut opened = 0;
    let mut closed = 0;
    let mut strings = 0;
    let mut follows_quote = 0;

    while let Some(block) = Block::at(simd, object, at) {
        if block.equal(b'\\') != 0 {
            return KeySearch::Undecided;
        }
        let quotes = block.equal(b'"');
        strings = inside_strings(quotes, strings);
        // A key's innermost container is an object, so arrays need no counting.
        let openings = block.equal(b'{') & !strings;
        let closings = block.equal(b'}') & !strings;

        // A candidate begins a string that has the name's length, or may have it and ends in the next block.
        let mut candidates = block.equal(*first) & strings & (quotes << 1 | follows_quote) & !(!quotes >> name.len());
        while candidates != 0 {
            let start = at + candidates.trailing_zeros() as usize;
            if opened + count_before(openings, candidates) == closed + count_before(closings, candidates) + 1
                && is_key_at(object, start, name)
            {
                return KeySearch::Found(start + name.len() + 2);
            }
            candidates &= candidates - 1;
        }

        opened += openings.count_ones() as usize;
        closed += closings.count_ones() as usize;
        follows_quote = quotes >> 63;
        at += BLOCK_BYTES;
    }
    KeySearch::Absent
}

#[inline(always)]
fn is_key_at(json: &[u8], start: usize, name: &[u8]) -> bool {
    let Some([text @ .., b'"', b':']) = json.get(start..start + name.len() + 2) else { return false };
    text.iter().zip(name).all(|(own, wanted)| own == wanted && !matches!(own, b'"' | b'\\'))
}
