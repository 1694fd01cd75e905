//! The stored form of a document: a fixed header, then the JSON text.
//!
//! ```text
//! format u8 = 1 | flags u8 | rev u64 | time ms u64 | created rev u64
//! | kept versions u32 | their bytes u64 | oldest kept rev u64 | ordinal u32, if flagged
//! | body, or for a tombstone: expires ms u64
//! ```
//! Numbers are big-endian. For previous versions, see `version`.

use bytes::{Buf as _, Bytes};

use super::catalog::insertion::InsertPosition;
use super::halt::Halt;
use super::history::point::RestorePoint;

const FORMAT: u8 = 1;
const TOMBSTONE: u8 = 1;
const WITH_ORDINAL: u8 = 2;
const HEAD: usize = 46;

/// One version of a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Envelope {
    /// The revision that wrote this version.
    pub rev: u64,
    /// The cluster time of the write, in milliseconds since 1970.
    pub time_ms: u64,
    /// The revision that created the document.
    pub created: u64,
    /// The rank of the document among those that `created` inserted; 0 in a collection that is ordered by `_id`.
    /// Unlike its entry in the insertion order, this outlives an eviction or a drop.
    pub ordinal: u32,
    /// The previous versions that were retained when this one was written.
    pub kept: HistorySummary,
    pub content: Content,
}

/// A summary of the previous versions of a document. `count` and `bytes` exclude tombstones.
///
/// From [`crate::replay::HISTORY`] on, `count` and `bytes` cover only the newest chain of deltas, and `oldest` is a lower bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HistorySummary {
    pub count: u32,
    /// The total size of the bodies.
    pub bytes: u64,
    /// The revision of the oldest version, which may be a tombstone; 0 if there is none.
    pub oldest: u64,
}

/// The body of a document, or its tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// The raw JSON.
    Live(Bytes),
    /// A deletion. Once it expires, the document counts as never having existed. [`super::RetentionRule`] may expire it
    /// before or after `expires_ms`.
    Tombstone {
        /// In milliseconds since 1970.
        expires_ms: u64,
    },
}

impl Content {
    /// The tombstone of an erased document, which has expired from the start.
    pub const ERASED: Content = Content::Tombstone { expires_ms: 0 };
}

impl Envelope {
    /// The JSON text; `None` for a tombstone.
    pub fn body(&self) -> Option<&Bytes> {
        match &self.content {
            Content::Live(body) => Some(body),
            Content::Tombstone { .. } => None,
        }
    }

    /// Like [`Self::body`], but consumes the envelope.
    pub fn into_body(self) -> Option<Bytes> {
        match self.content {
            Content::Live(body) => Some(body),
            Content::Tombstone { .. } => None,
        }
    }

    pub fn position(&self) -> InsertPosition {
        InsertPosition::new(self.created, self.ordinal)
    }

    /// When it was written.
    pub fn written(&self) -> RestorePoint {
        RestorePoint { rev: self.rev, time_ms: self.time_ms }
    }

    /// Whether `rev` lies in the span of its previous versions.
    pub fn may_follow(&self, rev: u64) -> bool {
        self.kept.oldest > 0 && (self.kept.oldest..self.rev).contains(&rev)
    }

    /// Whether this version is a tombstone that has expired at the cluster time `now_ms`.
    pub fn is_expired(&self, now_ms: u64) -> bool {
        matches!(self.content, Content::Tombstone { expires_ms } if expires_ms <= now_ms)
    }

