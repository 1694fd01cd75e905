//! The running operations of this node.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock, Weak};
use std::task::Poll;
use std::time::Duration;

use futures_util::task::AtomicWaker;
use jettra_client::wire::{ErrorCode, QueryShape, RunningOperation, SlowQuery};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::contention_log::{ContentionLog, Delay};
use super::index_usage::IndexCounters;
use super::slow_log::{Entry, SlowLog};
use super::subject::{Description, Subject};
use crate::cluster::Cluster;
use crate::document::DatabaseName;
use crate::error::{Cause, Error, Result};
use crate::query::Budget;
use crate::query::advice::is_wasteful;
use crate::service::budgets::inline::InlineRuns;
use crate::service::context::Context;
use crate::service::sessions::SessionId;
use crate::state::CatalogVersion;

/// A node's running operations, and the records of those that have ended.
pub struct Tracker {
    cluster: Arc<Cluster>,
    threshold: Duration,
    /// Starts at random, so that an id from before a restart does not name another operation.
    next_number: AtomicU64,
    /// At most one for each request in flight. An operation removes itself, so none may be dropped under this lock.
    running: Mutex<BTreeMap<u64, Weak<Tracked>>>,
    pub(super) slow_log: SlowLog,
    pub(super) contention: ContentionLog,
    pub indexes: IndexCounters,
    pub inline: InlineRuns,
    /// The catalog with which `indexes` was last synchronized.
    catalog: Mutex<CatalogVersion>,
}

impl Tracker {
    /// An operation that takes at least `threshold` is slow.
    pub fn new(cluster: Arc<Cluster>, threshold: Duration) -> Arc<Self> {
        let environment = cluster.environment();
        Arc::new(Tracker {
            threshold,
            next_number: AtomicU64::new(u32::from_le_bytes(environment.random.bytes()).into()),
            running: Mutex::default(),
            slow_log: SlowLog::default(),
            contention: ContentionLog::default(),
            indexes: IndexCounters::new(environment.clock.clone()),
            inline: InlineRuns::new(environment),
            catalog: Mutex::default(),
            cluster,
        })
    }

    fn now_ms(&self) -> u64 {
        self.cluster.environment().clock.now_ms()
    }

    /// Lists an operation until the result and its clones are dropped.
    pub fn register(self: &Arc<Self>, context: &Context, database: &DatabaseName, subject: Subject) -> Arc<Tracked> {
        let operation = Arc::new(Tracked {
            tracker: self.clone(),
            number: self.next_number.fetch_add(1, Relaxed),
            user: context.principal.name.clone(),
            session: context.session,
            client: context.call.address,
            database: database.clone(),
            is_in_transaction: context.transaction.is_some(),
            started: Instant::now(),
            shape_hash: subject.shape_hash(database.as_str()),
            subject,
            description: OnceLock::new(),
            switch: Arc::default(),
            returned: AtomicU64::new(0),
            progress: Mutex::default(),
        });
        self.running.lock().insert(operation.number, Arc::downgrade(&operation));
        operation
    }

    /// Records the conflict or the wait of a request that is not listed, and logs a slow wait.
    pub fn record_delay(&self, context: &Context, query: QueryShape, delay: Delay) {
        if delay.waited >= self.threshold && self.slow_log.admit_line() {
            tracing::info!(
                user = context.principal.name,
                db = query.database,
                col = query.collection,
                kind = query.kind,
                shape = query.shape,
                conflicts = delay.conflicts,
                waited_ms = delay.waited.as_millis() as u64,
                "slow wait for a lease"
            );
        }
        self.contention.record(query, delay, self.now_ms());
    }

    /// Oldest first.
    pub(super) fn running(&self) -> Vec<Arc<Tracked>> {
        self.running.lock().values().filter_map(Weak::upgrade).collect()
    }

    pub(super) fn find(&self, number: u64) -> Option<Arc<Tracked>> {
        self.running.lock().get(&number)?.upgrade()
    }

    /// Follows the catalog. The slow queries of a dropped database must not appear in a later one of the same name.
    pub fn maintain(&self) {
        let Ok(state) = self.cluster.state() else { return };
        if state.has_catalog_changed(&mut self.catalog.lock()) {
            self.indexes
                .synchronize(|| state.index_ids().into_iter().flat_map(|id| [id, Budget::full_scan_id(id)]).collect());
        }

        let exists = |name: &str| DatabaseName::parse(name).is_ok_and(|db| state.value_model(&db).is_some());
        self.slow_log.retain_databases(exists);
        self.contention.retain_databases(exists);
        self.cluster.routing.admission.retain_databases(exists);
    }
}

