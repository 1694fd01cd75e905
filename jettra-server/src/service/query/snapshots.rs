//! Open snapshots: `at=<revision>` reads all pages of a result from one revision.
//!
//! An open snapshot delays garbage collection, so a node limits their number and closes idle ones. A snapshot can be opened
//! at any revision since which the collection has not changed, and later requests for that revision share it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ErrorCode, Position};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::service::frame::Documents;
use crate::state::{Changes, ChangesLimit, Pin};

/// An unused snapshot is closed after this long.
const MAX_IDLE: Duration = Duration::from_secs(60);
/// The maximum lifetime of a snapshot, even if it is in use.
const MAX_AGE: Duration = Duration::from_secs(600);
/// The maximum number of open snapshots.
const MAX_SNAPSHOTS: usize = 64;
/// The maximum number of open snapshots that one user has created.
const MAX_SNAPSHOTS_PER_USER: usize = MAX_SNAPSHOTS / 4 * 3;
/// A placeholder that requests the latest revision.
pub const NEWEST: u64 = u64::MAX;
/// The maximum number of revisions that one snapshot is recorded as valid for.
const MAX_REVISIONS: usize = 1_000;
/// The maximum number of changes that are scanned to prove that a collection is unchanged.
const MAX_SCANNED_CHANGES: usize = 100_000;
const READ_LIMIT: ChangesLimit = ChangesLimit { records: 10_000, bytes: 1 << 20 };

/// The open snapshots of a node.
#[derive(Clone, Default)]
pub struct Snapshots(Arc<Mutex<Vec<Snapshot>>>);

struct Snapshot {
    /// The revisions at which the collection is known to be identical to this snapshot.
    revs: BTreeSet<u64>,
    db: DatabaseName,
    col: CollectionName,
    pin: Pin,
    made: Instant,
    used: Instant,
    /// The user who opened the snapshot.
    user: String,
    /// Whether a later request has used the snapshot.
    is_shared: bool,
}

impl Snapshots {
    /// Returns a snapshot of the collection as of `rev`. May block.
    ///
    /// # Errors
    /// `compacted` if that state is no longer available; `bad_request` if `rev` is in the future; `busy` if too many
    /// snapshots are open.
    pub(in crate::service) fn at(
        &self,
        state: &Documents,
        (db, col): (&DatabaseName, &CollectionName),
        rev: u64,
        user: &str,
    ) -> Result<Pin> {
        self.0.lock().retain(|view| state.owns(&view.pin));
        if let Some(pin) = self.known(db, col, rev).filter(|pin| state.has_same_database(db, pin)) {
            return Ok(pin);
        }
        let pin = state.pin();
        let rev = if rev == NEWEST { pin.rev() } else { rev };
        if rev > pin.rev() {
            let message = format!("at: revision {rev} does not exist yet; the newest is {}", pin.rev());
            return Err(Error::bad_request(message).with("rev", pin.rev()));
        }
        if !is_unchanged(state, db, col, (rev, pin.rev()))? {
            let message = format!(
                "at: the snapshot of {db}/{col} at revision {rev} is no longer available; restart with at={} and request each page within {} s",
                pin.rev(),
                MAX_IDLE.as_secs()
            );
            return Err(Error::new(ErrorCode::Compacted, message).with("rev", pin.rev()));
        }
        // A missing collection has no further pages, so its snapshot need not stay open.
        if !state.has_collection(db, col) {
            return Ok(pin);
        }
        // Share a snapshot with identical content, but only a recent one, so that new readers do not keep an old one open.
        let is_fit = |view: &&Snapshot| view.db == *db && view.col == *col && view.made.elapsed() < MAX_IDLE;
        let kept = self.0.lock().iter().rfind(is_fit).map(|view| view.pin.clone());
        if let Some(kept) = kept
            && state.has_same_database(db, &kept)
            && state.has_same_indexes(db, col, &kept)
            && is_unchanged(state, db, col, (rev.min(kept.rev()), rev.max(kept.rev())))?
        {
            let mut views = self.0.lock();
            if let Some(view) =
                views.iter_mut().find(|view| view.pin.rev() == kept.rev() && view.db == *db && view.col == *col)
            {
                view.used = Instant::now();
                view.is_shared = true;
                if view.revs.len() < MAX_REVISIONS {
                    view.revs.insert(rev);
                }
            }
            return Ok(kept);
        }
        let mut views = self.0.lock();
        if views.len() >= MAX_SNAPSHOTS {
            return Err(Error::busy(format!(
                "this node has reached its limit of {MAX_SNAPSHOTS} open snapshots: try again in a minute"
            )));
        }
        if views.iter().filter(|view| view.user == user).count() >= MAX_SNAPSHOTS_PER_USER {
            return Err(Error::busy(format!(
                "this user has reached the limit of {MAX_SNAPSHOTS_PER_USER} open snapshots: try again in a minute"
            )));
        }
        if views.is_empty() {
            let kept = self.clone();
            tokio::runtime::Handle::current().spawn(async move {
                while !kept.close_expired() {
                    tokio::time::sleep(MAX_IDLE / 10).await;
                }
            });
        }
        views.push(Snapshot {
            revs: BTreeSet::from([rev, pin.rev()]),
            db: db.clone(),
            col: col.clone(),
            pin: pin.clone(),
            made: Instant::now(),
            used: Instant::now(),
            user: user.to_owned(),
            is_shared: false,
        });
        Ok(pin)
    }

    fn known(&self, db: &DatabaseName, col: &CollectionName, rev: u64) -> Option<Pin> {
        let mut views = self.0.lock();
        let view = views.iter_mut().find(|view| view.revs.contains(&rev) && view.db == *db && view.col == *col)?;
        view.used = Instant::now();
        view.is_shared = true;
        Some(view.pin.clone())
    }

    /// Closes the snapshot at `rev` after a result that fit in one page, unless another request has used it.
    pub(in crate::service) fn release(&self, (db, col): (&DatabaseName, &CollectionName), rev: u64) {
        let is_it = |view: &Snapshot| view.revs.contains(&rev) && view.db == *db && view.col == *col;
        self.0.lock().retain(|view| view.is_shared || !is_it(view));
    }

    /// Closes idle and expired snapshots. Returns whether none is left.
    fn close_expired(&self) -> bool {
        let mut views = self.0.lock();
        views.retain(|view| view.used.elapsed() < MAX_IDLE && view.made.elapsed() < MAX_AGE);
        views.is_empty()
    }
}

/// Whether the collection has no changes after `rev` up to `end`. Returns false if that cannot be proved.
fn is_unchanged(state: &Documents, db: &DatabaseName, col: &CollectionName, (rev, end): (u64, u64)) -> Result<bool> {
    // A view depends on other collections, and a change of its definition leaves no record.
    if state.check_stored(db, col).is_err() {
        return Ok(rev == end);
    }
    let wanted = |changed_db: &str, changed_col: &str| changed_db == db.as_str() && changed_col == col.as_str();
    let mut after = Position::after(rev);
    for _ in 0..MAX_SCANNED_CHANGES / READ_LIMIT.records {
        match state.changes(after, end, wanted, READ_LIMIT).map_err(|e| Error::internal(e.to_string()))? {
            Changes::Run { changes, .. } if !changes.is_empty() => return Ok(false),
            Changes::Run { through, .. } if through >= Position::after(end) => return Ok(true),
            Changes::Run { through, .. } => after = through,
            Changes::Compacted { .. } => return Ok(false),
        }
    }
    Ok(false)
}
