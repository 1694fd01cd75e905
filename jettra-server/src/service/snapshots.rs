//! Open snapshots: `at=<revision>` reads all pages of a result from one revision.
//!
//! A view holds back what may be deleted, so a node keeps few, and none that nobody asks for. Whoever begins at a revision
//! after which the collection was not written gets a view of its own; later ones get that.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ErrorCode, Position};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::state::{Changes, ChangesLimit, Pin, State};

/// A view that nobody asks for is kept for so long.
const MAX_IDLE: Duration = Duration::from_secs(60);
/// And for so long at most, whoever asks: it holds back what may be deleted.
const MAX_AGE: Duration = Duration::from_secs(600);
/// Views at once.
const MAX_SNAPSHOTS: usize = 64;
/// What one user may have made of those.
const MAX_SNAPSHOTS_PER_USER: usize = MAX_SNAPSHOTS / 4 * 3;
/// Stands for the newest revision, whichever that is.
pub const NEWEST: u64 = u64::MAX;
/// Revisions that one is known to be good for.
const MAX_REVISIONS: usize = 1_000;
/// What is read of the changes since a revision, to see whether one is of the collection.
const MAX_SCANNED_CHANGES: usize = 100_000;
const STEP: ChangesLimit = ChangesLimit { records: 10_000, bytes: 1 << 20 };

/// The views that are kept.
#[derive(Clone, Default)]
pub struct Snapshots(Arc<Mutex<Vec<Snapshot>>>);

struct Snapshot {
    /// Those at which the collection was the same.
    revs: BTreeSet<u64>,
    db: DatabaseName,
    col: CollectionName,
    pin: Pin,
    made: Instant,
    used: Instant,
    /// Who asked for it first.
    user: String,
    /// Whether somebody has asked for it again.
    is_shared: bool,
}

impl Snapshots {
    /// The collection as it was at `rev`. May block.
    ///
    /// # Errors
    /// `compacted` where that is not kept; `bad_request` where `rev` is still to come; `busy`.
    pub(super) fn at(
        &self,
        state: &State,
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
        // Of what is not there nothing has to be kept.
        if !state.has_collection(db, col) {
            return Ok(pin);
        }
        // Another revision at which it was the same needs no view of its own, unless that would be held for ever.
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
                while !kept.tidy() {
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

    /// Lets go of the view at `rev` where nobody else has asked for it: all was read at once.
    pub(super) fn release(&self, (db, col): (&DatabaseName, &CollectionName), rev: u64) {
        let is_it = |view: &Snapshot| view.revs.contains(&rev) && view.db == *db && view.col == *col;
        self.0.lock().retain(|view| view.is_shared || !is_it(view));
    }

    /// Lets go of what nobody asks for; says whether nothing is left.
    fn tidy(&self) -> bool {
        let mut views = self.0.lock();
        views.retain(|view| view.used.elapsed() < MAX_IDLE && view.made.elapsed() < MAX_AGE);
        views.is_empty()
    }
}

/// Whether nothing of a collection was written behind one revision and up to another one.
fn is_unchanged(state: &State, db: &DatabaseName, col: &CollectionName, (rev, end): (u64, u64)) -> Result<bool> {
    // A view depends on other collections, and a change of its definition leaves no record.
    if state.check_stored(db, col).is_err() {
        return Ok(rev == end);
    }
    let wanted = |changed_db: &str, changed_col: &str| changed_db == db.as_str() && changed_col == col.as_str();
    let mut after = Position::after(rev);
    for _ in 0..MAX_SCANNED_CHANGES / STEP.records {
        match state.changes(after, end, wanted, STEP).map_err(|e| Error::internal(e.to_string()))? {
            Changes::Run { changes, .. } if !changes.is_empty() => return Ok(false),
            Changes::Run { through, .. } if through >= Position::after(end) => return Ok(true),
            Changes::Run { through, .. } => after = through,
            Changes::Compacted { .. } => return Ok(false),
        }
    }
    Ok(false)
}
