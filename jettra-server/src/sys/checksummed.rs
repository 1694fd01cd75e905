//! Small files that carry a checksum of their content.
//!
//! The checksum is the last field of a JSON object, or the last word of a line. It detects corruption, and it allows a
//! single flipped bit to be repaired, because only one flip makes the content match again.

#![allow(clippy::disallowed_methods, reason = "a node reaches the system calls here through its environment")]

use std::io;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The name of the checksum field in a JSON object.
const FIELD: &str = "checksum";
/// Checksummed files are small, so a larger file is treated as corrupt.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The first 8 bytes of the BLAKE3 hash, in hexadecimal.
fn checksum(content: &[u8]) -> String {
    hex::encode(&blake3::hash(content).as_bytes()[..8])
}

/// Formats `content` as a line that ends with its checksum. `content` must not contain a line break.
pub fn line(content: &str) -> String {
    format!("{content} {}\n", checksum(content.as_bytes()))
}

/// Returns the content of a line that [`line()`] produced, or `None` if the line is corrupt.
pub fn read_line(bytes: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(bytes).ok()?;
    let (content, _) = text.rsplit_once(' ')?;
    (line(content) == text).then_some(content)
}

/// Serializes `value` as indented JSON with an added checksum field.
///
/// # Errors
/// If `value` does not serialize as a JSON object.
pub fn json(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut value = serde_json::to_value(value)?;
    let sum = checksum(&serde_json::to_vec(&value)?);
    let object = value.as_object_mut().ok_or_else(|| io::Error::other("only objects can be checksummed"))?;
    object.insert(FIELD.to_owned(), Value::String(sum));
    serde_json::to_vec_pretty(&value).map_err(io::Error::from)
}

/// Parses the output of [`json`]. Returns `None` if it is corrupt or is not a `T`.
pub fn read_json<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let mut value: Value = serde_json::from_slice(bytes).ok()?;
    value.as_object_mut()?.remove(FIELD)?;
    // Compare the bytes, not only the checksum, so that a change to the whitespace also counts as corruption.
    if json(&value).ok()? != bytes {
        return None;
    }
    serde_json::from_value(value).ok()
}

/// Repairs a single flipped bit by trying each flip until `is_whole` accepts the result. Returns `None` if none does.
pub fn with_one_bit_mended(bytes: &[u8], is_whole: impl Fn(&[u8]) -> bool) -> Option<Vec<u8>> {
    let mut tried = bytes.to_vec();
    for at in 0..tried.len() {
        for bit in 0..8 {
            tried[at] ^= 1 << bit;
            if is_whole(&tried) {
                return Some(tried);
            }
            tried[at] ^= 1 << bit;
        }
    }
    None
}

/// Reads the file at `path`, or returns `None` if it does not exist.
///
/// # Errors
/// If the file cannot be read, or is larger than 1 MiB and therefore corrupt.
pub fn bytes_of(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match std::fs::metadata(path) {
        Ok(data) if data.len() > MAX_FILE_BYTES => Err(damaged(path)),
        Ok(_) => std::fs::read(path).map(Some),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e),
    }
}

/// The error for a file that does not match its checksum.
pub fn damaged(path: &Path) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{} is corrupt: it does not match its checksum", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finds_and_mends(whole: Vec<u8>, is_whole: impl Fn(&[u8]) -> bool) {
        assert!(is_whole(&whole));
        for bit in 0..whole.len() * 8 {
            let mut flipped = whole.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(!is_whole(&flipped), "bit {bit}");
            assert_eq!(with_one_bit_mended(&flipped, &is_whole).unwrap(), whole);
        }
        let mut broken = whole;
        broken[0] ^= 3;
        assert_eq!(with_one_bit_mended(&broken, &is_whole), None);
    }

    #[test]
    fn every_flipped_bit_is_found_and_mended() {
        let value = serde_json::json!({"format": 2, "name": "node1", "membership": {"raftId": 1}});
        finds_and_mends(json(&value).unwrap(), |bytes| read_json::<Value>(bytes).is_some());
        finds_and_mends(line("12").into_bytes(), |bytes| read_line(bytes).is_some());
        assert_eq!(read_json::<Value>(&json(&value).unwrap()).unwrap(), value);
    }
}
