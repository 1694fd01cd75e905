//! Removal of staging areas whose restore failed or was interrupted.

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::{Stop, Task};
use crate::document::DatabaseName;
use crate::error::Result;
use crate::raft::Consensus;
use crate::service::shared::Service;
use crate::state::{Op, RESTORING, staging_name};

/// The interval between two checks for abandoned staging areas.
const INTERVAL: Duration = Duration::from_secs(10);
/// The time limit of one removal, including a change of leader.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A fresh staging name for a restore run by this process.
pub(in crate::service) fn new_staging_name(service: &Service) -> Result<String> {
    let raft_id = service.cluster.consensus()?.id();
    Ok(format!("{RESTORING}{raft_id}.{}{}", service.run_id, service.environment().random.hex::<4>()))
}

/// Drops a staging area with the node's own authority, since the caller's may have been revoked.
pub(super) async fn remove(service: &Service, op: Op) {
    let done = service.write_as_node(op, TIMEOUT).await;
    if let Err(e) = done.and_then(|done| done.outcome.result.map(drop)) {
        tracing::warn!(error = %e, "failed to drop a partial restore; its name begins with {RESTORING}");
        service.cluster.local.failures.fail(&Task::RESTORE_CLEANUP, &e);
    }
}

/// Drops the staging areas of this node's earlier processes and, on the leader, those of nodes that have left.
pub async fn clean_up_periodically(service: Arc<Service>) {
    let mut stopped = service.cluster.stopped();
    // One interval after a leader is known, the local state is recent enough.
    let mut is_led = false;
    loop {
        let wait = tokio::time::timeout(INTERVAL, stopped.wait_for(|stop| *stop != Stop::Running));
        if wait.await.is_ok() {
            return;
        }
        match service.cluster.consensus().ok().filter(|consensus| consensus.raft_status().leader.is_some()) {
            Some(consensus) if is_led => clear_once(&service, &consensus).await,
            led => is_led = led.is_some(),
        }
    }
}

async fn clear_once(service: &Arc<Service>, consensus: &Consensus) {
    let (state, own) = (consensus.state(), consensus.id());
    let is_leader = consensus.raft_status().leader == Some(own);
    let is_abandoned = |name: &str| match staging_name(name) {
        Some((node, suffix)) if node == own => !suffix.starts_with(&service.run_id),
        Some((node, _)) => is_leader && !state.has_member(node),
        None => false,
    };
    for database in state.list_databases() {
        let Ok(db) = DatabaseName::parse(&database.name) else { continue };
        if is_abandoned(&database.name) {
            remove(service, Op::DeleteDatabase { name: db }).await;
            continue;
        }
        for name in state.staging_collections(&db).into_iter().filter(|name| is_abandoned(name.as_str())) {
            remove(service, Op::DeleteCollection { db: db.clone(), name }).await;
        }
    }
}
