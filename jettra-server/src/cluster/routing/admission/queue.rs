//! Decides which commands enter the log. It reads no clock and wakes no task.
//!
//! The *backlog* is the estimated cost of the commands that are admitted but not applied. A command is admitted while the
//! backlog is below the *window*. Otherwise it waits in its *flow*, with the commands of its tenant that have a similar
//! cost. Flows get equal shares of time by self-clocked fair queueing: the first command of each has a virtual finish
//! time, and the earliest goes next. The virtual time advances with every such command, so no flow starves.
//!
//! A few cheap commands of each flow *pass* a full window, so that they are replicated while the backlog is applied. They
//! have a window of their own, and so cannot keep the others out. They do not pass a long backlog: once a write is
//! committed, the reads of its document have to wait for everything before it.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::costs::Costs;
use super::demand::Profile;

/// The window while several clients write, without the commit latency.
const SHARED_WINDOW: Duration = Duration::from_millis(5);
/// A lone client has a wider window, and at least enough commands to replicate some while another is applied.
const LONE_WINDOW: Duration = Duration::from_millis(40);
const LONE_COMMANDS: usize = 3;
/// The longest backlog that a command may pass, without the commit latency.
const MAX_PASSED_BACKLOG: Duration = Duration::from_millis(15);
/// The log counts as shared for this long after commands of different clients have followed each other.
const SHARED_FOR: Duration = Duration::from_secs(2);
const MAX_SMALL_COST: Duration = Duration::from_micros(250);
const MAX_MEDIUM_COST: Duration = Duration::from_millis(2);
/// One flow may use this fraction of the window for passing commands.
const PASSING_DIVISOR: u32 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Small,
    Medium,
    Large,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FlowId {
    tenant: u64,
    class: Class,
}

impl FlowId {
    fn new(profile: &Profile, cost: Duration) -> Self {
        let class = match cost {
            _ if cost <= MAX_SMALL_COST => Class::Small,
            _ if cost <= MAX_MEDIUM_COST => Class::Medium,
            _ => Class::Large,
        };
        FlowId { tenant: profile.tenant, class }
    }
}

/// The capacity that an admitted command holds until [`Queue::release`].
#[derive(Debug)]
pub(super) struct Charge {
    cost: Duration,
    /// Set if the command has passed a full window.
    passing: Option<FlowId>,
}

impl Charge {
    pub fn is_large(&self) -> bool {
        self.cost > MAX_MEDIUM_COST
    }
}

/// Identifies a waiting command.
#[derive(Debug, Clone, Copy)]
pub(super) struct Position {
    flow: FlowId,
    turn: Turn,
}

/// The order within a flow. Each round has one command of each shape, so a cheap command with a wrong estimate does not
/// wait for all expensive ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    round: u64,
    arrival: u64,
}

pub(super) struct Waiter<T> {
    pub profile: Profile,
    pub since: Instant,
    pub deadline: Instant,
    /// Returned by [`Queue::pop`].
    pub handle: T,
}

struct Flow<T> {
    /// The virtual time at which its first command finishes.
    finish: Duration,
    /// Never empty.
    waiters: BTreeMap<Turn, Waiter<T>>,
    /// For the waiting shapes, the round of the latest command.
    last_rounds: BTreeMap<u64, u64>,
}

impl<T> Flow<T> {
    fn new(finish: Duration) -> Self {
        Flow { finish, waiters: BTreeMap::new(), last_rounds: BTreeMap::new() }
    }

    fn insert(&mut self, waiter: Waiter<T>, arrival: u64) -> Turn {
        let current = self.waiters.keys().next().map_or(0, |turn| turn.round);
        let round = self.last_rounds.entry(waiter.profile.shape).or_insert(current);
        *round += 1;

        let turn = Turn { round: *round, arrival };
        self.waiters.insert(turn, waiter);
        turn
    }