    pub fn encode(&self) -> Bytes {
        let expires;
        let (flags, tail): (u8, &[u8]) = match &self.content {
            Content::Live(body) => (if self.ordinal == 0 { 0 } else { WITH_ORDINAL }, body),
            Content::Tombstone { expires_ms } => {
                expires = expires_ms.to_be_bytes();
                (TOMBSTONE, &expires)
            }
        };
        let mut out = Vec::with_capacity(HEAD + if flags == WITH_ORDINAL { 4 } else { 0 } + tail.len());
        out.extend_from_slice(&[FORMAT, flags]);
        out.extend_from_slice(&self.rev.to_be_bytes());
        out.extend_from_slice(&self.time_ms.to_be_bytes());
        out.extend_from_slice(&self.created.to_be_bytes());
        out.extend_from_slice(&self.kept.count.to_be_bytes());
        out.extend_from_slice(&self.kept.bytes.to_be_bytes());
        out.extend_from_slice(&self.kept.oldest.to_be_bytes());
        if flags == WITH_ORDINAL {
            out.extend_from_slice(&self.ordinal.to_be_bytes());
        }
        out.extend_from_slice(tail);
        out.into()
    }

    pub fn decode(bytes: &Bytes) -> Result<Envelope, Halt> {
        Envelope::decode_owned(bytes.clone())
    }

    /// Reads the stored form and reuses it for the body, which saves updating its reference count twice.
    #[inline]
    pub fn decode_owned(mut bytes: Bytes) -> Result<Envelope, Halt> {
        let broken = || Halt::damage("a document's envelope is invalid");
        if bytes.first() != Some(&FORMAT) {
            return Err(Halt::damage(format!(
                "a document's envelope has the unknown format {}",
                bytes.first().unwrap_or(&0)
            )));
        }
        let long = |at: usize| -> Result<u64, Halt> {
            let field = bytes.get(at..).and_then(<[u8]>::first_chunk).ok_or_else(broken)?;
            Ok(u64::from_be_bytes(*field))
        };
        let (rev, time_ms, created) = (long(2)?, long(10)?, long(18)?);
        // The count is a `u32`, so it is the upper half of the big-endian `u64` at its offset.
        let kept = HistorySummary { count: (long(26)? >> 32) as u32, bytes: long(30)?, oldest: long(38)? };
        let mut ordinal = 0;
        let content = match bytes[1] {
            0 => {
                bytes.advance(HEAD);
                Content::Live(bytes)
            }
            WITH_ORDINAL => {
                bytes.advance(HEAD);
                ordinal = bytes.try_get_u32().map_err(|_| broken())?;
                Content::Live(bytes)
            }
            TOMBSTONE => Content::Tombstone { expires_ms: long(HEAD)? },
            flags => return Err(Halt::damage(format!("a document's envelope has the unknown flags {flags}"))),
        };
        Ok(Envelope { rev, time_ms, created, ordinal, kept, content })
    }

    /// The body in an encoded envelope, if it is valid, live and not newer than `rev`.
    pub fn body_at(bytes: &[u8], rev: u64) -> Option<&[u8]> {
        let [FORMAT, flags, written @ ..] = *bytes.first_chunk::<10>()? else { return None };
        match flags {
            _ if u64::from_be_bytes(written) > rev => None,
            0 => bytes.get(HEAD..),
            WITH_ORDINAL => bytes.get(HEAD + size_of::<u32>()..),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_reads_what_it_wrote_and_refuses_anything_shorter() {
        let kept = HistorySummary { count: 3, bytes: 1 << 40, oldest: 5 };
        let contents = [Content::Live(Bytes::from_static(b"{}")), Content::Tombstone { expires_ms: u64::MAX }];
        for (content, ordinal) in contents.into_iter().cycle().zip([0, 0, 7]) {
            let envelope = Envelope { rev: u64::MAX - 1, time_ms: 17, created: 4, ordinal, kept, content };
            let bytes = envelope.encode();
            assert_eq!(Envelope::decode(&bytes).unwrap(), envelope);
            assert!(Envelope::decode(&bytes.slice(..HEAD - 1)).is_err());
        }
        assert!(Envelope::decode(&Bytes::new()).is_err());
        assert!(Envelope::decode(&Bytes::from_static(&[2; 60])).is_err());
    }
}
