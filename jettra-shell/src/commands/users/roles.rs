//! The notation for roles: `readWrite@shop,backup`.

use jettra_client::UserRole;
use jettra_client::wire::RoleGrant;

/// The roles that a user can have on a list of databases.
pub const NATIVE: &[&str] = &["reader", "writereader", "owner", "admin"];

/// The role with a name of [`NATIVE`].
pub fn native(name: &str) -> Option<UserRole> {
    match name {
        "reader" => Some(UserRole::Reader),
        "writereader" => Some(UserRole::WriteReader),
        "owner" => Some(UserRole::Owner),
        "admin" => Some(UserRole::Admin),
        _ => None,
    }
}

/// A role without `@` applies to each of `databases`.
pub fn parse(list: &str, databases: &[&str]) -> Vec<RoleGrant> {
    let mut grants = Vec::new();
    for word in list.split(',').map(str::trim).filter(|word| !word.is_empty()) {
        match word.split_once('@') {
            Some((role, db)) => grants.push(RoleGrant::on(role, db)),
            None => grants.extend(databases.iter().map(|db| RoleGrant::on(word, *db))),
        }
    }
    grants
}

pub fn format(grants: &[RoleGrant]) -> String {
    grants.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
