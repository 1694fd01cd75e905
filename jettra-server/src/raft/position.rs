//! The encoding of a log id in the state: the term and the index, both big-endian.

use std::io;

use super::log::LogId;

pub(super) fn position(id: LogId) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&id.committed_leader_id().term.to_be_bytes());
    bytes[8..].copy_from_slice(&id.index.to_be_bytes());
    bytes
}

pub(super) fn log_id(position: &[u8]) -> io::Result<Option<LogId>> {
    if position.is_empty() {
        return Ok(None);
    }
    let word = |range: std::ops::Range<usize>| -> io::Result<u64> {
        let bytes = position.get(range).and_then(|b| b.try_into().ok());
        bytes.map(u64::from_be_bytes).ok_or_else(|| io::Error::other("the state's log position is corrupt"))
    };
    Ok(Some(LogId::new_term_index(word(0..8)?, word(8..16)?)))
}
