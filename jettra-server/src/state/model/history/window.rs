//! The recovery window: the recent revisions for which all versions, changes and dropped collections are retained.

use std::collections::VecDeque;
use std::sync::Arc;

use super::bulk_writes::{BulkWrites, ReplacedVersion};
use super::delta::{push_number, take_number};
use super::point::RestorePoint;
use super::rewrites::{MIN_DOCUMENT_BYTES, Rewrites};
use crate::state::model::cluster::clock_errors::Neighbours;
use crate::state::model::cluster::settings::Settings;
use crate::storage::keys::CollectionId;

/// The window advances in this many steps per length.
const SEGMENTS: u64 = 16;
const MAX_SEGMENTS: usize = 64;
/// Watchers have this long to read the changes before a purge, so that only those that lag lose their position.
const PURGE_GRACE_MS: u64 = 5_000;

/// Announces [`Rewrites`] in place of [`Extension::first_floor`].
const REWRITES_MARKER: u64 = u64::MAX;

/// Consecutive revisions that leave the window together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Segment {
    start_ms: u64,
    end: RestorePoint,
    bytes: u64,
}

/// The replicated position of the window. Every bound only grows, so expired history never returns.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Window {
    /// The oldest restorable point.
    pub floor: RestorePoint,
    /// The last purge of any history.
    pub purged: RestorePoint,
    /// The purge whose grace period is running or was the last to end. Later purges do not prolong it.
    in_grace: RestorePoint,
    /// The revision of the last purge whose grace period has ended. Earlier change records may be redacted.
    pub redacted: u64,
    /// The point from which the cluster has had a window.
    pub opened: RestorePoint,
    /// Deletions up to this time are older than `tombstoneMs`, now or under an earlier value.
    pub deleted_ms: u64,
    /// The oldest revision whose changes `maxChangeRevisions` alone would retain.
    changes_limit: u64,
    /// Oldest first.
    segments: Arc<VecDeque<Segment>>,
    extension: Option<Extension>,
    rewrites: Arc<Rewrites>,
}

/// The part of the window that exists from [`crate::replay::EXTENDED_WINDOW`] on.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Extension {
    /// The revision of the floor when the cluster reached that level.
    first_floor: u64,
    bulk_writes: BulkWrites,
}

impl Window {
    /// An empty window.
    pub fn starting_at(floor: RestorePoint) -> Window {
        Window { floor, opened: floor, ..Window::default() }
    }

    /// Starts the behaviour of [`crate::replay::EXTENDED_WINDOW`], unless it has started.
    pub fn extend(&mut self) {
        self.extension.get_or_insert(Extension { first_floor: self.floor.rev, bulk_writes: BulkWrites::default() });
    }

    /// The point from which the history of the catalog is complete, even beyond the window: a version is kept if it was
    /// replaced after both the revision and the time of this point. The time is the one from which deleted documents are
    /// kept. A purge advances the revision, because the progress of an index build names document ids.
    pub fn catalog_floor(&self) -> Option<RestorePoint> {
        let first = self.extension.as_ref()?.first_floor;
        Some(RestorePoint { rev: first.max(self.purged.rev), time_ms: self.deleted_ms })
    }

    /// Whether it readmits nothing that `earlier` had given up.
    pub(in crate::state::model) fn may_follow(&self, earlier: &Window) -> bool {
        self.floor.rev >= earlier.floor.rev
            && self.purged.rev >= earlier.purged.rev
            && self.redacted >= earlier.redacted
            && self.deleted_ms >= earlier.deleted_ms
            && self.changes_limit >= earlier.changes_limit
    }

