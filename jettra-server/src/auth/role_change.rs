//! Computes a user's new roles from a request.

use super::Role;
use crate::document::DatabaseName;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::state::{ALL_DATABASES, BuiltInRole, RoleGrant, Roles};

/// The maximum number of databases that one user can be granted by name.
const MAX_DATABASES: usize = 1_000;
const MAX_GRANTS: usize = 4_000;

/// Changes to the roles of a user. Absent fields keep their value.
#[derive(Debug, Default)]
pub struct RoleChange {
    /// The name of [`Roles::role`].
    pub role: Option<String>,
    /// [`Roles::databases`].
    pub databases: Option<Vec<String>>,
    /// Replaces all roles.
    pub roles: Option<Vec<RoleGrant>>,
    pub revoke: Vec<RoleGrant>,
    /// Applied last.
    pub grant: Vec<RoleGrant>,
}

/// Parses a role on a database. A cluster-wide role takes no database, `*`, or as in MongoDB `admin`.
///
/// # Errors
/// `bad_request` if there is no such role on that database.
pub fn parse_grant(name: &str, db: Option<&str>) -> Result<RoleGrant> {
    let Some(role) = BuiltInRole::parse(name) else {
        let known = BuiltInRole::ALL.map(BuiltInRole::as_str).join(", ");
        return Err(Error::bad_request(format!("role {} is not one of {known}", quote_truncated(name))));
    };

    match db {
        None | Some(ALL_DATABASES | "admin") if role.is_cluster_wide() => Ok(RoleGrant::new(role, ALL_DATABASES)),
        Some(db) if role.is_cluster_wide() => Err(Error::bad_request(format!(
            "role {name} applies to the whole cluster: give it the database admin instead of {}",
            quote_truncated(db)
        ))),
        Some(db) if db != ALL_DATABASES || role.is_native() => Ok(RoleGrant::new(role, db)),
        _ => Err(Error::bad_request(format!(
            "role {name} needs the name of a database: for all databases, use a role such as readAnyDatabase"
        ))),
    }
}

impl RoleChange {
    /// Whether the change names grants, rather than only a role and its databases.
    pub(super) fn has_grants(&self) -> bool {
        self.roles.is_some() || !self.grant.is_empty() || !self.revoke.is_empty()
    }

    /// The roles that replace `old`, which a new user lacks.
    pub(super) fn apply(&self, old: Option<&Roles>) -> Result<Roles> {
        let role = self.role.as_deref().map(parse_role).transpose()?;
        let databases = self.databases.as_deref();
        check_databases(databases.unwrap_or_default())?;
        for grants in [self.roles.as_deref().unwrap_or_default(), &self.grant, &self.revoke] {
            check_grants(grants)?;
        }

        // A client may send back a whole user in which it has edited either form.
        let mut roles = match self.roles.clone().map(Roles::from_grants) {
            Some(new) if Some(&new) != old => {
                let is_summary_of = |roles: &Roles| {
                    role.is_none_or(|role| role == roles.role()) && databases.is_none_or(|all| all == roles.databases())
                };
                if !is_summary_of(&new) && !old.is_some_and(is_summary_of) {
                    return Err(Error::bad_request(
                        "roles replaces role and allowed_dbs: send only one of the two forms",
                    ));
                }
                new
            }
            _ => {
                let none = Roles::from_grants(Vec::new());
                let old = old.unwrap_or(&none);
                with_summary(old, role.unwrap_or(old.role()), databases.unwrap_or(old.databases()))
            }
        };

        if !self.grant.is_empty() || !self.revoke.is_empty() {
            let mut grants = roles.list();
            grants.retain(|own| !self.revoke.iter().any(|revoked| revokes(revoked, own)));
            grants.extend_from_slice(&self.grant);
            roles = Roles::from_grants(grants);
        }
        check_grants(roles.grants())?;
        check_databases(roles.databases())?;

        Ok(roles)
    }
}

/// Drivers see JettraDB's roles under MongoDB's names, so either name revokes the other.
fn revokes(revoked: &RoleGrant, own: &RoleGrant) -> bool {
    let is_alias = (own.role.is_native() || revoked.role.is_native()) && own.role.rank() == revoked.role.rank();
    own.db == revoked.db && (own.role == revoked.role || is_alias)
}

