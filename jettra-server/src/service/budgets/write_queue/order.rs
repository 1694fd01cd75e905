//! Decides which writes start, and which abandoned ones are dropped. It reads no clock and wakes no task.
//!
//! A write starts once its *window* has room and its memory is free. The tenant with the fewest started writes goes next, and normally with its
//! oldest. While a tenant's bulk writes stand and some are given up, the newest goes first instead, because its client is the
//! most likely to be waiting still. This is the adaptive LIFO of Ben Maurer's "Fail at Scale". A client that has outwaited
//! those that gave up is evidently patient, and is passed no more.
//!
//! The client of an abandoned write may have sent the tenant's next write over another connection. So an abandoned write either
//! goes first, or is dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use crate::sys::memory::MAX_MEDIUM_DECODED_BYTES;

/// A write that has waited this long shows overload. Its client has also outlasted those that close right after sending.
pub(super) const STANDING: Duration = Duration::from_millis(100);
/// The starts that may pass a flow's oldest write before that one has its turn.
pub(super) const MAX_PASSES: u32 = 15;
/// A write that was given up shows for this long that clients are impatient.
pub(super) const IMPATIENT_FOR: Duration = Duration::from_secs(2);
/// A bulk write proceeds in steps, so a larger one occupies the cluster no more at any moment.
pub(super) const MAX_WEIGHT: usize = 1_000;
/// The weight beyond a window for flows that have no started write, so that none waits for the long writes of others.
const SPARE_WEIGHT: usize = 8 * MAX_WEIGHT;
/// The window of bulk writes shrinks no further.
const MIN_LIMIT: usize = 128;
/// Bulk writes that have proposed nothing for this long are busy with something else, such as a search.
pub(super) const IDLE_AFTER: Duration = Duration::from_millis(200);
/// Later writes of its tenant wait for at most this long for the end of an abandoned write that has started.
pub(super) const HEAD_START: Duration = Duration::from_secs(1);
/// Abandoned writes keep their connections, so only this many may wait.
pub(super) const MAX_ABANDONED: usize = 256;

/// The writes of one tenant and class form a *flow*.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// It is never passed or dropped.
    Ordered,
    Bulk,
    /// A bulk write of [`MAX_WEIGHT`], which may run for long.
    LongBulk,
    /// One of ten times that size.
    VeryLongBulk,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Write {
    pub tenant: u64,
    pub class: Class,
    /// Its part of the window: about one for each operation and for each KiB.
    pub weight: usize,
    /// The memory that it takes when it starts.
    pub bytes: usize,
}

/// The node's memory, as far as it decides about starts.
pub(super) trait MemoryState {
    fn is_short(&self) -> bool;
    /// Whether a write that has `waited` can have `bytes` now.
    fn has_room(&self, bytes: usize, waited: Duration) -> bool;
}

pub(super) struct Waiter<T> {
    pub write: Write,
    /// Hashes of its connection and its session. It does not pass a write that shares one.
    pub sources: [Option<u64>; 2],
    /// When it entered the queue.
    pub since: Instant,
    /// When its client began to wait. That is before `since` if the request's body had to wait for memory.
    pub arrival: Instant,
    /// How long it can afford to wait for the end of an abandoned write.
    pub max_hold: Duration,
    pub handle: T,
}

/// A command of a bulk write that has just ended.
#[derive(Clone, Copy)]
pub(super) struct BulkStep {
    pub weight: usize,
    pub write_started: Instant,
    pub started: Instant,
    /// Whether the client has gone, or its deadline has passed.
    pub is_given_up: bool,
}

pub(super) enum Verdict<T> {
    Start(T, Write),
    Drop(T),
}

#[derive(Default)]
struct Window {
    limit: usize,
    weight: usize,
    writes: usize,
}

#[derive(Default)]
struct Flow {
    waiting: BTreeSet<u64>,
    started: usize,
    /// When a write that had to wait was last given up, and the longest wait of those that were given up recently.
    lost_at: Option<Instant>,
    patience: Duration,
    /// The starts since its oldest write had a turn.
    passes: u32,
    /// The time that its last finished write took from its start.
    duration: Duration,
}

#[derive(Default)]
struct Tenant {
    flows: [Flow; 4],
    abandoned: BTreeSet<u64>,
    /// The abandoned writes that have started, with the end of their [`HEAD_START`].
    head_starts: BTreeMap<u64, Instant>,
    /// Every waiting write before this one has been passed.
    newest_started: u64,
    last_turn: u64,
}

