//! Every background task that retries after a failure, with the consequence and the remedy if it keeps failing.
//!
//! Jobs on the store and the log are not listed, because their failure stops the node.

use std::time::Duration;

/// Exceeds the pause between two attempts of most tasks, including the time limit of an attempt.
const USUAL_LAPSE: Duration = Duration::from_secs(120);
const CHECK_LEADER: &str = "resolve the doctor's findings first; the task needs a leader that can write";

/// A background task.
#[derive(Debug)]
pub struct Task {
    /// The label in the metrics, and the name in a node's report.
    pub name: &'static str,
    /// The text of its notice. `None` if its alarm is already a finding.
    pub notice: Option<TaskNotice>,
    /// Its failure is forgotten after this long without another, because the work may have passed to another node.
    /// `None` if the task itself reports that it has no work left.
    pub lapse: Option<Duration>,
    /// Whether it writes to the log, so that its failures say nothing once a leader has returned or changed.
    pub needs_leader: bool,
}

#[derive(Debug)]
pub struct TaskNotice {
    /// Completes "keeps failing to".
    pub work: &'static str,
    pub at_risk: &'static str,
    pub next: &'static str,
}

impl Task {
    const fn new(name: &'static str, work: &'static str, at_risk: &'static str, next: &'static str) -> Task {
        Task { name, notice: Some(TaskNotice { work, at_risk, next }), lapse: Some(USUAL_LAPSE), needs_leader: false }
    }

    /// A task that only writes to the log.
    const fn write(name: &'static str, work: &'static str, at_risk: &'static str) -> Task {
        Task::new(name, work, at_risk, CHECK_LEADER).needing_leader()
    }

    const fn with_alarm(name: &'static str) -> Task {
        Task { name, notice: None, lapse: None, needs_leader: false }
    }

    const fn lapsing(self, lapse: Option<Duration>) -> Task {
        Task { lapse, ..self }
    }

    const fn needing_leader(self) -> Task {
        Task { needs_leader: true, ..self }
    }

