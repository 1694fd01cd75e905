//! One query's memory, and its cancellation.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::pool::{Account, MAX_REQUIRED_BYTES, Pool};
use super::spill::{RunWriter, SpillFile};
use super::time_slices::Turn;
use crate::error::{Cause, Error, Result};

/// Steps between two cancellation checks. One step can be long, such as a regular expression over a large text.
const CHECK_INTERVAL: usize = 8;

/// Reading this much of a document counts as one step of [`Budget::work`].
const BYTES_PER_STEP: usize = 4 << 10;

type Check = Box<dyn Fn() -> Result<()> + Send>;

/// The resources of one query. Clones share them, and only one thread uses them at a time.
#[derive(Clone)]
pub struct Budget(Arc<Shared>);

struct Shared {
    pool: Arc<Pool>,
    account: Mutex<Account>,
    /// Fails if the query must end.
    check: Mutex<Check>,
    turn: Mutex<Turn>,
    /// The ids of the indexes that the query has read, and how many of them have been reported.
    indexes: Mutex<(Vec<u64>, usize)>,
    steps: AtomicUsize,
    keys: AtomicUsize,
    documents: AtomicUsize,
    document_bytes: AtomicUsize,
    largest_document: AtomicUsize,
    has_spilled: AtomicBool,
    has_sorted_window: AtomicBool,
    /// See [`Budget::inline`].
    is_inline: AtomicBool,
    is_abandoned: AtomicBool,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.pool.release(self.account.get_mut());
        if let Some(slices) = &self.pool.time_slices {
            slices.end(self.turn.get_mut());
        }
    }
}

/// The part of a query that an error names.
#[derive(Debug, Clone)]
pub enum Consumer {
    /// A pipeline stage with its position, such as `2.$group`.
    Stage(Arc<str>),
    /// A clause or an activity, such as `GROUP BY`.
    Named(&'static str),
}

impl Consumer {
    pub fn name(&self) -> &str {
        match self {
            Consumer::Stage(at) => at,
            Consumer::Named(name) => name,
        }
    }

    fn too_large(&self, limit: usize) -> Error {
        let problem = format!("{} takes more than {} MiB of memory", self.name(), limit >> 20);
        match self {
            Consumer::Stage(at) => {
                Error::too_large(format!("the stage {problem}: reduce its input with $match or $project"))
                    .with_location(&**at)
            }
            Consumer::Named(_) => Error::too_large(problem),
        }
    }
}

/// Adds to a counter that has one writer at a time, which needs no atomic addition.
#[inline]
fn add(counter: &AtomicUsize, amount: usize) -> usize {
    let sum = counter.load(Relaxed).wrapping_add(amount);
    counter.store(sum, Relaxed);
    sum
}

fn needs_thread() -> Error {
    Error::internal("the query needs a thread of its own").because(Cause::NeedsThread, true)
}

impl Budget {
    /// A budget in `pool`. `check` is called regularly and ends the query with its error. Reserving memory may block.
    pub fn new(pool: &Arc<Pool>, check: impl Fn() -> Result<()> + Send + 'static) -> Self {
        Budget(Arc::new(Shared {
            pool: pool.clone(),
            account: Mutex::default(),
            indexes: Mutex::default(),
            check: Mutex::new(Box::new(check)),
            steps: AtomicUsize::new(0),
            keys: AtomicUsize::new(0),
            documents: AtomicUsize::new(0),
            document_bytes: AtomicUsize::new(0),
            turn: Mutex::default(),
            largest_document: AtomicUsize::new(0),
            has_spilled: AtomicBool::new(false),
            has_sorted_window: AtomicBool::new(false),
            is_inline: AtomicBool::new(false),
            is_abandoned: AtomicBool::new(false),
        }))
    }

    /// A budget for a run on an async worker. The run is *abandoned* at `end`, and before it would wait, spill or process
    /// a large row.
    pub fn inline(pool: &Arc<Pool>, end: Instant) -> Self {
        let budget = Budget::new(pool, move || if Instant::now() < end { Ok(()) } else { Err(needs_thread()) });
        budget.0.is_inline.store(true, Relaxed);
        budget
    }

    /// Precedes work that may block, or that may take long without a step.
    ///
    /// # Errors
    /// In an inline run, which this abandons.
    pub fn require_thread(&self) -> Result<()> {
        if !self.0.is_inline.load(Relaxed) {
            return Ok(());
        }
        self.0.is_abandoned.store(true, Relaxed);
        Err(needs_thread())
    }

    /// Whether the result of the run is void. An operator may have postponed the error that says so.
    pub fn is_abandoned(&self) -> bool {
        self.0.is_abandoned.load(Relaxed)
    }

    /// The steps so far, with large documents counting as several.
    pub fn work(&self) -> usize {
        self.0.steps.load(Relaxed) + self.0.document_bytes.load(Relaxed) / BYTES_PER_STEP
    }

    /// A budget for work on a few given documents. It never blocks or spills, so an async task can use it.
    pub fn standalone(check: impl Fn() -> Result<()> + Send + 'static) -> Self {
        Budget::new(&Pool::new(2 * MAX_REQUIRED_BYTES, None), check)
    }

