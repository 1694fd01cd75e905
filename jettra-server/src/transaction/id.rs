//! Transaction ids: UUIDs that name the node that holds the transaction and the time at which it began.
//!
//! The first four bytes are the node's Raft id. Version 8 ids also carry 48 bits of cluster time; earlier releases
//! issued version 4 ids, which do not.

use uuid::Uuid;

use crate::sys::environment::Random;

/// The bytes that hold the time, most significant first. They avoid the version and variant bits.
const TIME_BYTES: [usize; 6] = [4, 5, 7, 9, 10, 11];
const VERSION: u8 = 8;

/// A fresh id for a transaction that begins on this node at `begun_ms`.
pub(super) fn new(raft_id: u64, begun_ms: u64, random: &Random) -> String {
    let mut bytes = random.uuid().into_bytes();
    bytes[..4].copy_from_slice(&(raft_id as u32).to_be_bytes());
    for (place, byte) in TIME_BYTES.into_iter().zip(&begun_ms.to_be_bytes()[2..]) {
        bytes[place] = *byte;
    }
    bytes[6] = VERSION << 4 | bytes[6] & 0x0f;
    Uuid::from_bytes(bytes).to_string()
}

/// Whether the node with this Raft id holds the transaction.
pub fn is_on(id: &str, raft_id: u64) -> bool {
    let node = Uuid::parse_str(id).map(|id| u32::from_be_bytes(std::array::from_fn(|n| id.as_bytes()[n])));
    node.is_ok_and(|node| node == raft_id as u32)
}

/// A cluster time, in milliseconds since 1970, that is no later than the transaction's commit; `None` if the id has none.
pub fn begun_ms(id: &str) -> Option<u64> {
    let bytes = Uuid::parse_str(id).ok()?.into_bytes();
    (bytes[6] >> 4 == VERSION)
        .then(|| TIME_BYTES.into_iter().fold(0, |time, place| time << 8 | u64::from(bytes[place])))
}
