//! Reserves memory on every member for a log entry that needs more than [`crate::limits::ENTRY_MEMORY`].
//!
//! A committed entry must be applied, and `apply` cannot wait for clients to free memory. The proposer therefore asks each
//! member first, and writes the smallest reservation into the command as its limit.
//!
//! A member serves one proposer at a time. A proposer asks all of them concurrently, but queues for a busy one only while it
//! holds none with a higher id, so two proposers cannot wait for each other.
//!
//! A member that is down is not asked, and counts with the capacity in its document. `local::oversized` covers one that
//! returns with less.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jettra_client::wire::ErrorCode;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::call::Call;
use crate::cluster::local::node::LocalNode;
use crate::error::{Error, Result};
use crate::limits;
use crate::peers::PeerError;
use crate::raft::{Consensus, Envelope};
use crate::state::Allowance;
use crate::sys::memory::{Charge, Class};
use crate::sys::task;

/// An attempt needs at least this multiple of the allowance that was too small, and takes at most the second.
const MIN_GROWTH: u64 = 2;
const MAX_GROWTH: u64 = 16;
/// The wait for a member whose previous reservation is probably being released.
const SHORT_WAIT: Duration = Duration::from_millis(500);
/// Added to each wait, for the way there and back.
const ROUND_TRIP: Duration = Duration::from_millis(1_500);
/// The longest time that a member holds memory for a proposer, and then for the entry.
const MAX_HOLD: Duration = Duration::from_secs(60);
/// The calls for one release, to a member that is not known to be down. A lost release ends with the reservation's time.
const MAX_RELEASE_ATTEMPTS: u32 = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The call `entry-memory`. It is part of the RPC format.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemoryRequest {
    /// Reserves memory for a command for which `exceeded` bytes were too few. The command is proposed within `left_ms`.
    Reserve { id: u64, exceeded: u64, wait_ms: u64, left_ms: u64 },
    /// Ends a reservation once the entry at `index` is applied. Without an index, the command may still be proposed.
    Release { id: u64, index: Option<u64> },
}

/// The result of [`MemoryRequest::Reserve`].
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Offer {
    bytes: u64,
    /// The most that the member could reserve while it is idle.
    capacity: u64,
}

/// A member's reaction to [`MemoryRequest::Reserve`].
enum Reply {
    Reserved(Offer),
    Busy,
    /// The request was not executed, because the member is known to be down or cannot be reached.
    Down,
    /// The member did not respond, but may still execute the request.
    Silent,
}

pub struct EntryMemory {
    local: Arc<LocalNode>,
    turn: Arc<tokio::sync::Mutex<()>>,
    /// The id of this member's current reservation, and the way to end it.
    current: Mutex<Option<(u64, oneshot::Sender<Option<u64>>)>>,
}

/// The reservations for one attempt of a command. Dropping this releases them.
pub struct Reservation {
    owner: Arc<EntryMemory>,
    consensus: Arc<Consensus>,
    id: u64,
    /// The allowance that was too small.
    exceeded: u64,
    /// The members that may hold memory for it.
    members: BTreeSet<u64>,
    smallest: Offer,
    /// The index of the entry: 0 before it is proposed, and `None` while its outcome is unknown.
    pub index: Option<u64>,
}

impl Reservation {
    pub fn bytes(&self) -> u64 {
        self.smallest.bytes
    }

    pub fn allowance(&self) -> Allowance {
        let Offer { bytes, capacity } = self.smallest;
        Allowance::Reserved { bytes, is_final: bytes >= nearly_all(capacity) }
    }

    /// Asks `members` concurrently for a reservation, for which each may wait up to `wait`. Returns the members to ask
    /// again: the busy ones, and those after the first busy one. The latter are released, because waiting for a member
    /// while holding one with a higher id could deadlock.
    async fn ask(&mut self, members: &[u64], call: &Call, wait: Duration) -> Result<Vec<u64>> {
        let left_ms = call.left().as_millis() as u64;
        let wait_ms = wait.as_millis() as u64;
        let request = MemoryRequest::Reserve { id: self.id, exceeded: self.exceeded, wait_ms, left_ms };

        // Noted first, so that a caller that is canceled releases them too.
        self.members.extend(members);
        let calls = members.iter().map(|member| self.owner.reserve_on(&self.consensus, *member, request, wait));
        let replies = join_all(calls).await;

        let mut remaining = Vec::new();
        let mut out_of_order = Vec::new();
        for (&member, reply) in members.iter().zip(replies) {
            if matches!(reply, Reply::Down) {
                self.members.remove(&member);
            }
            match reply {
                Reply::Reserved(offer) if remaining.is_empty() => self.limit_to(offer),
                Reply::Reserved(_) => {
                    out_of_order.push(member);
                    remaining.push(member);
                }
                Reply::Busy => remaining.push(member),
                Reply::Down | Reply::Silent => self.limit_to(self.assumed_offer(member)?),
            }
        }

        let release = MemoryRequest::Release { id: self.id, index: Some(0) };
        join_all(out_of_order.iter().map(|member| self.owner.send(&self.consensus, *member, release, ROUND_TRIP)))
            .await;
        Ok(remaining)
    }

