//! The order of leases and writes. The table has no clock and no tasks: events come in, and ready tickets go out.
//!
//! - A lease is *queued* until no earlier lease overlaps it. It is then *active*, and delays new overlapping writes.
//!   Two leases that only read a document do not overlap.
//! - An active lease is *granted* when the overlapping writes that preceded it have finished.
//! - A write waits only for the leases that are active when it arrives. Writes therefore run between any two leases,
//!   and neither side starves, as in a phase-fair lock.
//! - A holder never waits. If its write meets an older active lease, it gives up its own and is an ordinary write.
//!
//! Every wait is for an earlier event or for a write that does not wait, so there is no deadlock.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::claims::Claims;

/// Leases that are queued or active.
pub(super) const MAX_LEASES: usize = 1_024;

/// Names a lease. The requester chooses it, so that it can release a lease whose grant it has not received.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseId(pub(super) u64);

/// The position of a lease or a write in the order of arrival.
pub(super) type Ticket = u64;

#[derive(Default)]
pub(super) struct Table {
    last_ticket: Ticket,
    leases: BTreeMap<Ticket, LeaseEntry>,
    /// Waiting or in flight. Each belongs to a request, which limits their number.
    writes: BTreeMap<Ticket, WriteEntry>,
    /// Writes in flight that arrived while there was no lease. Their claims are unknown, so every grant follows them.
    untracked_writes: usize,
    ready: Vec<Ticket>,
}

struct LeaseEntry {
    id: LeaseId,
    claims: Claims,
    /// The requester's failed attempts, as a measure of its age.
    conflicts: u32,
    phase: Phase,
}

#[derive(PartialEq, Eq)]
enum Phase {
    Queued,
    /// Active, and waiting for these writes.
    Draining(BTreeSet<Ticket>),
    Granted,
}

struct WriteEntry {
    claims: Claims,
    /// The leases that it waits for.
    blockers: BTreeSet<Ticket>,
}

/// A write that has entered the table.
pub(super) struct Admission {
    pub ticket: Ticket,
    /// Whether the write must wait until its ticket is ready.
    pub is_blocked: bool,
    /// The writer's lease, which must end when the write has its position in the log.
    pub lease: Option<Ticket>,
}

impl Table {
    /// The leases and the writes that are recorded.
    pub fn load(&self) -> usize {
        self.leases.len() + self.writes.len() + self.untracked_writes
    }

    /// Queues a lease, whose ticket becomes ready at the grant. Returns `None` if the table is full.
    pub fn request(&mut self, id: LeaseId, claims: Claims, conflicts: u32) -> Option<Ticket> {
        // The request may have been sent again.
        self.release(id);
        if self.leases.len() >= MAX_LEASES {
            return None;
        }

        let ticket = self.next_ticket();
        self.leases.insert(ticket, LeaseEntry { id, claims, conflicts, phase: Phase::Queued });
        self.activate(ticket);
        self.grant();
        Some(ticket)
    }

    pub fn find(&self, id: LeaseId) -> Option<Ticket> {
        self.leases.iter().find(|(_, lease)| lease.id == id).map(|(ticket, _)| *ticket)
    }

    pub fn release(&mut self, id: LeaseId) {
        if let Some(ticket) = self.find(id) {
            self.remove(ticket);
        }
    }

    /// Counts a write without examining it, unless there is a lease.
    pub fn admit_untracked(&mut self) -> bool {
        let is_idle = self.leases.is_empty();
        self.untracked_writes += usize::from(is_idle);
        is_idle
    }

    pub fn finish_untracked(&mut self) {
        debug_assert!(self.untracked_writes > 0);
        self.untracked_writes -= 1;
        self.grant();
    }

    /// Adds a write, which passes the `unaffected` leases. `lease` is ignored unless it is currently granted.
    pub fn admit_past(
        &mut self,
        mut claims: Claims,
        lease: Option<LeaseId>,
        unaffected: &BTreeSet<Ticket>,
    ) -> Admission {
        let ticket = self.next_ticket();
        let mut own = lease.and_then(|id| self.find(id)).filter(|own| self.leases[own].phase == Phase::Granted);
        let others = self.active().filter(|(other, lease)| Some(**other) != own && lease.claims.overlaps(&claims));
        let mut blockers: BTreeSet<Ticket> =
            others.map(|(other, _)| *other).filter(|other| !unaffected.contains(other)).collect();

        if let Some(own) = own {
            debug_assert!(self.is_exclusive(own));

            // The next holder must see this write, also if the two share only a turn.
            claims.merge(&self.leases[&own].claims);

            if blockers.iter().all(|other| self.seniority(*other) < self.seniority(own)) {
                for younger in std::mem::take(&mut blockers) {
                    if let Some(LeaseEntry { phase: Phase::Draining(writes), .. }) = self.leases.get_mut(&younger) {
                        writes.insert(ticket);
                    }
                }
            }
        }

        let is_blocked = !blockers.is_empty();
        self.writes.insert(ticket, WriteEntry { claims, blockers });
        if let Some(yielded) = own.take_if(|_| is_blocked) {
            self.remove(yielded);
        }
        Admission { ticket, is_blocked, lease: own }
    }

