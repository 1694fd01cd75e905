//! The state that all operations of a node share, and their common steps.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::activity::contention_log::Delay;
use super::activity::tracker::{Tracked, Tracker};
use super::budgets::query_slots::{QuerySlots, Slot};
use super::budgets::write_queue::WriteQueue;
use super::contention::registry::Attempts;
use super::contention::shapes;
use super::context::Context;
use super::cursors::cursor::Cursor;
use super::cursors::registry::Registry;
use super::query::snapshots::Snapshots;
use super::query::statistics_source::StatisticsSource;
use super::restore::progress::Restores;
use super::sessions::SessionOwner;
use super::stream::{self, Limits, Output, Sink, StreamError};
use crate::auth::Auth;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::dialect::checks::Proofs;
use crate::document::value::size::DocumentLimit;
use crate::document::{DocumentId, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::query::memory::{Budget, Pool, SpillFile};
use crate::raft::Committed;
use crate::service::budgets::inline::TIME_SLICE;
use crate::service::budgets::query_pool::QueryPool;
use crate::service::budgets::quotas::Quotas;
use crate::state::{Halt, Op, Outcome, State};
use crate::sys::environment::Environment;
use crate::sys::log_level::LogControl;
use crate::sys::memory::{Class, Memory};
use crate::sys::opaque::Opaque;
use crate::transaction::Transactions;

/// A node's database service.
pub struct Service {
    /// Consensus, the state, and routing to the leader.
    pub cluster: Opaque<Arc<Cluster>>,
    /// Authenticates users.
    pub auth: Opaque<Arc<Auth>>,
    /// The effective configuration.
    pub config: Config,
    /// `None` in an embedded node, whose program owns the log.
    pub(super) log: Option<Arc<LogControl>>,
    /// Per-user limits on the shared resources.
    pub quotas: Quotas,
    /// Set if this node serves a protocol with sessions.
    pub session_owner: OnceLock<Weak<dyn SessionOwner>>,
    pub statistics: OnceLock<Weak<dyn StatisticsSource>>,
    pub(super) activity: Opaque<Arc<Tracker>>,
    pub(super) restores: Opaque<Restores>,
    /// Distinguishes the staging areas of this run of the node from those of earlier runs.
    pub(super) run_id: String,
    /// The members whose lag is exported as a gauge.
    pub(super) lag_gauges: Mutex<BTreeSet<String>>,
    pub(super) snapshots: Opaque<Snapshots>,
    pub(super) transactions: Opaque<Transactions>,
    pub(super) attempts: Attempts,
    pub(super) cursors: Opaque<Registry<Cursor>>,
    /// The evidence that the checks of SQL have found.
    pub(super) proofs: Arc<Proofs>,
    /// The memory of queries and cursors.
    pub(super) query_memory: Arc<Pool>,
    /// One permit per running import.
    pub(super) imports: Arc<Semaphore>,
    /// One permit per change stream that holds changes which it has read.
    pub(super) change_readers: Arc<Semaphore>,
    /// Holds the operators that spill, and the bodies of slow clients.
    pub(super) spill: Arc<SpillFile>,
    /// One permit per expression that is evaluated outside a query.
    pub(super) evaluations: Semaphore,
    pub(super) write_queue: WriteQueue,
    scans: Arc<QuerySlots>,
    query_pool: QueryPool,
    /// Runs the searches of updates and deletes, so that queries do not queue behind them.
    search_pool: QueryPool,
}

impl Context {
    /// The context for the next step of a long operation: the default timeout applies to each step.
    pub(super) fn renewed(&self, service: &Service) -> Context {
        let mut context = self.clone();
        context.call.deadline = self.deadline.of_step(&self.call, &service.config, &service.cluster);
        context
    }

    /// Like [`Self::renewed`], for a further command of a write, with its own [key](RequestKey::step).
    pub fn step(&self, service: &Service, label: &str) -> Context {
        Context { idempotency_key: self.key().map(|key| key.map(|key| key.step(label))), ..self.renewed(service) }
    }
}

impl Service {
    /// The maximum size of a response that is relayed through another node.
    pub const MAX_RELAYED_BYTES: usize = 32 << 20;

    pub fn new(cluster: Arc<Cluster>, auth: Arc<Auth>, config: Config, log: Option<Arc<LogControl>>) -> Arc<Self> {
        let spill = SpillFile::new(config.data_dir.clone(), cluster.disk_reserve());
        let environment = cluster.environment();
        let cores = environment.host.cores();
        let memory = &cluster.local.memory;
        let query_memory = Pool::of_node(config.query_memory_bytes, spill.clone(), memory.meter(Class::Queries), cores);

        Arc::new(Service {
            activity: Opaque::new(Tracker::new(cluster.clone(), config.slow_query)),
            auth: Opaque::new(auth),
            quotas: Quotas::new(&config),
            session_owner: OnceLock::new(),
            statistics: OnceLock::new(),
            restores: Opaque::new(Restores::default()),
            run_id: environment.random.hex::<4>(),
            lag_gauges: Mutex::default(),
            snapshots: Opaque::new(Snapshots::default()),
            transactions: Opaque::new(Transactions::new(environment, memory)),
            attempts: Attempts::default(),
            cursors: Opaque::new(Registry::default()),
            proofs: Arc::default(),
            query_memory,
            imports: Arc::new(Semaphore::new(limits::IMPORTS)),
            change_readers: Arc::new(Semaphore::new(limits::CHANGE_READERS)),
            spill,
            evaluations: Semaphore::new(2 * cores),
            write_queue: WriteQueue::new(cores, memory.limits().shared),
            scans: QuerySlots::new(limits::SCANS, memory.clone()),
            query_pool: QueryPool::new(environment),
            search_pool: QueryPool::new(environment),
            cluster: Opaque::new(cluster),
            config,
            log,
        })
    }

    /// The machine on which this node runs.
    pub fn environment(&self) -> &Environment {
        self.cluster.environment()
    }

    /// The memory that clients share on this node.
    pub fn memory(&self) -> &Arc<Memory> {
        &self.cluster.local.memory
    }

    /// Generates ids for documents that have none.
    pub fn id_generator(&self) -> impl Fn(ValueModel) -> Result<DocumentId> + Copy {
        move |model| DocumentId::generate(model, self.environment())
    }

    /// Runs `work` where it may block.
    pub(super) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.environment().blocking.spawn(work).await.map_err(internal)?
    }

    /// Runs the search of an update or a delete. With a thread for each, many short ones would starve the async workers.
    pub(super) async fn run_search<T: Send + 'static>(
        &self,
        search: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (sender, result) = tokio::sync::oneshot::channel();
        let found = self.search_pool.run(move || drop(sender.send(search())), result).await;
        found.map_err(|_| Error::internal("the search for the documents was aborted"))?
    }

    /// The limits on the documents that a request writes.
    pub(super) fn document_limit(&self, context: &Context, model: ValueModel) -> Result<DocumentLimit> {
        let (feature_level, max_bytes) = (self.cluster.state()?.feature_level(), self.config.max_body_bytes);
        Ok(DocumentLimit { model, feature_level, max_bytes, max_bson_bytes: context.max_bson_bytes })
    }

    /// Reads metadata on a blocking thread, because the read may go to disk.
    pub(super) async fn read_state<T: Send + 'static>(
        &self,
        read: impl FnOnce(&State) -> Result<T, Halt> + Send + 'static,
    ) -> Result<T> {
        let state = self.cluster.state()?;
        self.blocking(move || read(&state).map_err(internal)).await
    }

    /// Reports the time that a command has waited for leases, if any.
    pub(super) fn record_wait(&self, context: &Context, op: &Op, committed: &Committed) {
        if !committed.waited.is_zero()
            && let Some(query) = shapes::of_command(op)
        {
            self.activity.record_delay(context, query, Delay { conflicts: 0, waited: committed.waited });
        }
    }

    /// Whether this node has applied an earlier attempt of the request.
    ///
    /// # Errors
    /// The error of that attempt, if it failed.
    pub(super) async fn was_applied(&self, context: &Context) -> Result<bool> {
        Ok(self.earlier_rev(context).await?.is_some())
    }

    /// The revision of an earlier attempt of the request, or its error.
    pub async fn earlier_rev(&self, context: &Context) -> Result<Option<u64>> {
        let Some(outcome) = self.earlier_outcome(context).await? else { return Ok(None) };
        outcome.result.map(|_| Some(outcome.rev))
    }

    /// The outcome of the request, if this node has applied an earlier attempt, its session has acknowledged it, or another
    /// request has used its key.
    pub(super) async fn earlier_outcome(&self, context: &Context) -> Result<Option<Outcome>> {
        let Some(key) = context.key()? else { return Ok(None) };
        let now_ms = self.cluster.time_ms();
        self.read_state(move |state| state.decided_outcome(&key, now_ms)).await
    }

    pub(super) fn running_scans(&self) -> usize {
        self.scans.running()
    }

    /// Waits for permission to scan a collection.
    pub(super) async fn scan_permit(&self, timeout: Duration) -> Result<Slot> {
        self.scans.acquire(timeout).await
    }

    /// Runs a search [inline](crate::service::budgets::inline). `None` means that the caller must run it on a thread, although `search` may
    /// have been called. It must therefore have no effect before its last use of the budget. It must also have short steps.
    pub(super) fn try_inline<T>(
        &self,
        operation: &Tracked,
        state: &State,
        deadline: Instant,
        search: impl FnOnce(Budget) -> Result<T>,
    ) -> Option<Result<T>> {
        let shape = operation.shape_hash?;
        let _worker = self.activity.inline.try_admit(shape)?;
        // Under overload the queue keeps queries in order, and its threads need no wakeup.
        if self.query_pool.has_backlog() || state.is_cold() || state.is_busy() {
            return None;
        }
        let _scan = self.scans.try_acquire()?;

        let budget = Budget::inline(&self.query_memory, deadline.min(Instant::now() + TIME_SLICE));
        let result = catch_unwind(AssertUnwindSafe(|| search(budget.clone())));
        if budget.is_abandoned() {
            self.activity.inline.record_abandoned(shape);
            return None;
        }
        Some(result.unwrap_or_else(|_| Err(internal("the query was aborted before it produced a result"))))
    }

    /// Runs `produce` in the query pool, and returns the head and the output that it writes.
    ///
    /// # Errors
    /// `busy` if no scan permit or memory becomes available within `admission`.
    pub async fn stream<Head: Send + 'static>(
        &self,
        admission: Duration,
        produce: impl FnOnce(&mut Sink<Head>) -> Result<(), StreamError> + Send + 'static,
    ) -> Result<(Head, Output)> {
        let limits = Limits { admission, idle: self.config.send_timeout };
        stream::run((&self.scans, &self.query_pool, self.memory()), limits, produce).await
    }
}

pub(super) fn internal(error: impl std::fmt::Display) -> Error {
    Error::internal(error.to_string())
}
