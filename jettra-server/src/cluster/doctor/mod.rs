//! The doctor reports what is wrong with the cluster, what still works, what is at risk and what to do.
//!
//! - `mod`: gathers the input, on the leader if it is reachable; `input`: its types
//! - `diagnose`: the list of checks, a pure function of the input
//! - `votes`, `faults`, `replication`, `machines`, `timing`, `data`, `passwords`, `split_brain`, `copies`, `non_member`: the checks
//! - `notices`, `zones`, `limits`, `failing_tasks`: conditions that do not affect health
//! - `text`: formatting shared by the checks
//! - `finding`: a finding, and when it was first seen

mod copies;
mod data;
mod diagnose;
mod failing_tasks;
mod faults;
mod finding;
mod input;
mod limits;
mod machines;
mod non_member;
mod notices;
mod passwords;
mod replication;
mod split_brain;
mod text;
mod timing;
mod votes;
mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ClusterEvent, Diagnosis, EventKind, Finding, HealthReport, Status};
use parking_lot::Mutex;
use serde_json::json;

use self::diagnose::diagnose;
use self::finding::FirstSeen;
use self::input::{HealthInput, MemberHealth, NodePhase};
use super::local::clock::ClusterClock;
use super::local::lifecycle::Repair;
use super::local::node::LocalNode;
use super::status::alarms::{concerns, open_alarms};
use super::status::events::recent_events;
use super::status::extra_backups::interruptions;
use super::status::report::Reports;
use super::status::view::{MemberState, observe};
use crate::error::Result;
use crate::planted::inject;
use crate::raft::{Consensus, Envelope};

/// The time limit for the leader's diagnosis.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs the health checks.
pub struct Doctor {
    local: Arc<LocalNode>,
    clock: Arc<ClusterClock>,
    reports: Arc<Reports>,
    first_seen: Mutex<FirstSeen>,
    notices_first_seen: Mutex<FirstSeen>,
}

impl Doctor {
    pub fn new(local: &Arc<LocalNode>, clock: &Arc<ClusterClock>, reports: &Arc<Reports>) -> Arc<Self> {
        Arc::new(Doctor {
            local: local.clone(),
            clock: clock.clone(),
            reports: reports.clone(),
            first_seen: Mutex::default(),
            notices_first_seen: Mutex::default(),
        })
    }

    /// The response of `GET /api/cluster/doctor`.
    pub async fn report(&self) -> HealthReport {
        let mut notices = self.local.health.unless_stalled(self.stored_notices()).await.unwrap_or_default();

        let diagnosis = self.diagnosis().await;
        let input = self.gather().await;
        let members = &input.members;
        notices.extend(members.iter().filter_map(notices::slowed_writes));
        notices.extend(members.iter().filter_map(notices::garbage));
        notices.extend(members.iter().filter_map(passwords::ignored_admin_password));
        notices.extend(
            self.local.state().ok().and_then(|state| notices::cluster_time_ahead(&state, self.clock.time_ms())),
        );
        notices.extend(self.local.state().ok().as_ref().and_then(limits::shortened_window));
        notices.extend(limits::memory(&self.local, self.clock.time_ms()));
        notices.extend(self.early_warnings(&input));
        HealthReport::new(diagnosis.findings, notices)
    }

    /// The notices about limits that are nearly reached, and about tasks that keep failing.
    fn early_warnings(&self, input: &HealthInput) -> Vec<Finding> {
        let mut found: Vec<_> = failing_tasks::notices(input).collect();
        if let Ok(state) = self.local.state() {
            found.extend(limits::nearly_reached(&state, input));
        }
        self.notices_first_seen.lock().settle(input.now_ms, found).findings
    }

    /// The notices that are read from the store.
    async fn stored_notices(&self) -> Vec<Finding> {
        let environment = &self.local.environment;
        let mut notices = Vec::new();
        if let Some(consensus) = self.local.lifecycle.running() {
            notices.extend(notices::all(&consensus, environment.clock.now_ms()).await);
            notices.extend(zones::notice(&self.local, &consensus).await);
        }
        notices
    }

