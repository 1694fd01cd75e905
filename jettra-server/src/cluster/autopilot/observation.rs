//! Builds the planner's input and the API's status from the membership view and the members' reports.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{AutopilotPolicy, AutopilotStatus, AutopilotStep, MemberPlacement};
use tokio::time::Instant;

use super::input::{Condition, Input, Member};
use super::planner::{Action, Step};
use super::timers::Timers;
use crate::cluster::health::{self, Reason, Verdicts};
use crate::cluster::local::clock::MAX_SKEW_MS;
use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::messages::AutopilotPreview;
use crate::cluster::status::report::{PeerReport, Report};
use crate::cluster::status::view::{MemberState, MembershipView, observe};
use crate::cluster::status::zones::zones;
use crate::error::Result;
use crate::raft::{Consensus, RaftStatus, ServerState};
use crate::state::{MemberDoc, Settings};

/// A healthy member has responded within this time and two heartbeats.
const MAX_SILENCE: Duration = Duration::from_secs(1);

/// The cluster as this node sees it at one moment.
pub struct Observation {
    pub raft_status: RaftStatus,
    settings: Arc<Settings>,
    docs: Vec<MemberDoc>,
    view: MembershipView,
    reports: BTreeMap<u64, PeerReport>,
    verdicts: Arc<Verdicts>,
    is_backing_off: bool,
    max_silence: Duration,
}

/// Whether an operator has turned on anything that makes the leader act.
pub fn is_enabled(policy: &AutopilotPolicy, docs: &[MemberDoc]) -> bool {
    policy.voters > 0 || docs.iter().any(|doc| doc.placement.priority > 0)
}

impl Observation {
    pub fn new(local: &LocalNode, consensus: &Consensus, reports: BTreeMap<u64, PeerReport>) -> Self {
        let max_silence = MAX_SILENCE + 2 * local.options().raft.heartbeat;
        let (raft_status, docs, mut view) = observe(local, consensus);
        if raft_status.state == ServerState::Leader {
            view = MembershipView::gather(consensus, max_silence);
        }
        Observation {
            raft_status,
            settings: consensus.state().settings(),
            docs,
            view,
            reports,
            verdicts: local.health.verdicts(),
            is_backing_off: !local.health.may_hand_over(Reason::Priority),
            max_silence,
        }
    }

    /// Makes the observation look as if `preview` had been stored.
    pub fn assume(&mut self, consensus: &Consensus, preview: &AutopilotPreview) -> Result<()> {
        self.settings = Arc::new(consensus.state().settings().with(&preview.settings)?);
        for doc in &mut self.docs {
            if let Some(update) = preview.placements.get(&doc.id) {
                doc.placement.update(update);
            }
        }
        Ok(())
    }

    /// The planner's input; `None` if the autopilot is off or this node does not lead a majority.
    pub fn input(&self, timers: &mut Timers) -> Option<Input> {
        // To a leader that is partitioned itself, all others look dead. That time must not count against them.
        if !self.leads() || !is_enabled(&self.settings.autopilot(), &self.docs) {
            timers.restart();
            return None;
        }

        let mut input = Input {
            policy: self.settings.autopilot(),
            rebalances: self.settings.autopilot_rebalance != 0,
            members: self.members().collect(),
            is_changing: self.raft_status.is_joint() || !self.raft_status.is_membership_applied(),
            is_backing_off: self.is_backing_off,
            short_for: Duration::ZERO,
        };
        timers.advance(&mut input, self.raft_status.term, Instant::now());

        // A process can restart between two observations.
        for member in input.members.iter_mut().filter(|member| member.condition == Condition::Healthy) {
            if let Some(report) = self.report(member.raft_id) {
                member.unchanged_for = member.unchanged_for.min(Duration::from_millis(report.uptime_ms));
            }
        }
        Some(input)
    }

    pub fn status(&self, steps: Vec<Step>) -> AutopilotStatus {
        let mut status = AutopilotStatus::default();
        status.policy = self.settings.autopilot();
        status.leader = self.view.member(self.raft_status.id).filter(|_| self.leads()).map(|own| own.id.clone());
        status.members = self.members().map(member_status).collect();
        status.zones = zones(&self.view, &self.docs);
        status.steps = steps.into_iter().map(step_status).collect();
        status
    }

    fn leads(&self) -> bool {
        self.raft_status.live_leader == Some(self.raft_status.id)
    }

    fn members(&self) -> impl Iterator<Item = Member> {
        self.docs.iter().filter_map(|doc| Some(self.member(doc, self.view.member(doc.raft_id)?)))
    }

    fn member(&self, doc: &MemberDoc, state: &MemberState) -> Member {
        let skew_ms = self.reports.get(&doc.raft_id).map(|peer| peer.clock_ahead_ms.unsigned_abs());
        Member {
            name: doc.id.clone(),
            raft_id: doc.raft_id,
            placement: doc.placement.clone(),
            is_leader: state.leads,
            is_voter: state.voter,
            is_replica: doc.replica,
            is_paused: doc.paused,
            condition: self.condition(state),
            unchanged_for: Duration::ZERO,
            may_lead: self.verdicts.may_lead(doc.raft_id),
            has_correct_clock: skew_ms.is_some_and(|skew_ms| skew_ms <= MAX_SKEW_MS / 2),
            is_running: self.verdicts.is_responding(doc.raft_id)
                || self.verdicts.condition(doc.raft_id) != health::Condition::Unreachable,
            is_cut_off: self.verdicts.is_cut_off(doc.raft_id),
            reaches_everyone: self.verdicts.reaches_everyone(doc.raft_id),
        }
    }

    fn condition(&self, state: &MemberState) -> Condition {
        // If another member reaches it, the fault may be the leader's.
        let health = self.verdicts.condition(state.raft_id);
        let may_work = self.verdicts.is_responding(state.raft_id) && health != health::Condition::Stalled;
        if state.gone && state.silence.is_none_or(|silence| silence >= self.max_silence) && !may_work {
            return Condition::Dead;
        }

        // Lag counts in time, through `unready`: a limit on entries would never be met for long under load.
        let replicates = state.lag.is_some() || !self.leads();
        let raft = self.report(state.raft_id).and_then(|report| report.raft.as_ref());
        let is_draining = raft.is_some_and(|raft| raft.is_draining);
        let keeps_up = state.active() && state.unready.is_none() && replicates && !is_draining;
        match health {
            // A vote would make its wrong data count in the comparison of digests.
            _ if state.is_quarantined && !state.voter => Condition::Impaired,
            health::Condition::Healthy if keeps_up => Condition::Healthy,
            health::Condition::Full if keeps_up => Condition::Full,
            _ => Condition::Impaired,
        }
    }

    fn report(&self, raft_id: u64) -> Option<&Report> {
        self.reports.get(&raft_id)?.report.as_ref()
    }
}

fn member_status(member: Member) -> MemberPlacement {
    let mut status = MemberPlacement::default();
    status.id = member.name;
    status.zone = member.placement.zone;
    status.priority = member.placement.priority;
    status.voter = member.is_voter;
    status.spare = member.placement.spare;
    status.healthy = member.condition == Condition::Healthy;
    status.stopped = member.placement.stopped;
    status.replaced = member.placement.replaced;
    status
}

fn step_status(step: Step) -> AutopilotStep {
    let mut status = AutopilotStep::default();
    status.action = step.action.map_or("none", Action::name).into();
    status.node = step.node;
    status.reason = step.reason;
    status.due_in_ms = step.action.map(|_| u64::try_from(step.due_in.as_millis()).unwrap_or(u64::MAX));
    status
}
