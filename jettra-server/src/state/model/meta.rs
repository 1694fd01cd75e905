//! The metadata of a store: its format and its applied position.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use smallvec::SmallVec;

use super::backup::chain::Chain;
use super::history::window::Window;

/// The names of the records in the `META` key space.
pub const META_FORMAT: &str = "format";
pub const META_APPLIED: &str = "applied";
/// The format that this version reads and writes.
pub const STATE_FORMAT: &[u8] = b"jettradb state 1";

/// The replicated metadata, which is written with every batch of entries. It is cloned before each entry, so a clone
/// shares its lists.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Meta {
    /// The offset from a log index to its revision.
    pub base: u64,
    /// The last log index that was applied.
    pub index: Option<u64>,
    /// Cluster time.
    pub time_ms: u64,
    /// Changes below this revision are compacted.
    pub changes_floor: u64,
    /// The size of the change log.
    pub changes: ChangeBytes,
    /// The recovery window, from the entry after the one that set [`crate::replay::HISTORY`].
    pub window: Option<Window>,
    /// The position of the continuous backup.
    pub chain: Chain,
    /// The encoded Raft log id of the last applied entry.
    pub position: SmallVec<u8, 16>,
    /// The last applied Raft membership, encoded.
    pub membership: Option<Bytes>,
    /// The revision below which the injected bug `forget-a-request` ignores requests. It is not stored.
    #[cfg(feature = "planted-bugs")]
    pub forgotten_before: u64,
}

impl Meta {
    /// Change records below this revision may be redacted, on each replica at its own pace.
    pub fn redacted_below(&self) -> u64 {
        self.window.as_ref().map_or(0, |window| window.redacted)
    }

    /// Whether log entries can lead from `earlier` to this: the position, the time and the retention bounds only grow.
    pub fn may_follow(&self, earlier: &Meta) -> bool {
        let window_follows = |earlier| self.window.as_ref().is_some_and(|window| window.may_follow(earlier));
        self.base == earlier.base
            && self.index >= earlier.index
            && self.time_ms >= earlier.time_ms
            && self.changes_floor >= earlier.changes_floor
            && earlier.window.as_ref().is_none_or(window_follows)
    }

    /// `format u8 = 2 | has index u8 | index u64 | base u64 | time u64 | floor u64 | position length u32 | position |
    /// has membership u8 | membership length u32 | membership | bytes of changes`. Format 3 appends the recovery window.
    /// Format 4 has the chain before that window.
    pub fn encode(&self) -> Bytes {
        let has_chain = self.chain != Chain::default();
        debug_assert!(!has_chain || self.window.is_some());

        let mut out = Vec::with_capacity(512 + self.membership.as_ref().map_or(0, Bytes::len));
        out.extend([2 + u8::from(self.window.is_some()) + u8::from(has_chain), u8::from(self.index.is_some())]);
        for number in [self.index.unwrap_or(0), self.base, self.time_ms, self.changes_floor] {
            out.extend_from_slice(&number.to_be_bytes());
        }
        out.extend_from_slice(&(self.position.len() as u32).to_be_bytes());
        out.extend_from_slice(&self.position);
        let membership = self.membership.as_deref().unwrap_or_default();
        out.push(u8::from(self.membership.is_some()));
        out.extend_from_slice(&(membership.len() as u32).to_be_bytes());
        out.extend_from_slice(membership);
        self.changes.encode(&mut out);
        if has_chain {
            self.chain.encode(&mut out);
        }
        self.window.iter().for_each(|window| window.encode(&mut out));
        out.into()
    }

    /// Also reads format 1, which ends with the membership and omits its length.
    pub fn decode(bytes: &Bytes) -> Option<Meta> {
        let number = |n: usize| Some(u64::from_be_bytes(bytes.get(2 + 8 * n..10 + 8 * n)?.try_into().ok()?));
        let length = |at: usize| Some(u32::from_be_bytes(bytes.get(at..at + 4)?.try_into().ok()?) as usize);
        let behind = 38 + length(34)?;
        let (membership, changes) = match *bytes.first()? {
            1 => (behind + 1..bytes.len(), ChangeBytes::default()),
            2..=4 => {
                let end = behind + 5 + length(behind + 1)?;
                (behind + 5..end, ChangeBytes::decode(bytes.get(end..)?)?)
            }
            _ => return None,
        };
        let rest = bytes.get(membership.end + 10 + 16 * changes.marks.len()..);
        let (chain, window) = match bytes[0] {
            3 => (Chain::default(), Some(Window::decode(rest?)?)),
            4 => (Chain::decode(rest?)?, Some(Window::decode(rest?.get(Chain::BYTES..)?)?)),
            _ => (Chain::default(), None),
        };
        let has_membership = *bytes.get(behind)? == 1;
        Some(Meta {
            #[cfg(feature = "planted-bugs")]
            forgotten_before: 0,
            index: if bytes[1] == 1 { Some(number(0)?) } else { None },
            base: number(1)?,
            time_ms: number(2)?,
            changes_floor: number(3)?,
            changes,
            window,
            chain,
            position: SmallVec::from(&bytes[38..behind]),
            membership: if has_membership {
                Some(bytes.get(membership.clone()).map(|_| bytes.slice(membership))?)
            } else {
                None
            },
        })
    }
}

