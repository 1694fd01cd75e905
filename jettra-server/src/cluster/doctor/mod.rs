//! The doctor reports what is wrong with the cluster, what still works, what is at risk and what to do.
//!
//! - `mod`: gathers the input, on the leader if it is reachable; `input`: its types
//! - `diagnose`: the list of checks, a pure function of the input
//! - `votes`, `replication`, `machines`, `timing`, `data`, `passwords`, `split_brain`, `non_member`: the checks
//! - `notices`, `definitions`: conditions that do not affect health
//! - `text`: formatting shared by the checks
//! - `finding`: a finding, and when it was first seen

mod cluster_time;
mod data;
mod definitions;
mod diagnose;
mod finding;
mod input;
mod machines;
mod non_member;
mod notices;
mod passwords;
mod replication;
mod split_brain;
mod text;
mod timing;
mod votes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ClusterEvent, Diagnosis, EventKind, HealthReport, Status};
use parking_lot::Mutex;
use serde_json::json;

use self::definitions::DefinitionNotices;
use self::diagnose::diagnose;
use self::finding::FirstSeen;
use self::input::{HealthInput, MemberHealth, Standing};
use super::local::clock::ClusterClock;
use super::local::node::LocalNode;
use super::status::alarms::{concerns, open_alarms};
use super::status::events::recent_events;
use super::status::extra_backups::interruptions;
use super::status::report::Reports;
use super::status::view::{MemberState, observe};
use crate::error::Result;
use crate::raft::Envelope;
use crate::sys::clock::now_ms;

/// How long the leader has to answer.
const ASK: Duration = Duration::from_secs(2);

/// Runs the health checks.
pub struct Doctor {
    local: Arc<LocalNode>,
    clock: Arc<ClusterClock>,
    reports: Arc<Reports>,
    first_seen: Mutex<FirstSeen>,
    definitions: DefinitionNotices,
}

impl Doctor {
    pub fn new(local: &Arc<LocalNode>, clock: &Arc<ClusterClock>, reports: &Arc<Reports>) -> Arc<Self> {
        Arc::new(Doctor {
            local: local.clone(),
            clock: clock.clone(),
            reports: reports.clone(),
            first_seen: Mutex::default(),
            definitions: DefinitionNotices::default(),
        })
    }

    /// The response of `GET /api/cluster/doctor`.
    pub async fn report(&self) -> HealthReport {
        let mut notices = match self.local.lifecycle.running() {
            Some(consensus) => {
                [notices::all(&consensus).await, self.definitions.current(&consensus.state()).await].concat()
            }
            None => Vec::new(),
        };

        let diagnosis = self.diagnosis().await;
        let members = self.gather().await.members;
        notices.extend(members.iter().filter_map(notices::slowed_writes));
        notices.extend(members.iter().filter_map(notices::garbage));
        notices.extend(self.local.state().ok().and_then(|state| cluster_time::ahead(&state, self.clock.time_ms())));
        HealthReport::new(diagnosis.findings, notices)
    }

    /// The leader's view, or this node's own where the leader is not in reach.
    pub async fn diagnosis(&self) -> Diagnosis {
        if let Some(consensus) = self.local.lifecycle.running() {
            let picture = consensus.picture();
            let leader = picture.believed.filter(|id| *id != consensus.id() && self.local.consensus().is_ok());
            if let Some((id, member)) = leader.and_then(|id| Some((id, picture.member(id)?))) {
                let peer = self.local.peers.member(id, &member.url);
                let (cluster, from) = (consensus.cluster().to_owned(), consensus.id());
                let call = Envelope { cluster, from, to: id, body: json!({}) };
                match peer
                    .call_json::<Diagnosis>("/raft/rpc/doctor", &call, self.local.peers.round_trips.timeout(id, ASK))
                    .await
                {
                    Ok(diagnosis) => return diagnosis,
                    Err(e) => tracing::debug!(error = %e, "the leader did not return a diagnosis"),
                }
            }
        }
        self.examine().await
    }

    /// What this node itself sees.
    pub async fn examine(&self) -> Diagnosis {
        let input = self.gather().await;
        let findings = diagnose(&input);
        metrics::gauge!("jettra_doctor_findings").set(findings.len() as f64);
        self.first_seen.lock().settle(input.now_ms, findings)
    }

