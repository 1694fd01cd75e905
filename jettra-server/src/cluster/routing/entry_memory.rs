//! Reserves memory on every member for a log entry that needs more than [`limits::ENTRY_MEMORY`].
//!
//! A committed entry must be applied, and `apply` cannot wait for clients to free memory. The proposer therefore asks each
//! member first, and writes the smallest reservation into the command as its limit. Members are asked in the order of their
//! ids and serve one proposer at a time, so two proposers cannot wait for each other.

use std::sync::Arc;
use std::time::Duration;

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
/// A member that does not answer is assumed to have this much. It is idle while it catches up, and even the smallest has it then.
const UNREACHABLE_BYTES: u64 = 256 << 20;
/// The first wait for a member, which also shows whether it answers. The second constant covers the way there and back.
const FIRST_WAIT: Duration = Duration::from_millis(500);
const ROUND_TRIP: Duration = Duration::from_millis(1_500);
/// The longest time that a member holds memory for a proposer, and then for the entry.
const MAX_HOLD: Duration = Duration::from_secs(60);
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

pub struct EntryMemory {
    local: Arc<LocalNode>,
    turn: Arc<tokio::sync::Mutex<()>>,
    /// The id of this member's current reservation, and the way to end it.
    current: Mutex<Option<(u64, oneshot::Sender<Option<u64>>)>>,
}

/// The reservations for one attempt of a command. Dropping this releases them.
pub struct Reservation {
    owner: Arc<EntryMemory>,
    id: u64,
    members: Vec<u64>,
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
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let Ok(consensus) = self.owner.local.consensus() else { return };
        let request = MemoryRequest::Release { id: self.id, index: self.index };
        for member in std::mem::take(&mut self.members) {
            let owner = self.owner.clone();
            let consensus = consensus.clone();
            // A lost release ends with the reservation's time.
            task::spawn(async move { owner.ask(&consensus, member, request, ROUND_TRIP).await.ok() });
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

        let id = self.local.environment.random.u64();
        let smallest = Offer { bytes: u64::MAX, capacity: u64::MAX };
        let mut reservation = Reservation { owner: self.clone(), id, members: Vec::new(), smallest, index: Some(0) };
        for member in members {
            reservation.members.push(member);
            let offer = self.reserve_on(&consensus, member, call, id, exceeded).await?;
            reservation.smallest.bytes = reservation.smallest.bytes.min(offer.bytes);
            reservation.smallest.capacity = reservation.smallest.capacity.min(offer.capacity);
        }
        Ok(reservation)
    }

    async fn reserve_on(
        &self,
        consensus: &Arc<Consensus>,
        member: u64,
        call: &Call,
        id: u64,
        exceeded: u64,
    ) -> Result<Offer> {
        let ask = |wait: Duration| {
            let left_ms = call.left().as_millis() as u64;
            let request = MemoryRequest::Reserve { id, exceeded, wait_ms: wait.as_millis() as u64, left_ms };
            self.ask(consensus, member, request, wait + ROUND_TRIP)
        };
        let is_busy = |error: &PeerError| matches!(error, PeerError::Refused(error) if error.code() == ErrorCode::Busy);

        let mut answer = ask(FIRST_WAIT).await;
        if answer.as_ref().is_err_and(is_busy) {
            answer = ask(call.left().min(MAX_HOLD) / 2).await;
        }
        match answer {
            Ok(offer) => Ok(offer),
            Err(error) if is_busy(&error) => Err(busy()),
            Err(_) if exceeded < UNREACHABLE_BYTES => Ok(Offer { bytes: UNREACHABLE_BYTES, capacity: u64::MAX }),
            Err(_) => Err(Error::busy(format!(
                "this write needs more than {} MiB of memory on every member, and one of them does not answer; nothing was \
                 written: send fewer documents at once, or try again when all members are up",
                UNREACHABLE_BYTES >> 20
            ))),
        }
    }

    async fn ask(
        &self,
        consensus: &Arc<Consensus>,
        member: u64,
        request: MemoryRequest,
        limit: Duration,
    ) -> Result<Offer, PeerError> {
        if member == consensus.id() {
            return self.serve(consensus.clone(), request).await.map_err(PeerError::Refused);
        }
        let Some(url) = consensus.raft_status().member(member).map(|member| member.url.clone()) else {
            return Ok(Offer { bytes: u64::MAX, capacity: u64::MAX });
        };

        let envelope =
            Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to: member, body: request };
        self.local.peers.member(member, &url).call_json("/raft/rpc/entry-memory", &envelope, limit).await
    }

    /// Executes a request on this member.
    ///
    /// # Errors
    /// `busy` if the memory does not become free in time.
    pub async fn serve(&self, consensus: Arc<Consensus>, request: MemoryRequest) -> Result<Offer> {
        match request {
            MemoryRequest::Reserve { id, exceeded, wait_ms, left_ms } => {
                let expiry = Instant::now() + Duration::from_millis(left_ms).min(MAX_HOLD) + ROUND_TRIP;
                let deadline = Instant::now() + Duration::from_millis(wait_ms).min(MAX_HOLD);
                let turn =
                    tokio::time::timeout_at(deadline, self.turn.clone().lock_owned()).await.map_err(|_| busy())?;
                let (offer, charge) = self.take(exceeded, deadline).await?;

                let (release, released) = oneshot::channel();
                *self.current.lock() = Some((id, release));
                task::spawn(async move {
                    let index = tokio::time::timeout_at(expiry, released).await.ok().and_then(Result::ok).flatten();
                    drop(turn);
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
        let shared = memory.limits().shared;
        let for_small_requests = shared / 16;
        let usable = (shared - for_small_requests).saturating_sub(memory.held_by(Class::Measured));
        let capacity = (limits::APPLY_RESERVE + usable) as u64;

        let wanted = usable.min(exceeded.saturating_mul(MAX_GROWTH) as usize);
        let needed = exceeded.saturating_mul(MIN_GROWTH).min(nearly_all(capacity));
        let mut charge = memory.force(Class::Entry, wanted);
        loop {
            // Entries are applied one at a time, so this one can use the memory of those that a lagging member still awaits.
            let free_bytes = memory.free_bytes() + (memory.held_by(Class::Entry) - wanted) as isize;
            let held_by_others = (for_small_requests as isize - free_bytes).max(0) as usize;
            let free = wanted.saturating_sub(held_by_others);
            let bytes = (limits::APPLY_RESERVE + free) as u64;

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
