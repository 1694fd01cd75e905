//! The host metrics of all members, cached briefly.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::MachineMetrics;
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::Instant;

use super::view::MembershipView;
use crate::cluster::local::node::LocalNode;
use crate::raft::{Consensus, Envelope};
use crate::state::MemberDoc;

/// How long the host metrics of another member are cached.
const CACHE_LIFETIME: Duration = Duration::from_secs(2);
/// The time limit for another node's response to a status request.
pub const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// Samples this host and fetches the other members' metrics.
pub struct MachineCache {
    local: Arc<LocalNode>,
    /// The metrics of other members by Raft id, and when they were fetched.
    cache: Mutex<BTreeMap<u64, (Instant, MachineMetrics)>>,
    /// The latest metrics of this host.
    own: Mutex<MachineMetrics>,
}

impl MachineCache {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(MachineCache { local: local.clone(), cache: Mutex::default(), own: Mutex::default() })
    }

    /// The metrics of this node's host. While its disk is stalled, the last ones that were measured.
    pub async fn own(&self) -> MachineMetrics {
        let measure = self.local.data_dir.read(|dir, environment| Ok(environment.host.metrics(dir)));
        if let Some(Ok(metrics)) = self.local.health.unless_stalled(measure).await {
            *self.own.lock() = metrics;
        }
        self.own.lock().clone()
    }

    /// The host metrics of this node and of the active members that respond in time, by Raft id.
    pub async fn all(
        &self,
        consensus: &Consensus,
        docs: &[MemberDoc],
        view: &MembershipView,
    ) -> BTreeMap<u64, MachineMetrics> {
        let mut asked = tokio::task::JoinSet::new();
        let mut known = BTreeMap::from([(consensus.id(), self.own().await)]);
        for doc in docs.iter().filter(|doc| doc.raft_id != consensus.id()) {
            if view.member(doc.raft_id).is_none_or(|fact| !fact.active()) {
                continue;
            }
            if let Some((told, numbers)) = self.cache.lock().get(&doc.raft_id)
                && told.elapsed() < CACHE_LIFETIME
            {
                known.insert(doc.raft_id, numbers.clone());
                continue;
            }
            let peer = self.local.peers.member(doc.raft_id, &doc.url);
            let (id, limit) = (doc.raft_id, self.local.peers.round_trips.timeout(doc.raft_id, STATUS_TIMEOUT));
            let call =
                Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to: id, body: json!({}) };
            asked.spawn(async move {
                let started = Instant::now();
                let numbers = peer.call_json::<MachineMetrics>("/raft/rpc/machine", &call, limit).await;
                numbers.ok().map(|n| {
                    let latency = (started.elapsed().as_secs_f64() * 1e6).round() / 1e3;
                    (id, MachineMetrics { latency, ..n })
                })
            });
        }
        while let Some(told) = asked.join_next().await {
            if let Ok(Some((id, numbers))) = told {
                self.cache.lock().insert(id, (Instant::now(), numbers.clone()));
                known.insert(id, numbers);
            }
        }
        known
    }
}
