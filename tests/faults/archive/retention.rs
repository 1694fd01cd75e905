//! Checks that no file leaves the bucket while the schedule still needs it.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;

use serde_json::Value;

use super::ledger::Point;

/// A deletion that was sent under one policy may arrive this long after the next one took effect.
const IN_FLIGHT_MS: u64 = 15_000;
/// The server judges a backup by the whole seconds in its name, which it chooses before the backup's revision.
const NAME_PRECISION_MS: u64 = 2_000;

#[derive(Debug, Clone, Copy)]
pub struct Policy {
    pub every_seconds: u64,
    pub keep: usize,
}

impl Policy {
    /// The policy under which backups expire soonest.
    pub const SHORTEST: Policy = Policy { every_seconds: 10, keep: 2 };

    /// Whether these backups have the required number and reach back far enough.
    fn is_met_by(&self, backups: &[Point], now_ms: u64) -> bool {
        let period_ms = (self.keep as u64 - 1) * self.every_seconds * 1_000;
        let covers_period = |backup: &Point| backup.time_ms + period_ms <= now_ms + NAME_PRECISION_MS;
        backups.len() >= self.keep && backups.iter().any(covers_period)
    }
}

/// The files of a bucket. Unlike Amazon S3, rclone shows uploads in progress.
#[derive(Default)]
pub struct Listing {
    /// Complete full backups, by name.
    backups: BTreeMap<String, Point>,
    /// The first and the last revision of each segment.
    segments: BTreeSet<(u64, u64)>,
}

impl Listing {
    pub fn read(folder: &Path) -> Listing {
        // A segment expires after its backup, so in this order a listing cannot show the reverse.
        let archives = names(folder).into_iter().filter(|name| name.starts_with("_archive_"));
        let segments = archives.flat_map(|archive| names(&folder.join(archive)));
        let segments = segments.filter_map(|name| segment_range(&name)).collect();

        let backups = names(folder).into_iter().filter(|name| name.ends_with(".zip"));
        let backups = backups.filter_map(|name| backup_point(&folder.join(&name)).map(|point| (name, point))).collect();
        Listing { backups, segments }
    }
}

fn names(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().into_string().unwrap()).collect()
}

fn segment_range(name: &str) -> Option<(u64, u64)> {
    let mut numbers = name.strip_suffix(".redo")?.split('-').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}

fn backup_point(path: &Path) -> Option<Point> {
    let mut zip = zip::ZipArchive::new(File::open(path).ok()?).ok()?;
    let manifest: Value = serde_json::from_reader(zip.by_name("manifest.json").ok()?).ok()?;
    Some(Point { rev: manifest["rev"].as_u64()?, time_ms: manifest["time"].as_u64()? })
}

/// A backup that left the bucket or returned to it. It is judged at the end, because its events may not be known yet.
struct Change {
    kind: ChangeKind,
    name: String,
    rev: u64,
    time_ms: u64,
    /// The backups in the bucket afterwards.
    backups: BTreeMap<String, Point>,
    policies: Vec<Policy>,
}

enum ChangeKind {
    Deleted,
    Returned,
}

#[derive(Default)]
pub struct RetentionCheck {
    /// Each policy, and the time until which a deletion may follow from it.
    policies: Vec<(Policy, u64)>,
    previous: Listing,
    deleted: BTreeSet<String>,
    changes: Vec<Change>,
    /// The number of changes that were known before the last listing.
    earlier_changes: usize,
    /// The revision of each backup's event.
    logged: BTreeMap<String, u64>,
    violations: Vec<String>,
}

impl RetentionCheck {
    /// Notes a policy that may take effect from now on.
    pub fn propose(&mut self, policy: Policy) {
        self.policies.push((policy, u64::MAX));
    }

    /// Notes that the last proposed policy has replaced the others.
    pub fn confirm(&mut self, now_ms: u64) {
        for (_, until_ms) in self.policies.iter_mut().rev().skip(1) {
            *until_ms = (*until_ms).min(now_ms + IN_FLIGHT_MS);
        }
    }

    /// Notes the backups in a part of the cluster event log.
    pub fn note_events(&mut self, events: &Value) {
        for event in events.as_array().unwrap().iter().filter(|event| event["kind"] == "backup") {
            if let Some(file) = event["file"].as_str() {
                self.logged.insert(file.to_owned(), event["rev"].as_u64().unwrap());
            }
        }
    }

    pub fn observe(&mut self, current: Listing, now_ms: u64) {
        self.policies.retain(|(_, until_ms)| now_ms <= *until_ms);
        self.complete_deletions(&current);
        self.note_changes(&current, now_ms);
        self.check_segments(&current);
        self.previous = current;
    }

    /// A listing is not atomic, so the one that shows a deletion can miss the upload that allowed it. The next cannot.
    fn complete_deletions(&mut self, current: &Listing) {
        let latest = self.changes[self.earlier_changes..].iter_mut();
        for deletion in latest.filter(|change| matches!(change.kind, ChangeKind::Deleted)) {
            deletion.backups.extend(current.backups.clone());
            deletion.backups.remove(&deletion.name);
        }
        self.earlier_changes = self.changes.len();
    }

    fn note_changes(&mut self, current: &Listing, now_ms: u64) {
        let change = |kind, name: &str, point: &Point| Change {
            kind,
            name: name.to_owned(),
            rev: point.rev,
            time_ms: now_ms,
            backups: current.backups.clone(),
            policies: self.policies.iter().map(|(policy, _)| *policy).collect(),
        };

        for (name, point) in &current.backups {
            if self.deleted.remove(name) {
                self.changes.push(change(ChangeKind::Returned, name, point));
            }
        }

        for (name, point) in self.previous.backups.iter().filter(|(name, _)| !current.backups.contains_key(*name)) {
            self.deleted.insert(name.clone());
            self.changes.push(change(ChangeKind::Deleted, name, point));
        }
    }

