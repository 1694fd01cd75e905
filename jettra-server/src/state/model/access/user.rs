//! The stored records of users and tokens.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::grants::{RoleGrant, Roles};
use super::passwords::{LoginGroup, RetainedPassword, ScramKeys, ScramVerifiers};
use super::role::UserRole;

/// A user's roles and credentials. The name is the key under which the user is stored.
#[derive(Clone, PartialEq, Eq)]
pub struct User {
    pub roles: Arc<Roles>,
    /// The password's hash, as a PHC string.
    pub password_hash: String,
    /// The revision of the last change that invalidated earlier authentications with the current password.
    pub rev: u64,
    /// The revision of the last change of anything but [`Self::outlasted`] and the use of a retained password.
    pub changed: u64,
    /// The revision that created the user, if known.
    pub created: Option<u64>,
    /// The ids of the databases whose drop removed a role, oldest first.
    pub revoked: Vec<u64>,
    /// The names of the databases whose drop has left the user a role, until it is revoked or granted again.
    pub outlasted: BTreeSet<String>,
    /// The [`User::password_id`], unless that is the password's salt.
    pub first_password_id: Option<String>,
    pub retained: Option<RetainedPassword>,
    /// The logins of retained passwords that were ended by a change which keeps connections, oldest first.
    pub kept_logins: Vec<LoginGroup>,
}

impl User {
    /// The user whose document was written at revision `written`.
    pub fn from_doc(doc: UserDoc, written: u64) -> User {
        let changed = doc.changed_rev.unwrap_or(written);
        debug_assert!(doc.login_rev.is_none_or(|rev| rev <= changed));
        User {
            roles: Arc::new(Roles::from_parts(doc.role, doc.databases, doc.roles)),
            password_hash: doc.password_hash,
            rev: doc.login_rev.unwrap_or(changed),
            changed,
            created: doc.created,
            revoked: doc.revoked,
            outlasted: doc.outlasted,
            first_password_id: doc.first_password_id,
            retained: doc.retained,
            kept_logins: doc.kept_logins,
        }
    }

    /// The id that the connections of the current password hold.
    pub fn password_id(&self) -> &str {
        self.first_password_id.as_deref().unwrap_or_else(|| password_salt(&self.password_hash))
    }

    /// The revision under which a login with `password_id` acts; `None` if that login has ended.
    pub fn login_rev(&self, password_id: &str) -> Option<u64> {
        if password_id == self.password_id() {
            return Some(self.rev);
        }
        self.former_logins().find(|group| group.password_id == password_id).map(|group| group.rev)
    }

    /// Whether the tokens and commands that carry the revision `rev` are valid.
    pub fn accepts_rev(&self, rev: u64) -> bool {
        rev == self.rev || self.former_logins().any(|group| group.rev == rev)
    }

    fn former_logins(&self) -> impl Iterator<Item = &LoginGroup> {
        self.retained.iter().map(|retained| &retained.logins).chain(&self.kept_logins)
    }

    /// The hash of the retained password, even if that has expired.
    pub fn retained_hash(&self) -> Option<&str> {
        self.retained.as_ref().map(|retained| retained.password_hash.as_str())
    }

    /// The hashes of the current and of the retained password.
    pub fn password_hashes(&self) -> impl Iterator<Item = &str> {
        [self.password_hash.as_str()].into_iter().chain(self.retained_hash())
    }

    /// The field of `verifiers` for a password of this user; `None` if the user has no such password.
    pub fn scram_keys_mut<'a>(
        &self,
        password_hash: &str,
        verifiers: &'a mut ScramVerifiers,
    ) -> Option<&'a mut Option<ScramKeys>> {
        if password_hash == self.password_hash {
            return Some(&mut verifiers.current);
        }
        (self.retained_hash() == Some(password_hash)).then_some(&mut verifiers.retained)
    }
}

/// The random salt in a PHC string.
pub fn password_salt(password_hash: &str) -> &str {
    password_hash.rsplit('$').nth(1).unwrap_or(password_hash)
}

impl std::fmt::Debug for User {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("User").field("roles", &self.roles).field("rev", &self.rev).finish_non_exhaustive()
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
    /// Absent if the user was created below [`crate::replay::REQUESTS`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<u64>,
    /// Recorded from [`crate::replay::REVOKED_ACCESS`] on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revoked: Vec<u64>,
    /// Recorded from [`crate::replay::ROLES_AFTER_DROPS`] on.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub outlasted: BTreeSet<String>,
    /// [`User::changed`], if only `outlasted` or the use of `retained` was written since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_rev: Option<u64>,
    /// See [`Roles::grants`]. Old records lack this and the following fields.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<RoleGrant>,
    /// [`User::rev`], if it is older than the document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login_rev: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_password_id: Option<String>,
    /// This and the following field exist from [`crate::replay::RETAINED_PASSWORDS`] on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained: Option<RetainedPassword>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_logins: Vec<LoginGroup>,
}

impl UserDoc {
    /// The document of a user without a past.
    pub fn new(name: &str, roles: &Roles, password_hash: &str) -> UserDoc {
        UserDoc {
            name: name.to_owned(),
            role: roles.role(),
            password_hash: password_hash.to_owned(),
            databases: roles.databases().to_vec(),
            created: None,
            revoked: Vec::new(),
            outlasted: BTreeSet::new(),
            changed_rev: None,
            roles: roles.grants().to_vec(),
            login_rev: None,
            first_password_id: None,
            retained: None,
            kept_logins: Vec::new(),
        }
    }
}

/// A user in a backup.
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
    /// The user's revision at the login.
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
