//! Alarms: pairs of events in the cluster event log that open and close a problem.

use std::collections::{BTreeMap, BTreeSet};

use jettra_client::wire::{ClusterEvent, EventKind};
use serde_json::Value;

/// A node cannot read or write the archive of the continuous backup.
pub const ARCHIVE_FAILED: &str = "archive_failed";
/// Two data directories with this cluster's id and different histories have used the archive.
pub const ARCHIVE_FORK: &str = "archive_fork";
/// The archive does not lead from the newest full backup to the present.
pub const ARCHIVE_GAP: &str = "archive_gap";
/// A scheduled backup could not be created.
pub const BACKUP_FAILED: &str = "backup_failed";
/// A backup could not be copied to the bucket.
pub const BACKUP_NOT_COPIED: &str = "backup_not_copied";
/// A member's data differs from that of the others.
pub const DIGEST_MISMATCH: &str = "digest_mismatch";
/// A scheduled backup is missing or incomplete.
pub const BACKUP_MISSING: &str = "backup_missing";
/// A full backup in the repository of the continuous backup cannot be read.
pub const BACKUP_UNREADABLE: &str = "backup_unreadable";
/// A node runs on a copied or rolled-back data directory of a member.
pub const COPIED_NODE: &str = "copied_node";
/// A member has found corruption on its disk.
pub const CORRUPTION: &str = "corruption";
/// A rule lacks the index that enforces it.
pub const RULE_NOT_ENFORCED: &str = "rule_not_enforced";
/// In such an alarm of a release before 0.5, this text is followed by the ids of documents.
pub const BEFORE_DOCUMENT_IDS: &str = ", because document";

/// The identity of an alarm: its name, node and collection.
pub type AlarmKey = (String, Option<String>, Option<String>);

/// The key of the alarm that `event` raises or clears, if any.
pub fn alarm_key(event: &ClusterEvent) -> Option<AlarmKey> {
    let text = |name: &str| event.details.get(name).and_then(Value::as_str).map(str::to_owned);
    Some((text("alarm")?, event.node.clone(), text("collection")))
}

/// The open alarms, each with the event that raised it.
pub fn open_alarms(events: &[ClusterEvent]) -> BTreeMap<AlarmKey, ClusterEvent> {
    let mut open = BTreeMap::new();
    for event in events {
        let Some(key) = alarm_key(event) else { continue };
        match event.kind {
            EventKind::Alarm => {
                open.entry(key).or_insert_with(|| event.clone());
            }
            EventKind::AlarmOver => {
                open.remove(&key);
            }
            _ => {}
        }
    }
    open
}

/// Whether an alarm is still relevant: it names a current member, or no node at all.
pub fn concerns((_, node, _): &AlarmKey, present: &BTreeSet<String>) -> bool {
    node.as_ref().is_none_or(|node| present.contains(node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::NewEvent;

    fn alarm(kind: EventKind, rev: u64, node: &str) -> ClusterEvent {
        let NewEvent { kind, node, by, message, details } =
            NewEvent::new(kind, "x").node(node).with("alarm", "digest_mismatch").with("collection", "db/c");
        ClusterEvent { rev, time: rev, kind, node, by, message, details }
    }

    #[test]
    fn an_alarm_is_open_from_its_first_event_until_its_end() {
        use EventKind::{Alarm, AlarmOver};
        let events = [alarm(Alarm, 1, "a"), alarm(Alarm, 2, "b"), alarm(Alarm, 3, "a"), alarm(AlarmOver, 4, "b")];
        let open: Vec<u64> = open_alarms(&events).values().map(|event| event.rev).collect();
        assert_eq!(open, [1]);
        assert!(open_alarms(&[alarm(AlarmOver, 1, "a")]).is_empty());
    }
}