    fn limit_to(&mut self, offer: Offer) {
        self.smallest.bytes = self.smallest.bytes.min(offer.bytes);
        self.smallest.capacity = self.smallest.capacity.min(offer.capacity);
    }

    /// The offer of a member that does not respond. It will be idle while it catches up.
    fn assumed_offer(&self, member: u64) -> Result<Offer> {
        let state = self.consensus.state();
        let doc = state.members().into_iter().find(|doc| doc.raft_id == member);
        match doc.as_ref().and_then(|doc| doc.entry_capacity) {
            Some(capacity) => Ok(Offer { bytes: capacity, capacity }),
            None if self.exceeded < limits::MIN_ENTRY_CAPACITY => {
                Ok(Offer { bytes: limits::MIN_ENTRY_CAPACITY, capacity: u64::MAX })
            }
            None => {
                let name = doc.map_or_else(|| "one of them".to_owned(), |doc| doc.id);
                Err(Error::busy(format!(
                    "this write needs more than {} MiB of memory on every member, and {name} does not answer and has not \
                     reported its capacity; nothing was written: send fewer documents at once, or try again when all \
                     members are up",
                    limits::MIN_ENTRY_CAPACITY >> 20
                )))
            }
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let request = MemoryRequest::Release { id: self.id, index: self.index };
        for member in std::mem::take(&mut self.members) {
            task::spawn(self.owner.clone().release_on(self.consensus.clone(), member, request));
        }
    }
}

/// The request itself holds some memory, so no member can offer all of its capacity.
fn nearly_all(capacity: u64) -> u64 {
    capacity / 4 * 3
}

impl EntryMemory {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(EntryMemory { local: local.clone(), turn: Arc::default(), current: Mutex::default() })
    }

    /// Reserves more than `exceeded` bytes on every member, or nearly all that the smallest one has.
    ///
    /// # Errors
    /// `busy` if a member cannot free that much before the deadline.
    pub async fn reserve(self: &Arc<Self>, call: &Call, exceeded: u64) -> Result<Reservation> {
        let consensus = self.local.consensus()?;
        let status = consensus.raft_status();
        let mut members = [status.voters(), status.learners()].concat();
        members.sort_unstable();

        let mut reservation = Reservation {
            owner: self.clone(),
            consensus,
            id: self.local.environment.random.u64(),
            exceeded,
            members: BTreeSet::new(),
            smallest: Offer { bytes: u64::MAX, capacity: u64::MAX },
            index: Some(0),
        };

        // Without a competitor, this is the only round.
        let mut remaining = reservation.ask(&members, call, Duration::ZERO).await?;
        while let Some((first, later)) = remaining.split_first() {
            if !reservation.ask(&[*first], call, call.left().min(MAX_HOLD) / 2).await?.is_empty() {
                return Err(busy());
            }
            remaining = reservation.ask(later, call, SHORT_WAIT).await?;
        }
        Ok(reservation)
    }

    async fn reserve_on(
        &self,
        consensus: &Arc<Consensus>,
        member: u64,
        request: MemoryRequest,
        wait: Duration,
    ) -> Reply {
        if self.local.is_down(consensus, member) {
            return Reply::Down;
        }

        let response = self.send(consensus, member, request, wait + ROUND_TRIP);
        match self.local.unless_down(consensus, member, response).await {
            Some(Ok(offer)) => Reply::Reserved(offer),
            Some(Err(PeerError::Refused(error))) if error.code() == ErrorCode::Busy => Reply::Busy,
            Some(Err(PeerError::NoAnswer { .. })) | None => Reply::Silent,
            Some(Err(_)) => Reply::Down,
        }
    }

    /// Repeats a release until the member responds. One that was suspended executes the reservation when it resumes, and
    /// would then keep other proposers waiting.
    async fn release_on(self: Arc<Self>, consensus: Arc<Consensus>, member: u64, request: MemoryRequest) {
        let mut attempts = 0;
        while attempts < MAX_RELEASE_ATTEMPTS && !self.local.lifecycle.is_stopping() {
            let response = self.send(&consensus, member, request, ROUND_TRIP);
            match self.local.unless_down(&consensus, member, response).await {
                Some(Ok(_) | Err(PeerError::Refused(_))) => return,
                Some(Err(_)) => attempts += 1,
                None => {}
            }
            tokio::time::sleep(SHORT_WAIT).await;
        }
    }

