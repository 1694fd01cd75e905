//! Counts the containers and commas of checked JSON, eight bytes at a time.

const ONES: u64 = u64::from_le_bytes([1; 8]);
/// Bytes are classified in blocks, for which the compiler uses vector instructions.
const BLOCK_BYTES: usize = 64;

/// The position of each class of bytes among the bits of a byte.
const QUOTE: u32 = 0;
const COMMA: u32 = 1;
const OPENING: u32 = 2;
const CLOSING: u32 = 3;
const BACKSLASH: u32 = 4;

/// The punctuation outside strings. `apply` counts steps by it, so its figures must never change.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Structure {
    /// The number of commas and opening brackets.
    pub separators: u64,
    pub max_depth: u64,
    depth: u64,
    is_in_string: bool,
    is_escaped: bool,
}

impl Structure {
    pub fn of(json: &[u8]) -> Structure {
        let mut structure = Structure::default();
        let (blocks, rest) = json.as_chunks();
        for block in blocks {
            structure.add_block(block);
        }
        structure.add_bytes(rest);
        structure
    }

    #[inline(always)]
    fn add_block(&mut self, block: &[u8; BLOCK_BYTES]) {
        let mut classes = [0; BLOCK_BYTES];
        let mut present = 0;
        let mut n = 0;
        while n < BLOCK_BYTES {
            let byte = block[n];
            classes[n] = ((byte == b'"') as u8) << QUOTE
                | ((byte == b',') as u8) << COMMA
                | ((byte | 0x20 == b'{') as u8) << OPENING
                | ((byte | 0x20 == b'}') as u8) << CLOSING
                | ((byte == b'\\') as u8) << BACKSLASH;
            present |= classes[n];
            n += 1;
        }
        if self.is_escaped || present & 1 << BACKSLASH != 0 {
            return self.add_bytes(block);
        }
        if self.is_in_string && present & 1 << QUOTE == 0 {
            return;
        }

        // A multiplication by `ONES` gives each byte the sum of the bytes up to it.
        let mut quotes = u64::from(self.is_in_string);
        let mut separators = 0;
        for word in classes.as_chunks().0 {
            let word = u64::from_le_bytes(*word);
            let sums = ((word >> QUOTE & ONES) + quotes).wrapping_mul(ONES);
            quotes = sums >> 56;
            let outside = !sums & ONES;
            separators += (word >> COMMA | word >> OPENING) & outside;

            let mut brackets = (word >> OPENING | word >> CLOSING) & outside;
            while brackets != 0 {
                self.add_bracket(word >> OPENING & brackets & brackets.wrapping_neg() != 0);
                brackets &= brackets - 1;
            }
        }
        self.is_in_string = quotes % 2 == 1;
        self.separators += separators.wrapping_mul(ONES) >> 56;
    }

    #[inline(always)]
    fn add_bracket(&mut self, is_opening: bool) {
        self.depth = if is_opening { self.depth + 1 } else { self.depth.saturating_sub(1) };
        self.max_depth = self.max_depth.max(self.depth);
    }

    #[inline(always)]
    fn add_bytes(&mut self, bytes: &[u8]) {
        for byte in bytes {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'"' => self.is_in_string = !self.is_in_string,
                _ if self.is_in_string => self.is_escaped = *byte == b'\\',
                b',' => self.separators += 1,
                b'{' | b'[' => {
                    self.separators += 1;
                    self.add_bracket(true);
                }
                b'}' | b']' => self.add_bracket(false),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn blocks_are_counted_like_single_bytes(text in r#"([\[\]{},"aé]{0,150}[a,\[]{0,100}\\{0,2}){0,4}"#) {
            let mut expected = Structure::default();
            expected.add_bytes(text.as_bytes());
            prop_assert_eq!(Structure::of(text.as_bytes()), expected);
        }
    }
}