    /// How another backup compares with the changed one. The event log defines the order, which can differ from that
    /// of the revisions if two nodes create backups at once. A backup whose event was lost has only its revision.
    fn order(&self, name: &str, point: &Point, change: &Change) -> Ordering {
        match (self.logged.get(name), self.logged.get(&change.name)) {
            (Some(other), Some(changed)) => other.cmp(changed),
            _ => point.rev.cmp(&change.rev),
        }
    }

    fn violation(&self, change: &Change) -> Option<String> {
        let Change { name, time_ms, policies, .. } = change;
        let backups_where = |is_wanted: fn(Ordering) -> bool| -> Vec<Point> {
            let wanted = change.backups.iter().filter(|(name, point)| is_wanted(self.order(name, point, change)));
            wanted.map(|(_, point)| *point).collect()
        };

        match change.kind {
            ChangeKind::Deleted => {
                let newer = backups_where(Ordering::is_ge);
                let is_expired = policies.iter().any(|policy| policy.is_met_by(&newer, *time_ms));
                (!is_expired).then(|| format!("{name} was deleted at {time_ms}, leaving {newer:?} under {policies:?}"))
            }
            // After `keep` was raised, the schedule may need a deleted backup again.
            ChangeKind::Returned => {
                let newer = backups_where(Ordering::is_gt);
                let is_expired = policies.iter().all(|policy| policy.is_met_by(&newer, *time_ms));
                is_expired.then(|| format!("{name} was uploaded again after it had expired"))
            }
        }
    }

    fn check_segments(&mut self, current: &Listing) {
        for &(first, last) in self.previous.segments.difference(&current.segments) {
            // Without a successor, or with a replacement, it may have been an aborted upload.
            let has_successor = self.previous.segments.iter().any(|next| next.0 == last + 1);
            let is_replaced = current.segments.iter().any(|other| (other.0..=other.1).contains(&last));
            let is_needed = current.backups.values().any(|backup| backup.rev < last);
            if has_successor && is_needed && !is_replaced {
                self.violations
                    .push(format!("the segment of revisions {first} to {last} was deleted before its backup"));
            }
        }
    }

    /// A summary, or the violations.
    pub fn result(&self) -> Result<String, String> {
        let mut violations = self.violations.clone();
        violations.extend(self.changes.iter().filter_map(|change| self.violation(change)));

        if violations.is_empty() {
            return Ok(format!("{} backups expired, none early", self.deleted.len()));
        }
        Err(violations.join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Backups at these seconds, which are also their revisions, and segments from `first_segment` on.
    fn listing(seconds: &[u64], first_segment: u64) -> Listing {
        let backups = seconds.iter().map(|&rev| (rev.to_string(), Point { rev, time_ms: rev * 1_000 })).collect();
        Listing { backups, segments: (first_segment..100).map(|rev| (rev, rev)).collect() }
    }

    /// Whether these listings may follow each other at second 100, long after `keep` was raised to 3.
    fn accepts<const N: usize>(listings: [Listing; N]) -> bool {
        accepts_with_log(&[], listings)
    }

    /// Like `accepts`, with an event log that records the backups `logged` in this order.
    fn accepts_with_log<const N: usize>(logged: &[&str], listings: [Listing; N]) -> bool {
        let mut check = RetentionCheck::default();
        check.propose(Policy::SHORTEST);
        check.propose(Policy { every_seconds: 10, keep: 3 });
        check.confirm(0);
        for listing in listings {
            check.observe(listing, 100_000);
        }

        let events = logged.iter().zip(1..).map(|(file, rev)| json!({ "kind": "backup", "file": file, "rev": rev }));
        check.note_events(&events.collect());
        check.result().is_ok()
    }

    #[test]
    fn only_files_that_the_current_policy_does_not_need_may_be_deleted() {
        let before = || listing(&[70, 80, 90, 100], 70);
        assert!(accepts([before(), listing(&[80, 90, 100], 81)]));

        assert!(!accepts([before(), listing(&[90, 100], 70)]), "a stale policy");
        assert!(!accepts([before(), listing(&[80, 90, 100], 82)]), "a needed segment");
        assert!(!accepts([before(), listing(&[80, 90, 100], 70), before()]), "an expired backup returns");
        assert!(!accepts([listing(&[70, 98, 99, 100], 70), listing(&[98, 99, 100], 70)]), "a burst");
    }

    #[test]
    fn the_upload_that_allows_a_deletion_must_be_in_the_next_listing_at_the_latest() {
        let before = || listing(&[70, 80, 90], 70);
        let torn = || listing(&[80, 90], 70);
        let after = || listing(&[80, 90, 100], 70);

        assert!(accepts([before(), torn(), after()]));
        assert!(!accepts([before(), torn(), torn(), after()]));
        assert!(!accepts([before(), torn(), before()]), "the deleted backup does not count");
    }

    #[test]
    fn the_event_log_decides_which_of_two_overlapping_backups_expires_first() {
        let leaving = |kept| [listing(&[70, 72, 80, 90], 70), listing(&[kept, 80, 90], 70)];

        let in_order = ["70", "72", "80", "90"];
        assert!(accepts_with_log(&in_order, leaving(72)));
        assert!(!accepts_with_log(&in_order, leaving(70)));

        let overtaken = ["72", "70", "80", "90"];
        assert!(accepts_with_log(&overtaken, leaving(70)));
        assert!(!accepts_with_log(&overtaken, leaving(72)));
    }
}
