//! Creates, changes and deletes users.

use jettra_client::wire::Effect;

use super::{ADMIN, Auth, OldPasswordOptions, Principal, RoleChange, password};
use crate::cluster::{Call, Consistency};
use crate::document::names::quote_truncated;
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::state::{Command, NewUser, OldPassword, Op, Permission, RequestKey, Roles, User};

const MAX_NAME_CHARS: usize = 128;
/// The name is part of the key under which a user's idempotent requests are stored.
const MAX_NAME_BYTES: usize = 256;

/// A call and its idempotency key.
pub(super) type KeyedCall<'a> = (&'a Call, Option<RequestKey>);

/// Changes to a user. Absent fields keep their value.
#[derive(Debug, Default)]
pub struct UserChange {
    pub roles: RoleChange,
    pub password: Option<String>,
    /// Whether the user's connections, tokens and running requests must stay valid.
    pub keeps_connections: bool,
    pub old_password: OldPasswordOptions,
}

impl UserChange {
    /// Validates a new user of this name, and returns its roles.
    ///
    /// # Errors
    /// `bad_request` for an invalid name, password or role, and the errors of an invalid list of databases.
    pub fn check_new(&self, name: &str) -> Result<Roles> {
        let is_fine = (1..=MAX_NAME_CHARS).contains(&name.chars().count())
            && name.len() <= MAX_NAME_BYTES
            && !name.contains(|c: char| c.is_control() || c == ':');
        if !is_fine || name.starts_with('_') {
            return Err(Error::bad_request(format!(
                "username: {} is invalid: use 1 to {MAX_NAME_CHARS} characters and at most {MAX_NAME_BYTES} bytes, without \
                 a colon or a leading _",
                quote_truncated(name)
            )));
        }
        let secret = self.password.as_deref().ok_or_else(|| Error::bad_request("password is missing"))?;
        password::check_fitness("password", secret)?;
        if self.old_password.check(true)? != OldPassword::Replace {
            return Err(Error::bad_request("a new user has no old password to retain: omit the option"));
        }
        self.roles.apply(None)
    }

    /// The effect of this change on a user who was already as requested.
    fn without_effect(&self) -> Effect {
        let RoleChange { role, databases, roles, revoke, grant } = &self.roles;
        let sets_roles = role.is_some() || databases.is_some() || roles.is_some() || !grant.is_empty();

        let (found, note) = if !sets_roles && !revoke.is_empty() {
            (0, "the user has no such role, so nothing was revoked; list the roles with: show users")
        } else if !sets_roles && self.old_password.discard == Some(true) {
            (1, "the user has no retained password, so nothing was discarded")
        } else {
            (1, "the user's roles and databases were already as requested, so nothing was changed")
        };
        Effect::unchanged(found, note.to_owned())
    }

    /// The value of [`NewUser::keeps_logins`]. A grant interrupts nothing, whether or not that was requested.
    fn keeps_logins(&self, old: &Roles, new: &Roles) -> Result<bool> {
        let loses_nothing = || old.list().iter().all(|grant| new.covers(grant));
        if !self.keeps_connections {
            let is_grant =
                self.roles.has_grants() && self.password.is_none() && self.old_password.discard != Some(true);
            return Ok(is_grant && loses_nothing());
        }

        if loses_nothing() {
            return Ok(true);
        }
        Err(Error::bad_request("a change that removes permissions cannot keep connections: make it separately"))
    }
}

/// Checks that the caller may manage the user `name` if that user has `roles`.
fn check_manager(caller: &Principal, name: &str, roles: &Roles) -> Result<()> {
    if name == caller.name || name == ADMIN {
        return caller.require(Permission::Administer);
    }
    if caller.roles.may_manage(roles) {
        return Ok(());
    }
    Err(Error::forbidden(format!(
        "user {:?} may manage only the users of their own databases, and only with permissions that they have too: \
         ask an administrator",
        caller.name
    )))
}

impl Auth {
    /// Creates a user.
    ///
    /// # Errors
    /// `bad_request` for an invalid role, name or password; `conflict` if the user exists; `forbidden`.
    pub async fn create_user(
        &self,
        caller: &Principal,
        call: KeyedCall<'_>,
        name: &str,
        change: UserChange,
    ) -> Result<Effect> {
        // The checks below need the current users.
        self.cluster.ready_to_read(call.0, Consistency::Linearizable, None).await?;
        let state = self.cluster.state()?;
        let roles = change.check_new(name)?;
        check_manager(caller, name, &roles)?;
        if state.users().len() >= limits::USERS && !caller.roles.is_admin() {
            return Err(Error::forbidden(format!("the cluster has {} users: ask an administrator", limits::USERS)));
        }
        if name == ADMIN && !roles.is_admin() && self.is_protected_mode() {
            return Err(Error::bad_request(format!(
                "role: {ADMIN} must be an administrator until the cluster has one: use the role \"admin\", or set a \
                 password with POST /api/change-password"
            )));
        }

        let secret = change.password.unwrap_or_default();
        let password_hash = self.verifier.hash(&secret).await?;
        let user = NewUser::new(name.to_owned(), roles, password_hash.clone());
        let rev = self.commit(call, Op::SetUser { user, only_if_no_admin: false, expected: Some(0) }).await?;
        self.store_verifier(name, &secret, password_hash).await;
        Ok(Effect::new(0, 1, Some(rev)))
    }