    /// The logical size of the versions and changes in the window.
    pub fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum::<u64>() + self.rewrites.bytes()
    }

    /// The oldest restorable point of a collection.
    pub fn floor_of(&self, collection: CollectionId) -> RestorePoint {
        let own = self.own_floors().iter().find(|(other, _)| *other == collection);
        own.map_or(self.floor, |(_, floor)| *floor)
    }

    /// The oldest point at which every collection is restorable.
    pub fn common_floor(&self) -> RestorePoint {
        self.own_floors().iter().fold(self.floor, |floor, (_, own)| if own.rev > floor.rev { *own } else { floor })
    }

    /// The collections whose large documents have shortened their own window, with its start.
    pub fn own_floors(&self) -> &[(CollectionId, RestorePoint)] {
        self.rewrites.floors()
    }

    /// Adds the entry at `now`, which turned `bytes` into history, and advances the floor.
    pub fn add(
        &mut self,
        now: RestorePoint,
        bytes: u64,
        replaced: &[ReplacedVersion],
        settings: &Settings,
        level: u64,
    ) {
        let (length_ms, max_bytes) = (settings.window_ms(), settings.window_bytes());

        // A large drop or delete must not push itself out of the window.
        let max_command_bytes = max_bytes / 4;
        let mut bytes = bytes.min(max_command_bytes);
        if let Some(Extension { bulk_writes, .. }) = &mut self.extension {
            bulk_writes.expire(self.floor, now);
            bytes = bulk_writes.count(now, replaced, bytes, max_command_bytes);
        }

        if let [version] = replaced
            && crate::replay::BUSY_DOCUMENTS.is_on(level)
            && version.bytes >= MIN_DOCUMENT_BYTES
            && bytes > 1
            && Arc::make_mut(&mut self.rewrites).add(
                version.collection,
                now,
                bytes - 1,
                length_ms / SEGMENTS,
                max_bytes / SEGMENTS,
            )
        {
            // The window advances only for segments that are not empty.
            bytes = 1;
        }

        let is_full = self.segments.len() >= MAX_SEGMENTS;
        let is_open = |last: &Segment| {
            is_full || (now.time_ms < last.start_ms + length_ms / SEGMENTS && last.bytes < max_bytes / SEGMENTS)
        };
        let segments = Arc::make_mut(&mut self.segments);
        match segments.back_mut() {
            Some(last) if is_open(last) => (last.end, last.bytes) = (now, last.bytes + bytes),
            _ => segments.push_back(Segment { start_ms: now.time_ms, end: now, bytes }),
        }

        // Otherwise any writer could push the history out of a locked window.
        let max_bytes = if settings.is_window_locked() { u64::MAX } else { max_bytes };
        self.shrink(now.time_ms.checked_sub(length_ms), max_bytes);
        self.deleted_ms = self.deleted_ms.max(now.time_ms.saturating_sub(settings.tombstone_ms));
        while self.redacted < self.purged.rev && now.time_ms >= self.in_grace.time_ms + PURGE_GRACE_MS {
            (self.redacted, self.in_grace) = (self.in_grace.rev, self.purged);
        }
    }

    /// Gives up the segments that end by `until_ms`, and the oldest ones beyond `max_bytes`.
    pub fn shrink(&mut self, until_ms: Option<u64>, max_bytes: u64) {
        while let Some(&first) = self.segments.front() {
            let is_old = Some(first.end.time_ms) <= until_ms;
            if !is_old && self.bytes() <= max_bytes {
                return;
            }
            if !is_old && self.rewrites.bytes() > self.bytes() / 2 && Arc::make_mut(&mut self.rewrites).shed() {
                continue;
            }

            self.floor = first.end;
            Arc::make_mut(&mut self.segments).pop_front();
            if self.rewrites.is_behind(self.floor) {
                Arc::make_mut(&mut self.rewrites).expire(self.floor);
            }
        }
    }

    /// Gives up everything before `now`.
    pub fn clear(&mut self, now: RestorePoint) {
        self.segments = Arc::default();
        self.rewrites = Arc::default();
        self.floor = now;
    }

    /// The oldest revision whose changes are retained, if `maxChangeRevisions` alone asks for `limit`.
    pub fn changes_floor(&mut self, limit: u64, settings: &Settings) -> u64 {
        self.changes_limit = self.changes_limit.max(limit);
        // All collections share one change log, so the change records of a busy document take the others with them.
        let protected = if settings.lowers_changes() { u64::MAX } else { self.common_floor().rev + 1 };
        self.changes_limit.min(protected)
    }

    /// The cluster time at which an entry would release history.
    pub fn due_ms(&self, settings: &Settings) -> Option<u64> {
        let first = self.segments.iter().find(|segment| segment.bytes > 0);
        let purge = (self.redacted < self.purged.rev).then_some(self.in_grace.time_ms + PURGE_GRACE_MS);
        first.map(|first| first.end.time_ms + settings.window_ms()).into_iter().chain(purge).min()
    }

    /// A time before that of every revision after `rev`, which lies in the window.
    pub fn time_before(&self, rev: u64) -> u64 {
        let next = self.segments.iter().find(|segment| segment.end.rev > rev);
        next.map_or(u64::MAX, |segment| segment.start_ms.saturating_sub(1))
    }

    /// The oldest known revision in the window whose time is after `time_ms`; `u64::MAX` if there is none.
    pub fn rev_later_than(&self, time_ms: u64) -> u64 {
        let mut ends = std::iter::once(self.floor).chain(self.segments.iter().map(|segment| segment.end));
        ends.find(|end| end.time_ms > time_ms).map_or(u64::MAX, |end| end.rev)
    }

    /// The closest known writes around a time; `None` if it is outside the window.
    pub fn neighbours(&self, at_ms: u64) -> Option<Neighbours> {
        let ends = std::iter::once(self.floor).chain(self.segments.iter().map(|segment| segment.end));
        let before = ends.take_while(|end| end.time_ms <= at_ms).last()?;
        let mut times = self.segments.iter().flat_map(|segment| [segment.start_ms, segment.end.time_ms]);
        Some(Neighbours { before, after_ms: times.find(|ms| *ms > at_ms)? })
    }

    /// Appends the fields in their order, as LEB128 numbers.
    pub(in crate::state::model) fn encode(&self, out: &mut Vec<u8>) {
        let Window { floor, purged, in_grace, redacted, opened, deleted_ms, changes_limit, .. } = *self;
        let head = [
            floor.rev,
            floor.time_ms,
            purged.rev,
            purged.time_ms,
            in_grace.rev,
            in_grace.time_ms,
            redacted,
            opened.rev,
            opened.time_ms,
            deleted_ms,
            changes_limit,
        ];
        let segments = self.segments.iter().flat_map(|one| [one.start_ms, one.end.rev, one.end.time_ms, one.bytes]);
        out.reserve(48 + 24 * self.segments.len());
        head.into_iter()
            .chain([self.segments.len() as u64])
            .chain(segments)
            .for_each(|number| push_number(out, number));

        if let Some(Extension { first_floor, bulk_writes }) = &self.extension {
            if !self.rewrites.is_empty() {
                [REWRITES_MARKER]
                    .into_iter()
                    .chain(self.rewrites.numbers())
                    .for_each(|number| push_number(out, number));
            }
            push_number(out, *first_floor);
            bulk_writes.encode(out);
        }
    }

    pub(in crate::state::model) fn decode(mut bytes: &[u8]) -> Option<Window> {
        let mut next = || take_number(&mut bytes);
        let floor = RestorePoint { rev: next()?, time_ms: next()? };
        let purged = RestorePoint { rev: next()?, time_ms: next()? };
        let (in_grace, redacted) = (RestorePoint { rev: next()?, time_ms: next()? }, next()?);
        let opened = RestorePoint { rev: next()?, time_ms: next()? };
        let (deleted_ms, changes_limit) = (next()?, next()?);
        let segments = (0..next()?).map(|_| {
            Some(Segment { start_ms: next()?, end: RestorePoint { rev: next()?, time_ms: next()? }, bytes: next()? })
        });
        let segments = Arc::new(segments.collect::<Option<_>>()?);

        let mut extension = None;
        let mut rewrites = Arc::default();
        if !bytes.is_empty() {
            let mut first_floor = take_number(&mut bytes)?;
            if first_floor == REWRITES_MARKER {
                rewrites = Arc::new(Rewrites::decode(|| take_number(&mut bytes))?);
                first_floor = take_number(&mut bytes)?;
            }
            extension = Some(Extension { first_floor, bulk_writes: BulkWrites::decode(bytes)? });
        }
        Some(Window {
            floor,
            purged,
            in_grace,
            redacted,
            opened,
            deleted_ms,
            changes_limit,
            segments,
            extension,
            rewrites,
        })
    }
}
