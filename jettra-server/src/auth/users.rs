//! Creates, changes and deletes users.

use super::{ADMIN, Auth, Principal, Role, hash, password};
use crate::cluster::Call;
use crate::document::DatabaseName;
use crate::document::names::shown;
use crate::error::{Error, Result};
use crate::state::{Command, NewUser, Op, RequestKey, User};

/// Databases that one user may be given by name.
const MAX_DATABASES: usize = 1_000;
const MAX_NAME_CHARS: usize = 128;
/// The name is part of the key under which a user's idempotent requests are stored.
const MAX_NAME_BYTES: usize = 256;

/// A call and its idempotency key.
type KeyedCall<'a> = (&'a Call, Option<RequestKey>);

/// Changes to a user. Absent fields keep their value.
#[derive(Debug, Default)]
pub struct UserChange {
    /// The name of the role.
    pub role: Option<String>,
    /// The databases that the user may use.
    pub databases: Option<Vec<String>>,
    /// The password.
    pub password: Option<String>,
    /// The revision of the user from which the change was computed, if it was.
    pub expected_rev: Option<u64>,
}

impl UserChange {
    /// Validates a new user of this name, and returns its role.
    ///
    /// # Errors
    /// `bad_request` for an invalid name, password or role, and the errors of an invalid list of databases.
    pub fn check_new(&self, name: &str) -> Result<Role> {
        let is_fine = (1..=MAX_NAME_CHARS).contains(&name.chars().count())
            && name.len() <= MAX_NAME_BYTES
            && !name.contains(|c: char| c.is_control() || c == ':');
        if !is_fine || name.starts_with('_') {
            return Err(Error::bad_request(format!(
                "username: {} is invalid: use 1 to {MAX_NAME_CHARS} characters and at most {MAX_NAME_BYTES} bytes, without \
                 a colon or a leading _",
                shown(name)
            )));
        }
        let secret = self.password.as_deref().ok_or_else(|| Error::bad_request("password is missing"))?;
        password::check_fitness("password", secret)?;
        check_databases(self.databases.as_deref().unwrap_or_default())?;
        role_of(self.role.as_deref().unwrap_or("reader"))
    }
}

fn role_of(text: &str) -> Result<Role> {
    Role::parse(text).ok_or_else(|| {
        Error::bad_request(format!("role: {} is not one of reader, writereader, owner, admin", shown(text)))
    })
}

fn check_databases(databases: &[String]) -> Result<()> {
    if databases.len() > MAX_DATABASES {
        return Err(Error::too_large(format!(
            "allowed_dbs can list at most {MAX_DATABASES} databases; use \"*\" for all"
        )));
    }
    databases.iter().filter(|name| *name != "*").try_for_each(|name| DatabaseName::parse(name).map(drop))
}

impl Auth {
    /// Makes a user.
    ///
    /// # Errors
    /// `bad_request` for an invalid role, name or password; `conflict` if the user exists.
    pub async fn create_user(&self, asked: KeyedCall<'_>, name: &str, change: UserChange) -> Result<()> {
        let role = change.check_new(name)?;
        let (secret, databases) = (change.password.unwrap_or_default(), change.databases.unwrap_or_default());
        if name == ADMIN && role != Role::Admin && self.is_protected_mode() {
            return Err(Error::bad_request(format!(
                "role: {ADMIN} must be an administrator until the cluster has one: use the role \"admin\", or set a \
                 password with POST /api/change-password"
            )));
        }
        let password_hash = hash(&secret).await?;
        let user = NewUser { name: name.to_owned(), role, password_hash: password_hash.clone(), databases };
        let set = Op::SetUser { user, only_if_no_admin: false, expected: Some(0) };
        self.run(asked, set).await?;
        self.store_verifier(name, &secret, password_hash).await;
        Ok(())
    }

    /// Changes a user, which revokes their tokens and ends their streams.
    ///
    /// # Errors
    /// As [`Auth::create_user`]; `not_found`; `conflict` for the last administrator or a concurrent change.
    pub async fn change_user(&self, asked: KeyedCall<'_>, name: &str, change: UserChange) -> Result<()> {
        let User { role, password_hash, databases, rev, .. } = self.known(name)?;
        let role = change.role.as_deref().map_or(Ok(role), role_of)?;
        let databases = change.databases.unwrap_or(databases);
        check_databases(&databases)?;
        let password_hash = match &change.password {
            Some(secret) => {
                password::check_fitness("password", secret)?;
                hash(secret).await?
            }
            None => password_hash,
        };
        let user = NewUser { name: name.to_owned(), role, password_hash: password_hash.clone(), databases };
        self.run(asked, Op::SetUser { user, only_if_no_admin: false, expected: change.expected_rev.or(Some(rev)) })
            .await?;
        if let Some(secret) = &change.password {
            self.store_verifier(name, secret, password_hash).await;
        }
        Ok(())
    }

    /// Removes a user.
    ///
    /// # Errors
    /// `not_found`; `conflict` for the last administrator.
    pub async fn delete_user(&self, asked: KeyedCall<'_>, name: &str) -> Result<()> {
        self.known(name)?;
        self.run(asked, Op::DeleteUser { name: name.to_owned() }).await
    }

    fn known(&self, name: &str) -> Result<User> {
        let user = self.cluster.state()?.user(name);
        user.ok_or_else(|| Error::not_found(format!("there is no user {}; GET /api/users lists them", shown(name))))
    }

    pub(super) async fn run(&self, (call, request): KeyedCall<'_>, op: Op) -> Result<()> {
        let done = self.cluster.write(call, &Command { request, op }).await?;
        done.outcome.into_result()?;
        // The next request to this node must see the change.
        self.cluster.consensus()?.wait_applied(done.index, call.left()).await;
        Ok(())
    }
}

impl Principal {
    /// Checks access to a database, whether or not it exists.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn may_use(&self, db: &str) -> Result<()> {
        if self.sees(db) {
            return Ok(());
        }
        Err(Error::forbidden(format!(
            "user {:?} may not use the database {}: ask an administrator",
            self.name,
            shown(db)
        )))
    }

    /// Whether this user may access a database.
    pub fn sees(&self, db: &str) -> bool {
        self.databases.as_ref().is_none_or(|databases| databases.iter().any(|own| own == db))
    }
}

/// The databases that a user may access; `None` means all.
pub(super) fn databases_of(user: &User) -> Option<Vec<String>> {
    let is_all = user.role == Role::Admin || user.databases.iter().any(|name| name == "*");
    (!is_all).then(|| user.databases.clone())
}