    /// Changes a user. After a concurrent change, it starts again until the call's deadline.
    ///
    /// # Errors
    /// As [`Auth::create_user`]; `not_found`; `conflict` for the last administrator.
    pub async fn change_user(
        &self,
        caller: &Principal,
        call: KeyedCall<'_>,
        name: &str,
        change: UserChange,
    ) -> Result<Effect> {
        let old_password = change.old_password.check(change.password.is_some())?;
        let mut new_hash = None;
        let mut permit = None;
        let effect = loop {
            self.cluster.ready_to_read(call.0, Consistency::Linearizable, None).await?;
            let old = self.known(name)?;
            check_manager(caller, name, &old.roles)?;

            let roles = change.roles.apply(Some(&old.roles))?;
            if !roles.list().is_empty() {
                check_manager(caller, name, &roles)?;
            }
            // The hash of a retaining change depends on the current one.
            let needs_hash = new_hash.is_none() || old_password != OldPassword::Replace;
            if let Some(secret) = change.password.as_ref().filter(|_| needs_hash) {
                password::check_fitness("password", secret)?;
                new_hash = Some(self.hash_new(secret, &old.password_hash, old_password).await?);
            }

            // `apply` stores the user in any case, but only if `old` is still current.
            let discards = old_password == OldPassword::Discard && self.valid_retained(&old).is_some();
            let is_changed = change.password.is_some() || discards || roles != *old.roles;

            let user = NewUser {
                name: name.to_owned(),
                keeps_logins: change.keeps_logins(&old.roles, &roles)?,
                roles: roles.into(),
                password_hash: new_hash.clone().unwrap_or(old.password_hash),
                old_password,
            };
            let op = Op::SetUser { user, only_if_no_admin: false, expected: Some(old.changed) };
            match self.commit(call.clone(), op).await {
                Ok(rev) if is_changed => break Effect::new(1, 1, Some(rev)),
                Ok(_) => break change.without_effect(),
                Err(error) if !error.has_cause(Cause::RevisionMismatch) => return Err(error),
                Err(error) if call.0.left().is_zero() => return Err(Error::busy(error.message())),
                Err(error) if permit.is_none() => {
                    let queued = tokio::time::timeout(call.0.left(), self.retry_queue.acquire()).await;
                    permit = Some(queued.map_err(|_| Error::busy(error.message()))?);
                }
                Err(_) => {}
            }
        };
        drop(permit);

        if let Some((secret, password_hash)) = change.password.zip(new_hash) {
            self.store_verifier(name, &secret, password_hash).await;
        }
        Ok(effect)
    }

    /// Removes a user.
    ///
    /// # Errors
    /// `not_found`; `conflict` for the last administrator; `forbidden`.
    pub async fn delete_user(&self, caller: &Principal, call: KeyedCall<'_>, name: &str) -> Result<Effect> {
        check_manager(caller, name, &self.known(name)?.roles)?;
        let rev = self.commit(call, Op::DeleteUser { name: name.to_owned() }).await?;
        Ok(Effect::new(1, 1, Some(rev)))
    }

    fn known(&self, name: &str) -> Result<User> {
        let user = self.cluster.state()?.user(name);
        user.ok_or_else(|| {
            Error::not_found(format!("there is no user {}; GET /api/users lists them", quote_truncated(name)))
        })
    }

    pub(super) async fn run(&self, call: KeyedCall<'_>, op: Op) -> Result<()> {
        self.commit(call, op).await.map(drop)
    }

    /// Runs a command, and returns its revision.
    pub(super) async fn commit(&self, (call, request): KeyedCall<'_>, op: Op) -> Result<u64> {
        let done = self.cluster.write(call, &Command { request, op }).await?;
        let rev = done.outcome.rev;
        done.outcome.into_result()?;
        // The next request to this node must see the change.
        self.cluster.consensus()?.wait_applied(done.index, call.left()).await;
        Ok(rev)
    }
}