/// Applies an edit of the summary. It removes only grants that the summary showed and no longer shows.
fn with_summary(old: &Roles, role: Role, databases: &[String]) -> Roles {
    if old.is_uniform() {
        return Roles::uniform(role, databases.to_vec());
    }

    let mut grants = old.list();
    grants.retain(|grant| {
        let is_in = |list: &[String]| list.iter().any(|db| *db == grant.db || db == ALL_DATABASES);
        let rank = if is_in(old.databases()) { including_role(grant.role) } else { grant.role.rank() };
        let shown_rank = rank.filter(|rank| *rank <= old.role());
        let was_listed = shown_rank.is_some() || (grant.db != ALL_DATABASES && old.databases().contains(&grant.db));
        shown_rank <= Some(role) && (is_in(databases) || !was_listed)
    });

    let mut ensure = |role: Role, db: &str| {
        let counts = |grant: &RoleGrant| grant.role != BuiltInRole::Admin && grant.role.rank() >= Some(role);
        if !grants.iter().any(|grant| grant.applies_to(db) && counts(grant)) {
            grants.push(RoleGrant::new(role, db));
        }
    };
    if role == Role::Admin {
        // The list only has to be remembered.
        databases.iter().for_each(|db| ensure(Role::Reader, db));
        ensure(role, ALL_DATABASES);
    } else {
        databases.iter().for_each(|db| ensure(role, db));
    }
    Roles::from_grants(grants)
}

/// The role of JettraDB that the summary takes to include `role`, so that a demotion must remove both.
fn including_role(role: BuiltInRole) -> Option<Role> {
    match role {
        BuiltInRole::DbAdmin | BuiltInRole::DbAdminAnyDatabase => Some(Role::Owner),
        BuiltInRole::ClusterAdmin => Some(Role::Admin),
        role => role.rank(),
    }
}

fn parse_role(text: &str) -> Result<Role> {
    Role::parse(text).ok_or_else(|| {
        let hint = if BuiltInRole::parse(text).is_some() { ": list it in roles or grant" } else { "" };
        Error::bad_request(format!(
            "role: {} is not one of reader, writereader, owner, admin{hint}",
            quote_truncated(text)
        ))
    })
}

fn check_name(db: &str) -> Result<()> {
    if db == ALL_DATABASES { Ok(()) } else { DatabaseName::parse(db).map(drop) }
}

fn check_databases(databases: &[String]) -> Result<()> {
    if databases.len() > MAX_DATABASES {
        return Err(Error::too_large(format!(
            "allowed_dbs can list at most {MAX_DATABASES} databases; use \"*\" for all"
        )));
    }
    databases.iter().try_for_each(|db| check_name(db))
}

fn check_grants(grants: &[RoleGrant]) -> Result<()> {
    if grants.len() > MAX_GRANTS {
        return Err(Error::too_large(format!(
            "a user can have at most {MAX_GRANTS} roles: use a role for all databases"
        )));
    }
    grants.iter().try_for_each(|grant| check_name(&grant.db))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Permission;

    fn grants(text: &str) -> Vec<RoleGrant> {
        let parse = |word: &str| match word.split_once('@') {
            Some((role, db)) => parse_grant(role, Some(db)).unwrap(),
            None => parse_grant(word, None).unwrap(),
        };
        text.split_whitespace().map(parse).collect()
    }

    fn roles(text: &str) -> Roles {
        Roles::from_grants(grants(text))
    }

    #[test]
    fn a_summary_never_overstates_and_sending_it_back_changes_nothing() {
        let on_each = |role: BuiltInRole| ["a", "b", "*"].map(|db| parse_grant(role.as_str(), Some(db)).ok());
        let all: Vec<RoleGrant> = BuiltInRole::ALL.into_iter().flat_map(on_each).flatten().collect();
        for first in &all {
            assert_eq!(serde_json::json!(first.role), first.role.as_str());
            for second in &all {
                let roles = Roles::from_grants(vec![first.clone(), second.clone()]);
                let summary = Roles::uniform(roles.role(), roles.databases().to_vec());
                assert!(summary.list().iter().all(|grant| roles.covers(grant)), "{roles:?}");
                assert_eq!(roles.is_admin(), roles.allows(Permission::Administer, "c"), "{roles:?}");
                assert_eq!(with_summary(&roles, roles.role(), roles.databases()), roles);
            }
        }
    }

    #[test]
    fn an_edit_of_the_summary_changes_only_the_grants_that_it_shows() {
        for (old, role, databases, new) in [
            ("readWrite@a read@b backup", Role::Reader, "a b c", "readWrite@a read@b reader@c backup"),
            ("readWrite@a read@b backup", Role::Reader, "", "backup"),
            ("readWrite@a read@b", Role::Reader, "*", "readWrite@a read@b reader@*"),
            ("readWrite@a read@b", Role::WriteReader, "a b", "readWrite@a read@b writereader@b"),
            ("readWrite@a dbAdmin@a dbAdmin@b", Role::Reader, "a", "reader@a dbAdmin@b"),
            ("readAnyDatabase read@a readWrite@b", Role::Reader, "c", "readWrite@b reader@c"),
            ("readWrite@a", Role::Admin, "a", "readWrite@a admin"),
            ("readWrite@a admin", Role::Owner, "a", "readWrite@a"),
            ("root clusterAdmin", Role::Reader, "*", "reader@*"),
        ] {
            let databases: Vec<String> = databases.split_whitespace().map(str::to_owned).collect();
            assert_eq!(with_summary(&roles(old), role, &databases), roles(new), "{old}");
        }
    }
}