    pub const BACKUP: Task = Task::with_alarm("backup");
    pub const BACKUP_UPLOAD: Task = Task::with_alarm("backup_upload");
    pub const ARCHIVE: Task = Task::with_alarm("archive");
    pub const BUCKET_EXPIRY: Task = Task::new(
        "bucket_expiry",
        "delete expired backups from the bucket",
        "data outlives its retention, and the bucket keeps growing",
        "allow s3:DeleteObject for the nodes' credentials, or delete the expired backups yourself",
    )
    .lapsing(None);
    pub const ARCHIVE_EXPIRY: Task = Task::new(
        "archive_expiry",
        "delete expired segments of the continuous backup",
        "data outlives its retention, and the archive keeps growing",
        "allow the nodes to delete files at the destination; a bucket needs s3:DeleteObject",
    )
    .lapsing(None);
    pub const BACKUP_EXPIRY: Task = Task::new(
        "backup_expiry",
        "delete expired backups from BackupDir",
        "data outlives its retention, and the disk fills",
        "check the permissions of BackupDir, or delete the file yourself",
    );
    pub const UPLOAD_CLEANUP: Task = Task::new(
        "upload_cleanup",
        "delete uploaded backups from BackupDir",
        "the disk fills",
        "check the permissions of BackupDir, or delete the file yourself",
    );
    pub const BACKLOG_TRIM: Task = Task::new(
        "backlog_trim",
        "trim the backlog of the continuous backup",
        "the backlog grows beyond backupBacklogBytes",
        "check the node's log and its disk",
    );
    pub const FORK_CHECK: Task = Task::new(
        "fork_check",
        "list the timelines of the continuous backup",
        "a copy of this cluster that writes to the same archive is not reported",
        "restore the node's access to the destination of the backups",
    );
    pub const RESTORE_CLEANUP: Task =
        Task::write("restore_cleanup", "drop the remains of a failed restore", "they keep their disk space");
    pub const FILE_CLEANUP: Task = Task::new(
        "file_cleanup",
        "remove erased data from its files, or to report that",
        "the cleanup after an erasure stays pending",
        "check the permissions of the data directory, and that the node can reach the leader",
    );
    pub const INDEX_BUILD: Task = Task::write("index_build", "build indexes", "queries cannot use the new indexes");
    pub const EXPIRY: Task = Task::write("expiry", "delete expired documents", "documents outlive their TTL");
    pub const RECOVERY_WINDOW: Task =
        Task::write("recovery_window", "advance the recovery window", "history outlives its retention");
    pub const DIGEST_CHECK: Task = Task::write(
        "digest_check",
        "start a comparison of the members' data",
        "a member whose data differs is not detected",
    );
    pub const QUARANTINE: Task = Task::write(
        "quarantine",
        "change the quarantine of a member",
        "a member may serve data that differs, or stay in quarantine after its repair",
    )
    .lapsing(Some(Duration::from_secs(15 * 60)));
    pub const REFETCH: Task = Task::new(
        "refetch",
        "replace its data, which differs from that of the other members",
        "the member stays in quarantine",
        "check the permissions of the data directory, and its free space",
    );
    pub const FEATURE_LEVEL: Task = Task::new(
        "feature_level",
        "raise the feature level",
        "the corrections and features of this release that need its level are unavailable",
        "cluster upgrade raises it, or names the obstacle",
    )
    .needing_leader();
    pub const AUTOPILOT: Task = Task::new(
        "autopilot",
        "complete a step of the autopilot",
        "dead voters are not replaced, and leadership does not follow the priorities",
        "cluster autopilot shows the step, and cluster events its attempts",
    )
    .needing_leader();
    pub const MEMBERSHIP: Task = Task::new(
        "membership",
        "finish a change of the membership",
        "a new or moved member does not vote",
        "check that the leader can reach that member, or remove it with cluster deregister",
    )
    .needing_leader();
    pub const MEMBER_ROLES: Task =
        Task::write("member_roles", "update the members' roles", "_clusternodes is outdated");
    pub const MEMBER_ZONE: Task =
        Task::write("member_zone", "record its zone", "the autopilot plans with an outdated zone");
    pub const MEMBER_CAPACITY: Task = Task::write(
        "member_capacity",
        "record its capacity for large writes",
        "large atomic writes may be rejected while this node is down",
    );
    pub const MEMBER_ADDRESSES: Task = Task::new(
        "member_addresses",
        "store the members' addresses",
        "the node may not find the other members if it loses its state",
        "check the free space and the permissions of the data directory",
    );
    pub const REPAIR_REPORT: Task = Task::new(
        "repair_report",
        "report repaired corruption",
        "the corrupt state keeps its disk space",
        "check the permissions of the data directory, and that the node can reach the leader",
    );
    pub const EVENT_LOG: Task =
        Task::write("event_log", "write cluster events", "events and alarms are only in the node's log");
    pub const AUDIT_LOG: Task = Task::write("audit_log", "replicate audit entries", "they are only in the node's log");
    pub const ADMIN_PASSWORD: Task = Task::write(
        "admin_password",
        "store AdminPassword",
        "the cluster has no administrator password, and the node is not ready",
    );
    pub const PASSWORD_EXPIRY: Task = Task::write(
        "password_expiry",
        "discard expired passwords",
        "they no longer log in, but their transactions and streams continue",
    );
    pub const SCRAM_SETUP: Task = Task::write("scram_setup", "turn on scramVerifiers", "MongoDB drivers cannot log in");

    pub const ALL: &[Task] = &[
        Task::BACKUP,
        Task::BACKUP_UPLOAD,
        Task::ARCHIVE,
        Task::BUCKET_EXPIRY,
        Task::ARCHIVE_EXPIRY,
        Task::BACKUP_EXPIRY,
        Task::UPLOAD_CLEANUP,
        Task::BACKLOG_TRIM,
        Task::FORK_CHECK,
        Task::RESTORE_CLEANUP,
        Task::FILE_CLEANUP,
        Task::INDEX_BUILD,
        Task::EXPIRY,
        Task::RECOVERY_WINDOW,
        Task::DIGEST_CHECK,
        Task::QUARANTINE,
        Task::REFETCH,
        Task::FEATURE_LEVEL,
        Task::AUTOPILOT,
        Task::MEMBERSHIP,
        Task::MEMBER_ROLES,
        Task::MEMBER_ZONE,
        Task::MEMBER_CAPACITY,
        Task::MEMBER_ADDRESSES,
        Task::REPAIR_REPORT,
        Task::EVENT_LOG,
        Task::AUDIT_LOG,
        Task::ADMIN_PASSWORD,
        Task::PASSWORD_EXPIRY,
        Task::SCRAM_SETUP,
    ];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_names_every_task() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operate/monitoring.md");
        let page = std::fs::read_to_string(path).unwrap();
        for task in Task::ALL {
            assert!(page.contains(&format!("`{}`", task.name)), "monitoring.md lacks {}", task.name);
        }
    }
}
