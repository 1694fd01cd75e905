//! Finds the end of a value in checked, compact JSON, several bytes at a time.
//!
//! For other text the result is `None` or some position inside the text. The word operations are those of Warren,
//! "Hacker's Delight", section 6-1.

use super::blocks::{container_end, quote_or_backslash};

const ONES: u64 = u64::from_le_bytes([1; 8]);
const HIGH_BITS: u64 = ONES << 7;
/// Words are faster for short tokens, and blocks for strings with more than this many bytes between escapes.
const LONG_TEXT_BYTES: usize = 32;

/// The eight bytes from `at` on, padded with zeros. `None` at the end of the text.
#[inline(always)]
fn word_at(json: &[u8], at: usize) -> Option<u64> {
    if let Some(word) = json.get(at..at + 8).and_then(<[u8]>::first_chunk) {
        return Some(u64::from_le_bytes(*word));
    }
    let rest = json.get(at..).filter(|rest| !rest.is_empty())?;
    match json.last_chunk() {
        Some(last) => Some(u64::from_le_bytes(*last) >> (64 - 8 * rest.len())),
        None => Some(short_word(rest)),
    }
}

#[cold]
fn short_word(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte))
}

/// The high bit of the first byte that is less than `limit`, which is at most 128. Later high bits are arbitrary.
#[inline(always)]
fn below(word: u64, limit: u8) -> u64 {
    word.wrapping_sub(ONES * u64::from(limit)) & !word & HIGH_BITS
}

/// Like [`below`], for the first byte that equals the ASCII character `byte`.
#[inline(always)]
fn equal(word: u64, byte: u8) -> u64 {
    (word ^ (ONES * u64::from(byte))).wrapping_sub(ONES) & !word & HIGH_BITS
}

/// The position of the first byte from `at` on whose high bit `marks` sets.
#[inline(always)]
fn find(json: &[u8], mut at: usize, marks: impl Fn(u64) -> u64) -> Option<usize> {
    loop {
        match marks(word_at(json, at)?) {
            0 => at += 8,
            marked => return Some(at + marked.trailing_zeros() as usize / 8),
        }
    }
}

/// The position of the first quote, backslash or control character from `at` on, or the end of the text.
#[inline]
pub(super) fn plain_text_end(text: &[u8], at: usize) -> usize {
    find(text, at, |word| equal(word, b'"') | equal(word, b'\\') | below(word, b' ')).unwrap_or(text.len())
}

/// The end of the string that starts at `at`, and whether it has an escape.
#[inline(always)]
pub(crate) fn string_end(json: &[u8], at: usize) -> Option<(usize, bool)> {
    if json.get(at) != Some(&b'"') {
        return None;
    }
    let mut at = at + 1;
    let mut long_from = at + LONG_TEXT_BYTES;
    let mut has_escape = false;
    loop {
        let word = word_at(json, at)?;
        let quote = equal(word, b'"');
        let backslash = equal(word, b'\\');
        if backslash & (quote ^ quote.wrapping_sub(1)) != 0 {
            at += backslash.trailing_zeros() as usize / 8 + 2;
            long_from = at + LONG_TEXT_BYTES;
            has_escape = true;
        } else if quote != 0 {
            return Some((at + quote.trailing_zeros() as usize / 8 + 1, has_escape));
        } else if at < long_from {
            at += 8;
        } else {
            at = quote_or_backslash(json, at)?;
        }
    }
}

/// The end of the string that starts at `at`.
#[inline(always)]
pub(crate) fn skip_string(json: &[u8], at: usize) -> Option<usize> {
    string_end(json, at).map(|(end, _)| end)
}

/// The end of the value that starts at `at`.
#[inline(always)]
pub(crate) fn skip_value(json: &[u8], at: usize) -> Option<usize> {
    match json.get(at)? {
        b'"' => skip_string(json, at),
        b'{' | b'[' => container_end(json, at),
        _ => {
            // `]` and `}` differ in one bit. White space and quotes precede `+`.
            let ends = |word| equal(word, b',') | equal(word | (ONES * 0x20), b'}') | below(word, b'+');
            Some(find(json, at, ends).unwrap_or(json.len())).filter(|end| *end > at)
        }
    }
}
