//! The size, retention and erasure of history. Each function also returns the log index that its result reflects.

use jettra_client::wire::{Effect, HistoryReport, Purged, RemainingCopy, Retention};

use super::erasure;
use crate::document::names::{SYSTEM_DATABASE, is_reserved};
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::service::access::{self, ADMINISTER};
use crate::service::catalog::Applied;
use crate::service::context::Context;
use crate::service::frame::Need;
use crate::service::shared::Service;
use crate::state::{HistoryOp, Op, Settings, State, staging_name};

const MAX_AGE_MS: u64 = 3_650 * 24 * 60 * 60 * 1000;

/// The recovery window and the collections that the user may see. Only administrators see those of dropped databases.
pub async fn report(service: &Service, context: &Context, db: Option<&DatabaseName>) -> Result<(HistoryReport, u64)> {
    let principal = &context.principal;
    let state = service.read_catalog(context, db.map_or(Need::Login, |db| Need::Inspect(db, None))).await?;
    let is_admin = principal.has(ADMINISTER);
    let mut report = HistoryReport::default();
    report.window = state.recovery_window();
    report.collections = state.usage(|name, exists| {
        db.map_or(name != SYSTEM_DATABASE, |db| db.as_str() == name)
            && (is_admin || (exists && principal.can(access::INSPECT, name)))
    });
    report
        .collections
        .retain(|usage| !is_reserved(&usage.col) || (is_admin && usage.documents + usage.history_bytes > 0));
    report.purging = service.read_state(|state| state.unfinished_purge()).await?.is_some();
    Ok((report, state.index))
}

/// Replaces the retention of a collection.
pub async fn set_retention(
    service: &Service,
    context: &Context,
    (db, col): (&DatabaseName, &CollectionName),
    retention: Retention,
) -> Result<Applied> {
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, db, col))?;
    // `apply` exempts staging areas from the lock of the recovery window.
    let is_staging = staging_name(db.as_str()).is_some() || staging_name(col.as_str()).is_some();
    if is_staging && service.cluster.state()?.settings().is_window_locked() {
        context.principal.require(ADMINISTER)?;
    }

    Settings::check(
        &retention.max_versions.map(|count| ("maxVersions".to_owned(), count.into())).into_iter().collect(),
    )?;
    if let Some(age) = retention.max_age_ms.filter(|age| *age > MAX_AGE_MS) {
        return Err(Error::bad_request(format!("maxAgeMs: {age} is not an integer from 0 to {MAX_AGE_MS}")));
    }
    let op = HistoryOp::SetRetention { db: db.to_string(), col: col.to_string(), retention };
    let committed = writing.propose(service, context, Op::History(op)).await?;
    Applied::of(committed.outcome, committed.index)
}

/// Erases the history of a collection, of a database or, without a `scope`, of all. The caller adds the [`backup_copies`].
/// If it `cleans`, every member then removes the bytes from its files: see [`super::cleanup`].
pub async fn purge(
    service: &Service,
    context: &Context,
    scope: Option<(DatabaseName, Option<CollectionName>)>,
    cleans: bool,
) -> Result<(Purged, Applied)> {
    let writing = service.write(context, Need::Cluster(ADMINISTER))?;
    let (db, col) = scope.unzip();
    db.as_ref().map_or(Ok(()), DatabaseName::check_creatable)?;
    let db = db.map(|db| db.to_string());
    let col = col.flatten().map(|col| col.to_string());

    let committed = writing.propose(service, context, Op::History(HistoryOp::Purge { db, col })).await?;
    let mut purged = Purged::default();
    purged.rev = committed.outcome.rev;
    let mut applied = Applied::of(committed.outcome, committed.index)?;
    if cleans {
        (purged.rev, applied.index) = erasure::clean_after_purge(service, context, writing, purged.rev).await?;
        applied.effect = Effect::whole(purged.rev);
    }

    purged.copies = remaining_copies(&service.cluster.state().map_err(Error::after_write)?, purged.rev, cleans);
    Ok((purged, applied))
}

fn copy(kind: &str, node: Option<&str>, location: &str, removal: &str) -> RemainingCopy {
    RemainingCopy { kind: kind.into(), node: node.map(Into::into), location: location.into(), removal: removal.into() }
}

fn remaining_copies(state: &State, rev: u64, cleans: bool) -> Vec<RemainingCopy> {
    let store =
        "rewritten in the background until GET /api/history shows purging false; sled may keep data in free slots";
    let log = format!(
        "deleted once later writes push entry {} beyond LogRetainEntries or LogRetainBytes",
        state.index_of(rev)
    );
    let settings = state.settings();
    let mut copies = Vec::new();
    for member in state.members() {
        if cleans {
            let removal =
                format!("cleaned in the background until GET /api/history/cleanup?rev={rev} shows it as done");
            copies.push(copy("store", Some(&member.id), "DataDir/state", &removal));
            copies.push(copy("log", Some(&member.id), "DataDir/log", &removal));
            continue;
        }

        copies.push(copy("store", Some(&member.id), "DataDir/state", store));
        copies.push(copy("log", Some(&member.id), "DataDir/log", &log));
        if settings.is_backup_continuous() {
            let backlog =
                "changes that are not archived yet stay in the store: purge again once the archive is current";
            copies.push(copy("archive", Some(&member.id), "the backlog in DataDir/state", backlog));
        }
    }
    if !cleans {
        let removal = "ids and returned documents are kept for retries, and evicted after requestMs or sessionMs";
        copies.push(copy("results", None, "stored results of writes", removal));
    }
    if let Some(location) = archive_location(&settings) {
        let removal = if settings.backup_to.is_empty() {
            "delete any segments from before the purge"
        } else {
            "delete the objects from before the purge"
        };
        copies.push(copy("archive", None, location, removal));
    }
    copies
}

/// Where the schedule stores data besides the members' backup files.
pub(super) fn archive_location(settings: &Settings) -> Option<&str> {
    if !settings.backup_to.is_empty() {
        return Some(&settings.backup_to);
    }
    (settings.backup_every_ms > 0).then_some("BackupDir/_archive_*")
}

/// The copies among a member's backup `files`, which are `None` if it did not respond.
pub fn backup_copies(node: &str, files: Option<Vec<String>>) -> Vec<RemainingCopy> {
    let Some(files) = files else {
        return vec![copy("backup", Some(node), "BackupDir", "its files could not be listed: check them on that node")];
    };
    files.iter().map(|file| copy("backup", Some(node), file, "delete it if it includes the purged data")).collect()
}