    /// The leader's view, or this node's own where the leader is not in reach.
    pub async fn diagnosis(&self) -> Diagnosis {
        if let Some(consensus) = self.local.lifecycle.running() {
            let raft_status = consensus.raft_status();
            let leader = raft_status.live_leader.filter(|id| *id != consensus.id() && self.local.consensus().is_ok());

            let leader = leader.filter(|_| !self.local.upgrade.is_pending());

            // The leader may be unreachable, or run a version that ignores this node's fault.
            let leader = leader.filter(|_| !self.local.health.verdicts().is_impaired(consensus.id()));
            if let Some((id, member)) = leader.and_then(|id| Some((id, raft_status.member(id)?))) {
                let peer = self.local.peers.member(id, &member.url);
                let (cluster, from) = (consensus.cluster().to_owned(), consensus.id());
                let call = Envelope { cluster, from, to: id, body: json!({}) };
                match peer
                    .call_json::<Diagnosis>(
                        "/raft/rpc/doctor",
                        &call,
                        self.local.peers.round_trips.timeout(id, PEER_TIMEOUT),
                    )
                    .await
                {
                    Ok(diagnosis) => return diagnosis,
                    Err(e) => tracing::debug!(error = %e, "the leader did not return a diagnosis"),
                }
            }
        }
        self.examine().await
    }

    /// Diagnoses the cluster from this node's own observations.
    pub async fn examine(&self) -> Diagnosis {
        let input = self.gather().await;
        let findings = diagnose(&input);
        metrics::gauge!("jettra_doctor_findings").set(findings.len() as f64);
        self.first_seen.lock().settle(input.now_ms, findings)
    }

    /// Collects the observations from which the checks derive their findings.
    async fn gather(&self) -> HealthInput {
        let local = &self.local;
        let consensus = local.lifecycle.running();
        let claim = match local.identity.is_member() {
            true => local.split_brain.fence().cloned(),
            false => local.split_brain.claim_on_empty_node(),
        };
        let mut input = HealthInput {
            now_ms: local.environment.clock.now_ms(),
            asked: local.name(),
            own_url: local.url().to_owned(),
            standing: self.standing(consensus.is_some(), claim.is_some()),
            leads: false,
            leader: None,
            leaderless_since: None,
            members: Vec::new(),
            faults: Vec::new(),
            moves: local.waiting_moves(),
            alarms: Vec::new(),
            archive_interruptions: 0,
            claim,
            data_dir: local.full_data_dir(),
        };

        // A removed node still runs Raft, but its view of the cluster is outdated.
        if let Some(consensus) = consensus
            && matches!(input.standing, NodePhase::Member | NodePhase::Alone)
        {
            let events = local.health.unless_stalled(recent_events(&consensus)).await.unwrap_or_default();
            self.add_members(&mut input, &consensus, &events).await;
            add_alarms(&mut input, &consensus, &events);
            input.faults = local.health.verdicts().faults.clone();
        }
        input
    }

    /// This node's relation to its cluster.
    fn standing(&self, is_raft_running: bool, is_claimed: bool) -> NodePhase {
        let local = &self.local;
        if let Some(reason) = local.split_brain.copy_fence() {
            return NodePhase::Fenced { reason: reason.to_owned() };
        }
        if let Err(error) = local.upgrade.check_complete() {
            return NodePhase::Upgrades { status: error.message().to_owned() };
        }
        if is_raft_running {
            return match local.peers.removed_at() {
                Some(index) => NodePhase::Removed { index, data_dir: local.full_data_dir() },
                None if local.options().distributed => NodePhase::Member,
                None => NodePhase::Alone,
            };
        }
        if local.identity.is_member() {
            return match local.lifecycle.repair() {
                Some(Repair::Corruption) => NodePhase::Repairs,
                Some(Repair::OversizedEntry) => NodePhase::SkipsEntry,
                Some(Repair::FatalEntry { .. } | Repair::LibraryChange) | None => NodePhase::Starts,
                Some(Repair::Difference) => NodePhase::Refetches,
            };
        }

        // A founder that an existing cluster claims will join that cluster instead.
        match local.lifecycle.founding_status() {
            Some(reason) if !is_claimed => NodePhase::Founds { reason },
            _ => NodePhase::Waits { url: local.url().to_owned() },
        }
    }

