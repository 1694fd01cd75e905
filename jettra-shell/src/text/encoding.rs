//! Text files as editors save them: UTF-8 or UTF-16, with or without a byte order mark, with LF, CRLF or CR line ends.

use std::io::{self, BufRead, BufReader};
use std::path::Path;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
}

/// Decodes an input piece by piece, into text with LF line ends.
///
/// The first line end decides whether CR is one, so a file with LF line ends keeps any CR in its strings.
pub struct Decoder<R> {
    input: R,
    /// Unknown until two bytes have been read.
    encoding: Option<Encoding>,
    /// Bytes that were read but not decoded.
    bytes: Vec<u8>,
    /// Unknown until the first line end.
    is_cr_line_end: Option<bool>,
    is_after_cr: bool,
    /// The number of lines, and of characters in the last line, decoded so far.
    line: u64,
    column: u64,
    /// Why decoding stopped. It is reported after the text before it has been returned.
    problem: Option<String>,
}

impl<R: BufRead> Decoder<R> {
    /// A decoder at the start of `input`.
    pub fn new(input: R) -> Decoder<R> {
        let (bytes, problem) = (Vec::new(), None);
        Decoder { input, encoding: None, bytes, is_cr_line_end: None, is_after_cr: false, line: 0, column: 0, problem }
    }

    /// The number of the line that is being decoded, from 1.
    pub fn line(&self) -> u64 {
        self.line + 1
    }

    /// The text of the next read, which may be empty; `None` at the end of the input.
    ///
    /// # Errors
    /// Those of the input, and `InvalidData` with the line and column for bytes that are not text.
    pub fn next(&mut self) -> io::Result<Option<String>> {
        if let Some(problem) = &self.problem {
            let message =
                format!("line {}, column {}: {problem}; save the file as UTF-8", self.line(), self.column + 1);
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let read = self.input.fill_buf()?;
        let length = read.len();
        self.bytes.extend_from_slice(read);
        self.input.consume(length);
        let is_final = length == 0;
        if is_final && self.bytes.is_empty() {
            return Ok(None);
        }
        if self.encoding.is_none() && (self.bytes.len() >= 2 || is_final) {
            self.encoding = Some(detect(&self.bytes));
        }
        let text = match self.encoding {
            None => String::new(),
            Some(Encoding::Utf8) => self.decode_utf8(is_final),
            Some(Encoding::Utf16Le) => self.decode_utf16(u16::from_le_bytes, is_final),
            Some(Encoding::Utf16Be) => self.decode_utf16(u16::from_be_bytes, is_final),
        };
        Ok(Some(self.normalize(&text)))
    }

    fn decode_utf8(&mut self, is_final: bool) -> String {
        let valid = match std::str::from_utf8(&self.bytes) {
            Ok(text) => text.len(),
            Err(error) => {
                if is_final || error.error_len().is_some() {
                    let byte = self.bytes[error.valid_up_to()];
                    self.problem = Some(format!("the byte 0x{byte:02X} is not UTF-8 (it may be Windows-1252)"));
                }
                error.valid_up_to()
            }
        };
        String::from_utf8_lossy(self.bytes.drain(..valid).as_slice()).into_owned()
    }

    fn decode_utf16(&mut self, unit: fn([u8; 2]) -> u16, is_final: bool) -> String {
        let units = self.bytes.as_chunks::<2>().0.iter().copied().map(unit);
        // UTF-32 reads as UTF-16 with a NUL after each character.
        let text: String = char::decode_utf16(units).map_while(Result::ok).take_while(|c| *c != '\0').collect();
        self.bytes.drain(..2 * text.encode_utf16().count());
        // Fewer than four bytes may be the start of a surrogate pair.
        if self.bytes.len() >= 4 || (is_final && !self.bytes.is_empty()) {
            self.problem = Some("the text is not valid UTF-16 (it may be UTF-32, or truncated)".to_owned());
        }
        text
    }

    fn normalize(&mut self, text: &str) -> String {
        let mut normal = String::with_capacity(text.len());
        for c in text.chars() {
            let is_cr = c == '\r' && *self.is_cr_line_end.get_or_insert(true);
            let is_after_cr = std::mem::replace(&mut self.is_after_cr, is_cr);
            match c {
                '\u{feff}' if (self.line, self.column) == (0, 0) => {}
                '\n' if is_after_cr => {}
                _ if is_cr || c == '\n' => {
                    self.is_cr_line_end.get_or_insert(false);
                    (self.line, self.column) = (self.line + 1, 0);
                    normal.push('\n');
                }
                _ => {
                    self.column += 1;
                    normal.push(c);
                }
            }
        }
        normal
    }
}

/// Without a byte order mark, UTF-16 shows by the zero byte in its first character, which is ASCII in any script.
fn detect(start: &[u8]) -> Encoding {
    match start {
        [0xff, 0xfe, ..] | [1..=0xff, 0, ..] => Encoding::Utf16Le,
        [0xfe, 0xff, ..] | [0, ..] => Encoding::Utf16Be,
        _ => Encoding::Utf8,
    }
}

/// The whole text of a small file.
pub fn read_to_string(path: &Path) -> io::Result<String> {
    decode_all(BufReader::new(std::fs::File::open(path)?))
}

/// The whole text of a small input.
pub fn decode_all(input: impl BufRead) -> io::Result<String> {
    let mut decoder = Decoder::new(input);
    std::iter::from_fn(|| decoder.next().transpose()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The same for reads of any size.
    fn decoded(bytes: &[u8]) -> Result<String, String> {
        let of = |size| decode_all(BufReader::with_capacity(size, bytes)).map_err(|error| error.to_string());
        assert!([1, 2, 3].into_iter().all(|size| of(size) == of(1024)), "{bytes:?}");
        of(1024)
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        let text = "use é\n\nget c '🦀\n'";
        for saved in ["\n", "\r\n", "\r"].map(|end| text.replace('\n', end)) {
            for saved in [format!("\u{feff}{saved}"), saved] {
                let utf16 = |bytes: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
                for bytes in [saved.as_bytes(), &utf16(u16::to_le_bytes), &utf16(u16::to_be_bytes)] {
                    assert_eq!(decoded(bytes).as_deref(), Ok(text), "{bytes:?}");
                }
            }
        }
        assert_eq!(decoded(b"use a\n'\r\n'").unwrap(), "use a\n'\r\n'");
    }

    #[test]
    fn other_bytes_are_rejected_with_their_position() {
        for (bytes, expected) in [
            (&b"use a\nuse \xe9 b"[..], "line 2, column 5: the byte 0xE9 is not UTF-8"),
            (b"use \xc3", "line 1, column 5: the byte 0xC3 is not UTF-8"),
            (b"\xff\xfeu\0s", "line 1, column 2: the text is not valid UTF-16"),
            (b"\xff\xfe\0\0u\0\0\0", "line 1, column 1: the text is not valid UTF-16 (it may be UTF-32"),
        ] {
            let message = decoded(bytes).unwrap_err();
            assert!(message.starts_with(expected), "{message}");
        }
    }
}
