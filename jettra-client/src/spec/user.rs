//! New users and changes to users.

use std::fmt;
use std::time::Duration;

use serde::Serialize;

use crate::wire::RoleGrant;

/// What a user may do. Each role includes the ones before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum UserRole {
    /// Reads documents.
    Reader,
    /// Also writes documents.
    WriteReader,
    /// Also manages collections, indexes and rules.
    Owner,
    /// Also manages databases, users, backups and the cluster, and may access every database.
    Admin,
}

/// A user for [`JettraClient::add_user`](crate::JettraClient::add_user).
///
/// ```
/// use jettra_client::{NewUser, UserRole};
///
/// let user = NewUser::new("eva", "correct horse").role(UserRole::WriteReader).databases(["shop"]);
/// ```
#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct NewUser {
    username: String,
    #[serde(flatten)]
    fields: UserUpdate,
}

impl NewUser {
    /// Describes a reader with access to no database. The password must have 8 to 1024 bytes.
    pub fn new(name: impl Into<String>, password: impl Into<String>) -> Self {
        Self { username: name.into(), fields: UserUpdate::new().password(password) }
    }

    /// Sets the role.
    pub fn role(self, role: UserRole) -> Self {
        Self { fields: self.fields.role(role), ..self }
    }

    /// Sets the databases that the user may access.
    pub fn databases(self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { fields: self.fields.databases(names), ..self }
    }

    /// Grants access to all databases, including future ones.
    pub fn all_databases(self) -> Self {
        Self { fields: self.fields.all_databases(), ..self }
    }

    /// Sets any number of roles, instead of one role for a list of databases.
    ///
    /// ```
    /// use jettra_client::{NewUser, wire::RoleGrant};
    ///
    /// let roles = [RoleGrant::on("readWrite", "shop"), RoleGrant::cluster_wide("clusterMonitor")];
    /// let user = NewUser::new("eva", "correct horse").roles(roles);
    /// ```
    pub fn roles(self, roles: impl IntoIterator<Item = RoleGrant>) -> Self {
        Self { fields: self.fields.roles(roles), ..self }
    }
}

/// Changes for [`JettraClient::update_user`](crate::JettraClient::update_user). Anything not set stays as it is.
#[derive(Debug, Clone, Default, Serialize)]
#[must_use]
pub struct UserUpdate {
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<Password>,
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<UserRole>,
    #[serde(skip_serializing_if = "Option::is_none")]
    allowed_dbs: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    roles: Option<Vec<RoleGrant>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    grant: Vec<RoleGrant>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    revoke: Vec<RoleGrant>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    keep_connections: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    retain_old_password: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    retain_for_ms: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    discard_old_password: bool,
}

impl UserUpdate {
    /// Starts an update that changes nothing.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the password, which must have 8 to 1024 bytes.
    pub fn password(self, password: impl Into<String>) -> Self {
        Self { password: Some(Password(password.into())), ..self }
    }

    /// Sets the role.
    pub fn role(self, role: UserRole) -> Self {
        Self { role: Some(role), ..self }
    }

    /// Replaces the list of databases that the user may access.
    pub fn databases(self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { allowed_dbs: Some(names.into_iter().map(Into::into).collect()), ..self }
    }

    /// Grants access to all databases, including future ones.
    pub fn all_databases(self) -> Self {
        self.databases(["*"])
    }

    /// Replaces all roles.
    pub fn roles(self, roles: impl IntoIterator<Item = RoleGrant>) -> Self {
        Self { roles: Some(roles.into_iter().collect()), ..self }
    }

    /// Adds a role.
    pub fn grant(mut self, role: RoleGrant) -> Self {
        self.grant.push(role);
        self
    }

    /// Removes a role, if the user has it.
    pub fn revoke(mut self, role: RoleGrant) -> Self {
        self.revoke.push(role);
        self
    }

    /// Keeps the user's tokens, logged-in MongoDB connections and running requests valid despite a new password. The
    /// update must remove no permission.
    pub fn keep_connections(self) -> Self {
        Self { keep_connections: true, ..self }
    }

    /// Keeps the current password and its logins valid in addition to the new [`password`](Self::password), until it is
    /// [discarded](Self::discard_old_password).
    ///
    /// ```
    /// use jettra_client::UserUpdate;
    ///
    /// let first = UserUpdate::new().password("battery staple").retain_old_password();
    /// // Once every client has the new password:
    /// let second = UserUpdate::new().discard_old_password();
    /// ```
    pub fn retain_old_password(self) -> Self {
        Self { retain_old_password: true, ..self }
    }

    /// Like [`retain_old_password`](Self::retain_old_password), but the old password expires after `period`.
    pub fn retain_old_password_for(self, period: Duration) -> Self {
        Self { retain_for_ms: Some(millis(period)), ..self }
    }

    /// Ends the retained password and its logins. Those of the current password stay valid.
    pub fn discard_old_password(self) -> Self {
        Self { discard_old_password: true, ..self }
    }
}

/// Options for [`JettraClient::change_password_with`](crate::JettraClient::change_password_with).
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct PasswordChangeOptions {
    pub(crate) keep_connections: bool,
    pub(crate) retain_old_password: bool,
    pub(crate) retain_for_ms: Option<u64>,
}

impl PasswordChangeOptions {
    /// Starts with a change that ends the old password and all logins.
    pub fn new() -> Self {
        Self::default()
    }

    /// See [`UserUpdate::keep_connections`].
    pub fn keep_connections(self) -> Self {
        Self { keep_connections: true, ..self }
    }

    /// See [`UserUpdate::retain_old_password`].
    pub fn retain_old_password(self) -> Self {
        Self { retain_old_password: true, ..self }
    }

    /// See [`UserUpdate::retain_old_password_for`].
    pub fn retain_old_password_for(self, period: Duration) -> Self {
        Self { retain_for_ms: Some(millis(period)), ..self }
    }
}

fn millis(period: Duration) -> u64 {
    u64::try_from(period.as_millis()).unwrap_or(u64::MAX)
}

/// Keeps a password out of `Debug` output.
#[derive(Clone, Serialize)]
struct Password(String);

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<hidden>")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_the_password() {
        let text = format!("{:?}", NewUser::new("eva", "correct horse"));
        assert!(text.contains("eva") && !text.contains("horse"), "{text}");
    }
}
