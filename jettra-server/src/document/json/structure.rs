//! Counts the containers and commas of checked JSON, a block at a time.

use fearless_simd::{Level, Simd, dispatch};

use super::blocks::{BLOCK_BYTES, Block, inside_strings};

/// Shorter text is counted faster without blocks.
const MIN_BLOCK_BYTES: usize = 16;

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
        if json.len() < MIN_BLOCK_BYTES {
            structure.add_bytes(json);
            return structure;
        }
        dispatch!(Level::new(), simd => structure.with_blocks(simd, json))
    }

    #[inline(always)]
    fn with_blocks<S: Simd>(mut self, simd: S, json: &[u8]) -> Structure {
        let mut at = 0;
        while let Some(block) = Block::at(simd, json, at) {
            if self.is_escaped || block.equal(b'\\') != 0 {
                self.add_bytes(&json[at..json.len().min(at + BLOCK_BYTES)]);
            } else {
                self.add_block(block);
            }
            at += BLOCK_BYTES;
        }
        self
    }

    /// Counts a block without escapes.
    #[inline(always)]
    fn add_block<S: Simd>(&mut self, block: Block<S>) {
        let strings = inside_strings(block.equal(b'"'), u64::from(self.is_in_string) << 63);
        let openings = block.brackets(b'{') & !strings;
        self.is_in_string = strings >> 63 == 1;
        self.separators += u64::from((openings | block.equal(b',') & !strings).count_ones());

        let mut brackets = openings | block.brackets(b'}') & !strings;
        while brackets != 0 {
            self.add_bracket(openings & brackets & brackets.wrapping_neg() != 0);
            brackets &= brackets - 1;
        }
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
