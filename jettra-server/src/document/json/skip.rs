//! Finds the end of a value in checked, compact JSON, several bytes at a time.
//!
//! For other text the result is `None` or some position inside the text. The word operations are those of Warren,
//! "Hacker's Delight", section 6-1.

const ONES: u64 = u64::from_le_bytes([1; 8]);
const HIGH_BITS: u64 = ONES << 7;
/// Containers are passed in blocks, for which the compiler uses vector instructions. Words are faster for short tokens.
const BLOCK_BYTES: usize = 16;
const LOW_BITS: u128 = u128::from_le_bytes([1; BLOCK_BYTES]);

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
    let (mut at, mut has_escape) = (at + 1, false);
    loop {
        let word = word_at(json, at)?;
        let (quote, backslash) = (equal(word, b'"'), equal(word, b'\\'));
        if backslash & (quote ^ quote.wrapping_sub(1)) != 0 {
            (at, has_escape) = (at + backslash.trailing_zeros() as usize / 8 + 2, true);
        } else if quote != 0 {
            return Some((at + quote.trailing_zeros() as usize / 8 + 1, has_escape));
        } else {
            at += 8;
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
        b'{' => skip_container::<b'{', b'}'>(json, at),
        b'[' => skip_container::<b'[', b']'>(json, at),
        _ => {
            // `]` and `}` differ in one bit. White space and quotes precede `+`.
            let ends = |word| equal(word, b',') | equal(word | (ONES * 0x20), b'}') | below(word, b'+');
            Some(find(json, at, ends).unwrap_or(json.len())).filter(|end| *end > at)
        }
    }
}

/// Only brackets of the container's own type need counting. One is inside a string after an odd number of quotes.
fn skip_container<const OPEN: u8, const CLOSE: u8>(json: &[u8], start: usize) -> Option<usize> {
    // `quotes` has a bit for each quote so far, except for pairs that have canceled out.
    let (mut at, mut depth, mut quotes) = (start + 1, 1_usize, 0_u128);
    let class = |byte| u8::from(byte == b'"') | u8::from((byte == OPEN) | (byte == CLOSE) | (byte == b'\\')) << 1;
    loop {
        let classes = classify(json, at, class)?;
        let stops = classes & !LOW_BITS;
        if stops == 0 {
            quotes ^= classes;
            at += BLOCK_BYTES;
            continue;
        }
        quotes ^= classes & LOW_BITS & (stops ^ (stops - 1));
        at += stops.trailing_zeros() as usize / 8;
        match *json.get(at)? {
            b'\\' => at += 1,
            _ if quotes.count_ones() % 2 == 1 => {}
            byte if byte == OPEN => depth += 1,
            _ if depth == 1 => return Some(at + 1),
            _ => depth -= 1,
        }
        at += 1;
    }
}

/// The classes of the bytes from `at` on, with zeros after the end of the text. `None` if no byte is left.
#[inline(always)]
fn classify(json: &[u8], at: usize, class: impl Fn(u8) -> u8) -> Option<u128> {
    let rest = json.get(at..)?;
    match rest.first_chunk() {
        Some(block) => Some(classify_block(block, class)),
        None if rest.is_empty() => None,
        None => Some(match json.last_chunk() {
            Some(block) => classify_block(block, class) >> (8 * (BLOCK_BYTES - rest.len())),
            None => classify_short(rest, class),
        }),
    }
}

/// `array::map` would not be inlined across code generation units, nor would a range in the builds that tests use.
#[inline(always)]
fn classify_block(block: &[u8; BLOCK_BYTES], class: impl Fn(u8) -> u8) -> u128 {
    let (mut classes, mut n) = ([0; BLOCK_BYTES], 0);
    while n < BLOCK_BYTES {
        classes[n] = class(block[n]);
        n += 1;
    }
    u128::from_le_bytes(classes)
}

#[inline(never)]
fn classify_short(bytes: &[u8], class: impl Fn(u8) -> u8) -> u128 {
    bytes.iter().rev().fold(0, |classes, byte| classes << 8 | u128::from(class(*byte)))
}
