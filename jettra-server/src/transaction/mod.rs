//! Optimistic serializable transactions: snapshot reads and buffered writes, validated at commit.
//!
//! A transaction lives on the node that began it, and its id names that node. It reads a snapshot, overlaid with its own
//! writes, and records a read set. The commit is one command in the log. `apply` performs the writes only if the reads
//! would still return the same results, so transactions are serializable in the order of their revisions. A read-only
//! transaction needs no command: it is serialized at the revision of its snapshot.
//!
//! - [`Transactions`]: the open and the recently ended transactions of this node
//! - `work`: the state of one transaction
//! - `writes`, `own_document`: its uncommitted documents; `entries`: their index entries
//! - `memory`: the limit that all transactions share
//! - `reads`: its read set; `observer`, `recorded_scan`: the records of scans; `deferred`: updates that commit as operators
//! - `id`: the format of transaction ids
//! - `source`: a collection as a transaction's queries see it
//! - `session`: one request in a transaction; `unique`: its check of unique and geospatial indexes

mod deferred;
mod entries;
mod id;
mod key_reads;
mod memory;
mod observer;
mod own_document;
mod reads;
mod recorded_scan;
mod session;
mod source;
#[cfg(test)]
mod tests;
mod unique;
mod work;
mod writes;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

pub use self::id::{begun_ms, is_on};
use self::memory::Charge;
pub use self::reads::READS;
pub use self::session::{Operators, Session};
#[cfg(test)]
pub use self::work::BSON_WRITE_BYTES;
use self::work::TransactionState;
pub use self::work::{Options, WRITE_BYTES, WRITES, end_key, key};
use crate::document::names::quote_truncated;
use crate::document::{DatabaseName, ValueModel};
use crate::error::{Cause, Error, Result};
use crate::planted::inject;
use crate::state::{AuthContext, Command, Models, Pin, State};
use crate::sys::environment::Environment;
use crate::sys::memory::Memory;

/// A transaction is rolled back after this long without a request.
pub const IDLE: Duration = Duration::from_secs(5 * 60);
/// The maximum lifetime of a transaction.
pub const MAX_LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The maximum lifetime while the node's disk is full, because a snapshot keeps dropped data from being freed.
const MAX_AGE_ON_FULL_DISK: Duration = Duration::from_secs(20);
/// The maximum number of open transactions on a node.
pub const MAX_TRANSACTIONS: usize = 1_000;
/// The quota of open transactions per user, which leaves some capacity for other users.
const MAX_PER_USER: usize = MAX_TRANSACTIONS / 4 * 3;
/// How long a node remembers why a transaction has ended.
pub const ENDED_RETENTION: Duration = Duration::from_secs(10 * 60);
/// The maximum number of ended transactions that a node remembers.
const MAX_ENDED: usize = 50_000;
/// How far the leader's clock may be behind this node's, in milliseconds.
const MAX_CLOCK_SKEW_MS: u64 = 10_000;

/// The open and the recently ended transactions of this node.
pub struct Transactions {
    held: Mutex<TransactionTable>,
    environment: Arc<Environment>,
}

#[cfg(test)]
impl Default for Transactions {
    fn default() -> Self {
        Transactions::new(&Environment::system(), &Memory::of(1 << 30))
    }
}

#[derive(Default)]
struct TransactionTable {
    open: BTreeMap<String, Arc<Transaction>>,
    ended: HashMap<String, Ended>,
    /// The keys of `ended`, oldest first.
    order: VecDeque<String>,
    memory: Charge,
}

impl TransactionTable {
    /// Evicts the ended transactions that are older than [`ENDED_RETENTION`], and the oldest ones beyond a count of `most`.
    fn forget(&mut self, most: usize) {
        while let Some(oldest) = self.order.front() {
            let is_old = self.ended.get(oldest).is_none_or(|ended| ended.at.elapsed() >= ENDED_RETENTION);
            if self.order.len() <= most && !is_old {
                return;
            }
            self.ended.remove(oldest);
            self.order.pop_front();
        }
    }
}

/// The record of an ended transaction.
struct Ended {
    at: Instant,
    why: String,
    left: Effect,
    user: Option<String>,
}

/// The effect of an ended transaction, as far as this node knows it.
enum Effect {
    /// Only the stored outcome of the commit, if there is one, shows whether the writes were applied.
    Unknown,
    /// The transaction was read-only and committed at this revision.
    Read(u64),
    /// Its writes were applied at this revision.
    Written(u64),
    Nothing,
}

