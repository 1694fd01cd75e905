//! Files that come in and go out, and users.

use serde::{Deserialize, Serialize};

/// What became of an import.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Imported {
    /// `imported`; `checked` where that was all that was asked.
    pub status: String,
    /// Documents that were written.
    pub count: u64,
    /// Documents that were passed over.
    #[serde(default)]
    pub failed: u64,
    /// Why, for the first of them.
    #[serde(default)]
    pub errors: Vec<ImportError>,
    /// Where it was only checked: how many of them are there already.
    #[serde(default)]
    pub existing: u64,
}

/// A document that could not be imported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportError {
    /// The line where it begins.
    pub line: u64,
    /// What is wrong.
    pub message: String,
    /// Its beginning.
    #[serde(default)]
    pub text: String,
}

/// A backup that was made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupMade {
    /// The file's name.
    pub file: String,
    /// The revision that it shows.
    pub rev: u64,
    /// Its length.
    pub bytes: u64,
    /// Documents in it.
    pub documents: u64,
    /// BLAKE3 of the file but for its last 64 bytes, which are these hexadecimal digits.
    #[serde(default)]
    pub digest: String,
}

/// A backup that was read to its end, and is whole.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupVerified {
    /// `verified`.
    pub status: String,
    /// Documents in it.
    pub documents: u64,
    /// The revision that it shows.
    pub rev: u64,
}

/// A backup that there is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupFile {
    /// Its name.
    pub file: String,
    /// The node that has it.
    pub node: String,
    /// Its length; absent while it is being written.
    #[serde(default)]
    pub bytes: Option<u64>,
    /// Records so far, while it is being written.
    #[serde(default)]
    pub records: Option<u64>,
}

/// When backups of all are made by themselves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSchedule {
    /// Between two of them, such as `6h`; none are made where it is absent.
    pub every: Option<String>,
    /// How many are kept.
    pub keep: u64,
    /// Where they go: `dir`, the `BackupDir` of the node that makes them, or also to a bucket, such as `s3://bucket/folder`.
    pub to: String,
    /// The last one.
    #[serde(default)]
    pub last: Option<LastBackup>,
    /// When the next one is due, in milliseconds since 1970.
    #[serde(default)]
    pub next: Option<u64>,
}

/// A backup that was made by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastBackup {
    /// Its name.
    pub file: String,
    /// The node that has it.
    pub node: String,
    /// When it was there, in milliseconds since 1970.
    pub time: u64,
}

/// What was restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// `restored`; empty while it is under way.
    #[serde(default)]
    pub status: String,
    /// Documents that were written.
    #[serde(default)]
    pub documents: u64,
    /// Files of a backup of JettraDBVM that did not come over: broken, unknown, or refused by an index.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<u64>,
    /// The first of them, with what is wrong.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
}

/// A user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserInfo {
    /// The name.
    pub username: String,
    /// `reader`, `writereader`, `owner` or `admin`.
    pub role: String,
    /// The databases that the user may use; `*` is all.
    pub allowed_dbs: Vec<String>,
}

/// Who a client is to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WhoAmI {
    /// The user's name.
    pub username: String,
    /// `reader`, `writereader`, `owner` or `admin`.
    pub role: String,
    /// The databases that he may use; `*` is all.
    pub allowed_dbs: Vec<String>,
    /// `password`; `protected` while none is set, and only this machine is let in.
    pub mode: String,
}

/// Documents that break rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RulesChecked {
    /// The first of them.
    pub violations: Vec<Violation>,
    /// Whether there are others.
    pub more: bool,
}

/// A document that breaks a rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// Its collection.
    pub col: String,
    /// Its id.
    pub id: String,
    /// What is wrong.
    pub message: String,
}

/// Writes that were carried out together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchWritten {
    /// The revision of all of them.
    pub rev: u64,
    /// The document of each operation.
    pub results: Vec<super::Saved>,
}

/// A transaction that was begun.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Begun {
    /// Its id.
    #[serde(rename = "txID")]
    pub id: String,
    /// The revision that it reads at.
    #[serde(default)]
    pub rev: u64,
}
