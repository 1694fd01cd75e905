//! Gathers the observations of [`crate::cluster::health`], publishes the verdicts and carries out their handover.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::context::TaskContext;
use super::round_trips::is_probed;
use super::runner::{Due, PeriodicTask};
use crate::cluster::health::{
    Condition, Fault, FaultKind, Handover, Member, Observations, PeerSample, Reason, Sample, Space, TICK, evaluate,
    stall_limit,
};
use crate::cluster::membership::leadership::hand_over;
use crate::cluster::membership::plan::why_not_lead;
use crate::cluster::status::view::{MemberState, MembershipView, heard_within};
use crate::raft::{Consensus, RaftStatus};

#[derive(Default)]
pub(super) struct HealthMonitor {
    /// The time of the previous sample, and the CPU time of the process until then.
    previous: Option<(Instant, Duration)>,
    has_led_while_stalled: bool,
    /// At most one handover, which yields its target if it fails. The verdicts must stay current meanwhile.
    handover: JoinSet<Option<u64>>,
    failed_target: Option<u64>,
}

impl PeriodicTask for HealthMonitor {
    const NAME: &'static str = "the health monitor";
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::Every(TICK)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        if let Some(Ok(failed_target)) = self.handover.try_join_next() {
            self.failed_target = failed_target;
        }

        let health = &cx.local.health;
        let raft_status = consensus.raft_status();
        let view = MembershipView::gather(consensus, cx.local.options().inactive_after);
        let sample = self.sample(cx, consensus, &raft_status, &view);
        health.observer.lock().tick(&sample);

        let verdicts = evaluate(&self.observations(cx, &raft_status, &view));
        let is_stalled = verdicts.condition(raft_status.id) == Condition::Stalled;
        self.has_led_while_stalled = is_stalled && (self.has_led_while_stalled || sample.leads_in.is_some());

        announce_changes(&health.verdicts().faults, &verdicts.faults);
        if let Some(handover) = verdicts.handover.clone() {
            self.start_handover(cx, consensus, handover);
        }
        health.publish(verdicts);
    }
}

impl HealthMonitor {
    fn sample(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        raft_status: &RaftStatus,
        view: &MembershipView,
    ) -> Sample {
        let now = Instant::now();
        let cpu_time = cx.blocking().process_cpu_time();
        let (previous_at, previous_cpu_time) = self.previous.replace((now, cpu_time)).unwrap_or((now, cpu_time));
        let elapsed = now - previous_at;

        let leads = raft_status.live_leader == Some(raft_status.id);
        let responders = cx.local.peers.round_trips.take_responders();
        let docs = consensus.state().members();
        let peer = |id: u64| PeerSample {
            id,
            is_probed: docs.iter().any(|doc| doc.raft_id == id && is_probed(&cx.local, raft_status, doc)),
            has_responded: responders.contains(&id) || (leads && heard_within(raft_status, id, elapsed)),
            has_called: consensus.contact().silence_of(id).is_some_and(|silence| silence < elapsed),
        };

        // Progress counts by entry, because a node that catches up applies far larger batches than the others did.
        let applying = consensus.store().applying_index();
        let applied = consensus.applied_index();
        let apply_position = (applying > applied).then(|| consensus.state().staged_index());
        let syncs = consensus.log().sync_progress();

        Sample {
            elapsed,
            cpu_time: cpu_time.saturating_sub(previous_cpu_time),
            sync_position: syncs.is_waiting.then_some(syncs.completed),
            apply_position,
            applied,
            applying,
            space: Space::of(cx.disk.free_bytes(), cx.disk.reserve()),
            leads_in: leads.then_some(raft_status.term),
            peers: view
                .members
                .iter()
                .map(|member| member.raft_id)
                .filter(|id| *id != raft_status.id)
                .map(peer)
                .collect(),
        }
    }

    fn observations(&self, cx: &TaskContext, raft_status: &RaftStatus, view: &MembershipView) -> Observations {
        let observer = cx.local.health.observer.lock();
        let vitals = |id: u64| if id == raft_status.id { Some(observer.own()) } else { observer.vitals_of(id) };
        let member = |state: &MemberState| Member {
            id: state.raft_id,
            name: state.id.clone(),
            is_voter: state.voter,
            is_electable: state.active() && !state.paused && !state.is_quarantined,
            is_caught_up: why_not_lead(state).is_none(),
            lag: state.lag.unwrap_or(u64::MAX),
            vitals: vitals(state.raft_id).cloned(),
        };

        // A node that has just joined has not applied its own registration yet.
        let mut members: Vec<Member> = view.members.iter().map(member).collect();
        if view.member(raft_status.id).is_none() {
            let vitals = Some(observer.own().clone());
            members.push(Member { id: raft_status.id, name: cx.local.name(), vitals, ..Member::default() });
        }

        Observations {
            own_id: raft_status.id,
            term: raft_status.term,
            leader: raft_status.live_leader,
            has_led_while_stalled: self.has_led_while_stalled,
            failed_target: self.failed_target,
            limit_ms: stall_limit(cx.local.options().raft.election_max).as_millis() as u64,
            members,
        }
    }

    fn start_handover(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>, Handover { to, fault }: Handover) {
        let reason = Reason::Fault(fault.kind);
        if !self.handover.is_empty() || !cx.local.health.may_hand_over(reason) {
            return;
        }

        let local = cx.local.clone();
        let changes = cx.changes.clone();
        let consensus = consensus.clone();
        self.handover.spawn(async move {
            // A membership change can finish on a full disk, so it goes first. Any other fault may be blocking it.
            let _queue = if fault.kind == FaultKind::FullDisk { Some(changes.try_lock()?) } else { None };

            tracing::warn!(to, %fault, "transferring leadership because of a fault");
            let has_moved = hand_over(&local, &consensus, to, reason).await;
            if has_moved && fault.kind == FaultKind::FullDisk {
                // Log alerts match this text.
                tracing::warn!("transferred leadership because the disk of this node is full");
            }
            (!has_moved).then_some(to)
        });
    }
}

/// Logs the faults that have started or ended, and updates their gauges.
fn announce_changes(before: &[Fault], now: &[Fault]) {
    for fault in difference(before, now) {
        tracing::info!(kind = fault.kind.as_str(), node = fault.name, peer = fault.peer_name(), "a fault has ended");
        set_gauge(fault, 0.0);
    }
    for fault in difference(now, before) {
        tracing::warn!(%fault, "detected a fault");
        set_gauge(fault, 1.0);
    }
}

fn difference<'a>(faults: &'a [Fault], others: &[Fault]) -> Vec<&'a Fault> {
    let key = |fault: &Fault| (fault.kind, fault.id, fault.peer_id());
    let known: BTreeSet<_> = others.iter().map(key).collect();
    faults.iter().filter(|fault| !known.contains(&key(fault))).collect()
}

fn set_gauge(fault: &Fault, value: f64) {
    let kind = fault.kind.as_str();
    let peer = fault.peer_name().to_owned();
    metrics::gauge!("jettra_fault", "kind" => kind, "node" => fault.name.clone(), "peer" => peer).set(value);
}
