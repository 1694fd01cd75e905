//! Makes commands wait as the queue decides, and frees their capacity once they are applied.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::WriteUsage;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::demand::Demand;
use super::queue::{Charge, Position, Queue, Waiter};
use super::usage::Usage;
use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::forward::{Attempt, wait_as_leader};
use crate::error::{Cause, Error};
use crate::raft::Consensus;
use crate::sys::task;

/// The interval at which the commit latency is estimated while commands arrive.
const LATENCY_INTERVAL: Duration = Duration::from_millis(500);
/// The longest pause of large commands for a checkpoint, and the interval at which the write buffer is checked.
const MAX_PAUSE: Duration = Duration::from_millis(500);
const PAUSE_INTERVAL: Duration = Duration::from_millis(2);

/// The write capacity of this node as the leader.
pub struct Admission {
    local: Arc<LocalNode>,
    shared: Mutex<Shared>,
}

struct Shared {
    queue: Queue<oneshot::Sender<Charge>>,
    usage: Usage,
    latency_due: Instant,
}

impl Shared {
    fn release(&mut self, charge: Charge, now: Instant) {
        self.queue.release(charge);
        self.dispatch(now);
    }

    /// Wakes the commands whose turn it is.
    fn dispatch(&mut self, now: Instant) {
        while let Some((waiter, charge)) = self.queue.pop(now) {
            if let Some(charge) = charge
                && let Err(unused) = waiter.send(charge)
            {
                self.queue.note_woken();
                self.queue.release(unused);
            }
        }
    }
}

impl Admission {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        let now = Instant::now();
        let shared = Shared { queue: Queue::new(), usage: Usage::new(now), latency_due: now };
        Arc::new(Admission { local: local.clone(), shared: Mutex::new(shared) })
    }

    /// See [`Queue::load`].
    pub fn load(&self) -> usize {
        self.shared.lock().queue.load()
    }

    /// Admits or queues a command. The charges of their requests limit the commands that wait.
    pub fn request(self: &Arc<Self>, consensus: &Consensus, demand: Demand, deadline: Instant) -> Ticket {
        let now = Instant::now();
        let mut shared = self.shared.lock();
        if now >= shared.latency_due {
            shared.latency_due = now + LATENCY_INTERVAL;
            // An entry may wait for the previous round of replication, and then needs its own.
            shared.queue.commit_latency = 2 * consensus.commit_latency();
        }
        if let Some(charge) = shared.queue.try_admit(&demand.profile, now) {
            return Ticket { admission: self.clone(), demand, charge: Some(charge), waiting: None };
        }

        let (handle, admitted) = oneshot::channel();
        let position = shared.queue.push(Waiter { profile: demand.profile, since: now, deadline, handle });
        metrics::gauge!("jettra_admission_waiting").increment(1.0);
        let waiting = Waiting { position, since: now, deadline, admitted };
        Ticket { admission: self.clone(), demand, charge: None, waiting: Some(Box::new(waiting)) }
    }

    /// Admits a command that must not wait. It counts against later ones.
    pub fn force(self: &Arc<Self>, demand: Demand) -> Ticket {
        let charge = self.shared.lock().queue.force(&demand.profile);
        Ticket { admission: self.clone(), demand, charge: Some(charge), waiting: None }
    }

    /// The recent writes that this node has handled as the leader, by database and user.
    pub fn usage(&self) -> Vec<WriteUsage> {
        self.shared.lock().usage.report(Instant::now())
    }

    /// Forgets the usage of dropped databases.
    pub fn retain_databases(&self, exists: impl Fn(&str) -> bool) {
        self.shared.lock().usage.retain_databases(exists);
    }

    /// Leaves the rest of a nearly full write buffer to small commands, because a full one stops `apply` for all.
    fn pause_for_checkpoint(self: &Arc<Self>, now: Instant) {
        if !self.is_buffer_filling() || !self.shared.lock().queue.pause(now) {
            return;
        }

        let admission = self.clone();
        task::spawn(async move {
            while admission.is_buffer_filling() && now.elapsed() < MAX_PAUSE {
                tokio::time::sleep(PAUSE_INTERVAL).await;
            }
            let mut shared = admission.shared.lock();
            shared.queue.unpause();
            shared.dispatch(Instant::now());
        });
    }

    fn is_buffer_filling(&self) -> bool {
        self.local.state().is_ok_and(|state| state.is_filling())
    }
}