    /// Replaces the cancellation check when another request continues the query.
    pub fn resume(&self, check: impl Fn() -> Result<()> + Send + 'static) {
        debug_assert!(!self.is_abandoned());
        self.0.is_inline.store(false, Relaxed);
        *self.0.check.lock() = Box::new(check);
    }

    /// Counts the query's memory and `extra` bytes as those of a cursor. Returns false if they do not fit.
    pub fn try_suspend(&self, extra: usize, has_priority: bool) -> bool {
        self.0.pool.try_suspend(&mut self.0.account.lock(), extra, has_priority)
    }

    /// Counts one step of work, such as reading a document.
    ///
    /// # Errors
    /// The error of the cancellation check.
    #[inline]
    pub fn step(&self) -> Result<()> {
        if add(&self.0.steps, 1).is_multiple_of(CHECK_INTERVAL) { self.check() } else { Ok(()) }
    }

    /// Fails if the query was canceled. A long query waits here for its turn on a core.
    pub fn check(&self) -> Result<()> {
        let check = self.0.check.lock();
        let checked = check();
        if checked.is_err() || self.is_abandoned() {
            self.require_thread()?;
        }
        checked?;

        match &self.0.pool.time_slices {
            Some(slices) if !self.0.is_inline.load(Relaxed) => slices.share(&mut self.0.turn.lock(), &*check),
            _ => Ok(()),
        }
    }

    /// Leaves the query's core to others, before it blocks or is suspended.
    pub fn end_turn(&self) {
        if let Some(slices) = &self.0.pool.time_slices {
            slices.end(&mut self.0.turn.lock());
        }
    }

    /// The size of the largest stored document that the query has read.
    pub fn largest_document_bytes(&self) -> usize {
        self.0.largest_document.load(Relaxed)
    }

    /// Whether an operator holds data that a restart would have to compute again.
    pub fn has_operator_state(&self, more_than: usize) -> bool {
        let account = self.0.account.lock();
        account.required + account.optional > more_than || self.0.has_spilled.load(Relaxed)
    }

    /// See [`Pool::has_many_cursors`].
    pub fn has_many_cursors(&self) -> bool {
        self.0.pool.has_many_cursors()
    }

    /// Records that index entries were read.
    #[inline]
    pub fn examined_keys(&self, count: usize) {
        add(&self.0.keys, count);
    }

    /// The number of index entries that the query has read. Any thread may call this.
    pub fn keys_examined(&self) -> u64 {
        self.0.keys.load(Relaxed) as u64
    }

    /// Records that stored documents with `bytes` in total were read.
    pub fn examined(&self, documents: usize, bytes: usize) {
        add(&self.0.documents, documents);
        add(&self.0.document_bytes, bytes);
        if documents == 1 && bytes > self.largest_document_bytes() {
            self.0.largest_document.store(bytes, Relaxed);
        }
    }

    /// An estimate of the data that the store has read ahead for the query.
    pub fn read_ahead_bytes(&self) -> usize {
        crate::storage::read_ahead_bytes(self.0.documents.load(Relaxed), self.0.document_bytes.load(Relaxed))
    }

    /// The number of stored documents that the query has read. Any thread may call this.
    pub fn documents_examined(&self) -> u64 {
        self.0.documents.load(Relaxed) as u64
    }

    /// The id under which the scans of a whole collection are counted, given that of its `_id` index.
    pub fn full_scan_id(primary_index: u64) -> u64 {
        primary_index | 1 << 63
    }

    /// Records that a scan reads the index with this id. Repeated calls count once.
    pub fn used_index(&self, id: u64) {
        let (used, _) = &mut *self.0.indexes.lock();
        if !used.contains(&id) {
            used.push(id);
        }
    }

    /// Passes the ids of the indexes that the query has first used since the previous call.
    pub fn report_used_indexes(&self, report: impl FnMut(u64)) {
        let (used, reported) = &mut *self.0.indexes.lock();
        used[std::mem::replace(reported, used.len())..].iter().copied().for_each(report);
    }

    /// Records for `explain` that a window had to sort its input.
    pub fn sorted_window(&self) {
        self.0.has_sorted_window.store(true, Relaxed);
    }

    pub fn has_sorted_window(&self) -> bool {
        self.0.has_sorted_window.load(Relaxed)
    }

    /// An empty reservation.
    pub fn reservation(&self, consumer: Consumer) -> Reservation {
        Reservation { budget: self.clone(), consumer, required: 0, optional: 0 }
    }

    /// Reserves memory until the query ends.
    pub fn take(&self, bytes: usize, consumer: &'static str) -> Result<()> {
        self.require(bytes, &Consumer::Named(consumer))
    }

    /// Whether the disk has room for spilled data at present.
    pub fn can_spill(&self) -> bool {
        self.0.pool.spill().is_some_and(|file| file.check_space().is_ok())
    }

    /// The most memory that the query may require.
    pub fn max_required_bytes(&self) -> usize {
        self.0.pool.max_required_bytes()
    }

