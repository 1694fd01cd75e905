//! The users whose roles have outlasted a database, and so apply to another one of the same name.

use std::collections::{BTreeMap, BTreeSet};

use jettra_client::wire::Finding;

use crate::document::DatabaseName;
use crate::document::names::quote_truncated;
use crate::state::{State, User};
use crate::sys::plural::count_of;

/// The `collection` of a notice that names users.
pub const USERS_PATH: &str = "_system/_users";
/// Further users are only counted.
const MAX_NAMED_USERS: usize = 20;
/// Further databases are only counted.
const MAX_NAMED_DATABASES: usize = 20;
/// Drivers grant roles on these databases of MongoDB, which need not exist.
const INTERNAL_DATABASES: [&str; 3] = ["admin", "config", "local"];

/// The warning for the caller who has just dropped `db`. Users that are not `is_visible` are only counted.
pub fn warning(state: &State, db: &DatabaseName, is_visible: impl Fn(&str, &User) -> bool) -> Option<String> {
    let users = state.users();
    let remaining = users.iter().filter(|(_, user)| user.roles.bound_names().any(|own| own == db.as_str()));
    let total = remaining.clone().count();
    if total == 0 {
        return None;
    }

    let visible = remaining.filter(|(name, user)| is_visible(name, user));
    Some(format!(
        "a new database named {} will be accessible to {}: revoke their roles, or set dropRevokesRoles=1 for later drops",
        quote_truncated(db.as_str()),
        list_users(visible.map(|(name, _)| name.as_str()), total)
    ))
}

/// The doctor's notice. Drops are not recorded at older feature levels, so it also covers every missing database.
pub fn notice(state: &State) -> Option<Finding> {
    let is_missing = |db: &str| {
        !INTERNAL_DATABASES.contains(&db) && DatabaseName::parse(db).is_ok_and(|db| state.value_model(&db).is_none())
    };

    let users = state.users();
    let mut by_database = BTreeMap::<&str, BTreeSet<&str>>::new();
    for (name, user) in users.iter() {
        for db in user.roles.bound_names().filter(|db| user.outlasted.contains(*db) || is_missing(db)) {
            by_database.entry(db).or_default().insert(name);
        }
    }
    if by_database.is_empty() {
        return None;
    }

    let mut parts = Vec::new();
    for (db, names) in by_database.iter().take(MAX_NAMED_DATABASES) {
        let status = if is_missing(db) { "does not exist" } else { "was dropped and created again" };
        let names = list_users(names.iter().copied(), names.len());
        parts.push(format!("the database {} {status}, but roles on it remain with {names}", quote_truncated(db)));
    }
    if by_database.len() > parts.len() {
        parts.push(format!("the same applies to {}", count_of(by_database.len() - parts.len(), "other database")));
    }

    Some(Finding {
        since: state.time_ms(),
        what: parts.join("; "),
        works: "everything".to_owned(),
        at_risk: "these users have access to any new data under that name".to_owned(),
        next:
            "revoke each role with change user NAME revoke=ROLE@DATABASE, or confirm it by granting it again once the \
               database exists; cluster settings dropRevokesRoles=1 makes later drops revoke all roles"
                .to_owned(),
        collection: Some(USERS_PATH.to_owned()),
    })
}

/// Such as `3 users ("ann", "ben", ...)`.
fn list_users<'a>(names: impl Iterator<Item = &'a str>, total: usize) -> String {
    let names: Vec<String> = names.take(MAX_NAMED_USERS).map(quote_truncated).collect();
    let count = count_of(total, "user");
    if names.is_empty() {
        return count;
    }
    format!("{count} ({}{})", names.join(", "), if names.len() < total { ", ..." } else { "" })
}
