//! The stored records of users and tokens.

use serde::{Deserialize, Serialize};

use super::role::UserRole;

/// A user, without the name.
#[derive(Clone, PartialEq, Eq)]
pub struct User {
    pub role: UserRole,
    /// The password's hash, as a PHC string.
    pub password_hash: String,
    /// The databases the user may use; `*` is all.
    pub databases: Vec<String>,
    /// The revision of the last change, which invalidates earlier authentications.
    pub rev: u64,
    /// The revision that created the user, if known.
    pub created: Option<u64>,
    /// The ids of the databases whose drop removed them from `databases`, oldest first.
    pub revoked: Vec<u64>,
}

impl User {
    /// Whether the user may access a database of this name.
    pub fn may_use(&self, db: &str) -> bool {
        self.role == UserRole::Admin || self.databases.iter().any(|own| own == "*" || own == db)
    }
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
    /// Absent if the user was created below [`crate::feature::REQUESTS`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<u64>,
    /// Recorded from [`crate::feature::REVOKED_ACCESS`] on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revoked: Vec<u64>,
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
    /// The expiry of the token, or of the record of its revocation, in milliseconds since 1970.
    pub expires: u64,
    /// Whether the token was revoked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended: bool,
    /// Recorded for logins from feature level 2 on.
    #[serde(default, flatten, skip_serializing_if = "Option::is_none")]
    pub issued: Option<Issued>,
}

/// The time and the user revision of a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issued {
    /// Milliseconds since 1970.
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
