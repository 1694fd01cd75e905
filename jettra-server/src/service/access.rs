//! Access control: short names for the permissions, and the checks on databases and collections.
//!
//! Every operation checks its caller through its [frame](super::frame). A protocol may use the same checks to reject a request
//! before it reads or parses a large body.

use std::cell::Cell;
use std::time::Duration;

use jettra_client::wire::HealthReport;
use tokio::time::Instant;

pub use crate::auth::ALL_DATABASES;
use crate::auth::{Permission, Principal};
use crate::cluster::BEFORE_DOCUMENT_IDS;
use crate::cluster::remaining_roles::USERS_PATH;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::state::{AuthContext, State};

pub const INSPECT: Permission = Permission::Inspect;
pub const READ: Permission = Permission::Read;
pub const INSERT: Permission = Permission::Insert;
pub const WRITE: Permission = Permission::Write;
pub const CHANGE_SCHEMA: Permission = Permission::ChangeSchema;
pub const CREATE_DATABASE: Permission = Permission::CreateDatabase;
pub const DROP_DATABASE: Permission = Permission::DropDatabase;
pub const MANAGE_USERS: Permission = Permission::ManageUsers;
pub const MONITOR: Permission = Permission::Monitor;
pub const KILL_OPERATIONS: Permission = Permission::KillOperations;
pub const LIST_BACKUPS: Permission = Permission::ListBackups;
pub const BACKUP: Permission = Permission::Backup;
pub const RESTORE: Permission = Permission::Restore;
pub const STOP_NODES: Permission = Permission::StopNodes;
pub const MANAGE_CLUSTER: Permission = Permission::ManageCluster;
pub const ADMINISTER: Permission = Permission::Administer;

/// The interval at which a long response checks its caller again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Checks that the user may read a database.
pub fn check_read(principal: &Principal, db: &DatabaseName) -> Result<()> {
    if db.is_system() { principal.require(ADMINISTER) } else { principal.check(READ, db.as_str()) }
}

/// Checks that the user may see the collections, indexes, sizes and activity of a database.
pub fn check_inspect(principal: &Principal, db: &DatabaseName) -> Result<()> {
    if db.is_system() { principal.require(ADMINISTER) } else { principal.check(INSPECT, db.as_str()) }
}

/// Rejects a user who can do nothing in a database, before a request is parsed at great expense.
pub fn check_any(principal: &Principal, db: &DatabaseName) -> Result<()> {
    let has_other = [INSPECT, INSERT, CHANGE_SCHEMA].into_iter().any(|other| principal.can(other, db.as_str()));
    if has_other { Ok(()) } else { check_read(principal, db) }
}

/// Checks that the user may add, change and delete the documents of a collection.
pub fn check_write(principal: &Principal, db: &DatabaseName, col: &CollectionName) -> Result<()> {
    check_change(principal, WRITE, db, col)
}

/// Checks a permission that changes a collection. Only the cluster itself writes to `_system`.
pub fn check_change(
    principal: &Principal,
    permission: Permission,
    db: &DatabaseName,
    col: &CollectionName,
) -> Result<()> {
    principal.check(permission, db.as_str())?;
    if col.is_reserved() {
        principal.check(CHANGE_SCHEMA, db.as_str())?;
    }
    if db.is_system() {
        return Err(Error::forbidden(
            "_system is read-only: change the cluster with POST /api/cluster/register and the other cluster routes",
        ));
    }
    // The name is checked against the actual model when the write is proposed.
    db.check_creatable_in(ValueModel::Bson)
}

/// Checks that the user may drop a collection or change its indexes.
pub fn check_schema_change(principal: &Principal, db: &DatabaseName, col: &CollectionName) -> Result<()> {
    check_change(principal, CHANGE_SCHEMA, db, col)
}

/// Removes the findings and notices about databases that the user may not see.
pub fn visible_findings(principal: &Principal, mut report: HealthReport) -> HealthReport {
    for list in [&mut report.findings, &mut report.notices] {
        list.retain(|finding| {
            finding.collection.as_deref().is_none_or(|path| is_path_visible(principal, INSPECT, path))
        });
    }
    HealthReport::new(report.findings, report.notices)
}

/// Whether the user may see a cluster event, given as JSON.
pub fn is_event_visible(principal: &Principal, event: &[u8]) -> bool {
    let event = ValueModel::Json.value(event);
    let Some(path) = event.member("collection") else { return true };

    let names_documents = event.member("message").is_some_and(|message| message.text().contains(BEFORE_DOCUMENT_IDS));
    is_path_visible(principal, if names_documents { READ } else { INSPECT }, &path.text())
}

/// `path` is `database/collection`.
fn is_path_visible(principal: &Principal, permission: Permission, path: &str) -> bool {
    if path == USERS_PATH {
        return principal.has(MONITOR);
    }
    path.split_once('/').is_none_or(|(db, _)| principal.can(permission, db))
}

/// The credentials that a long response was granted under. They can be revoked while it is sent.
#[derive(Debug, Clone)]
pub struct Grant(Option<AuthContext>);

impl Grant {
    pub fn of(principal: &Principal) -> Self {
        Grant(principal.by())
    }

    /// For a stream, whose client resumes it under the new roles after any change of the user.
    pub fn of_stream(principal: &Principal) -> Self {
        Grant(principal.by().map(AuthContext::without_renewal))
    }

    /// The user's name; empty for an unauthenticated client.
    pub(super) fn user(&self) -> &str {
        self.0.as_ref().map_or("", |by| &by.user)
    }

    /// Checks that the password, the token and the permissions that the request has used are still valid.
    ///
    /// # Errors
    /// `unauthorized`.
    pub fn check(&self, state: &State) -> Result<()> {
        let Some(by) = &self.0 else { return Ok(()) };
        state.may_continue(by).map_err(|e| Error::internal(e.to_string()))?
    }

    /// Returns a rate-limited [`Grant::check`] that is cheap enough to call for every document.
    pub(super) fn periodic_check(self, state: State) -> impl Fn() -> Result<()> {
        let last_check = Cell::new(Instant::now());
        move || {
            if last_check.get().elapsed() < RECHECK_INTERVAL {
                return Ok(());
            }
            last_check.set(Instant::now());
            self.check(&state)
        }
    }
}
