//! Recent changes of the backup schedule that reduce the protection of the data.
//!
//! They are derived from the cluster event log, so it does not matter which route or version has changed a setting.

use std::collections::BTreeMap;

use jettra_client::wire::{ClusterEvent, EventKind};
use serde_json::Value;

use crate::backup::keys::{BackupKeys, labels};
use crate::state::{BACKUP_CONTINUOUS, BACKUP_EVERY, BACKUP_KEEP, BACKUP_TO, NewEvent, Settings};

/// The number of scheduled backups to keep if a request does not name it.
pub const DEFAULT_KEEP: u64 = 28;
/// How long a reduction is reported unless it is acknowledged.
const REPORTED_MS: u64 = 7 * 24 * 60 * 60 * 1000;
/// The `call` of the event that acknowledges all reductions.
const ACKNOWLEDGE: &str = "acknowledge_backup_schedule";
/// The detail of the event that announces a [`Reduction::KeepReset`].
const FORMER_KEEP: &str = "formerKeep";

/// A change that leaves the data less protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reduction {
    BackupsOff,
    CopiesOff,
    ArchiveOff,
    EncryptionOff,
    /// A request lowered `keep` to its default by omitting it.
    KeepReset {
        former: u64,
    },
}

impl std::fmt::Display for Reduction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Reduction::BackupsOff => f.write_str("scheduled backups were turned off"),
            Reduction::CopiesOff => f.write_str("copying backups to the bucket was turned off"),
            Reduction::ArchiveOff => f.write_str("the archive of the continuous backup was turned off"),
            Reduction::EncryptionOff => f.write_str("the encryption of backups was turned off"),
            Reduction::KeepReset { former } => write!(
                f,
                "keep was omitted and fell from {former} to {DEFAULT_KEEP}, which deletes backups after 7 days or once \
                 it is acknowledged"
            ),
        }
    }
}

/// The event with which `user` confirms that all reductions so far are intended.
pub fn acknowledgement(user: &str) -> NewEvent {
    let event = NewEvent::new(EventKind::Asked, format!("{user} acknowledged the backup schedule"));
    NewEvent { by: Some(user.to_owned()), ..event.with("call", ACKNOWLEDGE) }
}

/// The event that precedes a change of `keep` from `former` to its default, if the request has omitted it.
pub fn keep_omission(user: &str, former: u64) -> NewEvent {
    let event = NewEvent::new(EventKind::Asked, format!("{user} asked to replace the backup schedule without keep"));
    NewEvent { by: Some(user.to_owned()), ..event.with("call", "change").with(FORMER_KEEP, former) }
}

/// The recent reductions that were neither reverted nor acknowledged, each with its time.
pub fn reductions(events: &[ClusterEvent], now_ms: u64) -> BTreeMap<Reduction, u64> {
    let mut open = BTreeMap::new();
    let mut former_keep = None;

    for event in events {
        if event.details.get("call").is_some_and(|call| call == ACKNOWLEDGE) {
            open.clear();
        }
        former_keep = event.details.get(FORMER_KEEP).and_then(Value::as_u64).or(former_keep);
        let Some(changed) = event.details.get("changed").filter(|_| event.kind == EventKind::Settings) else {
            continue;
        };

        for (setting, reduction) in [
            (BACKUP_EVERY, Reduction::BackupsOff),
            (BACKUP_TO, Reduction::CopiesOff),
            (BACKUP_CONTINUOUS, Reduction::ArchiveOff),
            (Settings::BACKUP_RECIPIENTS, Reduction::EncryptionOff),
        ] {
            let Some(value) = changed.get(setting) else { continue };
            if value == 0 || value == "" {
                open.insert(reduction, event.time);
            } else {
                open.remove(&reduction);
            }
        }

        if let Some(keep) = changed.get(BACKUP_KEEP) {
            open.retain(|reduction, _| !matches!(reduction, Reduction::KeepReset { .. }));
            if let Some(former) = former_keep.take().filter(|_| keep == DEFAULT_KEEP) {
                open.insert(Reduction::KeepReset { former }, event.time);
            }
        }
    }

    open.retain(|_, time| now_ms < time.saturating_add(REPORTED_MS));
    open
}

/// The time of a rotation that has left the users of new backups with another key, and a warning about it.
///
/// A separate key may be intended, so an acknowledgement ends the warning. Time does not: the harm comes only when the
/// old key is discarded.
pub fn incomplete_rotation(events: &[ClusterEvent], settings: &Settings) -> Option<(u64, String)> {
    let keys = BackupKeys::of(settings);
    if !keys.has_separate_users_key() {
        return None;
    }

    let changes = |event: &ClusterEvent, setting: &str| {
        event.kind == EventKind::Settings && event.details.get("changed").and_then(|all| all.get(setting)).is_some()
    };
    let confirms = |event: &ClusterEvent| {
        changes(event, Settings::BACKUP_USERS) || event.details.get("call").is_some_and(|call| call == ACKNOWLEDGE)
    };
    let mut unconfirmed = events.iter().rev().take_while(|event| !confirms(event));
    let rotation = unconfirmed.find(|event| changes(event, Settings::BACKUP_RECIPIENTS))?;

    let warning = format!(
        "backupRecipients was changed but backupUsers was not: the users in new backups still need {}",
        labels(&keys.users)
    );
    Some((rotation.time, warning))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reduction_is_reported_for_a_week() {
        let NewEvent { kind, node, by, message, details } =
            NewEvent::new(EventKind::Settings, "").with("changed", json!({ BACKUP_TO: "", BACKUP_KEEP: DEFAULT_KEEP }));
        let events = [ClusterEvent { rev: 1, time: 5, kind, node, by, message, details }];

        assert_eq!(reductions(&events, REPORTED_MS), [(Reduction::CopiesOff, 5)].into());
        assert!(reductions(&events, REPORTED_MS + 5).is_empty());
    }
}
