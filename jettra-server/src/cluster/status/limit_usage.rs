//! The cluster-wide limits that fill slowly. One table gives each its metrics and its notice.

use crate::backup::bucket::MAX_LISTED_NAMES;
use crate::backup::status::Observed;
use crate::state::{Fill, State};

/// A limit has a notice from this use on.
const NOTICE_PERCENT: u128 = 80;

/// What happens at a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhenFull {
    /// Requests that need more fail.
    Rejects,
    /// The oldest records are removed early.
    Evicts,
}

/// A limit and its current use.
#[derive(Debug)]
pub struct LimitUsage {
    /// The label in the metrics. It ends with `_bytes` if the limit is a size.
    pub name: &'static str,
    pub fill: Fill,
    pub when_full: WhenFull,
    /// What is counted.
    pub subject: &'static str,
    pub at_risk: &'static str,
    pub next: &'static str,
}

impl LimitUsage {
    pub fn is_size(&self) -> bool {
        self.name.ends_with("_bytes")
    }

    /// The use in percent, rounded down. It exceeds 100 after a limit was lowered.
    pub fn percent(&self) -> u128 {
        u128::from(self.fill.used) * 100 / u128::from(self.fill.max.max(1))
    }

    pub fn is_nearly_full(&self) -> bool {
        self.percent() >= NOTICE_PERCENT
    }
}

/// The use of the limits of the continuous backup, which is not replicated.
#[derive(Debug, Clone, Copy, Default)]
pub struct ArchiveUsage {
    pub backlog_bytes: u64,
    pub bucket_segments: u64,
}

impl ArchiveUsage {
    pub fn of(observed: &Observed) -> Self {
        ArchiveUsage { backlog_bytes: observed.backlog_bytes, bucket_segments: observed.bucket_segments }
    }
}

/// The use of all limits.
#[rustfmt::skip]
pub fn measure(state: &State, archive: ArchiveUsage) -> Vec<LimitUsage> {
    use WhenFull::{Evicts, Rejects};
    const EARLY_EVENTS: &str = "the oldest events are removed before eventMs has passed";
    const OLDEST_AUDIT: &str = "the oldest audit entries of that kind are removed";
    const SAVE_AUDIT: &str = "if you need older entries, save them regularly from GET /api/audit, or keep the nodes' logs";

    let used = state.occupancy();
    let backlog = Fill { used: archive.backlog_bytes, max: state.settings().max_backlog_bytes() };
    let segments = Fill { used: archive.bucket_segments, max: MAX_LISTED_NAMES as u64 };
    let limit = |name, fill, when_full, subject, at_risk, next| LimitUsage { name, fill, when_full, subject, at_risk, next };

    vec![
        limit("databases", used.databases, Rejects, "the number of databases",
            "a write that needs a new database fails",
            "drop unused databases, or raise the setting maxDatabases"),
        limit("collections", used.collections, Rejects, "the number of collections",
            "a write that needs a new collection or database fails",
            "drop unused collections, or raise the setting maxCollections"),
        limit("users", used.users, Rejects, "the number of users",
            "only an administrator can create further users",
            "delete unused users"),
        limit("definition_bytes", used.definition_bytes, Rejects, "the memory of index definitions and collection options",
            "new indexes, validators and views are rejected",
            "drop unused indexes and views, or shorten filters and validators"),
        limit("rule_bytes", used.rule_bytes, Rejects, "the memory of the rules of all databases",
            "new rules are rejected",
            "delete or simplify rules"),
        limit("bucket_segments", segments, Rejects, "the number of archive segments in the bucket",
            "the archive cannot be listed, so a point-in-time restore fails and no segment expires",
            "lower keep in the backup schedule, or continue in a new folder"),
        limit("recovery_window_bytes", used.window_bytes, Evicts, "the size of the recovery window",
            "the window gets shorter, so undo and change streams cannot go back as far as configured",
            "raise the setting recoveryWindowBytes"),
        limit("dropped_collections", used.dropped_collections, Evicts, "the number of dropped collections in the recovery window",
            "the oldest drops cannot be undone; in a locked window, only an administrator can drop more",
            "drop collections less often, or shorten the recovery window"),
        limit("backup_backlog_bytes", backlog, Evicts, "the largest backlog of the continuous backup",
            "the oldest changes are discarded, which leaves a gap in the archive",
            "restore the access to the archive, or raise the setting backupBacklogBytes"),
        limit("requests", used.requests, Evicts, "the number of stored results of idempotent requests",
            "the user with the most results loses the oldest ones early, so a late retry of that user may be applied twice",
            "raise the setting maxRequests, or lower requestMs"),
        limit("request_bytes", used.request_bytes, Evicts, "the size of the stored results of idempotent requests",
            "a late retry may not get its large result, and one of the user with the most results may be applied twice",
            "raise the setting maxRequestBytes, or lower requestMs"),
        limit("sessions", used.sessions, Evicts, "the number of client sessions",
            "the user with the most sessions loses idle ones early, so a late retry of that user may be applied twice",
            "reuse clients instead of creating new ones, raise the setting maxSessions, or lower sessionMs"),
        limit("tokens", used.tokens, Evicts, "the number of token records",
            "the oldest records of logins are removed before they expire",
            "reuse tokens instead of logging in again, or raise the setting maxSessions"),
        limit("events", used.events, Evicts, "the number of cluster events",
            EARLY_EVENTS, "raise the setting maxEvents, or lower eventMs"),
        limit("event_bytes", used.event_bytes, Evicts, "the size of the cluster event log",
            EARLY_EVENTS, "raise the setting maxEventBytes, or lower eventMs"),
        limit("audit_entries", used.audit_entries, Evicts, "the number of audit entries of one kind",
            OLDEST_AUDIT, SAVE_AUDIT),
        limit("audit_bytes", used.audit_bytes, Evicts, "the size of the audit entries of one kind",
            OLDEST_AUDIT, SAVE_AUDIT),
    ]
}

