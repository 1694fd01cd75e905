//! Access control: the role that each kind of operation requires, and the checks on databases and collections.
//!
//! Every operation of the service checks its caller. A protocol may use the same roles and functions to reject a request
//! before it reads or parses a large body.

use std::cell::Cell;
use std::time::{Duration, Instant};

use jettra_client::wire::HealthReport;

use crate::auth::{Principal, Role};
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::state::{By, State};

/// Reading documents and the cluster's status; managing one's own login and transactions.
pub const READ: Role = Role::Reader;
/// Writing documents.
pub const WRITE: Role = Role::WriteReader;
/// Changing collections and indexes, and writing to collections such as `_rules`.
pub const CHANGE_SCHEMA: Role = Role::Owner;
/// Managing databases, users, backups and the cluster; reading `_system`.
pub const ADMINISTER: Role = Role::Admin;

/// The interval at which a long response checks its caller again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Checks that the user may read a database.
pub fn check_read(principal: &Principal, db: &DatabaseName) -> Result<()> {
    if db.is_system() { principal.require(ADMINISTER) } else { principal.may_use(db.as_str()) }
}

/// Checks that the user may write documents to a collection. Only the cluster itself writes to `_system`.
pub fn check_write(principal: &Principal, db: &DatabaseName, col: &CollectionName) -> Result<()> {
    principal.require(WRITE)?;
    principal.may_use(db.as_str())?;
    if col.is_reserved() {
        principal.require(CHANGE_SCHEMA)?;
    }
    if db.is_system() {
        return Err(Error::forbidden(
            "_system is read-only: change the cluster with POST /api/cluster/register and the other cluster routes",
        ));
    }
    db.check_creatable()
}

/// Checks that the user may drop a collection or change its indexes.
pub fn check_schema_change(principal: &Principal, db: &DatabaseName, col: &CollectionName) -> Result<()> {
    principal.require(CHANGE_SCHEMA)?;
    check_write(principal, db, col)
}

/// Removes the findings and notices about databases that the user may not see.
pub fn visible_findings(principal: &Principal, mut report: HealthReport) -> HealthReport {
    for list in [&mut report.findings, &mut report.notices] {
        list.retain(|finding| finding.collection.as_deref().is_none_or(|path| is_path_visible(principal, path)));
    }
    HealthReport::new(report.findings, report.notices)
}

/// Whether the user may see a cluster event, given as JSON.
pub fn is_event_visible(principal: &Principal, event: &[u8]) -> bool {
    ValueModel::Json.value(event).member("collection").is_none_or(|path| is_path_visible(principal, &path.text()))
}

/// `path` is `database/collection`.
fn is_path_visible(principal: &Principal, path: &str) -> bool {
    path.split_once('/').is_none_or(|(db, _)| principal.sees(db))
}

/// The credentials that a long response was granted under. They can be revoked while it is sent.
#[derive(Debug, Clone)]
pub struct Grant(Option<By>);

impl Grant {
    pub fn of(principal: &Principal) -> Self {
        Grant(principal.by())
    }

    /// The user's name; empty for an unauthenticated client.
    pub(super) fn user(&self) -> &str {
        self.0.as_ref().map_or("", |by| &by.user)
    }

    /// Checks that the user, password, role and token have not changed since the request began.
    ///
    /// # Errors
    /// `unauthorized`.
    pub fn check(&self, state: &State) -> Result<()> {
        let Some(by) = &self.0 else { return Ok(()) };
        state.may(by).map_err(|e| Error::internal(e.to_string()))?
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
