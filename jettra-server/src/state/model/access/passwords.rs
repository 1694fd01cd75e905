//! The records with which a user has two passwords during a rotation.

use serde::{Deserialize, Serialize};

use super::user::ScramVerifier;

/// The effect of a change of a user on their old password.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OldPassword {
    /// A new password replaces the current one and a retained one. Any other change affects neither.
    #[default]
    Replace,
    /// The current password stays valid in addition to the new one, and replaces a retained one.
    Retain { for_ms: Option<u64> },
    /// The retained password ends.
    Discard,
}

/// Identifies the logins of one password, so that they can end without those of the user's other password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LoginGroup {
    /// The id that its connections and running requests hold.
    pub password_id: String,
    /// The user revision that its tokens and commands carry.
    pub rev: u64,
}

/// A former password that is still valid. Times are in milliseconds since 1970.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RetainedPassword {
    /// A PHC string with the salt and the parameters of the current password, so that one computation checks both.
    pub password_hash: String,
    pub logins: LoginGroup,
    pub since_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
    /// The last recorded request with this password, or with one of its logins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used_ms: Option<u64>,
}

impl RetainedPassword {
    /// An expired password stays stored until the leader discards it.
    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms)
    }
}

/// The part of a [`ScramVerifier`] that depends on the password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ScramKeys {
    pub stored_key: String,
    pub server_key: String,
}

/// A document of `_verifiers`. A server sends one salt before it knows the client's password, so all keys share it.
///
/// Below [`crate::replay::RETAINED_PASSWORDS`] it has exactly the fields of a [`ScramVerifier`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramVerifiers {
    pub salt: String,
    pub iterations: u32,
    /// Absent between a change of the password and the command that stores its verifier.
    #[serde(flatten)]
    pub current: Option<ScramKeys>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained: Option<ScramKeys>,
    /// The stored key of the password that has ended last, and of a retained one that has ended with it. They only tell
    /// a stale client from a guess.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous: Vec<String>,
    /// The former `previous`, while `current` is absent. Only that verifier shows whether the password is really new.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub displaced: Vec<String>,
}

impl ScramVerifiers {
    /// A document without keys.
    pub fn new(salt: String, iterations: u32) -> Self {
        ScramVerifiers { salt, iterations, current: None, retained: None, previous: Vec::new(), displaced: Vec::new() }
    }

    /// The verifier of the current password.
    pub fn into_current(self) -> Option<ScramVerifier> {
        let ScramKeys { stored_key, server_key } = self.current?;
        Some(ScramVerifier { salt: self.salt, iterations: self.iterations, stored_key, server_key })
    }
}
