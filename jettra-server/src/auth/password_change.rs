//! The change of a user's password.

use std::sync::Arc;

use jettra_client::wire::Effect;

use super::password::check_fitness;
use super::users::KeyedCall;
use super::{ADMIN, Auth, Basis, OldPasswordOptions, Origin, Permission, Principal, Roles};
use crate::error::{Error, Result};
use crate::state::{NewUser, OldPassword, Op};

/// The arguments of [`Auth::change_password`].
#[derive(Default)]
pub struct PasswordChange<'a> {
    /// By default the caller.
    pub user: Option<&'a str>,
    pub old: Option<&'a str>,
    /// May be absent if the change only discards the retained password.
    pub new: Option<&'a str>,
    /// See [`UserChange::keeps_connections`](super::UserChange::keeps_connections).
    pub keeps_connections: bool,
    pub old_password: OldPasswordOptions,
}

impl Auth {
    /// Sets a user's password. `old` is required unless an administrator changes another user's, so that a stolen token
    /// cannot take over its account. Neither can a retained password.
    ///
    /// # Errors
    /// `unauthorized` for a wrong old password, `bad_request` for an invalid new one, and the errors of a write.
    pub async fn change_password(
        &self,
        caller: &Principal,
        call: KeyedCall<'_>,
        change: PasswordChange<'_>,
        origin: &Origin,
    ) -> Result<Effect> {
        let PasswordChange { user, old, new, keeps_connections, old_password } = change;
        let name = user.unwrap_or(&caller.name);
        if name != caller.name {
            caller.require(Permission::Administer)?;
        }
        let old_password = old_password.check(new.is_some())?;
        match new {
            Some(new) => check_fitness("newPassword", new)?,
            None if old_password == OldPassword::Discard => {}
            None => return Err(Error::bad_request("newPassword is missing")),
        }

        let protected = self.is_protected_mode();
        let administers = name != caller.name;
        if !protected && (!administers || old.is_some()) {
            self.check_current_password(name, old, origin).await?;
        }

        let state = self.cluster.state()?;
        let known = state.user(name);
        let roles = match &known {
            // With any other role, protected mode would never end.
            _ if name == ADMIN && (protected || known.is_none()) && old_password == OldPassword::Replace => {
                Arc::new(Roles::admin())
            }
            Some(user) => user.roles.clone(),
            None if name == ADMIN => {
                return Err(Error::bad_request("admin has no old password yet: set the first one"));
            }
            None => return Err(Error::not_found(format!("there is no user {name:?}"))),
        };
        let current_hash = known.as_ref().map_or("", |user| &user.password_hash);
        let password_hash = match new {
            Some(new) => self.hash_new(new, current_hash, old_password).await?,
            None => current_hash.to_owned(),
        };

        let keeps_logins = keeps_connections && !protected;
        let user =
            NewUser { name: name.to_owned(), roles, password_hash: password_hash.clone(), keeps_logins, old_password };
        // Must not undo a concurrent change or deletion of the user.
        let expected = known.map(|user| user.changed);
        let found = u64::from(expected.is_some());
        let rev = self.commit(call, Op::SetUser { user, only_if_no_admin: protected, expected }).await?;
        if let Some(new) = new {
            self.store_verifier(name, new, password_hash).await;
        }
        Ok(Effect::new(found, 1, Some(rev)))
    }

    async fn check_current_password(&self, name: &str, given: Option<&str>, origin: &Origin) -> Result<()> {
        let given = given.ok_or_else(|| Error::bad_request("oldPassword is missing"))?;
        let login = self.by_password(name, given, origin, Basis::Cluster).await?;

        let user = self.cluster.state()?.user(name);
        if user.is_some_and(|user| user.retained_hash() == Some(login.password_hash.as_str())) {
            return Err(Error::forbidden(
                "oldPassword: a retained password cannot change the password: give the current one",
            ));
        }
        Ok(())
    }
}
