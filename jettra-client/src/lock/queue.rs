//! The queue of a lock, which has one ticket for each waiter.
//!
//! The queue only decides when a waiter starts to contend, so a fault here can cost a turn, but never safety.
//!
//! A holder that had to wait keeps its ticket, and deletes it in the batch that releases the lock. The next waiter sees
//! that deletion in its watch and claims the lock. A handover therefore waits for two commits, and no other waiter sends
//! a request.

use std::collections::HashMap;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::is_rejection;
use super::waiters::Waiter;
use crate::api::{BatchOperation, Collection, Database, batch_request};
use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::lock_state::{QUEUE_COLLECTION, TICKET_PREFIX};
use crate::lock_waiters::Feed;
use crate::pool::Lane;
use crate::request::Request;
use crate::retry::Safety;
use crate::task::spawn_cleanup;
use crate::values::new_id;
use crate::wire::ErrorCode;

/// A waiter renews its ticket and reads a stalled queue this often per period of the lock, within the two limits.
const INTERVALS_PER_LOCK_PERIOD: u32 = 15;
const MIN_INTERVAL: Duration = Duration::from_millis(500);
const MAX_INTERVAL: Duration = Duration::from_secs(2);
/// A ticket is removed after this many intervals without a renewal.
const INTERVALS_PER_TICKET_PERIOD: u32 = 3;
/// Limits the delay that a ticket of another implementation can cause.
const MAX_TICKET_PERIOD: Duration = Duration::from_secs(60);
/// A new waiter removes a ticket without observing it if its last renewal is this many of its periods old. Otherwise a dead
/// waiter would block all programs whose waits are shorter than a ticket's period.
const PERIODS_UNTIL_EXPIRY: u32 = 2;
/// A waiter waits for at most this many others.
const MAX_PREDECESSORS: u64 = 1_000;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct TicketRecord {
    #[serde(rename = "_id")]
    id: String,
    count: u64,
    period_ms: u64,
    #[serde(default)]
    joined: Value,
    /// The time from the join to the last renewal. Without it, a ticket does not expire.
    waited_ms: Option<u64>,
}

impl TicketRecord {
    fn period(&self) -> Duration {
        Duration::from_millis(self.period_ms).min(MAX_TICKET_PERIOD)
    }

    /// The cluster's time of the join, since 1970. A timestamp has milliseconds in `json`, and seconds in `bson`.
    fn joined(&self) -> Option<Duration> {
        match self.joined.as_u64() {
            Some(ms) => Some(Duration::from_millis(ms)),
            None => self.joined["$timestamp"]["t"].as_u64().map(Duration::from_secs),
        }
    }

    /// Whether the renewals had long since ended when the `later` ticket joined.
    fn has_expired_before(&self, later: &TicketRecord) -> bool {
        let (Some(joined), Some(waited_ms), Some(now)) = (self.joined(), self.waited_ms, later.joined()) else {
            return false;
        };
        let renewed = joined.saturating_add(Duration::from_millis(waited_ms));
        now.saturating_sub(renewed) > self.period() * PERIODS_UNTIL_EXPIRY
    }
}

/// A ticket that is ahead in the queue.
struct Predecessor {
    count: u64,
    period: Duration,
    /// The time for which `count` has not changed.
    unchanged_for: Duration,
    has_expired: bool,
}

/// The end of a wait in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    First,
    /// Another waiter has taken this one for dead, or the queue was dropped.
    Removed,
    /// The queue cannot be used, for example because of a limit.
    NoQueue,
}

/// A place in the queue. Dropping it leaves the queue in the background.
#[derive(Debug)]
pub(super) struct Ticket {
    client: JettraClient,
    tickets: Collection<TicketRecord>,
    lock: String,
    id: String,
    interval: Duration,
    /// This task ends when it finds the ticket removed.
    renewals: Option<JoinHandle<()>>,
    /// For a drop on a thread without a runtime.
    runtime: Handle,
    may_be_stored: bool,
}

