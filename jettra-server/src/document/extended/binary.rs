//! Direct conversions between binary data and its stored form, which is padded base64 (RFC 4648).
//!
//! They agree exactly with the general code in `typed`, but need no copy, and check a value without decoding it. Blocks
//! of a fixed size let the compiler use vector instructions.

const START: &[u8] = br#"{"$binary":{"base64":""#;
const SUBTYPE: &[u8] = br#"","subType":""#;
const END: &[u8] = br#""}}"#;

const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/// The characters of a block, and the bytes that they encode.
const BLOCK_TEXT: usize = 64;
const BLOCK_BYTES: usize = 48;

/// The two characters for each value of 12 bits.
static PAIRS: [[u8; 2]; 4096] = {
    let mut pairs = [[0; 2]; 4096];
    let mut n = 0;
    while n < pairs.len() {
        pairs[n] = [ALPHABET[n / 64], ALPHABET[n % 64]];
        n += 1;
    }
    pairs
};

/// A binary value in its stored form.
pub(crate) struct StoredBinary<'a> {
    pub subtype: u8,
    /// Valid base64, without its padding.
    text: &'a [u8],
}

impl<'a> StoredBinary<'a> {
    /// Reads the value at the start of `json`, if it is binary data in its stored form, and returns its length too.
    #[inline]
    pub fn read(json: &'a [u8]) -> Option<(StoredBinary<'a>, usize)> {
        let rest = json.strip_prefix(START)?;
        let (text, rest) = rest.split_at(alphabet_length(rest));
        // The unused bits of the last character must be zero.
        let rest = match (text.len() % 4, text.last().map_or(0, |last| sextet(*last))) {
            (0, _) => rest,
            (2, last) if last.is_multiple_of(16) => rest.strip_prefix(b"==")?,
            (3, last) if last.is_multiple_of(4) => rest.strip_prefix(b"=")?,
            _ => return None,
        };

        let (digits, rest) = rest.strip_prefix(SUBTYPE)?.split_first_chunk()?;
        let [high, low] = digits.map(|digit| HEX_DIGITS.iter().position(|known| *known == digit));
        Some((StoredBinary { subtype: (16 * high? + low?) as u8, text }, json.len() - rest.strip_prefix(END)?.len()))
    }

    /// The length of the data.
    pub fn bytes(&self) -> usize {
        self.text.len() * 3 / 4
    }

    /// Appends the data.
    pub fn decode(&self, out: &mut Vec<u8>) {
        out.reserve(self.bytes() + BLOCK_TEXT);
        let (blocks, rest) = self.text.as_chunks();
        for block in blocks {
            decode_block(block, BLOCK_BYTES, out);
        }

        let mut last = [b'A'; BLOCK_TEXT];
        last[..rest.len()].copy_from_slice(rest);
        decode_block(&last, rest.len() * 3 / 4, out);
    }

    /// Appends the stored form of data.
    pub(super) fn write(subtype: u8, bytes: &[u8], out: &mut Vec<u8>) {
        out.reserve(bytes.len() / 3 * 4 + 2 * BLOCK_TEXT);
        out.extend_from_slice(START);
        let (blocks, rest) = bytes.as_chunks();
        for block in blocks {
            encode_block(block, BLOCK_TEXT, out);
        }

        let mut last = [0; BLOCK_BYTES];
        last[..rest.len()].copy_from_slice(rest);
        encode_block(&last, (rest.len() * 4).div_ceil(3), out);
        out.extend(std::iter::repeat_n(b'=', rest.len().next_multiple_of(3) - rest.len()));

        out.extend_from_slice(SUBTYPE);
        out.extend([subtype / 16, subtype % 16].map(|digit| HEX_DIGITS[usize::from(digit)]));
        out.extend_from_slice(END);
    }
}

#[inline(always)]
fn is_foreign(byte: u8) -> bool {
    // `/` precedes the digits.
    ((byte | 0x20).wrapping_sub(b'a') >= 26) & (byte.wrapping_sub(b'/') >= 11) & (byte != b'+')
}