    async fn send(
        &self,
        consensus: &Arc<Consensus>,
        member: u64,
        request: MemoryRequest,
        limit: Duration,
    ) -> Result<Offer, PeerError> {
        if member == consensus.id() {
            return self.serve(consensus.clone(), member, request).await.map_err(PeerError::Refused);
        }
        let Some(url) = consensus.raft_status().member(member).map(|member| member.url.clone()) else {
            return Ok(Offer { bytes: u64::MAX, capacity: u64::MAX });
        };

        let envelope =
            Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to: member, body: request };
        self.local.peers.member(member, &url).call_json("/raft/rpc/entry-memory", &envelope, limit).await
    }

    /// Executes a request of the member `proposer` on this one.
    ///
    /// # Errors
    /// `busy` if the memory does not become free in time.
    pub async fn serve(&self, consensus: Arc<Consensus>, proposer: u64, request: MemoryRequest) -> Result<Offer> {
        match request {
            MemoryRequest::Reserve { id, exceeded, wait_ms, left_ms } => {
                let proposer = self.local.process_of(proposer);
                let expiry = Instant::now() + Duration::from_millis(left_ms).min(MAX_HOLD) + ROUND_TRIP;
                let deadline = Instant::now() + Duration::from_millis(wait_ms).min(MAX_HOLD);
                let turn =
                    tokio::time::timeout_at(deadline, self.turn.clone().lock_owned()).await.map_err(|_| busy())?;
                let (offer, charge) = self.take(exceeded, deadline).await?;

                let (release, released) = oneshot::channel();
                *self.current.lock() = Some((id, release));
                let local = self.local.clone();
                task::spawn(async move {
                    // A proposer that is gone loses its turn, but not the memory: its command may be in the log.
                    let released = tokio::time::timeout_at(expiry, released);
                    let released = local.unless_gone(&consensus, proposer, released).await;
                    drop(turn);

                    let index = released.and_then(|in_time| in_time.ok()?.ok()?);
                    wait_for_entry(&consensus, index, expiry).await;
                    drop(charge);
                });
                Ok(offer)
            }
            MemoryRequest::Release { id, index } => {
                if let Some((_, release)) = self.current.lock().take_if(|(current, _)| *current == id) {
                    release.send(index).ok();
                }
                Ok(Offer::default())
            }
        }
    }

    /// Charges as much as the command may need, which stops other large requests, and waits until enough of it is free.
    async fn take(&self, exceeded: u64, deadline: Instant) -> Result<(Offer, Charge)> {
        let memory = &self.local.memory;
        let apply_reserve = self.local.environment.tunables.apply_reserve;
        let shared = memory.limits().shared;
        let for_small_requests = memory.limits().for_small_requests();
        let usable = (shared - for_small_requests).saturating_sub(memory.held_by(Class::Measured));
        let capacity = (apply_reserve + usable) as u64;

        let wanted = usable.min(exceeded.saturating_mul(MAX_GROWTH) as usize);
        let needed = exceeded.saturating_mul(MIN_GROWTH).min(nearly_all(capacity));
        let mut charge = memory.force(Class::Entry, wanted);
        loop {
            // Entries are applied one at a time, so this one can use the memory of those that a lagging member still awaits.
            let free_bytes = memory.free_bytes() + (memory.held_by(Class::Entry) - wanted) as isize;
            let held_by_others = (for_small_requests as isize - free_bytes).max(0) as usize;
            let free = wanted.saturating_sub(held_by_others);
            let bytes = (apply_reserve + free) as u64;

            // The request itself may hold the rest.
            let is_late = Instant::now() >= deadline;
            if bytes >= needed || (is_late && bytes > exceeded + exceeded / 4) {
                charge.resize(free);
                return Ok((Offer { bytes, capacity }, charge));
            }

            if is_late {
                return Err(busy());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Completes when the entry no longer needs its memory: it is applied, and has left the write buffer.
///
/// Without an `index`, the command is in the log by `expiry` if it is proposed at all.
async fn wait_for_entry(consensus: &Consensus, index: Option<u64>, expiry: Instant) {
    if index.is_none() {
        tokio::time::sleep_until(expiry).await;
    }

    let deadline = Instant::now() + MAX_HOLD;
    consensus.wait_applied(index.unwrap_or_else(|| consensus.raft_status().last), MAX_HOLD).await;
    while consensus.state().store().is_overfull() && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn busy() -> Error {
    Error::busy(
        "other requests use the memory that this large write needs on every member; nothing was written: try again in a \
         moment, or send fewer documents at once",
    )
}
