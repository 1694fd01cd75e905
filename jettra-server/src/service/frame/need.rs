//! The access that an operation needs.

use crate::auth::{Permission, Principal};
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::service::access::{self, INSERT, WRITE};
use crate::state::Write;

/// A permission, and the place at which an operation uses it.
#[derive(Clone, Copy)]
pub enum Need<'a> {
    /// No permission: the operation filters its result, or ends a transaction whose statements were checked.
    Login,
    Cluster(Permission),
    /// A permission on the cluster, for an operation on one database.
    ClusterFor(Permission, &'a DatabaseName),
    Database(Permission, &'a DatabaseName),
    /// See [`access::check_any`].
    AnyIn(&'a DatabaseName),
    /// See [`access::check_inspect`]. The name of a collection is checked too.
    Inspect(&'a DatabaseName, Option<&'a CollectionName>),
    /// See [`access::check_read`]. The name of a collection is checked too.
    Read(&'a DatabaseName, Option<&'a CollectionName>),
    /// See [`access::check_change`].
    Change(Permission, &'a DatabaseName, &'a CollectionName),
    /// The permission for each of these writes.
    Writes(&'a [Write]),
    /// A statement that the owner of its transaction checks and runs.
    Relayed(&'a DatabaseName),
}

impl Need<'_> {
    pub(super) fn check(self, principal: &Principal) -> Result<()> {
        match self {
            Need::Login | Need::Relayed(_) => Ok(()),
            Need::Cluster(permission) | Need::ClusterFor(permission, _) => principal.require(permission),
            Need::Database(permission, db) => principal.check(permission, db.as_str()),
            Need::AnyIn(db) => access::check_any(principal, db),
            Need::Inspect(db, _) => access::check_inspect(principal, db),
            Need::Read(db, _) => access::check_read(principal, db),
            Need::Change(permission, db, col) => access::check_change(principal, permission, db, col),
            Need::Writes(writes) => writes.chunk_by(|a, b| a.db == b.db && a.col == b.col).try_for_each(|run| {
                let permission = if run.iter().all(Write::is_insert) { INSERT } else { WRITE };
                access::check_change(principal, permission, &run[0].db, &run[0].col)
            }),
        }
    }
}