/// An open transaction.
pub struct Transaction {
    pub id: String,
    by: Option<AuthContext>,
    begun: Instant,
    used: Mutex<Instant>,
    state: State,
    environment: Arc<Environment>,
    pin: Pin,
    /// Serializes the requests of the transaction.
    turn: Arc<tokio::sync::Mutex<()>>,
    /// Shared with its open cursors, which record their reads.
    work: Arc<Mutex<TransactionState>>,
}

/// The action that commits a transaction.
pub enum Commit {
    /// No action is needed: the transaction is read-only and is serialized at this revision.
    Read(u64),
    /// The caller must propose this command.
    Write(Box<Command>),
    /// The same command as for an earlier attempt, whose outcome is unknown.
    Retry(Box<Command>),
}

impl Transactions {
    pub fn new(environment: &Environment, memory: &Arc<Memory>) -> Self {
        let held = TransactionTable { memory: Charge::within(memory), ..TransactionTable::default() };
        Transactions { held: Mutex::new(held), environment: Arc::new(environment.clone()) }
    }

    /// Begins a transaction at the newest revision, on the node with this Raft id, whose time is `now_ms`.
    ///
    /// # Errors
    /// `busy` if the node or the user has too many open transactions.
    pub fn begin(&self, state: State, by: Option<AuthContext>, raft_id: u64, now_ms: u64) -> Result<Arc<Transaction>> {
        let mut held = self.held.lock();
        if held.open.len() >= MAX_TRANSACTIONS {
            return Err(Error::busy(format!(
                "this node has reached its limit of {MAX_TRANSACTIONS} open transactions: try again in a moment, or use another \
                 node"
            )));
        }
        let user = by.as_ref().map(|by| &by.user);
        let own = held.open.values().filter(|one| one.by.as_ref().map(|by| &by.user) == user).count();
        if user.is_some() && own >= MAX_PER_USER {
            return Err(Error::busy(format!(
                "this user has reached the limit of {MAX_PER_USER} open transactions on this node: commit or roll back \
                 some of them"
            )));
        }
        let now = Instant::now();
        let work = TransactionState::new(held.memory.sibling());
        let begun_ms = state.time_ms().max(now_ms.saturating_sub(MAX_CLOCK_SKEW_MS));
        let transaction = Arc::new(Transaction {
            id: id::new(raft_id, begun_ms, &self.environment.random),
            environment: self.environment.clone(),
            by,
            begun: now,
            used: Mutex::new(now),
            pin: state.pin(),
            state,
            turn: Arc::default(),
            work: Arc::new(Mutex::new(work)),
        });
        held.open.insert(transaction.id.clone(), transaction.clone());
        Ok(transaction)
    }

    /// Returns the open transaction `id` if the caller `by` began it, and resets its idle timer.
    ///
    /// # Errors
    /// `not_found`, with the reason if it is known.
    pub fn find(&self, id: &str, by: Option<&AuthContext>) -> Result<Arc<Transaction>> {
        let held = self.held.lock();
        // Another user's open transaction gets the same error as an unknown id, so its existence is not revealed.
        if let Some(transaction) = held.open.get(id).filter(|transaction| transaction.is_of(by)) {
            *transaction.used.lock() = Instant::now();
            return Ok(transaction.clone());
        }
        let why = held
            .ended
            .get(id)
            .map_or_else(|| "it has ended, or its node was restarted".to_owned(), |ended| ended.why.clone());
        Err(not_found(id, &why))
    }

    /// Rejects a statement with `busy` while the open transactions together use too much memory.
    pub fn check_room(&self) -> Result<()> {
        self.held.lock().memory.check_admission()
    }

    /// Ends a transaction without recording whether its writes were applied.
    pub fn end(&self, id: &str, why: impl Into<String>) {
        self.note_end(id, why.into(), Effect::Unknown);
    }

    /// Ends a transaction whose writes were not applied and never will be.
    pub fn end_undone(&self, id: &str, why: impl Into<String>) {
        self.note_end(id, why.into(), Effect::Nothing);
    }

    /// Ends a read-only transaction that committed at `rev`.
    pub fn end_read(&self, id: &str, rev: u64) {
        self.note_end(id, "it was committed".to_owned(), Effect::Read(rev));
    }