/// The number of leading characters that are in the alphabet.
fn alphabet_length(text: &[u8]) -> usize {
    let is_valid = |block: &&[u8; 128]| block.iter().fold(0, |any, byte| any | u8::from(is_foreign(*byte))) == 0;
    let checked = 128 * text.as_chunks().0.iter().take_while(is_valid).count();
    checked + text[checked..].iter().take_while(|byte| !is_foreign(**byte)).count()
}

/// The value of a character of the alphabet, without a branch.
#[inline(always)]
fn sextet(character: u8) -> u8 {
    let from = |first: u8, step: u8| if character.cast_signed() >= first.cast_signed() { step } else { 0 };
    character.wrapping_add(62 - b'+').wrapping_sub(from(b'/', 3) + from(b'0', 12) + from(b'A', 69) + from(b'a', 6))
}

/// Appends the first `length` bytes that a block encodes.
#[inline(always)]
fn decode_block(block: &[u8; BLOCK_TEXT], length: usize, out: &mut Vec<u8>) {
    let mut pairs = [[0; 2]; BLOCK_TEXT / 2];
    for (value, character) in pairs.as_flattened_mut().iter_mut().zip(block) {
        *value = sextet(*character);
    }
    for pair in &mut pairs {
        let both = u16::from_le_bytes(*pair);
        *pair = ((both & 0x3F) << 6 | both >> 8).to_le_bytes();
    }

    let start = out.len();
    out.extend_from_slice(&[0; BLOCK_TEXT]);
    let bytes = &mut out[start..start + BLOCK_TEXT];
    for (n, word) in pairs.as_flattened().as_chunks().0.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let fours = (word & 0xFFF_0000_0FFF) << 12 | word >> 16 & 0xFFF_0000_0FFF;
        bytes[6 * n..6 * n + 8].copy_from_slice(&(fours << 40 | fours >> 16).to_be_bytes());
    }
    out.truncate(start + length);
}

/// Appends the first `length` characters that encode a block.
#[inline(always)]
fn encode_block(block: &[u8; BLOCK_BYTES], length: usize, out: &mut Vec<u8>) {
    let start = out.len();
    out.extend_from_slice(&[0; BLOCK_TEXT]);
    let words = out[start..start + BLOCK_TEXT].as_chunks_mut().0;
    for (text, &[a, b, c, d, e, f]) in words.iter_mut().zip(block.as_chunks().0) {
        let high = u32::from_be_bytes([a, b, c, d]) >> 8;
        let low = u32::from_be_bytes([c, d, e, f]);
        let pair = |bits: u32| u64::from(u16::from_le_bytes(PAIRS[bits as usize % PAIRS.len()]));
        *text = (pair(high >> 12) | pair(high) << 16 | pair(low >> 12) << 32 | pair(low) << 48).to_le_bytes();
    }
    out.truncate(start + length);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::extended::Typed;

    fn general_text(value: &Typed<'_>) -> Vec<u8> {
        let mut json = Vec::new();
        value.write_general(&mut json).unwrap();
        json
    }

    proptest! {
        #[test]
        fn binary_data_is_converted_as_by_the_general_code(
            bytes in prop::collection::vec(any::<u8>(), 0..300),
            subtype: u8,
            character in prop::sample::select(&b"ABEQZaz09+/=@[`{.:,*- "[..]),
            anywhere: prop::sample::Index,
        ) {
            let value = Typed::Binary { subtype, bytes: bytes.into() };
            let json = value.to_json();
            prop_assert_eq!(&json, &general_text(&value));
            prop_assert_eq!(Typed::parse(&json), Some(value));

            for position in (json.len() - 24..json.len()).chain([anywhere.index(json.len())]) {
                let mut changed = json.clone();
                changed[position] = character;
                let is_stored_form = Typed::parse_general(&changed).is_some_and(|value| general_text(&value) == changed);
                prop_assert_eq!(StoredBinary::read(&changed).is_some(), is_stored_form);
            }
        }
    }
}
