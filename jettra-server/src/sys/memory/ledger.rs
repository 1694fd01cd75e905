//! Decides which charges fit. It reads no clock and wakes no task.
//!
//! Each class has a queue for small, medium and large charges, so a request for little never stands behind one for much.
//! Small charges have a reserve of their own, and large ones leave some memory to the medium ones. Charges that *pass* a
//! waiting large one may take a quarter of the memory, so that it does not starve.

use std::collections::{BTreeMap, VecDeque};

use super::Limits;
use super::class::Class;

/// The reserve of each class that has small charges.
const SMALL_RESERVE_BYTES: usize = 6 << 20;
/// Large charges leave this fraction of the memory, and of the limit of their class.
const HEADROOM_DIVISOR: usize = 16;
const PASSING_DIVISOR: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Size {
    Small,
    Medium,
    Large,
}

/// A charge as the ledger has recorded it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Grant {
    pub class: Class,
    size: Size,
    /// The bytes that count against the limit of the class.
    counted: usize,
    /// The bytes that count against the shared memory, or against the reserve.
    pub cost: usize,
    is_reserved: bool,
    is_passing: bool,
    /// See [`Ledger::insist`].
    is_insistent: bool,
}

#[derive(Default, Clone, Copy)]
struct Account {
    counted: usize,
    cost: usize,
    reserved: usize,
    large: usize,
}

struct Waiter<T> {
    number: u64,
    grant: Grant,
    handle: T,
}

/// Identifies a waiting charge.
#[derive(Clone, Copy)]
pub(super) struct Position {
    queue: (Class, Size),
    number: u64,
}

/// Returns whether the process can grow by so many bytes.
pub(super) type CanGrow<'a> = &'a dyn Fn(usize) -> bool;

pub(super) struct Ledger<T> {
    limits: Limits,
    accounts: [Account; Class::ALL.len()],
    /// The cost of all charges outside the reserves.
    held: usize,
    passing: usize,
    /// None of them is empty.
    queues: BTreeMap<(Class, Size), VecDeque<Waiter<T>>>,
    next_number: u64,
}

impl<T> Ledger<T> {
    pub fn new(limits: Limits) -> Self {
        Ledger { limits, accounts: Default::default(), held: 0, passing: 0, queues: BTreeMap::new(), next_number: 0 }
    }

    pub fn held(&self) -> usize {
        self.held
    }

    pub fn held_by(&self, class: Class) -> usize {
        let account = self.accounts[class as usize];
        account.cost + account.reserved
    }

    pub fn has_waiters(&self) -> bool {
        !self.queues.is_empty()
    }

    /// Whether a waiting charge could use the memory of this grant.
    pub fn is_awaited(&self, grant: Grant) -> bool {
        if grant.is_reserved { self.queues.contains_key(&(grant.class, Size::Small)) } else { self.has_waiters() }
    }

    /// Records a new charge, unless it has to wait.
    pub fn try_grant(&mut self, class: Class, bytes: usize, can_grow: CanGrow<'_>) -> Option<Grant> {
        self.offer(self.price(class, bytes), can_grow).inspect(|grant| self.add(*grant))
    }

    /// Whether a new charge need not wait. For `is_insistent`, see [`Ledger::insist`].
    pub fn would_grant(&self, class: Class, bytes: usize, is_insistent: bool, can_grow: CanGrow<'_>) -> bool {
        self.offer(Grant { is_insistent, ..self.price(class, bytes) }, can_grow).is_some()
    }

    fn offer(&self, wanted: Grant, can_grow: CanGrow<'_>) -> Option<Grant> {
        if self.queues.contains_key(&(wanted.class, wanted.size)) {
            return None;
        }

        let passes = self.queues.keys().any(|(_, size)| *size == Size::Large);
        self.fit(wanted, passes, can_grow)
    }

    /// Records memory that is in use already, whatever the limits are.
    pub fn force(&mut self, class: Class, bytes: usize) -> Grant {
        let grant = Grant { cost: bytes * class.weight(), ..self.price(class, bytes) };
        self.add(grant);
        grant
    }

    pub fn reduce(&mut self, grant: Grant, cost: usize) -> Grant {
        debug_assert!(cost <= grant.cost);
        let reduced = Grant { cost, ..grant };
        self.release(grant);
        self.add(reduced);
        reduced
    }

    pub fn release(&mut self, grant: Grant) {
        let account = &mut self.accounts[grant.class as usize];
        if grant.is_reserved {
            account.reserved -= grant.cost;
            return;
        }

        account.counted -= grant.counted;
        account.cost -= grant.cost;
        account.large -= usize::from(grant.size == Size::Large);
        self.held -= grant.cost;
        self.passing -= if grant.is_passing { grant.cost } else { 0 };
        debug_assert!(self.passing <= self.held);
    }

