//! A previous version of a document in the `HISTORY` key space.
//!
//! Below [`crate::replay::HISTORY`], in backups and for tombstones it is an [`Envelope`]. Otherwise it is, in LEB128 numbers:
//!
//! ```text
//! format u8 = 2 | rev | time ms | created rev | kept count | kept bytes | oldest rev | body length | base rev | body or delta
//! ```
//!
//! Format 3 has a nonzero [`Envelope::ordinal`] after the base.
//!
//! The base of a delta is the next newer version, so deleting the oldest versions rewrites nothing. Base 0 marks a full body.

use bytes::Bytes;

use super::delta::{self, push_number, take_number};
use super::point::RestorePoint;
use crate::state::model::catalog::insertion::InsertPosition;
use crate::state::model::envelope::{Content, Envelope, HistorySummary};
use crate::state::model::halt::Halt;

const FORMAT: u8 = 2;
const FORMAT_WITH_ORDINAL: u8 = 3;
/// A delta of a shorter body saves too little.
const MIN_DELTA_BYTES: usize = 96;
/// A full body ends a chain of this many deltas, or of this many decoded bytes, which limits the cost of a read.
const MAX_CHAIN_LENGTH: u32 = 63;
const MAX_CHAIN_BYTES: u64 = 128 << 20;

/// A decoded record of the `HISTORY` key space.
#[derive(Debug, Clone)]
pub struct StoredVersion {
    /// Its body is a delta if there is a `base`.
    envelope: Envelope,
    /// The revision of the version to which the delta applies.
    pub base: Option<u64>,
    /// The length of the document; `None` for a tombstone.
    pub length: Option<u64>,
    /// Whether it is a full copy for which no delta was tried yet.
    pub is_unconverted: bool,
}

impl HistorySummary {
    /// The chain after one more version of `length` bytes. A count of 0 means that this version must be stored in full.
    pub fn extended(self, length: u64) -> HistorySummary {
        if self.count >= MAX_CHAIN_LENGTH || self.bytes + length > MAX_CHAIN_BYTES {
            return HistorySummary { count: 0, bytes: 0, ..self };
        }
        HistorySummary { count: self.count + 1, bytes: self.bytes + length, ..self }
    }
}

impl StoredVersion {
    /// The position of the document; `None` for a tombstone.
    pub fn position(&self) -> Option<InsertPosition> {
        self.length.map(|_| self.envelope.position())
    }

    /// The record of `version`: a delta against the revision and body of its `successor`, if that saves space.
    pub fn encode(version: &Envelope, successor: Option<(u64, &[u8])>) -> Bytes {
        let Some(body) = version.body() else { return version.encode() };
        let delta = successor
            .filter(|_| body.len() >= MIN_DELTA_BYTES)
            .and_then(|(rev, base)| Some((rev, delta::encode(body, base)?)));
        let (base, payload) = delta.as_ref().map_or((0, &body[..]), |(rev, delta)| (*rev, &delta[..]));
        let Envelope { rev, time_ms, created, ordinal, kept, .. } = *version;
        let head = [
            rev,
            time_ms,
            created,
            kept.count.into(),
            kept.bytes,
            kept.oldest,
            body.len() as u64,
            base,
            ordinal.into(),
        ];
        let (format, head) = if ordinal == 0 { (FORMAT, &head[..8]) } else { (FORMAT_WITH_ORDINAL, &head[..]) };
        // With the exact capacity, `Bytes` needs no second allocation.
        let head_bytes: usize = head.iter().map(|number| (number | 1).ilog2() as usize / 7 + 1).sum();
        let mut out = Vec::with_capacity(1 + head_bytes + payload.len());
        out.push(format);
        head.iter().for_each(|number| push_number(&mut out, *number));
        out.extend_from_slice(payload);
        out.into()
    }

    /// Reads a record in any format.
    pub fn decode(bytes: &Bytes) -> Result<StoredVersion, Halt> {
        let Some((&(FORMAT | FORMAT_WITH_ORDINAL), mut rest)) = bytes.split_first() else {
            let envelope = Envelope::decode(bytes)?;
            let length = envelope.body().map(|body| body.len() as u64);
            return Ok(StoredVersion { envelope, base: None, length, is_unconverted: length.is_some() });
        };
        let invalid = || Halt::damage("the record of a previous version is invalid");
        let mut head = [0; 8];
        for number in &mut head {
            *number = take_number(&mut rest).ok_or_else(invalid)?;
        }
        let [rev, time_ms, created, count, kept_bytes, oldest, length, base] = head;
        let ordinal = if bytes[0] == FORMAT { 0 } else { take_number(&mut rest).ok_or_else(invalid)? as u32 };
        let base = (base > 0).then_some(base);
        if base.map_or(length != rest.len() as u64, |base| base <= rev) {
            return Err(invalid());
        }
        let kept = HistorySummary { count: count as u32, bytes: kept_bytes, oldest };
        let envelope = Envelope { rev, time_ms, created, ordinal, kept, content: Content::Live(bytes.slice_ref(rest)) };
        Ok(StoredVersion { envelope, base, length: Some(length), is_unconverted: false })
    }

    /// When the version was written.
    pub fn written(&self) -> RestorePoint {
        self.envelope.written()
    }

    /// The version with its full body. Only a delta needs its `successor`.
    pub fn expand(self, successor: Option<&Envelope>) -> Result<Envelope, Halt> {
        let Some(base) = self.base else { return Ok(self.envelope) };
        debug_assert!(base > self.envelope.rev, "a delta depends only on a newer version");

        let body = successor
            .filter(|successor| successor.rev == base)
            .and_then(|successor| delta::decode(self.envelope.body()?, successor.body()?, self.length? as usize))
            .ok_or_else(|| Halt::damage(format!("the delta of version {} does not fit its base", self.envelope.rev)))?;
        Ok(Envelope { content: Content::Live(body.into()), ..self.envelope })
    }
}