    /// Ends a transaction whose writes were applied at `rev`.
    pub fn end_written(&self, id: &str, rev: u64) {
        self.note_end(id, "it was committed".to_owned(), Effect::Written(rev));
    }

    fn note_end(&self, id: &str, why: String, left: Effect) {
        let mut held = self.held.lock();
        if let Some(transaction) = held.open.remove(id) {
            let user = transaction.by.as_ref().map(|by| by.user.to_string());
            held.ended.insert(id.to_owned(), Ended { at: Instant::now(), why, left, user });
            held.order.push_back(id.to_owned());
            held.forget(MAX_ENDED);
        }
    }

    /// The revision of a committed read-only transaction, if this node remembers it.
    pub fn read_at(&self, id: &str) -> Option<u64> {
        if let Effect::Read(rev) = self.held.lock().ended.get(id)?.left { Some(rev) } else { None }
    }

    /// The revision at which the writes of this user's transaction were applied, if this node remembers it.
    pub fn written_at(&self, id: &str, by: Option<&AuthContext>) -> Option<u64> {
        let held = self.held.lock();
        let ended = held.ended.get(id).filter(|ended| ended.user.as_deref() == by.map(|by| by.user.as_str()))?;
        if let Effect::Written(rev) = ended.left { Some(rev) } else { None }
    }

    /// Whether the transaction has ended and this node knows that it wrote nothing.
    pub fn has_written_nothing(&self, id: &str) -> bool {
        self.held.lock().ended.get(id).is_some_and(|ended| matches!(ended.left, Effect::Read(_) | Effect::Nothing))
    }

    /// Ends the transactions that have timed out or whose credentials `may` rejects, and evicts old records of ended ones.
    pub fn tidy(&self, is_disk_full: bool, may: impl Fn(&AuthContext) -> bool) {
        let open: Vec<_> = self.held.lock().open.values().cloned().collect();
        for transaction in open {
            // A statement is still running.
            if transaction.turn.try_lock().is_err() {
                *transaction.used.lock() = Instant::now();
            }

            let blocks_space = is_disk_full && transaction.begun.elapsed() > MAX_AGE_ON_FULL_DISK;
            let why = if blocks_space {
                format!("it was open for more than {} s while its node's disk was full", MAX_AGE_ON_FULL_DISK.as_secs())
            } else if transaction.used.lock().elapsed() > self.environment.tunables.transaction_idle.unwrap_or(IDLE) {
                inject!(LeakAPin => std::mem::forget(transaction.pin.clone()));
                format!("it was idle for {} min", IDLE.as_secs() / 60)
            } else if transaction.begun.elapsed() > MAX_LIFETIME {
                format!("it was open for more than {} min", MAX_LIFETIME.as_secs() / 60)
            } else if transaction.by.as_ref().is_some_and(|by| !may(by)) {
                "its user was changed".to_owned()
            } else {
                continue;
            };
            // A commit in progress may still be applied, so it cannot count as rolled back. Such a transaction, like one
            // with a running statement, is ended only if it blocks disk space or is long overdue, with an unknown outcome.
            if transaction.turn.try_lock().is_ok_and(|_turn| transaction.work.lock().roll_back()) {
                self.end_undone(&transaction.id, why);
            } else if blocks_space || transaction.begun.elapsed() > 2 * MAX_LIFETIME {
                self.end(&transaction.id, why);
            }
        }
        self.held.lock().forget(MAX_ENDED);
    }

    /// Whether a transaction is open on this node.
    pub fn is_open(&self, id: &str) -> bool {
        self.held.lock().open.contains_key(id)
    }

    /// Whether a transaction is open and runs no statement. This does not count as a use.
    pub fn is_idle(&self, id: &str) -> bool {
        self.held.lock().open.get(id).is_some_and(|open| open.turn.try_lock().is_ok())
    }

    /// The number of open transactions.
    pub fn count(&self) -> usize {
        self.held.lock().open.len()
    }

    pub fn open_ids(&self) -> Vec<String> {
        self.held.lock().open.keys().cloned().collect()
    }
}

impl Transaction {
    /// Sets the options, before the first statement.
    pub fn configure(&self, options: Options) {
        self.work.lock().options = options;
    }

    /// Its [`Options::tag`].
    pub fn tag(&self) -> Option<Arc<str>> {
        self.work.lock().options.tag.clone()
    }