pub(super) struct Order<T> {
    /// Only those with waiting or started writes.
    tenants: BTreeMap<u64, Tenant>,
    /// By their numbers, which ascend.
    waiters: BTreeMap<u64, Waiter<T>>,
    /// The source and the number of each waiter.
    sources: BTreeSet<(u64, u64)>,
    abandoned: BTreeSet<u64>,
    /// That of ordered writes, which is fixed, and that of bulk writes.
    windows: [Window; 2],
    /// So many writes always fit into a window, which keeps parsing, replication and `apply` busy together.
    min_writes: usize,
    /// When a started write was last found to be given up.
    wasted_at: Option<Instant>,
    /// The commands of bulk writes that are in flight, and when the window last had one, was empty or was widened.
    commands: usize,
    idle_since: Instant,
    /// The waiters up to this number have waited for [`STANDING`].
    last_standing: u64,
    /// Numbers arrivals and starts.
    counter: u64,
}

impl Write {
    fn window(self) -> usize {
        usize::from(self.class != Class::Ordered)
    }
}

fn is_recent(time: Option<Instant>, now: Instant) -> bool {
    time.is_some_and(|time| now - time < IMPATIENT_FOR)
}

impl<T> Order<T> {
    /// The sum of all counts of waiting and started writes. It is zero if there is none.
    pub fn load(&self) -> usize {
        let started: usize = self.windows.iter().map(|window| window.weight + window.writes).sum();
        started + self.commands + self.tenants.len() + self.waiters.len() + self.sources.len() + self.abandoned.len()
    }

    pub fn new(ordered_limit: usize, min_writes: usize, now: Instant) -> Self {
        Order {
            tenants: BTreeMap::new(),
            waiters: BTreeMap::new(),
            sources: BTreeSet::new(),
            abandoned: BTreeSet::new(),
            windows: [ordered_limit, MAX_WEIGHT].map(|limit| Window { limit, ..Window::default() }),
            min_writes,
            wasted_at: None,
            commands: 0,
            idle_since: now,
            last_standing: 0,
            counter: 0,
        }
    }

    pub fn waiting(&self) -> usize {
        self.waiters.len()
    }

    /// Starts a write if no other waits and its window has room.
    pub fn try_start(&mut self, write: Write, now: Instant) -> bool {
        let may_start = self.waiters.is_empty()
            && self.fits(write, false)
            && self.tenants.get(&write.tenant).is_none_or(|tenant| tenant.head_starts.is_empty());
        if may_start {
            self.add_started(write, now);
        }
        may_start
    }

    /// Records that a write which does not wait here passes the waiting ones of its tenant.
    pub fn overtake(&mut self, tenant: u64) {
        if let Some(tenant) = self.tenants.get_mut(&tenant) {
            self.counter += 1;
            tenant.newest_started = self.counter;
        }
    }

    /// Whether an abandoned write of the tenant has started and should end before later ones start.
    pub fn has_head_start(&self, tenant: u64, now: Instant) -> bool {
        self.tenants.get(&tenant).is_some_and(|tenant| tenant.head_starts.values().any(|end| now < *end))
    }

    /// Queues a write. Returns its number, and the time that it is expected to take once it has started.
    pub fn push(&mut self, waiter: Waiter<T>) -> (u64, Duration) {
        self.counter += 1;
        let number = self.counter;
        let flow = self.flow(waiter.write);
        flow.waiting.insert(number);
        let duration = flow.duration;

        self.sources.extend(waiter.sources.into_iter().flatten().map(|source| (source, number)));
        self.waiters.insert(number, waiter);
        (number, duration)
    }

    /// Records that the client of a waiting bulk write has gone.
    pub fn abandon(&mut self, number: u64, now: Instant) {
        let Some(&Waiter { write, .. }) = self.waiters.get(&number) else { return };
        debug_assert_ne!(write.class, Class::Ordered);

        self.note_loss(number, now);
        self.tenant(write).abandoned.insert(number);
        self.abandoned.insert(number);
    }

    /// Records that a waiting write is given up.
    pub fn note_loss(&mut self, number: u64, now: Instant) {
        if let Some(&Waiter { write, arrival, .. }) = self.waiters.get(&number) {
            self.note_impatience(write, now - arrival, now);
        }
    }

    /// Records that the client of a waiting or started write has given up after `patience`.
    pub fn note_impatience(&mut self, write: Write, patience: Duration, now: Instant) {
        let flow = self.flow(write);
        let earlier = if is_recent(flow.lost_at, now) { flow.patience } else { Duration::ZERO };
        flow.patience = earlier.max(patience);
        flow.lost_at = Some(now);
    }

    /// Removes a write, if it is still waiting.
    pub fn withdraw(&mut self, number: u64) -> Option<T> {
        let Waiter { write, handle, .. } = self.remove(number)?;
        self.forget_if_idle(write.tenant);
        Some(handle)
    }

