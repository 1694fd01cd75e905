//! The health of the node and the cluster: readiness, gauges, the doctor and the event log.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::HealthReport;

use crate::cluster::{Cluster, EventQuery, FaultKind, limit_usage};
use crate::error::Result;
use crate::raft::ServerState;
use crate::service::access;
use crate::service::context::Context;
use crate::service::frame::Need;
use crate::service::shared::Service;

/// How long a probe waits for a node that is not known to have caught up.
const CATCH_UP_WAIT: Duration = Duration::from_millis(250);

/// One readiness check.
pub struct Check {
    pub name: &'static str,
    /// Whether a failure makes the node unready. Other failures affect only some operations.
    pub is_required: bool,
    /// A description of the good or the bad state.
    pub result: Result<String, String>,
}

/// Checks whether this node can serve requests.
pub async fn readiness(service: &Service) -> Vec<Check> {
    let mut checks = Vec::new();
    let mut add = |name, is_required, result| checks.push(Check { name, is_required, result });
    let cluster = &service.cluster;
    let consensus = match cluster.consensus() {
        Ok(consensus) => consensus,
        Err(error) => {
            add(
                if cluster.local.check_not_fenced().is_ok() { "member" } else { "cluster" },
                true,
                Err(error.message().to_owned()),
            );
            return checks;
        }
    };
    if let Err(error) = cluster.local.upgrade.check_complete() {
        add("upgrade", true, Err(error.message().to_owned()));
        return checks;
    }
    let is_current = cluster.routing.reads.confirm_current(&consensus, CATCH_UP_WAIT).await;
    let status = consensus.raft_status();
    let member = if status.member(consensus.id()).is_none() && !status.voters().is_empty() {
        Err("this node was removed from the cluster".to_owned())
    } else if status.state == ServerState::Shutdown {
        Err("raft has stopped".to_owned())
    } else {
        Ok(format!("raft id {} of cluster {}", consensus.id(), consensus.cluster()))
    };
    add("member", true, member);
    if cluster.local.lifecycle.is_draining() {
        add("shutdown", true, Err("this node is draining and will stop: use another node".to_owned()));
    }
    if service.auth.is_being_set() {
        add("administrator", true, Err("the configured password is not set yet".to_owned()));
    }
    for check in fault_checks(cluster, consensus.id(), status.live_leader) {
        add(check.name, check.is_required, check.result);
    }
    add("raft", true, status.halted.as_ref().map_or(Ok("running".to_owned()), |fault| Err(fault.to_string())));
    let leader = match status.live_leader.and_then(|id| status.member(id)) {
        Some(leader) => Ok(format!("{} at {}", leader.name, leader.url)),
        None => Err(cluster.status.renderer.why_no_leader(&consensus).unwrap_or_else(|| "none is known".to_owned())),
    };
    add("leader", true, leader);
    if let Some(problem) = cluster.incompatible_members(&consensus) {
        // Without a leader this is the cause; with one, this node still serves requests.
        add("version", status.live_leader.is_none(), Err(problem));
    }
    if status.live_leader.is_none()
        && let Some(waiting) = cluster.local.waiting_moves().first()
    {
        add("move", true, Err(format!("{waiting}: {}", waiting.advice("<another member>"))));
    }
    let lag = status.committed.saturating_sub(consensus.applied_index());
    let applied = format!("index {} applied, {lag} behind", consensus.applied_index());
    // Without a leader the lag is unknown, and the check of the leader has failed.
    let is_behind = !is_current && status.live_leader.is_some();
    add("state", true, if is_behind { Err(format!("{applied}: catching up with the leader")) } else { Ok(applied) });
    checks
}

/// The check of the disk, and one check for each other fault of the node `id`.
fn fault_checks(cluster: &Cluster, id: u64, leader: Option<u64>) -> Vec<Check> {
    let health = cluster.local.health.verdicts();
    let stalled_disk = health.fault(id, FaultKind::Disk);
    let disk = match stalled_disk {
        Some(fault) => Err(fault.to_string()),
        None if cluster.disk.is_full() => Err("nearly full: only writes that free space are accepted".to_owned()),
        None => Ok("has free space".to_owned()),
    };
    let mut checks = vec![Check { name: "disk", is_required: stalled_disk.is_some(), result: disk }];

    if let Some(fault) = health.fault(id, FaultKind::Apply) {
        checks.push(Check { name: "apply", is_required: true, result: Err(fault.to_string()) });
    }

    // Requests need only the link with the leader. Without a leader, any link may be the cause.
    let needed_link = health.broken_leader_link(id);
    let mut links = health.faults.iter().filter(|fault| fault.kind == FaultKind::Link);
    if let Some(fault) = needed_link.or(links.find(|fault| fault.id == id || fault.peer_id() == Some(id))) {
        let is_required = needed_link.is_some() || leader.is_none();
        checks.push(Check { name: "link", is_required, result: Err(fault.to_string()) });
    }
    checks
}

/// The doctor's findings that the user may see.
pub async fn doctor(service: &Service, context: &Context) -> HealthReport {
    access::visible_findings(&context.principal, service.cluster.doctor.report().await)
}