    /// The revision of the transaction's snapshot.
    pub fn rev(&self) -> u64 {
        self.pin.rev()
    }

    /// The value model of a database in its snapshot.
    pub fn value_model(&self, db: &DatabaseName) -> Option<ValueModel> {
        self.state.value_model_at(db, &self.pin)
    }

    /// The value model of each database that it has written to.
    pub async fn written_models(&self) -> BTreeMap<String, ValueModel> {
        let _turn = self.turn.lock().await;
        self.work.lock().models.clone()
    }

    /// The value model that its statements have assumed for each database that its snapshot lacks.
    pub fn assumed_models(&self) -> BTreeMap<String, ValueModel> {
        self.work.lock().assumed_models.clone()
    }

    /// The size of the documents that it has written.
    pub fn written_bytes(&self) -> usize {
        self.work.lock().writes.bytes()
    }

    fn is_of(&self, by: Option<&AuthContext>) -> bool {
        let (Some(owner), Some(by)) = (&self.by, by) else { return self.by.is_none() && by.is_none() };

        // During a rotation, the requests of one client may use either password.
        let are_both_valid =
            || self.state.user(&by.user).is_some_and(|user| user.accepts_rev(owner.rev) && user.accepts_rev(by.rev));
        owner.user == by.user && (owner.rev == by.rev || are_both_valid())
    }

    /// Waits for the transaction's other requests to finish, and returns exclusive access to it.
    pub async fn enter(self: &Arc<Self>) -> Entered {
        Entered {
            bypasses_validation: false,
            turn: self.turn.clone().lock_owned().await,
            work: self.work.clone(),
            state: self.state.clone(),
            environment: self.environment.clone(),
            pin: self.pin.clone(),
        }
    }

    /// Whether a write has bypassed a validator. The commit must then do so too; the other writes were already validated.
    pub fn has_bypassed_validation(&self) -> bool {
        self.work.lock().has_bypassed_validation
    }

    /// Rolls the transaction back. Returns `false` if a commit was already requested, because that may still be applied.
    pub async fn roll_back(&self) -> bool {
        let _turn = self.turn.lock().await;
        self.work.lock().roll_back()
    }

    /// Prepares the commit. Once there is a command, the transaction accepts no more writes.
    ///
    /// # Errors
    /// `too_large` if the read set exceeds its limit; `not_found` after a rollback.
    pub async fn commit(&self) -> Result<Commit> {
        // With this lock no statement is running, so the command contains only complete statements.
        let _turn = self.turn.lock().await;
        // The client has already seen results of open cursors, so their ranges must be validated too. Recording a range
        // locks `work`, so that lock is not held here.
        let open_scans = self.work.lock().take_open_scans();
        open_scans.iter().filter_map(std::sync::Weak::upgrade).for_each(|record| record());
        let mut work = self.work.lock();
        let is_retry = work.is_being_committed();
        Ok(match work.commit(&self.id, self.by.as_ref(), self.rev())? {
            Some(command) if is_retry => Commit::Retry(Box::new(command)),
            Some(command) => Commit::Write(Box::new(command)),
            None => Commit::Read(self.rev()),
        })
    }
}

/// A request's exclusive access to a transaction.
pub struct Entered {
    /// Whether validators do not apply to the writes of this request.
    pub bypasses_validation: bool,
    turn: OwnedMutexGuard<()>,
    work: Arc<Mutex<TransactionState>>,
    state: State,
    environment: Arc<Environment>,
    /// The transaction's snapshot.
    pub pin: Pin,
}

impl Entered {
    /// Records the models in which a statement was parsed. The form of an id depends on the model, so the commit can
    /// validate the reads of a missing database only if that was not created in the other one.
    pub fn assume(&self, models: &Models) {
        for (db, model) in models.of.iter().filter(|(db, _)| !self.pin.has_database(db)) {
            self.work.lock().assumed_models.entry(db.to_owned()).or_insert(model);
        }
    }
}

/// The error for an unknown or ended transaction.
pub fn not_found(id: &str, why: &str) -> Error {
    let message =
        format!("there is no transaction {}: {why}; nothing was done: begin a new transaction", quote_truncated(id));
    // The cause distinguishes this error from that for a missing document.
    Error::not_found(message).because(Cause::UnknownTransaction, id)
}