    /// Records the end of a started write, which has a `number` if it has waited.
    pub fn finish(&mut self, write: Write, number: Option<u64>, duration: Duration) {
        if let Some(number) = number {
            self.tenant(write).head_starts.remove(&number);
        }

        let window = &mut self.windows[write.window()];
        window.weight -= write.weight;
        window.writes -= 1;
        debug_assert_eq!(window.weight == 0, window.writes == 0);

        let flow = self.flow(write);
        flow.started -= 1;
        flow.duration = duration;
        self.forget_if_idle(write.tenant);
    }

    /// Records that a bulk write proposes a command.
    pub fn begin_step(&mut self) {
        self.commands += 1;
    }

    /// Adapts the window of bulk writes to the latency of a step. By Little's law, the window that meets `target`
    /// is in proportion to their ratio. Each step corrects its write's part, and at most doubles it.
    pub fn end_step(&mut self, step: BulkStep, target: Duration, now: Instant) {
        self.commands -= 1;
        self.idle_since = now;

        self.wasted_at = if step.is_given_up { Some(now) } else { self.wasted_at };
        // A patient client does not mind how many steps its write takes.
        let latency = now - if is_recent(self.wasted_at, now) { step.write_started } else { step.started };

        let window = &mut self.windows[1];
        let change = step.weight as f64 * (target.div_duration_f64(latency).min(2.0) - 1.0);
        // A window that is not used says nothing about a larger one.
        if change < 0.0 || 2 * window.weight >= window.limit {
            window.limit = window.limit.saturating_add_signed(change.round() as isize).max(MIN_LIMIT);
        }
    }

    /// The next write whose wait is over. Call this until it returns `None` after every change, and as time passes.
    pub fn pop(&mut self, now: Instant, memory: &impl MemoryState) -> Option<Verdict<T>> {
        self.waiters.first_key_value()?;
        if let Some(&oldest) = self.abandoned.first()
            && (self.abandoned.len() > MAX_ABANDONED || memory.is_short())
        {
            return self.withdraw(oldest).map(Verdict::Drop);
        }

        self.widen_if_idle(now);
        self.advance_standing(now);

        let passed = self.tenants.values().find_map(|tenant| tenant.abandoned.range(..tenant.newest_started).next());
        let number = match passed {
            Some(&number) if self.has_stood(number, now) || !self.has_memory(self.first_of(number), now, memory) => {
                return self.withdraw(number).map(Verdict::Drop);
            }
            // Its client has closed right after sending, so it cannot have been seen to leave before the later write started.
            Some(&number) => number,
            None => self.next_turn(now, memory)?,
        };

        let first = self.first_of(number);
        if self.must_drop(first, number, now) {
            return self.withdraw(first).map(Verdict::Drop);
        }
        self.start(first, now)
    }

    /// Whether `first` is dropped, and not started, to make way for `number`.
    fn must_drop(&self, first: u64, number: u64, now: Instant) -> bool {
        first != number && self.abandoned.contains(&first) && self.has_stood(first, now)
    }

    /// Doubles the window of bulk writes if those that fill it leave the log unused.
    fn widen_if_idle(&mut self, now: Instant) {
        if self.commands == 0 && now - self.idle_since >= IDLE_AFTER {
            let window = &mut self.windows[1];
            window.limit = window.limit.max(2 * window.weight);
            self.idle_since = now;
        }
    }

    fn advance_standing(&mut self, now: Instant) {
        let recent = self.waiters.range(self.last_standing + 1..);
        if let Some((&number, _)) = recent.take_while(|(_, waiter)| now - waiter.since >= STANDING).last() {
            self.last_standing = number;
        }
    }

    /// The write whose turn it is, among those of all flows.
    fn next_turn(&self, now: Instant, memory: &impl MemoryState) -> Option<u64> {
        let flows = self.tenants.values().flat_map(|tenant| tenant.flows.iter().map(move |flow| (tenant, flow)));
        let mut turns: Vec<_> = flows
            .filter_map(|(tenant, flow)| Some((flow.started, tenant.last_turn, self.next_of(tenant, flow, now)?)))
            .collect();
        turns.sort_unstable();

        // Once a write lacks memory, only modest ones pass it, so that it does not starve.
        let mut max_bytes = usize::MAX;
        for (_, _, number) in turns {
            let first = self.first_of(number);
            if self.must_drop(first, number, now) {
                return Some(number);
            }

            if self.is_held(first, now) || self.waiters[&first].write.bytes > max_bytes {
                continue;
            }
            if self.has_memory(first, now, memory) {
                return Some(number);
            }
            max_bytes = MAX_MEDIUM_DECODED_BYTES;
        }
        None
    }