struct Waiting {
    position: Position,
    since: Instant,
    deadline: Instant,
    /// Closed without a charge if the command would miss its deadline.
    admitted: oneshot::Receiver<Charge>,
}

/// A command's position in the queue, and then its share of the capacity. Dropping it frees either.
pub struct Ticket {
    admission: Arc<Admission>,
    demand: Demand,
    charge: Option<Charge>,
    waiting: Option<Box<Waiting>>,
}

impl Ticket {
    pub fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    /// Waits until the command is admitted.
    ///
    /// # Errors
    /// Outer: `timeout`. Inner: this node does not lead.
    pub async fn wait(&mut self, consensus: &Consensus) -> Attempt<()> {
        let Some(waiting) = &mut self.waiting else { return Ok(Ok(())) };
        let since = waiting.since;
        let ended = tokio::time::timeout_at(waiting.deadline, wait_as_leader(consensus, &mut waiting.admitted)).await;
        match ended {
            Ok(Ok(charge)) => self.charge = charge.ok(),
            Ok(Err(not_leader)) => return Ok(Err(not_leader)),
            Err(_) => {}
        }
        self.stop_waiting();

        let now = Instant::now();
        let is_admitted = self.charge.is_some();
        self.admission.shared.lock().usage.totals(&self.demand, now).add_wait(now - since, is_admitted);
        metrics::histogram!("jettra_admission_wait_seconds").record((now - since).as_secs_f64());

        if !is_admitted {
            return Err(missed_deadline());
        }
        Ok(Ok(()))
    }

    /// Records that the command was applied in `apply_time`.
    pub fn complete(mut self, apply_time: Duration) {
        let now = Instant::now();
        if self.charge.as_ref().is_some_and(Charge::is_large) {
            self.admission.pause_for_checkpoint(now);
        }

        let mut shared = self.admission.shared.lock();
        shared.queue.costs.record(&self.demand.profile, apply_time);
        shared.usage.totals(&self.demand, now).add_write(self.demand.profile.bytes, apply_time);

        if let Some(charge) = self.charge.take() {
            shared.release(charge, now);
        }
    }

    /// Lends the capacity to other commands while `pause` runs.
    pub async fn suspend<T>(&mut self, pause: impl Future<Output = T>) -> T {
        self.release();
        let result = pause.await;
        self.charge = Some(self.admission.shared.lock().queue.force(&self.demand.profile));
        result
    }

    fn stop_waiting(&mut self) {
        let Some(mut waiting) = self.waiting.take() else { return };
        metrics::gauge!("jettra_admission_waiting").decrement(1.0);

        let mut shared = self.admission.shared.lock();
        if self.charge.is_none() {
            // Charges are sent under the lock, so none can arrive after the withdrawal.
            shared.queue.withdraw(waiting.position);
            self.charge = waiting.admitted.try_recv().ok();
        }
        if self.charge.is_some() {
            shared.queue.note_woken();
            shared.dispatch(Instant::now());
        }
    }

    fn release(&mut self) {
        if let Some(charge) = self.charge.take() {
            self.admission.shared.lock().release(charge, Instant::now());
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        // A follower ends its call at the deadline, possibly before this node does.
        if let Some(waiting) = &self.waiting {
            let now = Instant::now();
            self.admission.shared.lock().usage.totals(&self.demand, now).add_wait(now - waiting.since, false);
        }
        self.stop_waiting();
        self.release();
    }
}

/// The error for a write that has waited for its turn until it could no longer finish in time.
pub fn missed_deadline() -> Error {
    count_rejection("deadline");
    Error::timeout("earlier writes occupy the leader until this write's deadline: try again")
        .because(Cause::NotStarted, true)
}

/// Counts a write that was not admitted.
pub fn count_rejection(reason: &'static str) {
    metrics::counter!("jettra_admission_rejected_total", "reason" => reason).increment(1);
}
