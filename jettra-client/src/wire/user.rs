//! Users.

use serde::{Deserialize, Serialize};

/// A user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct UserInfo {
    /// The user name.
    pub username: String,
    /// The user's role: `reader`, `writereader`, `owner` or `admin`.
    pub role: String,
    /// The databases that the user may access; `*` means all.
    pub allowed_dbs: Vec<String>,
}

/// The authenticated user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct WhoAmI {
    /// The user's name.
    pub username: String,
    /// The user's role: `reader`, `writereader`, `owner` or `admin`.
    pub role: String,
    /// The databases that the user may access; `*` means all.
    pub allowed_dbs: Vec<String>,
    /// `password`, or `protected` while no password is set and only local requests are accepted.
    pub mode: String,
}

/// A role on a database.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RoleGrant {
    /// One of JettraDB's roles or of MongoDB's built-in roles, such as `writereader` or `dbOwner`.
    pub role: String,
    /// The database; `*` means all.
    pub db: String,
}

impl RoleGrant {
    /// A role on one database.
    pub fn on(role: impl Into<String>, db: impl Into<String>) -> Self {
        Self { role: role.into(), db: db.into() }
    }

    /// A role on the whole cluster, such as `backup` or `readAnyDatabase`.
    pub fn cluster_wide(role: impl Into<String>) -> Self {
        Self::on(role, "*")
    }
}

/// Writes `role@db`, or only the role if it is cluster-wide.
impl std::fmt::Display for RoleGrant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.db == "*" { f.write_str(&self.role) } else { write!(f, "{}@{}", self.role, self.db) }
    }
}

/// A [`UserInfo`] or a [`WhoAmI`] with the user's roles.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Account<U> {
    /// The user, with the role that they have on all of their databases.
    #[serde(flatten)]
    pub user: U,
    /// All roles. Empty if `user` describes them completely.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<RoleGrant>,
    /// The user's old password, while it is still valid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained_password: Option<RetainedPassword>,
}

/// An old password that is valid in addition to the current one. Times are in milliseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RetainedPassword {
    /// When the password was replaced.
    pub since: u64,
    /// When it expires. Absent if it is valid until it is discarded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<u64>,
    /// The last request on any node with this password or one of its logins, to within 10 s. Absent if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used: Option<u64>,
}

impl RetainedPassword {
    /// For servers.
    #[doc(hidden)]
    pub fn new(since: u64, expires: Option<u64>, last_used: Option<u64>) -> Self {
        Self { since, expires, last_used }
    }
}