    /// Adds the leader, and each member's reachability, replication progress and report.
    async fn add_members(&self, input: &mut HealthInput, consensus: &Consensus, events: &[ClusterEvent]) {
        let now_ms = input.now_ms;
        let start_of = |silence: Duration| now_ms.saturating_sub(millis(silence));

        let (raft_status, docs, view) = observe(&self.local, consensus);
        input.leads = raft_status.live_leader == Some(raft_status.id);
        input.leader = view.leader().map(|leader| leader.id.clone());
        if input.leader.is_none() {
            input.leaderless_since = raft_status.quorum_silence.or(consensus.contact().silence()).map(start_of);
        }

        let reports = self.reports.all(consensus, &docs).await;
        let joined = joined(events);
        let hearing = &self.local.peers.hearing;
        for doc in docs {
            let peer = reports.get(&doc.raft_id);
            let member = view.member(doc.raft_id);
            let is_reachable = member.is_some_and(MemberState::active);
            inject!(BlameAReplica, is_reachable = is_reachable && !doc.replica);

            // Replication dates the last contact best, but only on the leader. Other calls are the fallback.
            let silence = member.and_then(|member| member.silence).or(hearing.silence(doc.raft_id));
            let silent_since = silence.map(start_of).or(peer.and_then(|peer| peer.silent_since));

            input.members.push(MemberHealth {
                voter: member.is_some_and(|member| member.voter),
                replica: doc.replica,
                is_member: doc.voter.is_some(),
                inactive: doc.status == Status::Inactive,
                heard: is_reachable,
                silent_since: silent_since.filter(|_| !is_reachable),
                paused: doc.paused,
                lag: member.and_then(|member| member.lag).filter(|_| input.leads),
                joined_at: joined.get(&doc.id).copied(),
                report: peer.and_then(|peer| peer.report.clone()),
                other: hearing.other(doc.raft_id),
                incompatible: hearing.is_incompatible(doc.raft_id),
                clock_ahead_ms: peer.map_or(0, |peer| peer.clock_ahead_ms),
                last: raft_status.last,
                replication: consensus.replication(&raft_status, doc.raft_id),
                id: doc.id,
                url: doc.url,
            });
        }
    }

    /// Returns this node's diagnosis to a member that has requested it from the leader.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub async fn examine_for_peer(&self) -> Result<Diagnosis> {
        self.local.consensus()?;
        Ok(self.examine().await)
    }
}

/// Adds the open alarms, except those about former members, and the interruptions of the continuous backup.
fn add_alarms(input: &mut HealthInput, consensus: &Consensus, events: &[ClusterEvent]) {
    let members = input.members.iter().filter(|member| member.is_member);
    let names: BTreeSet<String> = members.map(|member| member.id.clone()).collect();
    let open = open_alarms(events).into_iter().filter(|(key, _)| concerns(key, &names));
    input.alarms = open.map(|(_, event)| event).collect();

    let settings = consensus.state().settings();
    if settings.is_backup_continuous() {
        input.archive_interruptions = interruptions(events, settings.backup_every_ms, input.now_ms);
    }
}

/// The time at which each member joined, if `events` records it.
fn joined(events: &[ClusterEvent]) -> BTreeMap<String, u64> {
    let joined = events.iter().filter(|event| event.kind == EventKind::Joined);
    joined.filter_map(|event| Some((event.node.clone()?, event.time))).collect()
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