/// Reads the cluster events that the user may see, as JSON, with the log index that they reflect. The context's read
/// options apply only if `waits` is set, because the event log must stay readable without a leader.
pub async fn events(service: &Service, context: &Context, query: EventQuery, waits: bool) -> Result<(Vec<Bytes>, u64)> {
    let index = if waits {
        service.read_catalog(context, Need::Login).await?.index
    } else {
        service.cluster.consensus()?.applied_index()
    };
    let principal = context.principal.clone();
    let is_visible = move |event: &[u8]| access::is_event_visible(&principal, event);
    Ok((service.cluster.status.events.query(query, is_visible).await?, index))
}

/// Updates the gauges that are measured only when metrics are scraped.
pub async fn update_gauges(service: &Service) {
    let memory = service.memory();
    let mut held = std::collections::BTreeMap::<_, usize>::new();
    for class in crate::sys::memory::Class::ALL {
        *held.entry(class.holder()).or_default() += memory.held_by(class);
    }
    for (holder, bytes) in held {
        metrics::gauge!("jettra_memory_bytes", "holder" => holder).set(bytes as f64);
    }
    metrics::gauge!("jettra_memory_shared_bytes").set(memory.limits().shared as f64);

    if let Ok(state) = service.cluster.state() {
        metrics::gauge!("jettra_recovery_window_shortened").set(u8::from(state.shortened_window().is_some()));
        let archive = limit_usage::ArchiveUsage::of(&service.cluster.backups.observed.lock());
        limit_usage::update_gauges(&state, archive);
    }
    service.cluster.local.failures.update_gauges();

    let (running, suspended) = service.query_memory.used_bytes();
    metrics::gauge!("jettra_query_memory_bytes", "holder" => "queries").set(running as f64);
    metrics::gauge!("jettra_query_memory_bytes", "holder" => "cursors").set(suspended as f64);
    metrics::gauge!("jettra_query_spill_bytes")
        .set(service.query_memory.spill().map_or(0, |file| file.used_bytes()) as f64);
    metrics::gauge!("jettra_vector_cache_bytes")
        .set(service.cluster.state().map_or(0, |state| state.vector_cache_bytes()) as f64);
    metrics::gauge!("jettra_queries").set(service.running_scans() as f64);
    metrics::gauge!("jettra_cursors").set(service.cursors.count() as f64);
    if let Some(bytes) = service.environment().host.resident_bytes() {
        metrics::gauge!("process_resident_memory_bytes").set(bytes as f64);
    }
    let dir = service.config.data_dir.clone();
    let disk = service.environment().disk.clone();
    let measure = move || ["state", "log"].map(|part| (part, disk.used_bytes(&dir.join(part))));
    let health = &service.cluster.local.health;
    let sizes = health.unless_stalled(async { service.environment().blocking.spawn(measure).await.ok() }).await;
    for (part, bytes) in sizes.flatten().into_iter().flatten() {
        // A node that waits to be registered has neither directory yet.
        metrics::gauge!("jettra_data_bytes", "part" => part).set(bytes.unwrap_or(0) as f64);
    }
    if let Some(ms) = service.cluster.tls.earliest_expiry() {
        metrics::gauge!("jettra_tls_expiry_timestamp_seconds").set((ms / 1000) as f64);
    }
    let vitals = health.observer.lock().own().clone();
    metrics::gauge!("jettra_stall_seconds", "kind" => "disk").set(vitals.sync.current_ms as f64 / 1000.0);
    metrics::gauge!("jettra_stall_seconds", "kind" => "apply").set(vitals.apply.current_ms as f64 / 1000.0);
    service.cluster.local.scheduler.update_gauges();
    update_raft_gauges(service);
}

fn update_raft_gauges(service: &Service) {
    if let Some(consensus) = service.cluster.running() {
        let raft_status = consensus.raft_status();
        let number = |n: u64| n as f64;
        metrics::gauge!("jettra_raft_term").set(number(raft_status.term));
        let (part, _) = consensus.standing();
        for (state, name) in [
            (ServerState::Leader, "leader"),
            (ServerState::Follower, "follower"),
            (ServerState::Candidate, "candidate"),
            (ServerState::Learner, "learner"),
        ] {
            metrics::gauge!("jettra_raft_state", "state" => name).set(f64::from(u8::from(part == state)));
        }
        metrics::gauge!("jettra_raft_last_index").set(number(raft_status.last));
        metrics::gauge!("jettra_raft_committed_index").set(number(raft_status.committed));
        metrics::gauge!("jettra_raft_applied_index").set(number(consensus.applied_index()));
        metrics::gauge!("jettra_raft_durable_index").set(number(raft_status.snapshot));
        metrics::gauge!("jettra_log_first_index").set(number(consensus.log().bounds().0));
        metrics::gauge!("jettra_log_disk_bytes").set(number(consensus.log().disk_bytes()));
        let matched = raft_status.matched.iter().filter_map(|(id, at)| Some((id, (*at)?)));
        let name = |id: &u64| raft_status.member(*id).map_or_else(|| id.to_string(), |m| m.name.clone());
        let lags: BTreeMap<String, u64> =
            matched.map(|(id, matched)| (name(id), raft_status.last.saturating_sub(matched))).collect();
        let mut shown = service.lag_gauges.lock();
        // A peer that is no longer reported must not keep its last value.
        let gone = shown.iter().filter(|peer| !lags.contains_key(*peer)).map(|peer| (peer, &0));
        for (peer, lag) in lags.iter().chain(gone) {
            metrics::gauge!("jettra_raft_lag_entries", "peer" => peer.clone()).set(number(*lag));
        }
        *shown = lags.into_keys().collect();
    }
}
