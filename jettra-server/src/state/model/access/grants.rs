//! The roles of a user.
//!
//! A *uniform* user has one of JettraDB's roles on a list of databases, and is stored in that form. Any other user
//! has a list of grants. The role and the databases are then a summary that never overstates the grants.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::permission::Permission;
use super::role::{BuiltInRole, UserRole};

/// Stands for every database.
pub const ALL_DATABASES: &str = "*";

/// A role on one database or on [`ALL_DATABASES`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleGrant {
    pub role: BuiltInRole,
    pub db: String,
}

impl RoleGrant {
    pub fn new(role: impl Into<BuiltInRole>, db: &str) -> Self {
        RoleGrant { role: role.into(), db: db.to_owned() }
    }

    pub fn applies_to(&self, db: &str) -> bool {
        self.db == db || self.db == ALL_DATABASES
    }
}

impl std::fmt::Display for RoleGrant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.role.as_str())?;
        if self.role.is_cluster_wide() { Ok(()) } else { write!(f, "@{}", self.db) }
    }
}

/// All roles of a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Roles {
    role: UserRole,
    databases: Vec<String>,
    /// Empty for a uniform user.
    grants: Vec<RoleGrant>,
}

impl Roles {
    pub fn uniform(role: UserRole, databases: Vec<String>) -> Self {
        Roles { role, databases, grants: Vec::new() }
    }

    pub fn admin() -> Self {
        Roles::uniform(UserRole::Admin, vec![ALL_DATABASES.to_owned()])
    }

    /// The inverse of [`Self::role`], [`Self::databases`] and [`Self::grants`].
    pub fn from_parts(role: UserRole, databases: Vec<String>, grants: Vec<RoleGrant>) -> Self {
        Roles { role, databases, grants }
    }

    /// Exactly these grants, in the uniform form if that can express them.
    pub fn from_grants(mut grants: Vec<RoleGrant>) -> Self {
        debug_assert!(grants.iter().all(|grant| !grant.role.is_cluster_wide() || grant.db == ALL_DATABASES));
        grants.sort_by(|a, b| (&a.db, a.role).cmp(&(&b.db, b.role)));
        grants.dedup();

        if let Some(role) = grants.first().and_then(|first| first.role.rank())
            && grants.iter().all(|grant| grant.role == role.into())
        {
            return Roles::uniform(role, grants.into_iter().map(|grant| grant.db).collect());
        }

        // As for a uniform user, `admin` leaves the list of databases alone, which applies again after a demotion.
        let mut ranks = BTreeMap::new();
        for grant in grants.iter().filter(|grant| grant.role != BuiltInRole::Admin) {
            if let Some(rank) = grant.role.rank() {
                let highest = ranks.entry(grant.db.clone()).or_insert(rank);
                *highest = rank.max(*highest);
            }
        }
        if ranks.contains_key(ALL_DATABASES) {
            ranks.retain(|db, _| db == ALL_DATABASES);
        }

        let is_admin = grants.iter().any(|grant| grant.role == BuiltInRole::Admin);
        let lowest = ranks.values().min().copied().unwrap_or(UserRole::Reader);
        Roles { role: if is_admin { UserRole::Admin } else { lowest }, databases: ranks.into_keys().collect(), grants }
    }

    /// The role that the user has on all of [`Self::databases`].
    pub fn role(&self) -> UserRole {
        self.role
    }

    pub fn databases(&self) -> &[String] {
        &self.databases
    }

    /// The stored grants, of which a uniform user has none. See [`Self::list`].
    pub fn grants(&self) -> &[RoleGrant] {
        &self.grants
    }

    pub fn is_uniform(&self) -> bool {
        self.grants.is_empty()
    }

    pub fn is_admin(&self) -> bool {
        self.role == UserRole::Admin
    }

    /// Whether [`Self::role`] applies to every database.
    pub fn has_all_databases(&self) -> bool {
        self.is_admin() || self.databases.iter().any(|db| db == ALL_DATABASES)
    }

    /// The roles of either kind of user as grants.
    pub fn list(&self) -> Vec<RoleGrant> {
        match self.role {
            _ if !self.is_uniform() => self.grants.clone(),
            UserRole::Admin => vec![RoleGrant::new(UserRole::Admin, ALL_DATABASES)],
            role => self.databases.iter().map(|db| RoleGrant::new(role, db)).collect(),
        }
    }

    /// Whether the user has a permission on a database, or with [`ALL_DATABASES`] on each.
    pub fn allows(&self, permission: Permission, db: &str) -> bool {
        if !self.is_uniform() {
            return self.grants.iter().any(|grant| grant.applies_to(db) && grant.role.has(permission));
        }

        let is_listed = self.has_all_databases() || self.databases.iter().any(|own| own == db);
        is_listed && BuiltInRole::from(self.role).has(permission)
    }

    /// Whether any role has a permission, whatever its database. [`Self::role`] is at least `reader` for every user.
    pub fn includes(&self, permission: Permission) -> bool {
        BuiltInRole::from(self.role).has(permission) || self.grants.iter().any(|grant| grant.role.has(permission))
    }

    /// Whether the user has every permission of a grant.
    pub fn covers(&self, grant: &RoleGrant) -> bool {
        grant.role.permissions().iter().all(|permission| self.allows(*permission, &grant.db))
    }

    /// Whether this user may create, change or delete a user with the roles `other`. That never yields a permission.
    pub fn may_manage(&self, other: &Roles) -> bool {
        if self.is_admin() {
            return true;
        }

        let grants = other.list();
        let is_delegated = |grant: &RoleGrant| self.allows(Permission::ManageUsers, &grant.db) && self.covers(grant);
        !grants.is_empty() && grants.iter().all(is_delegated)
    }

    /// The roles after a database was dropped, if they change. MongoDB's roles belong to the name, and remain unless
    /// `revokes_all` is set.
    pub fn after_drop(&self, db: &str, revokes_all: bool) -> Option<Roles> {
        self.map_databases(|role, own| (own != db || !(revokes_all || role.is_native())).then(|| own.to_owned()))
    }

    /// The databases to which one of MongoDB's roles gives access by their name. An administrator needs no such role.
    pub fn bound_names(&self) -> impl Iterator<Item = &str> {
        let bound = self.grants.iter().filter(|grant| !self.is_admin() && !grant.role.is_native());
        bound.map(|grant| grant.db.as_str()).filter(|db| *db != ALL_DATABASES)
    }

    /// The roles after a database was renamed, if they change.
    pub fn after_rename(&self, from: &str, to: &str) -> Option<Roles> {
        // A grant for an unused name must not give access to a database that is renamed to it.
        self.map_databases(|_, own| (own != to).then(|| if own == from { to } else { own }.to_owned()))
    }

    fn map_databases(&self, map: impl Fn(BuiltInRole, &str) -> Option<String>) -> Option<Roles> {
        let roles = if self.is_uniform() {
            Roles::uniform(self.role, self.databases.iter().filter_map(|db| map(self.role.into(), db)).collect())
        } else {
            let moved = |grant: &RoleGrant| Some(RoleGrant { role: grant.role, db: map(grant.role, &grant.db)? });
            Roles::from_grants(self.grants.iter().filter_map(moved).collect())
        };
        (roles != *self).then_some(roles)
    }
}
