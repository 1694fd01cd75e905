//! The full backups that a continuous backup needs between the scheduled ones, according to the cluster event log.

use jettra_client::wire::{ClusterEvent, EventKind};

use super::alarms::{ARCHIVE_GAP, BACKUP_MISSING};
use crate::state::{BACKUP_CONTINUOUS, BACKUP_TO, Settings};

/// The shortest and the longest pause before an extra backup, as divisors of the schedule's interval.
const FIRST_PAUSE_DIVISOR: u64 = 64;
const LAST_PAUSE_DIVISOR: u64 = 4;

/// Whether an event starts an archive.
pub fn starts_archive(event: &ClusterEvent) -> bool {
    let changed = event.details.get("changed").filter(|_| event.kind == EventKind::Settings);
    changed.is_some_and(|changed| changed.get(BACKUP_CONTINUOUS).or(changed.get(BACKUP_TO)).is_some())
}

/// Whether an event changes the keys of the backups. After a new full backup, a restore needs only the new keys.
pub fn changes_recipients(event: &ClusterEvent) -> bool {
    let changed = event.details.get("changed").filter(|_| event.kind == EventKind::Settings);
    changed.is_some_and(|changed| {
        changed.get(Settings::BACKUP_RECIPIENTS).or(changed.get(Settings::BACKUP_USERS)).is_some()
    })
}

/// Whether an event reports a loss that only a new full backup repairs.
pub fn interrupts_archive(event: &ClusterEvent) -> bool {
    let alarm = event.details.get("alarm").filter(|_| event.kind == EventKind::Alarm);
    alarm.is_some_and(|alarm| alarm == ARCHIVE_GAP || alarm == BACKUP_MISSING)
}

/// How often the current archive was interrupted in the last `every_ms`. Losses between two backups count as one.
pub fn interruptions(events: &[ClusterEvent], every_ms: u64, now_ms: u64) -> usize {
    let is_earlier = |event: &ClusterEvent| starts_archive(event) || event.time.saturating_add(every_ms) <= now_ms;
    let recent = &events[events.iter().rposition(is_earlier).map_or(0, |last| last + 1)..];

    recent.split(|event| event.kind == EventKind::Backup).filter(|run| run.iter().any(interrupts_archive)).count()
}

/// The minimum time from the last backup to an extra one. It grows with the number of `interruptions`, because a
/// link that cannot carry the writes cannot carry a full backup after each gap either.
pub fn pause_ms(interruptions: usize, every_ms: u64) -> u64 {
    if interruptions < 2 {
        return 0;
    }
    let divisor = (2..interruptions).fold(FIRST_PAUSE_DIVISOR, |divisor, _| divisor / 2);
    every_ms / divisor.max(LAST_PAUSE_DIVISOR)
}
