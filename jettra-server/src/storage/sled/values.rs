//! Reads stored values, and reassembles large ones from their chunks.

use std::io;

use ::sled::InlineArray;
use bytes::Bytes;

use super::Tree;
use super::large::{self, Head, Stored};

/// The maximum number of attempts to read a large value that is being replaced concurrently.
const READ_ATTEMPTS: usize = 10_000;
/// Up to this many chunks are read by point lookups, because a range scan first copies the references of a whole leaf.
const FEW_PIECES: u32 = 16;

/// Decodes `stored`, and reassembles the value if it is large. If a concurrent write has removed its chunks, returns the
/// newer value of `key`, or `None` if the key was deleted.
pub(super) fn read_value(tree: &Tree, key: &[u8], stored: &InlineArray) -> io::Result<Option<Bytes>> {
    let broken = || io::Error::new(io::ErrorKind::InvalidData, format!("the value of {key:?} is corrupt"));
    let mut stored = stored.clone();
    for _ in 0..READ_ATTEMPTS {
        let head = match large::decode(&stored).ok_or_else(broken)? {
            Stored::Inline(value) => return Ok(Some(value)),
            Stored::Large(head) => head,
        };
        if let Some(value) = pieces(tree, head)? {
            return Ok(Some(value));
        }
        // A header and its chunks change in one atomic batch, so a missing chunk under the same header is corruption.
        match tree.get(key)? {
            None => return Ok(None),
            Some(newer) if newer == stored => return Err(broken()),
            Some(newer) => stored = newer,
        }
    }
    Err(io::Error::other(format!("the value of {key:?} was replaced {READ_ATTEMPTS} times while it was read")))
}

/// Concatenates the chunks of a value; `None` if one is missing.
fn pieces(tree: &Tree, head: Head) -> io::Result<Option<Bytes>> {
    let mut value = Vec::with_capacity(head.length as usize);
    if head.pieces() <= FEW_PIECES {
        for key in head.keys() {
            let Some(piece) = tree.get(key)? else { return Ok(None) };
            value.extend_from_slice(&piece);
        }
        return Ok((value.len() as u64 == head.length).then(|| value.into()));
    }
    let mut keys = head.keys();
    for pair in tree.range::<Vec<u8>, _>(large::piece_key(head.number, 0)..) {
        let Some(wanted) = keys.next() else { break };
        let (key, piece) = pair?;
        if *key != *wanted {
            return Ok(None);
        }
        value.extend_from_slice(&piece);
        if value.len() as u64 >= head.length {
            break;
        }
    }
    Ok((value.len() as u64 == head.length).then(|| value.into()))
}