/// An operation, shared by its request's task and its query thread.
pub struct Tracked {
    tracker: Arc<Tracker>,
    number: u64,
    pub(super) user: String,
    pub(super) session: Option<SessionId>,
    client: Option<IpAddr>,
    pub(super) database: DatabaseName,
    is_in_transaction: bool,
    started: Instant,
    subject: Subject,
    pub shape_hash: Option<u64>,
    description: OnceLock<Arc<Description>>,
    /// Separate, because the budget of a cursor refers to it after the operation has ended.
    pub switch: Arc<KillSwitch>,
    returned: AtomicU64,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    phase: Phase,
    /// The work of finished searches.
    examined: Examined,
    delay: Delay,
    ending: Ending,
}

#[derive(Default, Clone, Copy)]
struct Examined {
    keys: u64,
    documents: u64,
}

impl Examined {
    fn by(budget: &Budget) -> Examined {
        Examined { keys: budget.keys_examined(), documents: budget.documents_examined() }
    }
}

#[derive(Default)]
enum Phase {
    #[default]
    Queued,
    /// With the work of earlier batches of the same cursor.
    Running(Budget, Examined),
    /// The search has ended.
    Finishing,
    Committing,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Ending {
    /// The request was dropped without a result.
    #[default]
    Disconnected,
    Completed,
    Killed,
    Failed(ErrorCode),
}

impl Progress {
    fn examined(&self) -> Examined {
        let Phase::Running(budget, earlier) = &self.phase else { return self.examined };
        let now = Examined::by(budget);
        Examined {
            keys: self.examined.keys + now.keys.saturating_sub(earlier.keys),
            documents: self.examined.documents + now.documents.saturating_sub(earlier.documents),
        }
    }
}

impl Tracked {
    /// Runs `search`, and attributes the work that `budget` counts meanwhile to this operation.
    pub fn run<T>(&self, budget: &Budget, search: impl FnOnce() -> T) -> T {
        self.enter(Phase::Running(budget.clone(), Examined::by(budget)));
        let returned = self.returned.load(Relaxed);
        let started = Instant::now();
        let result = search();
        budget.end_turn();

        // Only the run that replaces an abandoned one is counted.
        if budget.is_abandoned() {
            self.progress.lock().phase = Phase::Queued;
            self.returned.store(returned, Relaxed);
            return result;
        }

        if let Some(shape) = self.shape_hash {
            self.tracker.inline.record(shape, started.elapsed(), budget.work());
        }
        self.enter(Phase::Finishing);
        budget.report_used_indexes(|index| self.tracker.indexes.count(index));
        result
    }

    pub fn set_queued(&self) {
        self.enter(Phase::Queued);
    }

    pub fn set_committing(&self) {
        self.enter(Phase::Committing);
    }

    fn enter(&self, phase: Phase) {
        let mut progress = self.progress.lock();
        (progress.examined, progress.phase) = (progress.examined(), phase);
    }

    /// Counts rows of the result. One thread at a time does so.
    pub fn add_returned(&self, rows: u64) {
        self.returned.store(self.returned.load(Relaxed) + rows, Relaxed);
    }

    pub fn add_delay(&self, delay: Delay) {
        let total = &mut self.progress.lock().delay;
        total.conflicts += delay.conflicts;
        total.waited += delay.waited;
    }

    /// Records success or an error. The first error is final.
    pub fn end(&self, error: Option<&Error>) {
        let ending = &mut self.progress.lock().ending;
        if matches!(ending, Ending::Disconnected | Ending::Completed) {
            *ending = match error {
                None => Ending::Completed,
                Some(error) if error.has_cause(Cause::Killed) => Ending::Killed,
                Some(error) => Ending::Failed(error.code()),
            };
        }
    }

    /// Forgets the failure of a step that is tried again.
    pub fn clear_failure(&self) {
        self.progress.lock().ending = Ending::Disconnected;
    }

    pub fn description(&self) -> &Arc<Description> {
        self.description.get_or_init(|| Arc::new(self.subject.describe()))
    }

    fn shape(&self) -> QueryShape {
        self.description().in_database(self.database.as_str())
    }

