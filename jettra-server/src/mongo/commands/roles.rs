//! Roles in MongoDB's notation.

use bson::RawBsonRef;
use serde_json::{Value, json};

use crate::auth::{ALL_DATABASES, BuiltInRole, RoleGrant, Roles, parse_grant};
use crate::document::parsing::context::cut;
use crate::error::Result;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::fields::{Fields, missing};

const MAX_ROLES: usize = 1_000;

/// The name and the database of a role or a user, given as `"name"` or as `{<field>: "name", db: "db"}`.
pub fn qualified<'a>(value: RawBsonRef<'a>, field: &str, db: &'a str) -> Result<(&'a str, &'a str)> {
    match value {
        RawBsonRef::String(name) => Ok((name, db)),
        RawBsonRef::Document(document) => {
            let fields = Fields::of(document)?;
            Ok((fields.text(field)?.ok_or_else(|| missing(field))?, fields.text("db")?.ok_or_else(|| missing("db"))?))
        }
        _ => Err(fail(Cause::TYPE_MISMATCH, format!("a {field} must be a name or a document"))),
    }
}

/// The field `roles` of a command.
pub fn listed(fields: &Fields<'_>) -> Result<Vec<RoleGrant>> {
    let db = fields.text("$db")?.ok_or_else(|| missing("$db"))?;
    let roles = fields.array("roles", MAX_ROLES)?.ok_or_else(|| missing("roles"))?;

    let resolve = |role| {
        let (name, db) = qualified(role, "role", db)?;
        parse_grant(name, Some(db)).map_err(|error| {
            let message = format!("Could not find role: {}@{}: {}", cut(name), cut(db), error.message());
            fail(Cause::ROLE_NOT_FOUND, message)
        })
    };
    roles.into_iter().map(resolve).collect()
}

/// The roles of a user, with JettraDB's own under the closest of MongoDB's names.
pub fn describe(roles: &Roles) -> Vec<Value> {
    let mut grants = roles.list();
    for grant in &mut grants {
        grant.role = match (grant.role, grant.db.as_str()) {
            (BuiltInRole::Reader, ALL_DATABASES) => BuiltInRole::ReadAnyDatabase,
            (BuiltInRole::Reader, _) => BuiltInRole::Read,
            (BuiltInRole::Owner, ALL_DATABASES) => BuiltInRole::ReadWriteAnyDatabase,
            (BuiltInRole::Owner, _) => BuiltInRole::ReadWrite,
            (BuiltInRole::Admin, _) => BuiltInRole::Root,
            (role, _) => role,
        };
    }

    let entry = |grant: &RoleGrant| {
        let db = if grant.role.is_cluster_wide() { "admin" } else { &grant.db };
        json!({ "role": grant.role, "db": db })
    };
    Roles::from_grants(grants).list().iter().map(entry).collect()
}