    /// Ends a lease or a write in any phase, and returns whether it was in the table. The ticket of a lease that was
    /// still waiting becomes ready, so that its requester stops waiting.
    pub fn remove(&mut self, ticket: Ticket) -> bool {
        if let Some(lease) = self.leases.remove(&ticket) {
            self.end_lease(ticket, &lease);
        } else if self.writes.remove(&ticket).is_some() {
            for lease in self.leases.values_mut() {
                if let Phase::Draining(writes) = &mut lease.phase {
                    writes.remove(&ticket);
                }
            }
        } else {
            return false;
        }

        self.grant();
        true
    }

    /// The tickets whose wait has ended since the last call.
    pub fn take_ready(&mut self) -> Vec<Ticket> {
        std::mem::take(&mut self.ready)
    }

    /// The documents of a collection that active leases name one by one.
    pub fn leased_documents(&self, db: &str, col: &str) -> impl Iterator<Item = &String> {
        self.active().filter_map(move |(_, lease)| lease.claims.documents(db, col)).flatten()
    }

    /// The active leases other than `own` that a write overlaps, but may pass if it matches none of their queries.
    pub fn query_leases(&self, write: &Claims, own: Option<LeaseId>) -> impl Iterator<Item = (Ticket, Claims)> {
        self.active()
            .filter(move |(_, lease)| {
                Some(lease.id) != own && lease.claims.has_queries() && lease.claims.overlaps(write)
            })
            .map(|(ticket, lease)| (*ticket, lease.claims.clone()))
    }

    fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        self.last_ticket
    }

    fn active(&self) -> impl Iterator<Item = (&Ticket, &LeaseEntry)> {
        self.leases.iter().filter(|(_, lease)| lease.phase != Phase::Queued)
    }

    fn seniority(&self, lease: Ticket) -> (u32, Reverse<Ticket>) {
        (self.leases[&lease].conflicts, Reverse(lease))
    }

    /// Whether no other active lease overlaps this one.
    fn is_exclusive(&self, ticket: Ticket) -> bool {
        let claims = &self.leases[&ticket].claims;
        self.active().all(|(other, lease)| *other == ticket || !lease.claims.overlaps(claims))
    }

    /// Whether writes wait only for earlier active leases, and leases only for writes that are still in the table.
    fn can_all_waits_end(&self) -> bool {
        let is_active = |ticket: &Ticket| self.leases.get(ticket).is_some_and(|lease| lease.phase != Phase::Queued);
        let can_drain = |lease: &LeaseEntry| match &lease.phase {
            Phase::Draining(writes) => writes.iter().all(|write| self.writes.contains_key(write)),
            Phase::Queued | Phase::Granted => true,
        };

        self.leases.values().all(can_drain)
            && self
                .writes
                .iter()
                .all(|(ticket, write)| write.blockers.iter().all(|lease| lease < ticket && is_active(lease)))
    }

    fn end_lease(&mut self, ticket: Ticket, ended: &LeaseEntry) {
        if ended.phase != Phase::Granted {
            self.ready.push(ticket);
        }

        for (waiting, write) in &mut self.writes {
            if write.blockers.remove(&ticket) && write.blockers.is_empty() {
                self.ready.push(*waiting);
            }
        }

        let successors = self.leases.range(ticket..).filter(|(_, lease)| lease.claims.overlaps(&ended.claims));
        let successors: Vec<Ticket> = successors.map(|(successor, _)| *successor).collect();
        for successor in successors {
            self.activate(successor);
        }
    }

    /// Activates a queued lease, unless an earlier one overlaps it.
    fn activate(&mut self, ticket: Ticket) {
        let mut leases = self.leases.range_mut(..=ticket).map(|(_, lease)| lease);
        let Some(lease) = leases.next_back() else { return };
        debug_assert!(lease.phase == Phase::Queued);
        if leases.any(|earlier| earlier.claims.overlaps(&lease.claims)) {
            return;
        }

        let earlier = self.writes.iter().filter(|(_, write)| write.claims.overlaps(&lease.claims));
        lease.phase = Phase::Draining(earlier.map(|(write, _)| *write).collect());
        debug_assert!(self.is_exclusive(ticket));
    }

    fn grant(&mut self) {
        debug_assert!(self.can_all_waits_end());
        if self.untracked_writes > 0 {
            return;
        }

        for (ticket, lease) in &mut self.leases {
            if matches!(&lease.phase, Phase::Draining(writes) if writes.is_empty()) {
                lease.phase = Phase::Granted;
                self.ready.push(*ticket);
            }
        }
    }
}
