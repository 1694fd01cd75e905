//! The cluster as a replica set, as MongoDB's specification of server discovery and monitoring describes one.
//!
//! The leader is the primary. Addresses are not replicated: each node collects them from the other members' reports.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::service::Service;

/// Reports are cached, so only a new member is contacted this often.
const DISCOVERY_INTERVAL: Duration = Duration::from_millis(250);

/// This node's view of the replica set.
pub struct ReplicaSet {
    pub name: String,
    /// The address of this node.
    pub me: String,
    cluster: Arc<Cluster>,
    /// By Raft id. A member that stops responding keeps its address.
    addresses: Mutex<HashMap<u64, String>>,
    /// The last topology, and the number of its changes.
    published: watch::Sender<(i64, Topology)>,
}

/// The facts on which drivers base their choice of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topology {
    pub term: u64,
    /// The leader's Raft id.
    pub primary: Option<u64>,
    pub state: MemberState,
    pub members: Vec<Member>,
}

/// A member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub raft_id: u64,
    pub node: String,
    /// `None` if the member has no `MongoReplicaSet`, or has not responded since this node started.
    pub address: Option<String>,
    pub is_voter: bool,
}

/// The states of a member, with MongoDB's numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MemberState {
    Primary = 1,
    Secondary = 2,
    #[default]
    Recovering = 3,
    Down = 8,
}

impl MemberState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Primary => "PRIMARY",
            Self::Secondary => "SECONDARY",
            Self::Recovering => "RECOVERING",
            Self::Down => "(not reachable/healthy)",
        }
    }
}

impl ReplicaSet {
    /// `None` if the node is a router.
    pub fn of(service: &Service) -> Option<ReplicaSet> {
        Some(ReplicaSet {
            name: service.config.mongo_replica_set.clone()?,
            me: service.config.mongo_advertise.clone()?,
            cluster: service.cluster.clone(),
            addresses: Mutex::default(),
            published: watch::Sender::new(Default::default()),
        })
    }

    /// Returns the current topology and its version, and wakes the monitors if it has changed.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn refresh(&self) -> Result<(i64, Topology)> {
        // The lock also orders concurrent calls, so that a later version is never an older observation.
        let (consensus, mut addresses) = (self.cluster.consensus()?, self.addresses.lock());
        let raft = consensus.raft_status();
        let members = consensus.state().members();
        addresses.retain(|id, _| members.iter().any(|member| member.raft_id == *id));
        addresses.entry(raft.id).or_insert_with(|| self.me.clone());
        let voters = raft.voters();
        let members = members.into_iter().map(|member| Member {
            raft_id: member.raft_id,
            address: addresses.get(&member.raft_id).cloned(),
            is_voter: voters.contains(&member.raft_id),
            node: member.id,
        });
        let members: Vec<_> = members.collect();
        let state = match raft.live_leader {
            // Drivers forget every seed if a primary does not list itself.
            _ if members.iter().all(|member| member.raft_id != raft.id) => MemberState::Recovering,
            Some(leader) if leader == raft.id => MemberState::Primary,
            Some(_) if !self.cluster.routing.reads.is_current() => MemberState::Recovering,
            _ => MemberState::Secondary,
        };
        let topology = Topology { term: raft.term, primary: raft.live_leader, state, members };
        self.published.send_if_modified(|(version, last)| {
            let is_changed = *last != topology;
            (*version, *last) = (*version + i64::from(is_changed), topology);
            is_changed
        });
        Ok(self.published.borrow().clone())
    }

    /// Completes once the topology is newer than `version`.
    pub async fn changed_since(&self, version: i64) {
        self.published.subscribe().wait_for(|(current, _)| *current > version).await.ok();
    }

    fn set_address(&self, id: u64, address: Option<String>) {
        match address {
            Some(address) => self.addresses.lock().insert(id, address),
            None => self.addresses.lock().remove(&id),
        };
    }

    /// Collects the members' addresses until the node stops.
    pub async fn discover(&self) {
        loop {
            if let Some(consensus) = self.cluster.running() {
                let reports = self.cluster.reports(&consensus).await;
                for (id, report) in &reports {
                    self.set_address(*id, report.driver_address.clone());
                }

                // The cache also keeps failures, and a member does not respond while it joins.
                let mut unknown = consensus.state().members();
                unknown.retain(|member| {
                    !reports.contains_key(&member.raft_id) && !self.addresses.lock().contains_key(&member.raft_id)
                });
                let retries = unknown.iter().map(|member| async {
                    if let Some(report) = self.cluster.fresh_report(&consensus, member.raft_id, &member.url).await {
                        self.set_address(member.raft_id, report.driver_address);
                    }
                });
                join_all(retries).await;
            }
            tokio::time::sleep(DISCOVERY_INTERVAL).await;
        }
    }
}
