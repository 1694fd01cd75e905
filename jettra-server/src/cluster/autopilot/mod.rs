//! The autopilot returns leadership to preferred members, replaces dead voters and spreads the votes over zones. Like `hashicorp/raft-autopilot`, it
//! observes, plans in a pure function, and takes at most one step at a time.
//!
//! - `input`, `planner`: the observed facts, and the steps that follow from them
//! - `timers`: how long each fact has held; `observation`: collects the facts
//! - `mod`: reports and takes the steps
//!
//! The policy is part of the replicated settings, and each member's document has its placement.

mod input;
mod observation;
mod planner;
#[cfg(test)]
mod tests;
mod timers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::AutopilotStatus;
use parking_lot::Mutex;
use tokio::time::timeout;

use self::observation::{Observation, is_enabled};
use self::planner::{Action, Step, plan};
use self::timers::Timers;
use super::health::Reason;
use super::local::node::LocalNode;
use super::membership::changes::{CHANGE_TIMEOUT, Changes};
use super::membership::leadership::{hand_over, not_leading};
use super::routing::call::Call;
use super::routing::forward::{Attempt, Forwarder, Reached};
use super::routing::messages::{AutopilotPreview, Forwarded, Work, wrong_answer};
use super::status::Monitoring;
use super::status::events::{EVENT_TIMEOUT, EventLog};
use super::status::report::Reports;
use crate::error::{Error, Result};
use crate::raft::{Consensus, RaftStatus};
use crate::state::NewEvent;

/// How long a status request waits for the leader.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a member may take to store the current end of the log before it receives a vote or leadership.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
const CATCH_UP_POLL: Duration = Duration::from_millis(20);

/// Plans and acts on the leader, and reports on any node.
pub struct Autopilot {
    local: Arc<LocalNode>,
    forwarder: Arc<Forwarder>,
    reports: Arc<Reports>,
    events: Arc<EventLog>,
    changes: Arc<Changes>,
    timers: Mutex<Timers>,
}

impl Autopilot {
    pub(super) fn new(
        local: &Arc<LocalNode>,
        forwarder: &Arc<Forwarder>,
        status: &Monitoring,
        changes: &Arc<Changes>,
    ) -> Arc<Self> {
        Arc::new(Autopilot {
            local: local.clone(),
            forwarder: forwarder.clone(),
            reports: status.reports.clone(),
            events: status.events.clone(),
            changes: changes.clone(),
            timers: Mutex::default(),
        })
    }

