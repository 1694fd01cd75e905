//! The caller of a request, and the check of their permissions that both ports use.

use std::sync::{Arc, LazyLock};

use super::{ADMIN, Role};
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::state::{ALL_DATABASES, AuthContext, Authorization, BuiltInRole, Permission, Roles, User};

/// The user on whose behalf a request runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Principal {
    pub name: String,
    pub roles: Arc<Roles>,
    /// [`User::login_rev`], as this node knows it; 0 in protected mode.
    pub rev: u64,
    /// The id of the token that authenticated the request, if any.
    pub token: Option<String>,
    /// Records the checks of a request that a password has authenticated. A token ends with its user's revision.
    pub authorization: Authorization,
}

impl Principal {
    /// The unauthenticated caller of a public route.
    pub fn nobody() -> Self {
        let roles = Roles::uniform(Role::Reader, vec![ALL_DATABASES.to_owned()]);
        Principal {
            name: String::new(),
            roles: roles.into(),
            rev: 0,
            token: None,
            authorization: Authorization::default(),
        }
    }

    /// Whether the caller of a public route is unauthenticated.
    pub fn is_nobody(&self) -> bool {
        self.name.is_empty()
    }

    pub(super) fn admin() -> Self {
        static ROLES: LazyLock<Arc<Roles>> = LazyLock::new(|| Roles::admin().into());
        Principal {
            name: ADMIN.to_owned(),
            roles: ROLES.clone(),
            rev: 0,
            token: None,
            authorization: Authorization::default(),
        }
    }

    /// The caller who has logged in with a password of `user`; `None` if that login has ended.
    pub(super) fn of(name: &str, user: &User, password_id: &str) -> Option<Self> {
        Some(Principal {
            name: name.to_owned(),
            roles: user.roles.clone(),
            rev: user.login_rev(password_id)?,
            token: None,
            authorization: Authorization::of(user, password_id),
        })
    }

    /// The credentials that a command carries, so that the leader and `apply` can check them again.
    pub fn by(&self) -> Option<AuthContext> {
        let by = AuthContext {
            user: self.name.as_str().into(),
            rev: self.rev,
            token: self.token.clone(),
            authorization: self.authorization.clone(),
        };
        Some(by).filter(|by| !by.user.is_empty())
    }

    /// [`Self::roles`], or those with which the request has continued after a change of the user.
    pub fn current_roles(&self) -> Arc<Roles> {
        self.authorization.roles().unwrap_or_else(|| self.roles.clone())
    }

    /// Whether the user has a permission on a database, whether or not that exists.
    pub fn can(&self, permission: Permission, db: &str) -> bool {
        self.authorization.check(&self.roles, permission, Some(db))
    }

    /// Whether the user may read the documents of a database.
    pub fn sees(&self, db: &str) -> bool {
        self.can(Permission::Read, db)
    }

    /// Whether the user has a permission on the cluster. For a permission on a database this is only a necessary
    /// condition, with which a request can be rejected before its database is known.
    pub fn has(&self, permission: Permission) -> bool {
        self.authorization.check(&self.roles, permission, None)
    }

    /// Fails with `forbidden` unless [`Self::can`] is true.
    pub fn check(&self, permission: Permission, db: &str) -> Result<()> {
        if self.can(permission, db) {
            return Ok(());
        }
        self.require(permission)?;

        let problem = if self.can(Permission::Inspect, db) {
            format!("needs the role {} on", roles_with(permission).join(" or "))
        } else {
            "may not use".to_owned()
        };
        Err(Error::forbidden(format!(
            "user {:?} {problem} the database {}: ask an administrator",
            self.name,
            quote_truncated(db)
        )))
    }

    /// Fails with `forbidden` unless [`Self::has`] is true.
    pub fn require(&self, permission: Permission) -> Result<()> {
        if self.has(permission) {
            return Ok(());
        }

        let sufficient = roles_with(permission);
        let problem = if self.roles.is_uniform() {
            format!("has role {}, but this request requires {}", self.roles.role().as_str(), sufficient[0])
        } else {
            format!("needs the role {} for this request", sufficient.join(" or "))
        };
        Err(Error::forbidden(format!("user {:?} {problem}: ask an administrator", self.name)))
    }
}

/// The lowest of JettraDB's roles that has a permission, followed by the first of MongoDB's unless that is `root`.
pub fn roles_with(permission: Permission) -> Vec<&'static str> {
    let mut sufficient = BuiltInRole::ALL.into_iter().filter(|role| role.has(permission));
    let native = sufficient.next().unwrap_or(BuiltInRole::Admin);
    let other = sufficient.find(|role| !role.is_native() && !role.has(Permission::Administer));
    [native].into_iter().chain(other).map(BuiltInRole::as_str).collect()
}
