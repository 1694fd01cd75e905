//! Decides which writes start, and which abandoned ones are dropped. It reads no clock and wakes no task.
//!
//! A write starts once the *window* has room and its memory is free. The writes of one tenant whose sizes have the same order
//! of magnitude form a *flow*. The flow with the least started work goes next, so a small write does not wait for large ones.
//!
//! A flow normally starts its oldest write. While its writes stand and some are given up, the newest goes first instead,
//! because its client is the most likely to be waiting still. This is the adaptive LIFO of Ben Maurer's "Fail at Scale". A
//! client that has outwaited those that gave up is evidently patient, and is passed no more.
//!
//! The client of an abandoned write may have sent the tenant's next write over another connection. So an abandoned write either
//! starts first, or is dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::window::{IMPATIENT_FOR, MAX_WEIGHT, Step, Window};
use crate::sys::memory::MAX_MEDIUM_DECODED_BYTES;

/// A write that has waited this long shows overload. It is dropped if its client has left.
pub const STANDING: Duration = Duration::from_millis(100);
/// The starts that may pass a flow's oldest write before that one has its turn.
pub(super) const MAX_PASSES: u32 = 15;
/// Started writes that have proposed nothing for this long are busy with something else, such as a search.
pub(super) const IDLE_AFTER: Duration = Duration::from_millis(200);
/// The flows of a tenant. The last one has all sizes from 10,000.
const FLOWS: usize = 5;

#[derive(Debug, Clone, Copy)]
pub(super) struct Write {
    pub tenant: u64,
    /// About one for each operation and for each KiB. It is never zero.
    pub size: usize,
    /// The memory that it takes when it starts.
    pub bytes: usize,
}

/// The node's memory, as far as it decides about starts.
pub(super) trait MemoryState {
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
    pub handle: T,
}

pub(super) enum Verdict<T> {
    Start(T, Write),
    Drop(T),
}

#[derive(Default)]
struct Flow {
    waiting: BTreeSet<u64>,
    /// The weight of its started writes.
    started: usize,
    /// Its commands that are in flight, and when it last had one or had no started write.
    commands: usize,
    idle_since: Option<Instant>,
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
    flows: [Flow; FLOWS],
    /// The waiting writes whose clients have left.
    abandoned: BTreeSet<u64>,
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
    window: Window,
    /// The waiters up to this number have waited for [`STANDING`].
    last_standing: u64,
    /// Numbers arrivals and starts.
    counter: u64,
}

impl Write {
    /// Its part of the window.
    pub fn weight(self) -> usize {
        self.size.min(MAX_WEIGHT)
    }

    fn flow(self) -> usize {
        (self.size.ilog10() as usize).min(FLOWS - 1)
    }
}

impl Flow {
    fn has_recent_loss(&self, now: Instant) -> bool {
        self.lost_at.is_some_and(|lost_at| now - lost_at < IMPATIENT_FOR)
    }
}

impl<T> Order<T> {
    pub fn new(window: Window) -> Self {
        Order {
            tenants: BTreeMap::new(),
            waiters: BTreeMap::new(),
            sources: BTreeSet::new(),
            window,
            last_standing: 0,
            counter: 0,
        }
    }

    /// The sum of all counts of waiting and started writes. It is zero if there is none.
    pub fn load(&self) -> usize {
        self.window.load() + self.tenants.len() + self.waiters.len() + self.sources.len()
    }

    pub fn waiting(&self) -> usize {
        self.waiters.len()
    }

    /// Starts a write if no other waits and the window has room.
    pub fn try_start(&mut self, write: Write, now: Instant) -> bool {
        let may_start = self.waiters.is_empty() && self.window.has_room();
        if may_start {
            self.add_started(write, now);
        }
        may_start
    }

