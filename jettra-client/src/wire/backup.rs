//! Backups and restores.

use serde::{Deserialize, Deserializer, Serialize};

/// A new backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "CreatedBackup"))]
pub struct BackupMade {
    /// The file name.
    pub file: String,
    /// The revision that the backup contains.
    pub rev: u64,
    /// The file size in bytes.
    pub bytes: u64,
    /// The number of documents.
    pub documents: u64,
    /// The BLAKE3 hash of the file without its last 64 bytes, which hold these hexadecimal digits.
    #[serde(default)]
    pub digest: String,
}

/// A backup that passed verification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct BackupVerified {
    /// `verified`.
    pub status: String,
    /// The number of documents.
    pub documents: u64,
    /// The revision that the backup contains.
    pub rev: u64,
}

/// A backup that passed verification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "BackupVerified"))]
#[non_exhaustive]
pub struct BackupVerification {
    /// The content of the backup.
    #[serde(flatten)]
    pub verified: BackupVerified,
    /// Present if the backup is encrypted and no key was given, so that only its checksum was verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// A backup file on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(extend("required" = ["file", "node"])))]
pub struct BackupFile {
    /// The file name.
    pub file: String,
    /// The node that stores the file.
    pub node: String,
    /// The file size in bytes; absent while the file is being written.
    #[serde(default)]
    pub bytes: Option<u64>,
    /// The number of records so far, while the file is being written.
    #[serde(default)]
    pub records: Option<u64>,
}

/// The schedule of automatic backups of all databases.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct BackupSchedule {
    /// The interval, such as `6h`; null if there are no scheduled backups.
    pub every: Option<String>,
    /// The number of backups to keep.
    pub keep: u64,
    /// `dir` for the node's `BackupDir` only, or a bucket that also gets a copy, such as `s3://bucket/folder`.
    pub to: String,
    /// The newest scheduled backup.
    #[serde(default)]
    pub last: Option<LastBackup>,
    /// When the next backup is due, in milliseconds since 1970.
    #[serde(default)]
    pub next: Option<u64>,
}

/// A backup schedule. It replaces the current one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "BackupScheduleRequest"))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct BackupPolicy {
    /// The interval, such as `6h`, at least 10 s. `never` or no value disables scheduled backups.
    pub every: Option<String>,
    /// The number of backups to keep. The default is 28.
    #[cfg_attr(feature = "schemars", schemars(range(min = 1)))]
    pub keep: Option<u64>,
    /// `dir` (default) for the node's `BackupDir` only, or a bucket that also gets a copy, such as `s3://bucket/folder`.
    pub to: Option<String>,
    /// Archive all changes between the backups, to the bucket or else to a `BackupDir` that all nodes share.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continuous: bool,
    /// Delete each backup from its node once it is in the bucket. By default it stays until its space is needed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub remove_uploaded: bool,
}

/// The backup schedule, with the state of its copies and its archive as the responding node last saw them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "BackupSchedule"))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BackupStatus {
    /// The schedule.
    #[serde(flatten)]
    pub schedule: BackupSchedule,
    /// Whether changes are archived between the backups.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continuous: bool,
    /// Whether a backup is deleted from its node once it is in the bucket.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub remove_uploaded: bool,
    /// The file names of the backups in the bucket.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    /// The last archived revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archived_rev: Option<u64>,
    /// The time up to which changes are archived, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archived_time: Option<u64>,
}

impl From<BackupSchedule> for BackupStatus {
    fn from(schedule: BackupSchedule) -> Self {
        BackupStatus {
            schedule,
            continuous: false,
            remove_uploaded: false,
            copies: Vec::new(),
            archived_rev: None,
            archived_time: None,
        }
    }
}

/// The backup schedule, with the state of its copies and its archive as the responding node last saw them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "BackupSchedule"))]
#[non_exhaustive]
pub struct BackupReport {
    /// The schedule and its state.
    #[serde(flatten)]
    pub status: BackupStatus,
    /// The parts of the schedule that were turned off or reset in the last 7 days, unless that was acknowledged.
    /// Problems with the bucket follow, and begin with `bucket: `.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl BackupReport {
    /// The beginning of a warning about the bucket. Such a warning cannot be acknowledged.
    pub const BUCKET_PREFIX: &'static str = "bucket: ";
}

impl From<BackupStatus> for BackupReport {
    fn from(status: BackupStatus) -> Self {
        BackupReport { status, warnings: Vec::new() }
    }
}

/// A change of the backup schedule. Omitted fields keep their values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct BackupScheduleChange {
    /// The interval, such as `6h`, at least 10 s. `never`, or null in JSON, suspends backups and the archive.
    #[serde(default, deserialize_with = "null_as_never", skip_serializing_if = "Option::is_none")]
    pub every: Option<String>,
    /// The number of backups to keep.
    #[serde(default, deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "u64", range(min = 1)))]
    pub keep: Option<u64>,
    /// `dir` for the node's `BackupDir` only, or a bucket that also gets a copy, such as `s3://bucket/folder`.
    #[serde(default, deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub to: Option<String>,
    /// Archive all changes between the backups.
    #[serde(default, deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "bool"))]
    pub continuous: Option<bool>,
    /// Delete each backup from its node once it is in the bucket.
    #[serde(default, deserialize_with = "not_null", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "bool"))]
    pub remove_uploaded: Option<bool>,
    /// Confirm that the resulting schedule is intended, which ends its warnings.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub acknowledge: bool,
}

fn null_as_never<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(Option::deserialize(deserializer)?.or_else(|| Some("never".to_owned())))
}

/// Rejects null, which could mean either "unchanged" or "reset".
fn not_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// A scheduled backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct LastBackup {
    /// The file name.
    pub file: String,
    /// The node that stores the file.
    pub node: String,
    /// When the backup finished, in milliseconds since 1970.
    pub time: u64,
}

/// The outcome or the progress of a restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Restored {
    /// `restored`; empty while the restore is in progress.
    #[serde(default)]
    pub status: String,
    /// The number of documents written.
    #[serde(default)]
    pub documents: u64,
    /// The number of skipped items: unreadable or rejected files of a JettraDBVM backup, and invalid rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<u64>,
    /// The errors of the first skipped items.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
}