    /// The operation with its user and client, which the caller hides if necessary.
    pub(super) fn report(&self, node: &str) -> RunningOperation {
        let mut report = RunningOperation::default();
        report.id = format!("{node}:{}", self.number);
        report.node = node.to_owned();
        report.query = self.shape();
        report.elapsed_ms = self.started.elapsed().as_millis() as u64;
        report.in_transaction = self.is_in_transaction;
        report.user = Some(self.user.clone());
        report.client = self.client.map(|address| address.to_string());
        let progress = self.progress.lock();
        Examined { keys: report.keys_examined, documents: report.documents_examined } = progress.examined();
        report.state = String::from(match progress.phase {
            Phase::Committing => "committing",
            _ if self.switch.check().is_err() => "killing",
            Phase::Queued => "queued",
            Phase::Running(..) | Phase::Finishing => "running",
        });
        report
    }

    fn record_slow(&self, elapsed: Duration, ending: Ending) {
        let mut run = SlowQuery::default();
        run.query = self.shape();
        run.count = 1;
        run.total_ms = elapsed.as_millis() as u64;
        run.max_ms = run.total_ms;
        Examined { keys: run.keys_examined, documents: run.documents_examined } = self.progress.lock().examined();
        run.returned = self.returned.load(Relaxed);
        run.last_seen = self.tracker.now_ms();
        let (outcome, counter) = match ending {
            Ending::Completed => ("ok", &mut run.count),
            Ending::Killed => ("killed", &mut run.killed),
            Ending::Failed(ErrorCode::Timeout) => ("timeout", &mut run.timed_out),
            Ending::Failed(code) => (code.as_str(), &mut run.failed),
            Ending::Disconnected => ("disconnected", &mut run.failed),
        };
        *counter = 1;
        let needs_index = is_wasteful(run.documents_examined.max(run.keys_examined), run.returned);
        let entry =
            Entry { totals: run, advice: if needs_index { self.description().advice.clone() } else { Vec::new() } };
        metrics::counter!("jettra_slow_queries_total", "outcome" => outcome).increment(1);
        if self.tracker.slow_log.admit_line() {
            self.log(&entry, outcome);
        }
        self.tracker.slow_log.record(entry);
    }

    /// The line has no error message, which could quote a value.
    fn log(&self, entry: &Entry, outcome: &str) {
        let suggestions = self.tracker.cluster.state().map(|state| entry.suggestions(&state)).unwrap_or_default();
        let SlowQuery { query, total_ms, keys_examined, documents_examined, returned, .. } = &entry.totals;
        let delay = self.progress.lock().delay;
        tracing::info!(
            user = self.user,
            db = query.database,
            col = query.collection,
            kind = query.kind,
            shape = query.shape,
            ms = total_ms,
            keys_examined,
            documents_examined,
            returned,
            outcome,
            conflicts = delay.conflicts,
            waited_ms = delay.waited.as_millis() as u64,
            suggested_index = suggestions.first().map(|index| format!("{} {}", index.collection, index.paths())),
            "slow query"
        );
    }
}

impl Drop for Tracked {
    fn drop(&mut self) {
        self.tracker.running.lock().remove(&self.number);

        let delay = self.progress.get_mut().delay;
        if delay != Delay::default() {
            self.tracker.contention.record(self.shape(), delay, self.tracker.now_ms());
        }

        let (elapsed, ending) = (self.started.elapsed(), self.progress.get_mut().ending);
        if elapsed >= self.tracker.threshold || matches!(ending, Ending::Killed | Ending::Failed(ErrorCode::Timeout)) {
            self.record_slow(elapsed, ending);
        }
    }
}

/// Stops an operation, whether it runs on a thread or waits in a task.
#[derive(Default)]
pub struct KillSwitch {
    is_killed: AtomicBool,
    /// An operation has only one task.
    waker: AtomicWaker,
}

impl KillSwitch {
    pub fn kill(&self) {
        self.is_killed.store(true, Release);
        self.waker.wake();
    }

    /// Fails after a kill. The code is `bad_request`, because clients retry a `timeout` or a `conflict`.
    pub fn check(&self) -> Result<()> {
        if self.is_killed.load(Acquire) {
            let message = "the operation was killed by its user or an administrator";
            return Err(Error::bad_request(message).because(Cause::Killed, true));
        }
        Ok(())
    }

    /// Waits for `work`, which must be safe to cancel, or for a kill.
    pub async fn unless_killed<T>(&self, mut work: Pin<&mut impl Future<Output = Result<T>>>) -> Result<T> {
        std::future::poll_fn(|task| {
            self.waker.register(task.waker());
            self.check().map_or_else(|killed| Poll::Ready(Err(killed)), |()| work.as_mut().poll(task))
        })
        .await
    }
}