/// The cumulative size of the change log, sampled so that a byte limit can be enforced without reading the log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ChangeBytes {
    total: u64,
    /// Revisions with the cumulative size before each, oldest first.
    marks: Arc<VecDeque<(u64, u64)>>,
}

impl ChangeBytes {
    /// The number of samples within the byte limit.
    const MARKS: u64 = 16;

    /// Adds the changes of revision `rev`. `most` is the byte limit.
    pub fn add(&mut self, rev: u64, bytes: u64, most: u64) {
        self.total += bytes;
        let marked = self.marks.back().map_or(0, |(_, before)| *before);
        if self.total - marked >= most / Self::MARKS {
            Arc::make_mut(&mut self.marks).push_back((rev + 1, self.total));
        }
    }

    /// The bytes of all changes so far.
    #[cfg(test)]
    pub fn total(&self) -> u64 {
        self.total
    }

    /// The revision from which about `most` bytes remain; 0 if it has not advanced since the last call.
    pub fn floor(&mut self, most: u64) -> u64 {
        let mut floor = 0;
        while let Some((rev, before)) = self.marks.front().copied()
            && self.total - before >= most
        {
            floor = rev;
            Arc::make_mut(&mut self.marks).pop_front();
        }
        floor
    }

    /// `total u64 | marks u16 | (revision u64, bytes u64)*`
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.total.to_be_bytes());
        // `floor` keeps the count near `MARKS`.
        out.extend_from_slice(&(self.marks.len() as u16).to_be_bytes());
        for (rev, before) in self.marks.iter() {
            out.extend_from_slice(&rev.to_be_bytes());
            out.extend_from_slice(&before.to_be_bytes());
        }
    }

    fn decode(bytes: &[u8]) -> Option<ChangeBytes> {
        let number = |at: usize| Some(u64::from_be_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
        let count = u16::from_be_bytes(bytes.get(8..10)?.try_into().ok()?);
        let marks = (0..usize::from(count)).map(|n| Some((number(10 + 16 * n)?, number(18 + 16 * n)?)));
        Some(ChangeBytes { total: number(0)?, marks: Arc::new(marks.collect::<Option<_>>()?) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_beyond_the_bytes_go_oldest_first() {
        let mut changes = ChangeBytes::default();
        let mut floor = 0;
        for rev in 1..=1_000 {
            changes.add(rev, 100, 16_000);
            floor = floor.max(changes.floor(16_000));
        }
        // The limit of 16,000 bytes covers 160 revisions, and the marks are 10 revisions apart.
        assert!((831..=841).contains(&floor), "{floor}");
        assert!(changes.marks.len() <= 17);
        // Raising the limit restores nothing, and lowering it compacts more.
        assert_eq!(changes.floor(32_000), 0);
        assert!((941..=951).contains(&changes.floor(5_000)));
    }

    #[test]
    fn both_formats_are_read() {
        let mut meta = Meta { index: Some(7), base: 3, position: SmallVec::from(*b"position"), ..Meta::default() };
        for membership in [None, Some(Bytes::new()), Some(Bytes::from_static(b"members"))] {
            meta.membership = membership;
            meta.changes = ChangeBytes::default();
            let mut old = vec![1, 1];
            [7u64, 3, 0, 0].iter().for_each(|number| old.extend_from_slice(&number.to_be_bytes()));
            old.extend_from_slice(&8u32.to_be_bytes());
            old.extend_from_slice(b"position");
            old.push(u8::from(meta.membership.is_some()));
            old.extend_from_slice(meta.membership.as_deref().unwrap_or_default());
            assert_eq!(Meta::decode(&old.into()).as_ref(), Some(&meta));
            meta.changes.add(9, 1_000, 16);
            assert_eq!(Meta::decode(&meta.encode()).as_ref(), Some(&meta));
            assert_eq!(Meta::decode(&meta.encode().slice(..meta.encode().len() - 1)), None);
        }
    }
}