    fn remove(&mut self, turn: Turn) -> Option<Waiter<T>> {
        let waiter = self.waiters.remove(&turn)?;
        let shape = waiter.profile.shape;
        if self.last_rounds.get(&shape) == Some(&turn.round) {
            // If it was withdrawn early, the next command of its shape must still follow the remaining ones.
            match self.waiters.range(..turn).rfind(|(_, other)| other.profile.shape == shape) {
                Some((previous, _)) => self.last_rounds.insert(shape, previous.round),
                None => self.last_rounds.remove(&shape),
            };
        }
        Some(waiter)
    }
}

pub(super) struct Queue<T> {
    pub costs: Costs,
    /// The time from a proposal to its commit. It widens the window, because commands on their way delay no `apply`.
    pub commit_latency: Duration,
    backlog: Duration,
    backlog_commands: usize,
    /// The cost of the passing commands, by flow and in total. It is not part of the backlog.
    passing: BTreeMap<FlowId, Duration>,
    passing_total: Duration,
    flows: BTreeMap<FlowId, Flow<T>>,
    /// The commands that have left the queue, and whose tasks have not run yet.
    waking: usize,
    /// Whether large commands wait whatever the backlog is.
    is_paused: bool,
    virtual_time: Duration,
    next_number: u64,
    /// The tenant of the latest command, and whether that was small.
    last_client: Option<(u64, bool)>,
    shared_until: Option<Instant>,
}

impl<T> Queue<T> {
    /// The sum of all counts and costs of waiting and admitted commands. It is zero if there is none.
    pub fn load(&self) -> usize {
        let cost = (self.backlog + self.passing_total).as_nanos() as usize;
        cost + self.backlog_commands + self.passing.len() + self.flows.len() + self.waking
    }

    pub fn new() -> Self {
        Queue {
            costs: Costs::default(),
            commit_latency: Duration::ZERO,
            backlog: Duration::ZERO,
            backlog_commands: 0,
            passing: BTreeMap::new(),
            passing_total: Duration::ZERO,
            flows: BTreeMap::new(),
            waking: 0,
            is_paused: false,
            virtual_time: Duration::ZERO,
            next_number: 0,
            last_client: None,
            shared_until: None,
        }
    }

    /// Admits a new command, unless it has to wait.
    pub fn try_admit(&mut self, profile: &Profile, now: Instant) -> Option<Charge> {
        let cost = self.costs.estimate(profile);
        let flow = FlowId::new(profile, cost);
        self.note_client(flow, now);

        if self.flows.is_empty() && self.has_capacity(now) && self.is_eligible(flow) {
            return Some(self.charge(cost));
        }
        self.try_pass(flow, cost, now)
    }

    /// Admits a command whatever the backlog is.
    pub fn force(&mut self, profile: &Profile) -> Charge {
        self.charge(self.costs.estimate(profile))
    }

    /// Queues a command that was not admitted.
    pub fn push(&mut self, waiter: Waiter<T>) -> Position {
        let cost = self.costs.estimate(&waiter.profile);
        self.next_number += 1;

        let id = FlowId::new(&waiter.profile, cost);
        let finish = self.virtual_time + cost;
        let flow = self.flows.entry(id).or_insert_with(|| Flow::new(finish));
        Position { flow: id, turn: flow.insert(waiter, self.next_number) }
    }

    /// Removes a command, if it is still waiting.
    pub fn withdraw(&mut self, position: Position) -> Option<Waiter<T>> {
        let flow = self.flows.get_mut(&position.flow)?;
        let waiter = flow.remove(position.turn)?;
        if flow.waiters.is_empty() {
            self.flows.remove(&position.flow);
        }
        Some(waiter)
    }

