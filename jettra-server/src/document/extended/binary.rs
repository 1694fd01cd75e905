//! Direct conversions between binary data and its stored form, which is padded base64 (RFC 4648).
//!
//! They agree exactly with the general code in `typed`, but need no copy, and check a value without decoding it.

use base64_simd::STANDARD as BASE64;

const START: &[u8] = br#"{"$binary":{"base64":""#;
const SUBTYPE: &[u8] = br#"","subType":""#;
const END: &[u8] = br#""}}"#;

const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";
/// The end of the text is searched in blocks, for which the compiler uses vector instructions.
const BLOCK_BYTES: usize = 128;

/// A binary value in its stored form.
pub(crate) struct StoredBinary<'a> {
    pub subtype: u8,
    /// Valid base64.
    text: &'a [u8],
}

impl<'a> StoredBinary<'a> {
    /// Reads the value at the start of `json`, if it is binary data in its stored form, and returns its length too.
    #[inline]
    pub fn read(json: &'a [u8]) -> Option<(StoredBinary<'a>, usize)> {
        let rest = json.strip_prefix(START)?;
        let (text, rest) = rest.split_at(first_quote(rest)?);
        BASE64.check(text).ok()?;

        let (digits, rest) = rest.strip_prefix(SUBTYPE)?.split_first_chunk()?;
        let [high, low] = digits.map(|digit| HEX_DIGITS.iter().position(|known| *known == digit));
        Some((StoredBinary { subtype: (16 * high? + low?) as u8, text }, json.len() - rest.strip_prefix(END)?.len()))
    }

    /// The length of the data.
    pub fn bytes(&self) -> usize {
        BASE64.decoded_length(self.text).unwrap_or_default()
    }

    /// Appends the data.
    pub fn decode(&self, out: &mut Vec<u8>) {
        let decoded = BASE64.decode_append(self.text, out);
        debug_assert!(decoded.is_ok());
    }

    /// Appends the stored form of data.
    pub(super) fn write(subtype: u8, bytes: &[u8], out: &mut Vec<u8>) {
        out.reserve(BASE64.encoded_length(bytes.len()) + BLOCK_BYTES);
        out.extend_from_slice(START);
        BASE64.encode_append(bytes, out);
        out.extend_from_slice(SUBTYPE);
        out.extend([subtype / 16, subtype % 16].map(|digit| HEX_DIGITS[usize::from(digit)]));
        out.extend_from_slice(END);
    }
}

fn first_quote(text: &[u8]) -> Option<usize> {
    let has_none = |block: &&[u8; BLOCK_BYTES]| block.iter().fold(0, |any, byte| any | u8::from(*byte == b'"')) == 0;
    let passed = BLOCK_BYTES * text.as_chunks().0.iter().take_while(has_none).count();
    Some(passed + text[passed..].iter().position(|byte| *byte == b'"')?)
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