    pub fn push(&mut self, class: Class, bytes: usize, handle: T) -> Position {
        let grant = self.price(class, bytes);
        self.next_number += 1;

        let position = Position { queue: (class, grant.size), number: self.next_number };
        self.queues.entry(position.queue).or_default().push_back(Waiter { number: position.number, grant, handle });
        position
    }

    /// Ends the wait of a charge for later classes, which a slow client or a stream of requests can keep busy.
    pub fn insist(&mut self, position: Position) {
        let Some(queue) = self.queues.get_mut(&position.queue) else { return };
        if let Ok(found) = queue.binary_search_by_key(&position.number, |waiter| waiter.number) {
            queue[found].grant.is_insistent = true;
        }
    }

    /// Removes a charge, if it is still waiting.
    pub fn withdraw(&mut self, position: Position) -> Option<T> {
        let queue = self.queues.get_mut(&position.queue)?;
        let found = queue.binary_search_by_key(&position.number, |waiter| waiter.number).ok()?;
        let waiter = queue.remove(found)?;
        if queue.is_empty() {
            self.queues.remove(&position.queue);
        }
        Some(waiter.handle)
    }

    /// Records the next waiting charge that fits. Call this until it returns `None` after a release or a withdrawal.
    pub fn pop(&mut self, can_grow: CanGrow<'_>) -> Option<(T, Grant)> {
        if self.queues.is_empty() {
            return None;
        }
        let mut heads: Vec<_> = self.queues.values().filter_map(VecDeque::front).collect();
        heads.sort_by_key(|head| (!head.grant.class.is_started(), head.number));

        let mut passes = false;
        let (grant, number) = heads.into_iter().find_map(|head| {
            let grant = self.fit(head.grant, passes, can_grow);
            passes |= head.grant.size == Size::Large;
            Some((grant?, head.number))
        })?;

        let handle = self.withdraw(Position { queue: (grant.class, grant.size), number })?;
        self.add(grant);
        Some((handle, grant))
    }

    /// A request that is larger than a limit still runs, with few others beside it.
    fn price(&self, class: Class, bytes: usize) -> Grant {
        let cost = bytes.saturating_mul(class.weight()).min(self.limits.max_charge());
        let size = if bytes <= class.max_small_bytes() {
            Size::Small
        } else if cost <= class.max_medium_bytes() {
            Size::Medium
        } else {
            Size::Large
        };
        let counted = bytes.min(self.limits.of(class)).max(1);
        Grant { class, size, counted, cost, is_reserved: false, is_passing: false, is_insistent: false }
    }

    fn fit(&self, wanted: Grant, passes: bool, can_grow: CanGrow<'_>) -> Option<Grant> {
        let account = self.accounts[wanted.class as usize];
        if wanted.size == Size::Small && account.reserved + wanted.cost <= SMALL_RESERVE_BYTES {
            return Some(Grant { is_reserved: true, ..wanted });
        }

        let is_large = wanted.size == Size::Large;
        let is_first = if is_large { account.large == 0 } else { account.counted == 0 };

        // Charges are estimates. The first one of a class needs no real room unless it can wait for a later class, whose
        // holder never waits for it.
        let is_exempt = || is_first && (wanted.is_insistent || !self.has_large_after(wanted.class));
        let has_room = || !is_large || is_exempt() || can_grow(wanted.cost);
        if is_first && wanted.class.is_started() {
            return has_room().then_some(wanted);
        }

        let usable = |limit: usize| if is_large { limit - limit / HEADROOM_DIVISOR } else { limit };
        let is_passing = passes && !wanted.class.is_started();
        let fits_class = is_first || account.counted + wanted.counted <= usable(self.limits.of(wanted.class));
        let held = if is_first { self.held - self.held_while_idle() } else { self.held };
        let fits_node = held + wanted.cost <= usable(self.limits.shared);
        let may_pass = !is_passing || self.passing + wanted.cost <= self.limits.shared / PASSING_DIVISOR;

        (fits_class && fits_node && may_pass && has_room()).then_some(Grant { is_passing, ..wanted })
    }

    /// Whether a request that is further along holds a large charge. Watchers keep theirs for too long to wait for.
    fn has_large_after(&self, class: Class) -> bool {
        let mut later = Class::ALL.into_iter().filter(|other| *other > class && other.is_started());
        later.any(|other| other != Class::Events && self.accounts[other as usize].large > 0)
    }

    /// The memory that does not shrink while requests wait. An open transaction needs requests to end.
    fn held_while_idle(&self) -> usize {
        self.accounts[Class::Measured as usize].cost + self.accounts[Class::Transactions as usize].cost
    }

    fn add(&mut self, grant: Grant) {
        let account = &mut self.accounts[grant.class as usize];
        if grant.is_reserved {
            account.reserved += grant.cost;
            return;
        }

        account.counted += grant.counted;
        account.cost += grant.cost;
        account.large += usize::from(grant.size == Size::Large);
        self.held += grant.cost;
        self.passing += if grant.is_passing { grant.cost } else { 0 };
    }
}