    async fn gather(&self) -> HealthInput {
        let now_ms = now_ms();
        let identity = self.local.identity.get();
        let mut input = HealthInput {
            now_ms,
            asked: identity.name.clone(),
            standing: Standing::Member,
            leads: false,
            leader: None,
            leaderless_since: None,
            members: Vec::new(),
            alarms: Vec::new(),
            archive_interruptions: 0,
            claim: match identity.membership {
                Some(_) => self.local.split_brain.fence().cloned(),
                None => self.local.split_brain.claim_on_empty_node(),
            },
            data_dir: self.local.full_data_dir(),
        };
        let Some(consensus) = self.local.lifecycle.running() else {
            input.standing = if identity.membership.is_none() {
                match self.local.lifecycle.founding_status().filter(|_| input.claim.is_none()) {
                    Some(reason) => Standing::Founds { reason },
                    None => Standing::Waits { url: self.local.url().to_owned() },
                }
            } else if self.local.lifecycle.is_repairing() {
                Standing::Repairs
            } else {
                Standing::Starts
            };
            return input;
        };
        if let Some(index) = self.local.peers.removed_at() {
            input.standing = Standing::Removed { index, data_dir: self.local.full_data_dir() };
            return input;
        }
        if !self.local.options().distributed {
            input.standing = Standing::Alone;
        }
        let (picture, docs, view) = observe(&self.local, &consensus);
        input.leads = picture.believed == Some(picture.id);
        input.leader = view.leader().map(|leader| leader.id.clone());
        if input.leader.is_none() {
            let silence = picture.quorum_silence.or(consensus.contact().silence());
            input.leaderless_since = silence.map(|silence| now_ms.saturating_sub(millis(silence)));
        }
        let reports = self.reports.all(&consensus, &docs).await;
        let events = recent_events(&consensus).await;
        let joined = joined(&events);
        for doc in docs {
            let told = reports.get(&doc.raft_id);
            let fact = view.member(doc.raft_id);
            let heard = fact.is_some_and(MemberState::active);
            let silence = fact.and_then(|fact| fact.silence).or(self.local.peers.hearing.silence(doc.raft_id));
            let silent_since = silence.map(|silence| now_ms.saturating_sub(millis(silence)));
            let silent_since = silent_since.or(told.and_then(|told| told.silent_since));
            input.members.push(MemberHealth {
                voter: fact.is_some_and(|f| f.voter),
                replica: doc.replica,
                is_member: doc.voter.is_some(),
                inactive: doc.status == Status::Inactive,
                heard,
                silent_since: silent_since.filter(|_| !heard),
                paused: doc.paused,
                lag: fact.and_then(|f| f.lag).filter(|_| input.leads),
                joined_at: joined.get(&doc.id).copied(),
                report: told.and_then(|t| t.report.clone()),
                other: self.local.peers.hearing.other(doc.raft_id),
                incompatible: self.local.peers.hearing.is_incompatible(doc.raft_id),
                clock_ahead_ms: told.map_or(0, |t| t.clock_ahead_ms),
                last: picture.last,
                replication: consensus.replication(&picture, doc.raft_id),
                id: doc.id,
                url: doc.url,
            });
        }
        let present: BTreeSet<String> =
            input.members.iter().filter(|member| member.is_member).map(|member| member.id.clone()).collect();
        let open = open_alarms(&events).into_iter().filter(|(key, _)| concerns(key, &present));
        input.alarms = open.map(|(_, event)| event).collect();

        let settings = consensus.state().settings();
        if settings.is_backup_continuous() {
            input.archive_interruptions = interruptions(&events, settings.backup_every_ms, now_ms);
        }
        input
    }

    /// What the leader's doctor tells another node.
    ///
    /// # Errors
    /// `unavailable` while the node is no member.
    pub async fn examine_for_peer(&self) -> Result<Diagnosis> {
        self.local.consensus()?;
        Ok(self.examine().await)
    }
}

/// When each member joined, as far as the journal knows.
fn joined(events: &[ClusterEvent]) -> BTreeMap<String, u64> {
    let joined = events.iter().filter(|event| event.kind == EventKind::Joined);
    joined.filter_map(|event| Some((event.node.clone()?, event.time))).collect()
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
