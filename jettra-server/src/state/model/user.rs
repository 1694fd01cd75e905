//! Users and their tokens, as they are kept.

use serde::{Deserialize, Serialize};

use super::role::UserRole;

/// A user, without the name.
#[derive(Clone, PartialEq, Eq)]
pub struct User {
    /// What the user may do.
    pub role: UserRole,
    /// The password's hash, as a PHC string.
    pub password_hash: String,
    /// The databases the user may use; `*` is all.
    pub databases: Vec<String>,
    /// The revision of the last change: what was verified before it no longer counts.
    pub rev: u64,
    /// The revision that made it, where that is known.
    pub created: Option<u64>,
}

impl std::fmt::Debug for User {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("User").field("role", &self.role).field("rev", &self.rev).finish_non_exhaustive()
    }
}

/// A document of `_users`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UserDoc {
    #[serde(rename = "_id")]
    pub name: String,
    pub role: UserRole,
    pub password_hash: String,
    pub databases: Vec<String>,
    /// Absent where it was made below [`crate::feature::REQUESTS`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<u64>,
}

/// A user in a backup. Earlier releases ignore `scram`.
#[derive(Serialize, Deserialize)]
pub struct BackupUser {
    #[serde(flatten)]
    pub user: UserDoc,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scram: Option<ScramVerifier>,
}

/// A document of `_tokens`.
#[derive(Serialize, Deserialize)]
pub struct TokenDoc {
    #[serde(rename = "_id")]
    pub id: String,
    pub user: String,
    /// When it ends, in milliseconds since 1970; of one that was ended before its time: until when that is kept.
    pub expires: u64,
    /// Whether it was ended before its time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended: bool,
    /// How it was issued, where that is known: of each login from feature level 2 on.
    #[serde(default, flatten, skip_serializing_if = "Option::is_none")]
    pub issued: Option<Issued>,
}

/// How a token was issued.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issued {
    /// When, in milliseconds since 1970.
    #[serde(rename = "issued")]
    pub at_ms: u64,
    /// The user's revision at that time.
    #[serde(rename = "userRev")]
    pub user_rev: u64,
}

/// What a server needs to verify a password with SCRAM-SHA-256 (RFC 5802, RFC 7677). The byte strings are in base64.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ScramVerifier {
    /// The salt of PBKDF2.
    pub salt: String,
    /// The iterations of PBKDF2.
    pub iterations: u32,
    /// Checks the client's proof.
    pub stored_key: String,
    /// Signs the server's reply.
    pub server_key: String,
}

impl std::fmt::Debug for ScramVerifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ScramVerifier").finish_non_exhaustive()
    }
}