    /// The next command whose wait is over. It has no charge if it would miss its deadline. Call this until it returns
    /// `None` after [`Queue::release`], [`Queue::note_woken`] and [`Queue::unpause`].
    pub fn pop(&mut self, now: Instant) -> Option<(T, Option<Charge>)> {
        if !self.has_capacity(now) {
            return None;
        }
        let (&id, flow) =
            self.flows.iter().filter(|(id, _)| self.is_eligible(**id)).min_by_key(|(_, flow)| flow.finish)?;
        // Tasks that are woken together run in any order, and a large command must not overtake the others.
        if id.class == Class::Large && self.waking > 0 {
            return None;
        }

        let finish = flow.finish;
        let turn = *flow.waiters.keys().next()?;
        let waiter = self.withdraw(Position { flow: id, turn })?;

        // The commands that were applied meanwhile have improved the estimate.
        let cost = self.costs.estimate(&waiter.profile);
        if !self.flows.is_empty() && self.is_too_late(&waiter, cost, now) {
            return Some((waiter.handle, None));
        }

        self.note_client(id, now);
        self.waking += 1;
        self.virtual_time = self.virtual_time.max(finish);
        if let Some(flow) = self.flows.get_mut(&id)
            && let Some(next) = flow.waiters.values().next()
        {
            flow.finish = self.virtual_time + self.costs.estimate(&next.profile);
        }
        Some((waiter.handle, Some(self.charge(cost))))
    }

    /// Records that the task of a command has received its charge from [`Queue::pop`].
    pub fn note_woken(&mut self) {
        self.waking -= 1;
    }

    /// Holds back large commands if the log is shared. Returns whether this call has started a pause.
    pub fn pause(&mut self, now: Instant) -> bool {
        self.is_shared(now) && !std::mem::replace(&mut self.is_paused, true)
    }

    pub fn unpause(&mut self) {
        self.is_paused = false;
    }

    /// Frees the capacity of a command that was applied or has failed.
    pub fn release(&mut self, charge: Charge) {
        let Some(flow) = charge.passing else {
            self.backlog -= charge.cost;
            self.backlog_commands -= 1;
            debug_assert!(self.backlog_commands > 0 || self.backlog.is_zero());
            return;
        };

        self.passing_total -= charge.cost;
        if let Some(cost) = self.passing.remove(&flow).filter(|cost| *cost > charge.cost) {
            self.passing.insert(flow, cost - charge.cost);
        }
    }

    fn note_client(&mut self, flow: FlowId, now: Instant) {
        // Clients may share a user and a database, and then only the cost tells them apart.
        let client = (flow.tenant, flow.class == Class::Small);
        if self.last_client.replace(client).is_some_and(|last| last != client) {
            self.shared_until = Some(now + SHARED_FOR);
        }
    }

    fn charge(&mut self, cost: Duration) -> Charge {
        self.backlog += cost;
        self.backlog_commands += 1;
        Charge { cost, passing: None }
    }

    fn try_pass(&mut self, flow: FlowId, cost: Duration, now: Instant) -> Option<Charge> {
        let is_backlog_long = self.backlog > self.commit_latency + MAX_PASSED_BACKLOG;
        if flow.class == Class::Large || is_backlog_long || self.flows.contains_key(&flow) {
            return None;
        }
        let window = self.window(now);
        let of_flow = self.passing.get(&flow).copied().unwrap_or_default() + cost;
        if of_flow > window / PASSING_DIVISOR || self.passing_total >= window {
            return None;
        }

        self.passing.insert(flow, of_flow);
        self.passing_total += cost;
        Some(Charge { cost, passing: Some(flow) })
    }

    /// Under a lasting overload, every command reaches the front just before its deadline. Admitting those would spend all
    /// capacity on requests that time out.
    fn is_too_late(&self, waiter: &Waiter<T>, cost: Duration, now: Instant) -> bool {
        let needed = self.commit_latency + 2 * (self.backlog + cost);
        waiter.deadline.saturating_duration_since(now) <= needed.min(now - waiter.since)
    }

    fn is_eligible(&self, flow: FlowId) -> bool {
        !self.is_paused || flow.class != Class::Large
    }

    fn has_capacity(&self, now: Instant) -> bool {
        self.backlog < self.window(now) || (self.backlog_commands < LONE_COMMANDS && !self.is_shared(now))
    }

    fn window(&self, now: Instant) -> Duration {
        self.commit_latency + if self.is_shared(now) { SHARED_WINDOW } else { LONE_WINDOW }
    }

    fn is_shared(&self, now: Instant) -> bool {
        self.shared_until.is_some_and(|until| now < until)
    }
}