    /// Records the start of a write that does not wait here. It passes the waiting ones of its tenant.
    pub fn note_start(&mut self, tenant: u64) {
        if let Some(tenant) = self.tenants.get_mut(&tenant) {
            tenant.newest_started = self.counter + 1;
        }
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

    /// Records that the client of a waiting write has left.
    pub fn abandon(&mut self, number: u64, now: Instant) {
        let Some(&Waiter { write, .. }) = self.waiters.get(&number) else { return };
        self.note_loss(number, now);
        self.tenant(write).abandoned.insert(number);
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
        let earlier = if flow.has_recent_loss(now) { flow.patience } else { Duration::ZERO };
        flow.patience = earlier.max(patience);
        flow.lost_at = Some(now);
    }

    /// Removes a write, if it is still waiting.
    pub fn withdraw(&mut self, number: u64) -> Option<T> {
        let Waiter { write, handle, .. } = self.remove(number)?;
        self.forget_if_idle(write.tenant);
        Some(handle)
    }

    /// Records the end of a started write.
    pub fn finish(&mut self, write: Write, duration: Duration) {
        self.window.remove(write.weight());

        let flow = self.flow(write);
        flow.started -= write.weight();
        flow.duration = duration;
        self.forget_if_idle(write.tenant);
    }

    /// Records that a started write proposes a command.
    pub fn begin_step(&mut self, write: Write) {
        if let Some(tenant) = self.tenants.get_mut(&write.tenant) {
            tenant.flows[write.flow()].commands += 1;
        }
    }

    /// Records the end of that command, and adapts the window to its latency.
    pub fn end_step(&mut self, write: Write, step: Step, target: Duration, now: Instant) {
        let Some(tenant) = self.tenants.get_mut(&write.tenant) else { return };
        let flow = &mut tenant.flows[write.flow()];
        flow.commands = flow.commands.saturating_sub(1);
        flow.idle_since = Some(now);

        // Quick writes that do not wait say nothing about a wider window for the slow ones that do.
        let may_grow = !flow.waiting.is_empty();
        self.window.adapt(write.weight(), step, target, may_grow, now);
    }

    /// The next write whose wait is over. Call this until it returns `None` after every change, and as time passes.
    pub fn pop(&mut self, now: Instant, memory: &impl MemoryState) -> Option<Verdict<T>> {
        self.waiters.first_key_value()?;
        self.advance_standing(now);
        if let Some(number) = self.next_to_drop() {
            return self.withdraw(number).map(Verdict::Drop);
        }

        self.widen_if_idle(now);
        let number = self.next_to_start(now, memory)?;
        self.start(number, now)
    }

    fn advance_standing(&mut self, now: Instant) {
        let recent = self.waiters.range(self.last_standing + 1..);
        if let Some((&number, _)) = recent.take_while(|(_, waiter)| now - waiter.since >= STANDING).last() {
            self.last_standing = number;
        }
    }

    /// An abandoned write that has stood, or that a later write of its tenant has passed.
    fn next_to_drop(&self) -> Option<u64> {
        self.tenants.values().find_map(|tenant| {
            let oldest = *tenant.abandoned.first()?;
            (oldest <= self.last_standing || oldest < tenant.newest_started).then_some(oldest)
        })
    }

    /// Makes room for a flow whose started writes leave the log unused.
    fn widen_if_idle(&mut self, now: Instant) {
        for flow in self.tenants.values_mut().flat_map(|tenant| &mut tenant.flows) {
            let is_idle = flow.commands == 0 && flow.idle_since.is_some_and(|since| now - since >= IDLE_AFTER);
            if is_idle && flow.started > 0 && !flow.waiting.is_empty() {
                self.window.make_room(flow.started);
                flow.idle_since = Some(now);
            }
        }
    }

    /// The write whose turn it is, among those of all flows.
    fn next_to_start(&self, now: Instant, memory: &impl MemoryState) -> Option<u64> {
        let flows = self.tenants.values().flat_map(|tenant| tenant.flows.iter().map(move |flow| (tenant, flow)));
        let mut turns: Vec<_> = flows
            .filter_map(|(tenant, flow)| Some((flow.started, tenant.last_turn, self.next_of(flow, now)?)))
            .collect();
        turns.sort_unstable();

        // Once a write lacks memory, only modest ones pass it, so that it does not starve.
        let mut max_bytes = usize::MAX;
        for (_, _, number) in turns {
            let first = self.first_of(number);
            let Waiter { write, since, .. } = self.waiters[&first];
            if write.bytes > max_bytes {
                continue;
            }
            if memory.has_room(write.bytes, now - since) {
                return Some(first);
            }
            max_bytes = MAX_MEDIUM_DECODED_BYTES;
        }
        None
    }

    /// The write that a flow would start now.
    fn next_of(&self, flow: &Flow, now: Instant) -> Option<u64> {
        let oldest = *flow.waiting.first()?;
        let Waiter { write, arrival, .. } = self.waiters[&oldest];
        if !self.window.admits(write.weight(), flow.started) {
            return None;
        }

        let may_give_up = flow.has_recent_loss(now) && now - arrival <= flow.patience + flow.patience / 4;
        if !may_give_up || flow.passes == MAX_PASSES {
            return Some(oldest);
        }
        // A more recent write may come from a client that gave up while the node had no time to read its request.
        Some(flow.waiting.range(..=self.last_standing).next_back().copied().unwrap_or(oldest))
    }

    /// The write that must start next, so that `number` can start.
    fn first_of(&self, mut number: u64) -> u64 {
        while let Some(earlier) = self.predecessor(number) {
            number = earlier;
        }
        number
    }

    /// A waiting write that `number` may not pass.
    fn predecessor(&self, number: u64) -> Option<u64> {
        let waiter = &self.waiters[&number];
        let abandoned = self.tenants[&waiter.write.tenant].abandoned.range(..number).next();
        let of_source = |source| self.sources.range((source, 0)..(source, number)).next().map(|(_, earlier)| *earlier);
        abandoned.copied().or_else(|| waiter.sources.into_iter().flatten().find_map(of_source))
    }

    fn start(&mut self, number: u64, now: Instant) -> Option<Verdict<T>> {
        let Waiter { write, handle, .. } = self.remove(number)?;
        let flow = self.flow(write);
        let has_passed = flow.waiting.first().is_some_and(|oldest| *oldest < number);
        flow.passes = if has_passed { MAX_PASSES.min(flow.passes + 1) } else { 0 };

        let tenant = self.add_started(write, now);
        tenant.newest_started = tenant.newest_started.max(number);
        Some(Verdict::Start(handle, write))
    }

    fn add_started(&mut self, write: Write, now: Instant) -> &mut Tenant {
        self.window.add(write.weight());
        self.counter += 1;

        let tenant = self.tenants.entry(write.tenant).or_default();
        tenant.last_turn = self.counter;
        let flow = &mut tenant.flows[write.flow()];
        if flow.started == 0 {
            flow.idle_since = Some(now);
        }
        flow.started += write.weight();
        tenant
    }

    fn remove(&mut self, number: u64) -> Option<Waiter<T>> {
        let waiter = self.waiters.remove(&number)?;
        for source in waiter.sources.into_iter().flatten() {
            self.sources.remove(&(source, number));
        }
        self.flow(waiter.write).waiting.remove(&number);
        self.tenant(waiter.write).abandoned.remove(&number);
        Some(waiter)
    }

    fn tenant(&mut self, write: Write) -> &mut Tenant {
        self.tenants.entry(write.tenant).or_default()
    }

    fn flow(&mut self, write: Write) -> &mut Flow {
        &mut self.tenant(write).flows[write.flow()]
    }

    fn forget_if_idle(&mut self, tenant: u64) {
        if self.tenants[&tenant].flows.iter().all(|flow| flow.started == 0 && flow.waiting.is_empty()) {
            self.tenants.remove(&tenant);
        }
        if self.tenants.is_empty() {
            self.window.end_overload();
        }
    }
}