    /// The write that a flow would start now.
    fn next_of(&self, tenant: &Tenant, flow: &Flow, now: Instant) -> Option<u64> {
        let first_ordered = tenant.flows[Class::Ordered as usize].waiting.first();
        let last_eligible = first_ordered.copied().unwrap_or(u64::MAX);
        let oldest = *flow.waiting.range(..=last_eligible).next()?;
        let Waiter { write, arrival, .. } = self.waiters[&oldest];
        if !self.fits(write, flow.started == 0) {
            return None;
        }
        let may_give_up = is_recent(flow.lost_at, now) && now - arrival <= flow.patience + flow.patience / 4;
        if write.class == Class::Ordered || !may_give_up || flow.passes == MAX_PASSES {
            return Some(oldest);
        }

        let standing = flow.waiting.range(..=last_eligible.min(self.last_standing));
        Some(standing.copied().rfind(|number| !self.abandoned.contains(number)).unwrap_or(oldest))
    }

    /// The write that must start or be dropped next, so that `number` can start.
    fn first_of(&self, mut number: u64) -> u64 {
        while let Some(earlier) = self.predecessor(number) {
            number = earlier;
        }
        number
    }

    /// Whether a write waits for the end of an abandoned one.
    fn is_held(&self, number: u64, now: Instant) -> bool {
        let Waiter { write, since, max_hold, .. } = self.waiters[&number];
        let tenant = &self.tenants[&write.tenant];
        let can_wait = now - since < max_hold && !self.abandoned.contains(&number);
        can_wait && tenant.head_starts.range(..number).any(|(_, end)| now < *end)
    }

    /// A waiting write that `number` may not pass.
    fn predecessor(&self, number: u64) -> Option<u64> {
        let waiter = &self.waiters[&number];
        let tenant = &self.tenants[&waiter.write.tenant];
        let ordered = &tenant.flows[Class::Ordered as usize].waiting;
        let of_tenant = tenant.abandoned.range(..number).chain(ordered.range(..number)).next();
        let of_source = |source| self.sources.range((source, 0)..(source, number)).next().map(|(_, earlier)| *earlier);
        of_tenant.copied().or_else(|| waiter.sources.into_iter().flatten().find_map(of_source))
    }

    fn fits(&self, write: Write, is_flow_idle: bool) -> bool {
        let window = &self.windows[write.window()];
        // A write leaves as much of the spare weight as it takes, so large ones never exclude small ones.
        let fits_spare = is_flow_idle && window.weight + 2 * write.weight <= window.limit + SPARE_WEIGHT;
        window.weight < window.limit || window.writes < self.min_writes || fits_spare
    }

    fn has_memory(&self, number: u64, now: Instant, memory: &impl MemoryState) -> bool {
        let waiter = &self.waiters[&number];
        memory.has_room(waiter.write.bytes, now - waiter.since)
    }

    fn has_stood(&self, number: u64, now: Instant) -> bool {
        now - self.waiters[&number].since >= STANDING
    }

    fn start(&mut self, number: u64, now: Instant) -> Option<Verdict<T>> {
        let is_abandoned = self.abandoned.contains(&number);
        let Waiter { write, handle, .. } = self.remove(number)?;
        let flow = self.flow(write);
        let has_passed = flow.waiting.first().is_some_and(|oldest| *oldest < number);
        flow.passes = if has_passed { MAX_PASSES.min(flow.passes + 1) } else { 0 };

        let tenant = self.add_started(write, now);
        tenant.newest_started = tenant.newest_started.max(number);
        if is_abandoned {
            tenant.head_starts.insert(number, now + HEAD_START);
        }
        Some(Verdict::Start(handle, write))
    }

    fn add_started(&mut self, write: Write, now: Instant) -> &mut Tenant {
        let window = &mut self.windows[write.window()];
        if window.writes == 0 && write.class != Class::Ordered {
            self.idle_since = now;
        }
        window.weight += write.weight;
        window.writes += 1;

        self.counter += 1;
        let tenant = self.tenants.entry(write.tenant).or_default();
        tenant.flows[write.class as usize].started += 1;
        tenant.last_turn = self.counter;
        tenant
    }

    fn remove(&mut self, number: u64) -> Option<Waiter<T>> {
        let waiter = self.waiters.remove(&number)?;
        for source in waiter.sources.into_iter().flatten() {
            self.sources.remove(&(source, number));
        }
        self.abandoned.remove(&number);
        self.flow(waiter.write).waiting.remove(&number);
        self.tenants.get_mut(&waiter.write.tenant)?.abandoned.remove(&number);
        Some(waiter)
    }

    fn tenant(&mut self, write: Write) -> &mut Tenant {
        self.tenants.entry(write.tenant).or_default()
    }

    fn flow(&mut self, write: Write) -> &mut Flow {
        &mut self.tenant(write).flows[write.class as usize]
    }

    fn forget_if_idle(&mut self, tenant: u64) {
        if self.tenants[&tenant].flows.iter().all(|flow| flow.started == 0 && flow.waiting.is_empty()) {
            self.tenants.remove(&tenant);
        }
    }
}
