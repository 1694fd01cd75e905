//! The parsers of peer messages and log records, for `fuzz/`.

use bytes::Bytes;
use codeq::Decode as _;

use super::log::{StoredLogId, StoredPayload, StoredVote};
use super::{snapshot, wire};
use crate::state::Tally;
use crate::storage::records::RecordReader;

/// Decodes an append request.
pub fn append(bytes: Bytes) {
    wire::read_append(bytes).ok();
}

/// Decodes the records of the log.
pub fn entry(bytes: &[u8]) {
    StoredPayload::decode(bytes).ok();
    StoredVote::decode(bytes).ok();
    StoredLogId::decode(bytes).ok();
}

/// Decodes `bytes` as a snapshot's header and as its records.
pub fn snapshot(bytes: Bytes) {
    let mut reader = snapshot::Reader::default();
    reader.push(&bytes);
    reader.head().ok();
    let mut tally = Tally::default();
    let mut records = RecordReader::new(u32::MAX.into());
    records.push(&bytes);
    while let Ok(Some((key, value))) = records.pop() {
        if tally.count(&key, &value).is_err() {
            return;
        }
    }
    tally.check().ok();
}