/// Sets the gauges of every limit.
pub fn update_gauges(state: &State, archive: ArchiveUsage) {
    for usage in measure(state, archive) {
        let when_full = match usage.when_full {
            WhenFull::Rejects => "rejects",
            WhenFull::Evicts => "evicts",
        };
        metrics::gauge!("jettra_limit_used", "limit" => usage.name, "when_full" => when_full)
            .set(usage.fill.used as f64);
        metrics::gauge!("jettra_limit_max", "limit" => usage.name, "when_full" => when_full).set(usage.fill.max as f64);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::storage::Store;

    fn empty_state() -> State {
        State::open(Arc::new(Store::in_memory())).unwrap()
    }

    #[test]
    fn a_limit_is_nearly_full_from_80_percent_on() {
        let state = empty_state();
        let threshold = (state.settings().max_backlog_bytes() * 4).div_ceil(5);
        let nearly_full = |backlog_bytes, bucket_segments| -> Vec<&str> {
            measure(&state, ArchiveUsage { backlog_bytes, bucket_segments })
                .iter()
                .filter(|usage| usage.is_nearly_full())
                .map(|usage| usage.name)
                .collect()
        };

        assert_eq!(nearly_full(threshold - 1, 15_999_999), [""; 0]);
        assert_eq!(nearly_full(threshold, 0), ["backup_backlog_bytes"]);
        assert_eq!(nearly_full(u64::MAX, 0), ["backup_backlog_bytes"]);
        assert_eq!(nearly_full(0, 16_000_000), ["bucket_segments"]);
    }

    #[test]
    fn the_manual_names_every_limit() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operate/monitoring.md");
        let page = std::fs::read_to_string(path).unwrap();
        for usage in measure(&empty_state(), ArchiveUsage::default()) {
            assert!(page.contains(&format!("`{}`", usage.name)), "monitoring.md lacks {}", usage.name);
        }
    }
}
