//! Merges the feeds of all watchers into the state of each document at each revision.

use std::collections::{BTreeMap, HashMap};

use jettra_client::wire::Position;

use crate::workload::history::{Call, Change, ChangeKind, Content, Event, History, Key, Op, Outcome};

/// The changes that any watcher received, by position.
pub struct Timeline {
    pub changes: BTreeMap<Position, Change>,
    /// The changes of each document, sorted by revision. The first member represents a group.
    by_key: HashMap<Key, Vec<(u64, ChangeKind)>>,
    /// The timeline has every change up to this revision. `None` if every feed had a gap or an invalid event.
    pub complete_to: Option<u64>,
}

impl Timeline {
    pub fn of(history: &History) -> Timeline {
        let mut changes: BTreeMap<Position, Change> = BTreeMap::new();
        let mut complete_to = None;
        for feed in &history.feeds {
            let (mut told, mut is_whole) = (0, true);
            for event in &feed.events {
                match event {
                    Event::Change(change) => {
                        // More changes of the same revision may follow, so only the previous revision is complete.
                        told = told.max(change.position.rev.saturating_sub(1));
                        let known = changes.entry(change.position).or_insert(*change);
                        if known.what == ChangeKind::SavedUnseen {
                            *known = *change;
                        }
                    }
                    Event::Progress(position) => {
                        let through =
                            if position.n == u32::MAX { position.rev } else { position.rev.saturating_sub(1) };
                        told = told.max(through);
                    }
                    Event::Compacted | Event::Wrong(_) => is_whole = false,
                    Event::Opened { .. } => {}
                }
            }
            if is_whole {
                complete_to = complete_to.max(Some(told));
            }
        }
        let mut by_key: HashMap<Key, Vec<(u64, ChangeKind)>> = HashMap::new();
        for change in changes.values().filter(|change| change.member == 0) {
            by_key.entry(change.key).or_default().push((change.position.rev, change.what));
        }
        Timeline { changes, by_key, complete_to }
    }

    /// Returns the changes of a document, sorted by revision.
    pub fn changes_of(&self, key: Key) -> &[(u64, ChangeKind)] {
        self.by_key.get(&key).map_or(&[], Vec::as_slice)
    }

    /// Returns the last change of a document at or before `index`.
    pub fn at(&self, key: Key, index: u64) -> Option<(u64, ChangeKind)> {
        let changes = self.changes_of(key);
        changes[..changes.partition_point(|(rev, _)| *rev <= index)].last().copied()
    }

    /// Returns the change of a document at exactly revision `rev`.
    pub fn by(&self, key: Key, rev: u64) -> Option<ChangeKind> {
        self.at(key, rev).filter(|(at, _)| *at == rev).map(|(_, told)| told)
    }

    /// Returns the first change of a document after revision `rev`.
    pub fn after(&self, key: Key, rev: u64) -> Option<(u64, ChangeKind)> {
        let changes = self.changes_of(key);
        changes.get(changes.partition_point(|(at, _)| *at <= rev)).copied()
    }
}

/// Whether `content` can be the state after a change. A save whose content is unknown matches any existing document.
pub fn is_content(told: ChangeKind, content: Option<Content>) -> bool {
    match (told, content) {
        (ChangeKind::Saved(told), Some(content)) => told == content,
        (ChangeKind::SavedUnseen, content) => content.is_some(),
        (ChangeKind::Deleted, content) => content.is_none(),
        (ChangeKind::Saved(_), None) => false,
    }
}

/// Whether the operation of `call` could have produced a change, regardless of the call's outcome.
pub fn may_be(call: &Call, told: ChangeKind) -> bool {
    match (told, call.op) {
        (ChangeKind::SavedUnseen, op) => op.is_write() && op != Op::Delete,
        (ChangeKind::Deleted, op) => op == Op::Delete,
        (ChangeKind::Saved(content), Op::Save { tag } | Op::Create { tag } | Op::Swap { tag, .. }) => {
            content == Content { saved: tag, patched: 0 }
        }
        (ChangeKind::Saved(content), Op::Patch { tag }) => content.patched == tag,
        (ChangeKind::Saved(content), Op::Restore { content: restored, .. }) => content == restored,
        (ChangeKind::Saved(_), _) => false,
    }
}

/// Whether a call is a write that was acknowledged or has an unknown outcome.
pub fn may_have_happened(call: &Call) -> bool {
    call.op.is_write() && matches!(call.outcome, Outcome::Written { .. } | Outcome::Unknown(_))
}