    fn require(&self, bytes: usize, consumer: &Consumer) -> Result<()> {
        let mut account = self.0.account.lock();
        if account.required.saturating_add(bytes) > self.max_required_bytes() {
            return Err(consumer.too_large(self.max_required_bytes()));
        }
        while !self.0.pool.try_required(&mut account, bytes, 0) {
            self.wait_for_memory()?;
        }
        Ok(())
    }

    /// Changes the memory of a row from `old` to `new` bytes, unless the query would have to wait.
    pub(super) fn try_resize_rows(&self, old: usize, new: usize) -> bool {
        let mut account = self.0.account.lock();
        if new > old {
            return !self.0.is_inline.load(Relaxed) && self.0.pool.try_required(&mut account, 0, new - old);
        }
        account.rows -= old - new;
        self.0.pool.trim(&mut account);
        true
    }

    /// Takes back the memory for rows, which a suspended query gives up. Blocks while other queries have it.
    ///
    /// # Errors
    /// The error of the cancellation check.
    pub fn cover_rows(&self) -> Result<()> {
        self.take(0, "the cursor")
    }

    /// Runs `compute`, which must not reserve memory, and whose result may be far larger than its input. Few such
    /// computations run concurrently, because their memory is known only afterwards.
    ///
    /// # Errors
    /// Those of `compute` and of the cancellation check.
    pub fn expand<T>(&self, compute: impl FnOnce() -> Result<T>) -> Result<T> {
        self.require_thread()?;
        loop {
            if let Some(_slot) = self.0.pool.expansion_slot() {
                return compute();
            }
            self.end_turn();
            self.check()?;
        }
    }

    pub(super) fn wait_for_memory(&self) -> Result<()> {
        self.require_thread()?;
        self.end_turn();
        self.0.pool.wait_for_release();
        self.check()
    }
}

/// The memory of one operator, released on drop.
pub struct Reservation {
    budget: Budget,
    consumer: Consumer,
    required: usize,
    optional: usize,
}

impl Reservation {
    pub fn bytes(&self) -> usize {
        self.required + self.optional
    }

    pub fn budget(&self) -> &Budget {
        &self.budget
    }

    pub fn consumer(&self) -> &Consumer {
        &self.consumer
    }

    /// An empty reservation for the same operator.
    pub fn sibling(&self) -> Reservation {
        self.budget.reservation(self.consumer.clone())
    }

    /// Reserves memory that the operator cannot do without. Blocks while other queries hold it.
    ///
    /// # Errors
    /// `too_large` beyond the limit of one query; the error of the cancellation check.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.budget.require(bytes, &self.consumer)?;
        self.required += bytes;
        Ok(())
    }

    /// Like [`Reservation::grow`], until it covers at least `total` bytes.
    pub fn grow_to(&mut self, total: usize) -> Result<()> {
        if total > self.bytes() { self.grow(total - self.bytes()) } else { Ok(()) }
    }

    /// Reserves memory that the operator can do without. Returns false if it should spill or stop caching.
    ///
    /// # Errors
    /// The error of the cancellation check.
    pub fn try_grow(&mut self, bytes: usize) -> Result<bool> {
        let (pool, mut account) = (&self.budget.0.pool, self.budget.0.account.lock());
        if self.optional + bytes <= pool.max_operator_bytes() && pool.try_optional(&mut account, bytes) {
            self.optional += bytes;
            return Ok(true);
        }
        // With less than a minimum an operator would spill single rows, so it waits for that much.
        let limit = pool.max_required_bytes();
        let minimum = if account.required <= limit / 4 { limit / 64 } else { limit / 512 };
        let is_minimal = self.bytes() + bytes <= minimum && account.required + bytes <= limit;
        drop(account);
        if is_minimal { self.grow(bytes).map(|()| true) } else { Ok(false) }
    }

    /// Checks that one value is within the memory that a query may require.
    pub fn check_limit(&self, bytes: usize) -> Result<()> {
        let limit = self.budget.max_required_bytes();
        if bytes <= limit { Ok(()) } else { Err(self.consumer.too_large(limit)) }
    }

    /// Releases up to `bytes`.
    pub fn shrink(&mut self, bytes: usize) {
        let required = bytes.min(self.required);
        let optional = (bytes - required).min(self.optional);
        if required + optional == 0 {
            return;
        }
        let mut account = self.budget.0.account.lock();
        (self.required, account.required) = (self.required - required, account.required - required);
        (self.optional, account.optional) = (self.optional - optional, account.optional - optional);
        self.budget.0.pool.trim(&mut account);
    }

    /// Releases everything.
    pub fn clear(&mut self) {
        self.shrink(usize::MAX);
    }

    /// Starts a run in the spill file.
    ///
    /// # Errors
    /// `too_large` if the pool has no spill file.
    pub fn spill(&self) -> Result<RunWriter> {
        self.budget.require_thread()?;
        self.budget.0.has_spilled.store(true, Relaxed);
        let pool = &self.budget.0.pool;
        pool.spill().map(SpillFile::writer).ok_or_else(|| self.consumer.too_large(pool.max_operator_bytes()))
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.clear();
    }
}
