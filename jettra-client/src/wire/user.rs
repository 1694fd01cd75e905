//! Users.

use serde::{Deserialize, Serialize};

/// A user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct UserInfo {
    /// The user name.
    pub username: String,
    /// `reader`, `writereader`, `owner` or `admin`.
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
    /// `reader`, `writereader`, `owner` or `admin`.
    pub role: String,
    /// The databases that the user may access; `*` means all.
    pub allowed_dbs: Vec<String>,
    /// `password`, or `protected` while no password is set and only local requests are accepted.
    pub mode: String,
}
