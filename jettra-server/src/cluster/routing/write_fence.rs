//! Briefly delays other writes to a collection during a multi-document update.
//!
//! Such an update is computed from documents as they were read, and applies only if none has changed since. Under constant writes
//! it would never succeed, so after a failed attempt it asks the leader for a fence.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::call::Call;
use super::forward::{Attempt, Forwarder, Reached};
use super::messages::{Namespace, Work};
use crate::cluster::local::node::LocalNode;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::Op;

/// How long others wait at most, not counting round trips and fsyncs.
const LIMIT: Duration = Duration::from_millis(500);
/// How long others wait at most on the slowest links and disks.
const MAX_LIMIT: Duration = Duration::from_secs(3);
/// Between two looks whether they still have to.
const LOOK: Duration = Duration::from_millis(2);

struct Fence {
    place: Namespace,
    until: Instant,
}

fn is_at((db, col): &Namespace, other_db: &DatabaseName, other_col: &CollectionName) -> bool {
    db == other_db.as_str() && col == other_col.as_str()
}

/// The fences that this node enforces as the leader.
pub struct WriteFences {
    local: Arc<LocalNode>,
    forwarder: Arc<Forwarder>,
    /// The number of fences, so that a write takes no lock when there are none.
    count: AtomicUsize,
    held: Mutex<Vec<Fence>>,
}

impl WriteFences {
    pub fn new(local: &Arc<LocalNode>, forwarder: &Arc<Forwarder>) -> Arc<Self> {
        Arc::new(WriteFences {
            local: local.clone(),
            forwarder: forwarder.clone(),
            count: AtomicUsize::new(0),
            held: Mutex::default(),
        })
    }

    /// Has the leader keep other writes of documents away from a collection until one `amend` there is done, or the hold expires.
    ///
    /// # Errors
    /// `no_leader`, and what an older leader says, which does not know this.
    pub async fn acquire(&self, call: &Call, db: &DatabaseName, col: &CollectionName) -> Result<()> {
        let place = (db.to_string(), col.to_string());
        let here = |consensus: Arc<Consensus>, _| self.acquire_here(consensus, place.clone());
        match self.forwarder.at_leader(call, true, here, || Ok(Work::Hold(place.clone()))).await? {
            Reached::Here(_) | Reached::There(_) => Ok(()),
        }
    }

    /// Sets the fence if this node leads.
    pub async fn acquire_here(&self, consensus: Arc<Consensus>, place: Namespace) -> Attempt<u64> {
        let confirmed = consensus.read_index(false).await?;
        if confirmed.is_ok() {
            // The hold must outlast the writes that are already in the log, and the holder's read and proposal.
            let picture = consensus.picture();
            let round_trip = picture.matched.keys().filter_map(|id| self.local.peers.round_trips.get(*id)).max();
            let limit = (LIMIT + 6 * round_trip.unwrap_or_default() + 2 * consensus.log().fsyncs().p99).min(MAX_LIMIT);
            self.begin(place, limit);
            consensus.wait_applied(picture.last, limit).await;
        }
        Ok(confirmed)
    }

    fn begin(&self, place: Namespace, limit: Duration) {
        let until = Instant::now() + limit;
        self.change(|held| match held.iter_mut().find(|hold| hold.place == place) {
            Some(hold) => hold.until = until,
            None => held.push(Fence { place, until }),
        });
    }

    /// What was asked for has been done.
    pub fn end(&self, op: &Op) {
        if self.count.load(Ordering::Relaxed) > 0
            && let Op::Amend { writes, .. } = op
            && let Some(write) = writes.first()
        {
            self.change(|held| held.retain(|hold| !is_at(&hold.place, &write.db, &write.col)));
        }
    }

    /// Waits as long as the places where `op` writes are held for others.
    pub async fn pass(&self, op: &Op) {
        while self.count.load(Ordering::Relaxed) > 0 && self.stops(op) {
            tokio::time::sleep(LOOK).await;
        }
    }

    fn stops(&self, op: &Op) -> bool {
        let writes = match op {
            Op::Write(write) => std::slice::from_ref(write),
            Op::Batch(writes) => writes,
            Op::Modify(_) => &[],
            Op::Sequence { commands, .. } => return commands.iter().any(|command| self.stops(&command.op)),
            _ => return false,
        };
        self.change(|held| {
            let now = Instant::now();
            held.retain(|hold| hold.until > now);
            held.iter().any(|hold| match op {
                Op::Modify(modify) => is_at(&hold.place, &modify.db, &modify.col),
                _ => writes.iter().any(|write| is_at(&hold.place, &write.db, &write.col)),
            })
        })
    }

    fn change<T>(&self, change: impl FnOnce(&mut Vec<Fence>) -> T) -> T {
        let mut held = self.held.lock();
        let changed = change(&mut held);
        self.count.store(held.len(), Ordering::Relaxed);
        changed
    }
}