    /// The leader's status, or this node's own if the leader does not respond.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub async fn status(&self) -> Result<AutopilotStatus> {
        let consensus = self.local.consensus()?;
        if consensus.raft_status().live_leader.is_some() {
            match self.preview(&Call::internal(STATUS_TIMEOUT), &AutopilotPreview::default()).await {
                Ok(status) => return Ok(status),
                Err(error) => tracing::debug!(%error, "the leader did not return the autopilot's status"),
            }
        }
        Ok(Observation::new(&self.local, &consensus, BTreeMap::new()).status(Vec::new()))
    }

    /// The leader's status as it would be after a change.
    ///
    /// # Errors
    /// `no_leader`, `not_leader`, `timeout`.
    pub async fn preview(&self, call: &Call, preview: &AutopilotPreview) -> Result<AutopilotStatus> {
        let here = move |consensus: Arc<Consensus>, _| async move { self.preview_on_leader(&consensus, preview).await };
        let work = || Ok(Work::Autopilot(preview.clone()));
        match self.forwarder.at_leader(call, true, here, work).await? {
            Reached::Here(status) => Ok(status),
            Reached::There(Forwarded::Answer(status)) => serde_json::from_value(status).map_err(|_| wrong_answer()),
            Reached::There(_) => Err(wrong_answer()),
        }
    }

    pub(super) async fn preview_on_leader(
        &self,
        consensus: &Consensus,
        preview: &AutopilotPreview,
    ) -> Attempt<AutopilotStatus> {
        if let Some(not_leader) = not_leading(consensus) {
            return Ok(Err(not_leader));
        }
        let mut observation = self.observe(consensus).await;
        observation.assume(consensus, preview)?;

        // A dry run must not start a timer.
        let mut timers = self.timers.lock().clone();
        let steps = observation.input(&mut timers).map(|input| plan(&input));
        Ok(Ok(observation.status(steps.unwrap_or_default())))
    }

    /// On the leader: updates the timers, and takes the first step that is due if `may_act`.
    ///
    /// # Errors
    /// The step has failed, or its outcome is unknown.
    pub(super) async fn advance(&self, consensus: &Consensus, may_act: bool) -> Result<()> {
        if !is_enabled(&consensus.state().settings().autopilot(), &consensus.state().members()) {
            self.timers.lock().restart();
            return Ok(());
        }

        let due = self.due_step(&self.observe(consensus).await);
        let Some((action, step)) = due.filter(|_| may_act) else { return Ok(()) };
        // An operator's change goes first.
        let Some(_queue) = self.changes.try_lock() else { return Ok(()) };

        // The explanation precedes the step in the log. Its commit also proves that the old majority stores entries.
        let event = NewEvent::autopilot(action.name(), &step.node.unwrap_or_default(), &step.reason);
        let call = Call { forward: false, ..Call::internal(EVENT_TIMEOUT) };
        self.events.write(&call, self.events.new_key(), &event).await?;
        let successor = match action {
            Action::Transfer(id) | Action::Reconnect(id) => Some(id),
            _ => action.promoted(),
        };
        if let Some(id) = successor {
            wait_until_caught_up(consensus, id).await?;
        }

        // That took time, in which the dead member may have returned or another one may have failed.
        let observation = self.observe(consensus).await;
        if self.due_step(&observation).is_none_or(|(due, _)| due != action) {
            return Err(Error::conflict(format!("the cluster has changed since the decision to {}", step.reason)));
        }
        tracing::info!(step = step.reason, "the autopilot takes a step");
        self.perform(consensus, action, &observation.raft_status).await
    }

    async fn observe(&self, consensus: &Consensus) -> Observation {
        let members = consensus.state().members();
        let reports = self.reports.all(consensus, &members).await;
        Observation::new(&self.local, consensus, reports)
    }

    fn due_step(&self, observation: &Observation) -> Option<(Action, Step)> {
        let input = observation.input(&mut self.timers.lock())?;
        plan(&input).into_iter().filter(|step| step.due_in.is_zero()).find_map(|step| Some((step.action?, step)))
    }

    /// `basis` is the Raft status from which `action` was planned.
    async fn perform(&self, consensus: &Consensus, action: Action, basis: &RaftStatus) -> Result<()> {
        match action {
            Action::Transfer(target) | Action::Reconnect(target) => {
                let reason = if action == Action::Transfer(target) { Reason::Priority } else { Reason::Reach };
                if hand_over(&self.local, consensus, target, reason).await {
                    return Ok(());
                }
                Err(Error::timeout("the preferred member did not take over leadership"))
            }
            // Applying the membership deletes the member's document.
            Action::Remove(id) => consensus.remove(id, CHANGE_TIMEOUT).await,
            Action::Replace { .. } | Action::Rebalance { .. } | Action::Promote(_) | Action::Demote(_) => {
                let staying = basis.voters().into_iter().filter(|id| Some(*id) != action.demoted());
                let voters: BTreeSet<u64> = staying.chain(action.promoted()).collect();
                consensus.replace_voters(basis, voters, CHANGE_TIMEOUT).await
            }
        }
    }
}

/// Waits until the member has stored every entry that the log has now. In an idle cluster, nothing else tests its disk.
async fn wait_until_caught_up(consensus: &Consensus, id: u64) -> Result<()> {
    let end = Some(consensus.raft_status().last);
    let caught_up = async {
        while consensus.raft_status().matched.get(&id).copied().flatten() < end {
            tokio::time::sleep(CATCH_UP_POLL).await;
        }
    };
    timeout(CATCH_UP_TIMEOUT, caught_up).await.map_err(|_| Error::timeout("the chosen member did not catch up in time"))
}
