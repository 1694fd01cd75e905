//! The state that all operations of a node share, and their common steps.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::activity::contention_log::Delay;
use super::activity::tracker::{Tracked, Tracker};
use super::budgets::query_slots::{QuerySlots, Slot};
use super::budgets::write_queue::WriteQueue;
use super::contention::registry::Attempts;
use super::contention::shapes;
use super::context::{Context, ReadLevel};
use super::cursors::cursor::Cursor;
use super::cursors::registry::Registry;
use super::query::snapshots::Snapshots;
use super::query::statistics_source::StatisticsSource;
use super::restore::progress::Restores;
use super::sessions::SessionOwner;
use super::sql_names::cache::EvidenceCache;
use super::stream::{self, Limits, Output, Sink, StreamError};
use crate::auth::Auth;
use crate::cluster::{Cluster, Reach};
use crate::config::Config;
use crate::document::value::size::DocumentLimit;
use crate::document::{DocumentId, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::query::memory::{Budget, Pool, SpillFile};
use crate::raft::Committed;
use crate::service::budgets::inline::TIME_SLICE;
use crate::service::budgets::query_pool::QueryPool;
use crate::service::budgets::quotas::Quotas;
use crate::state::{Command, Halt, Op, Outcome, State};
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
    /// The evidence for warnings about SQL names.
    pub(super) name_evidence: EvidenceCache,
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
        let timeout = if self.has_timeout { limits::TIMEOUT } else { service.config.request_timeout };

        // Steps that change nothing commit nothing either, so a stall counts only without a leader.
        let stall = self.stall.filter(|_| !service.cluster.has_leader());
        let start = stall.map_or_else(Instant::now, |stall| stall.last_seen(service));
        context.call.deadline = match self.work_deadline {
            Some(deadline) => deadline.min(start + timeout),
            None if self.has_timeout => self.call.deadline,
            None => start + timeout,
        };
        context
    }

    /// The deadline of the search for the documents of an update. A configured `RequestTimeoutMs` limits it for all clients.
    pub(super) fn search_deadline(&self, service: &Service) -> Instant {
        let may_run_long = self.has_timeout || service.config.request_timeout == limits::REQUEST_TIMEOUT;
        self.work_deadline.filter(|_| may_run_long).unwrap_or(self.call.deadline)
    }

    /// Excludes the duration of a search from the time that the request may wait for the cluster.
    pub(super) fn discount_search(&mut self, service: &Service, elapsed: Duration) {
        self.call.deadline = self.search_deadline(service).min(self.call.deadline + elapsed);
    }

    /// Excludes the wait for the start of a write from its default timeout.
    pub(super) fn discount_wait(&mut self, waited: Duration) {
        if !self.has_timeout {
            let deadline = self.call.deadline + waited;
            self.call.deadline = deadline.min(self.work_deadline.unwrap_or(deadline));
        }
    }

    /// Like [`Self::renewed`], for a further command of a write, with its own [key](RequestKey::step).
    pub(super) fn step(&self, service: &Service, label: &str) -> Context {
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
            name_evidence: EvidenceCache::default(),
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

    /// Waits until this node's state is as recent as the context requires. Returns a log index that a read then reflects.
    ///
    /// # Errors
    /// `bad_request`, `no_leader`, `unavailable` (too far behind), `timeout` (`min_index` not reached),
    /// `conflict` (the request was parsed in an outdated value model).
    pub async fn wait_until_readable(&self, context: &Context) -> Result<u64> {
        self.wait_for_documents(context, None).await
    }

    /// Like [`Self::wait_until_readable`]. With a `reach`, the caller may read only those documents and their definitions,
    /// and must report at least the returned index.
    pub(super) async fn wait_for_documents(&self, context: &Context, reach: Option<Reach<'_>>) -> Result<u64> {
        let options = context.read_options.clone()?;
        let index =
            self.cluster.ready_to_read_within(&context.call, options.consistency(), options.min_index, reach).await?;
        self.check_models(context)?;
        Ok(index)
    }

    /// Replaces [`Self::wait_until_readable`] for a read whose command follows, if the result is not `None`. The caller must
    /// put the result into [`Call::term`](crate::cluster::Call::term), and confirm every outcome that is not committed.
    pub(super) async fn catch_up_unconfirmed(&self, context: &Context) -> Result<Option<u64>> {
        let options = context.read_options.clone()?;
        if options.level != ReadLevel::Linearizable {
            return Ok(None);
        }
        let term = self.cluster.catch_up_unconfirmed(&context.call, options.min_index).await?;
        Ok(term.filter(|_| self.check_models(context).is_ok()))
    }

    /// The limits on the documents that a request writes.
    pub(super) fn document_limit(&self, context: &Context, model: ValueModel) -> Result<DocumentLimit> {
        let (feature_level, max_bytes) = (self.cluster.state()?.feature_level(), self.config.max_body_bytes);
        Ok(DocumentLimit { model, feature_level, max_bytes, max_bson_bytes: context.max_bson_bytes })
    }

    /// Reads the state on a blocking thread, because the read may go to disk.
    pub(super) async fn read_state<T: Send + 'static>(
        &self,
        read: impl FnOnce(&State) -> Result<T, Halt> + Send + 'static,
    ) -> Result<T> {
        let state = self.cluster.state()?;
        self.blocking(move || read(&state).map_err(internal)).await
    }

    /// Proposes a command under the context's idempotency key and waits until the leader has applied it.
    pub(super) async fn propose(&self, context: &Context, op: Op) -> Result<Committed> {
        if let Some(db) = op.replaced_database() {
            self.overtake_waiting_writes(&context.call, db.as_str()).boxed().await;
        }

        let command = Command { request: context.key()?, op };
        let timer = self.time_step(context);
        let committed = self.cluster.write(&context.call, &command).await;
        timer.stop(&committed);

        let committed = committed?;
        self.record_wait(context, &command.op, &committed);
        Ok(committed)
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
        self.earlier_outcome(context).await?.map_or(Ok(false), |outcome| outcome.result.map(|_| true))
    }

    /// The outcome of the request, if this node has applied an earlier attempt, its session has acknowledged it, or another
    /// request has used its key.
    pub(super) async fn earlier_outcome(&self, context: &Context) -> Result<Option<Outcome>> {
        let Some(key) = context.key()? else { return Ok(None) };
        let now_ms = self.cluster.time_ms();
        self.read_state(move |state| state.decided_outcome(&key, now_ms)).await
    }

    /// Rejects a key that another request has used. `apply` does so only at the command that has the key, so a request
    /// must call this if other commands can take effect without that one.
    pub(super) async fn reject_reused_key(&self, context: &Context) -> Result<()> {
        if context.transaction.is_some() || context.key()?.is_none() {
            return Ok(());
        }

        self.wait_until_readable(&context.for_copying().renewed(self)).await?;
        let error = self.earlier_outcome(context).await?.and_then(|outcome| outcome.result.err());
        error.filter(|error| error.key_rejection().is_some()).map_or(Ok(()), Err)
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