impl Ticket {
    /// Sends no request, so that the caller owns the ticket before it can be stored.
    pub(super) fn new(database: &Database, lock: &str, lock_period: Duration) -> Ticket {
        Ticket {
            client: database.client().clone(),
            tickets: database.collection(QUEUE_COLLECTION),
            lock: lock.to_owned(),
            id: format!("{TICKET_PREFIX}{lock}:{}", new_id()),
            interval: (lock_period / INTERVALS_PER_LOCK_PERIOD).clamp(MIN_INTERVAL, MAX_INTERVAL),
            renewals: None,
            runtime: Handle::current(),
            may_be_stored: false,
        }
    }

    /// Whether no ticket would be ahead of this one. A queue that cannot be read counts as empty.
    pub(super) async fn finds_queue_empty(&self) -> Result<bool> {
        match self.tickets.find(self.queue_filter()).limit(1).all().await {
            Ok(records) => Ok(records.is_empty()),
            Err(error) if is_rejection(&error) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Joins the queue, and waits until the earlier tickets are gone.
    pub(super) async fn wait_for_turn(&mut self, waiter: &Waiter) -> Result<Turn> {
        let waiting = async {
            self.join().await?;
            self.wait_for_predecessors(waiter).await
        };

        match waiting.await {
            Err(error) if is_rejection(&error) => {
                tracing::warn!(lock = self.lock, code = ?error.code(), "cannot use the queue of a lock");
                Ok(Turn::NoQueue)
            }
            turn => turn,
        }
    }

    /// Waits until a renewal finds that the ticket is no longer in the queue. This method is cancel safe.
    pub(super) async fn removed(&mut self) {
        debug_assert!(self.renewals.is_some());
        if let Some(renewals) = &mut self.renewals {
            renewals.await.ok();
            self.renewals = None;
        }
    }

    /// A holder does not renew its ticket. After a long hold, the next waiter therefore removes it and observes the lock
    /// itself, which it must do to replace a dead holder.
    pub(super) fn stop_renewals(&mut self) {
        if let Some(renewals) = self.renewals.take() {
            renewals.abort();
        }
    }

    /// The operation that leaves the queue. After its success, call [`Ticket::forget`].
    pub(super) fn removal(&self) -> BatchOperation {
        BatchOperation::delete(&self.tickets, &self.id)
    }

    pub(super) fn forget(mut self) {
        self.may_be_stored = false;
    }

    /// Returns the request that leaves the queue. If it fails, the next waiter removes the ticket.
    pub(super) fn leave(&mut self) -> impl Future<Output = ()> + use<> {
        self.stop_renewals();
        let removal = std::mem::take(&mut self.may_be_stored).then(|| self.removal());
        let client = self.client.clone();

        async move {
            // This write is numbered, so the cluster rejects a canceled join that arrives after it.
            if let Some(Ok(request)) = removal.map(|removal| batch_request(vec![removal])) {
                client.call(request.lane(Lane::Completion).operation("leaveLockQueue")).await.ok();
            }
        }
    }

    async fn join(&mut self) -> Result<()> {
        let period_ms = u64::try_from((self.interval * INTERVALS_PER_TICKET_PERIOD).as_millis()).unwrap_or(u64::MAX);

        // The cluster's time orders the tickets, so a client gains nothing from a wrong clock.
        let update = json!({
            "$set": {"lock": self.lock, "periodMs": period_ms, "count": 0, "waitedMs": 0},
            "$currentDate": {"joined": {"$type": "timestamp"}},
        });
        self.may_be_stored = true;
        let sent = Instant::now();
        let joined = self.tickets.upsert_one(json!({"_id": self.id}), update).await;
        if let Err(error @ Error::Server { .. }) = &joined {
            self.may_be_stored = error.outcome_unknown();
        }
        joined?;

        let renewals = renew(self.client.clone(), self.tickets.clone(), self.id.clone(), self.interval, sent);
        self.renewals = Some(tokio::spawn(renewals));
        Ok(())
    }

    async fn wait_for_predecessors(&self, waiter: &Waiter) -> Result<Turn> {
        let mut ahead = HashMap::new();
        let mut waited = Duration::ZERO;
        loop {
            // Listening before the read misses no deletion.
            let mut departures = waiter.listen_for_departures();
            let Some(current) = self.read_predecessors(&ahead, waited).await? else {
                // If even the first read lacks the ticket, joining again would only repeat that.
                return Ok(if ahead.is_empty() { Turn::NoQueue } else { Turn::Removed });
            };
            ahead = current;
            self.remove_dead(&mut ahead).await?;

            // While the queue advances, no read is needed.
            let started = Instant::now();
            let mut next_read = started + self.interval;
            while !ahead.is_empty() {
                waiter.watch(Feed::Departures, self.interval);
                let departure = tokio::time::timeout_at(next_read, departures.recv()).await;
                let Ok(Some(id)) = departure else { break };
                if ahead.remove(&id).is_some() {
                    next_read = Instant::now() + self.interval;
                }
            }
            if ahead.is_empty() {
                return Ok(Turn::First);
            }

            // The time of requests does not count, because an outage delays the renewals of live waiters too.
            waited = started.elapsed().min(self.interval);
        }
    }

    fn queue_filter(&self) -> Value {
        // The range spares a scan of the tickets of other locks. `;` follows `:`.
        let prefix = format!("{TICKET_PREFIX}{}", self.lock);
        json!({"_id": {"$gt": format!("{prefix}:"), "$lt": format!("{prefix};")}, "lock": self.lock})
    }

    /// Reads the tickets ahead, `waited` after the `previous` read. Returns `None` if this ticket is not in the queue.
    async fn read_predecessors(
        &self,
        previous: &HashMap<String, Predecessor>,
        waited: Duration,
    ) -> Result<Option<HashMap<String, Predecessor>>> {
        let query = self.tickets.find(self.queue_filter()).sort(r#"{"joined":1,"_id":1}"#);
        let records = query.limit(MAX_PREDECESSORS).page(MAX_PREDECESSORS).all().await?;

        let own = records.iter().find(|record| record.id == self.id);
        if own.is_none() && (records.len() as u64) < MAX_PREDECESSORS {
            return Ok(None);
        }

        let mut ahead = HashMap::new();
        for record in records.iter().take_while(|record| record.id != self.id) {
            let unchanged = previous.get(&record.id).filter(|known| known.count == record.count);
            let predecessor = Predecessor {
                count: record.count,
                period: record.period(),
                unchanged_for: unchanged.map_or(Duration::ZERO, |known| known.unchanged_for + waited),
                has_expired: own.is_some_and(|own| record.has_expired_before(own)),
            };
            ahead.insert(record.id.clone(), predecessor);
        }
        Ok(Some(ahead))
    }

    async fn remove_dead(&self, ahead: &mut HashMap<String, Predecessor>) -> Result<()> {
        let dead = ahead.iter().filter(|(_, predecessor)| predecessor.is_dead());
        let removals: Vec<_> = dead.map(|(id, _)| BatchOperation::delete(&self.tickets, id)).collect();
        if !removals.is_empty() {
            self.client.call(batch_request(removals)?.operation("removeLockTickets")).await?;
            ahead.retain(|_, predecessor| !predecessor.is_dead());
        }
        Ok(())
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if self.may_be_stored {
            let leaving = self.leave();
            spawn_cleanup(&self.runtime, leaving);
        }
        self.stop_renewals();
    }
}

impl Predecessor {
    fn is_dead(&self) -> bool {
        self.has_expired || self.unchanged_for >= self.period
    }
}

async fn renew(
    client: JettraClient,
    tickets: Collection<TicketRecord>,
    id: String,
    interval: Duration,
    joined: Instant,
) {
    for count in 1_u64.. {
        tokio::time::sleep(interval).await;
        let waited_ms = u64::try_from(joined.elapsed().as_millis()).unwrap_or(u64::MAX);

        // Unlike a replacement, a late patch cannot bring back a ticket that was deleted.
        let patch = BatchOperation::patch(&tickets, &id, json!({"count": count, "waitedMs": waited_ms}));
        let Ok(request) = batch_request(vec![patch]) else { return };
        let request = Request { safety: Safety::Idempotent, deadline: Some(interval), ..request };
        match client.call(request.lane(Lane::Renewal).operation("renewLockTicket")).await {
            Ok(_) => {}
            Err(error) if error.code() == Some(ErrorCode::NotFound) => return,
            Err(error) => tracing::debug!(code = ?error.code(), "cannot renew the ticket for a lock"),
        }
    }
}
