//! Identifies the history of a state, so that the continuous backup can tell it from that of a copy.

use serde::{Deserialize, Serialize};

/// The detail of a cluster event that sets [`Chain::timeline`].
pub const NEW_TIMELINE: &str = "newTimeline";

/// The replicated position of the continuous backup, from [`crate::replay::ARCHIVE_CHAIN`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Chain {
    /// The hash of the last revision's redo record, which covers the earlier ones; 0 if it has no chained record.
    pub hash: u64,
    /// Selects the files that the cluster writes; 0 until it finds a fork.
    pub timeline: u32,
}

impl Chain {
    pub(in crate::state::model) const BYTES: usize = 12;

    /// `hash u64 | timeline u32`
    pub(in crate::state::model) fn encode(self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.hash.to_be_bytes());
        out.extend_from_slice(&self.timeline.to_be_bytes());
    }

    pub(in crate::state::model) fn decode(bytes: &[u8]) -> Option<Chain> {
        let (hash, rest) = bytes.split_first_chunk()?;
        Some(Chain { hash: u64::from_be_bytes(*hash), timeline: u32::from_be_bytes(*rest.first_chunk()?) })
    }
}

/// Identifies the history up to one revision. A part that is unknown is 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Fingerprint {
    /// The [`Chain::hash`]. A node knows it only for the revisions of its backlog.
    pub chain: u64,
    /// The hash of the last cluster event. It is coarser, but known for longer and at every feature level: a copy
    /// records an election of its own when it starts.
    pub event: u64,
}

impl Fingerprint {
    /// Whether two fingerprints of the same revision prove different histories.
    pub fn contradicts(self, other: Fingerprint) -> bool {
        let differ = |a: u64, b: u64| a != 0 && b != 0 && a != b;
        differ(self.chain, other.chain) || differ(self.event, other.event)
    }
}

/// A hash that is never 0. It guards against accidents, not against forgery.
pub fn short_hash(bytes: &[u8]) -> u64 {
    shorten(blake3::hash(bytes))
}

/// The [`short_hash`] of the concatenation.
pub(in crate::state::model) fn short_hash_of_pieces(pieces: &[bytes::Bytes]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for piece in pieces {
        hasher.update(piece);
    }
    shorten(hasher.finalize())
}

fn shorten(hash: blake3::Hash) -> u64 {
    hash.as_bytes().first_chunk().map_or(0, |first| u64::from_be_bytes(*first)).max(1)
}
