use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::degraded::{Degradation, Leader};
use super::node::{Node, free_ports, member_config};
use super::wait::{SECOND, eventually};

/// Limits the clusters that run at once, so that a small machine does not starve them.
static TURN: Semaphore = Semaphore::const_new(MAX_CLUSTERS);

const MAX_CLUSTERS: usize = 3;

/// The timeout for any operation of a healthy cluster. It allows for a busy machine.
pub const LIMIT: Duration = Duration::from_secs(30);

/// A cluster of server processes. Dropping it kills the nodes and removes their files.
pub struct Cluster {
    pub nodes: Vec<Node>,
    /// The other members, with `JETTRA_TEST_CLUSTER=degraded`.
    degradation: Option<Degradation>,
    dir: TempDir,
    _turn: SemaphorePermit<'static>,
}

impl Cluster {
    /// Starts `size` nodes named `node1`, `node2`, … and waits until all are ACTIVE voters. The first node bootstraps the
    /// cluster and registers the others.
    pub async fn start(size: usize) -> Self {
        Self::start_with(size, json!({})).await
    }

    /// Like [`Cluster::start`], but adds `settings` to every node's `config.json`.
    pub async fn start_with(size: usize, settings: Value) -> Self {
        Self::start_each_with(size, || settings.clone()).await
    }

    /// A running cluster in which every node also serves MongoDB's wire protocol.
    pub async fn with_mongo_ports(size: usize) -> Self {
        Self::start_each_with(size, || json!({ "MongoPort": free_ports(1) })).await
    }

    /// A running cluster with separately computed settings for each node.
    pub async fn start_each_with(size: usize, settings: impl Fn() -> Value) -> Self {
        let mut cluster = Self::unregistered(|number| {
            let mut config = member_config(&format!("node{number}"), number == 1);
            config.as_object_mut().unwrap().extend(settings().as_object().unwrap().clone());
            (number <= size).then_some(config)
        })
        .await;
        let mut degradation = Degradation::if_requested();
        for node in &mut cluster.nodes {
            if let Some(degradation) = &degradation {
                degradation.admit(node);
            }
            node.start().await;
        }
        for place in 1..size {
            cluster.register(place).await;
        }
        if let Some(degradation) = &mut degradation {
            degradation.apply(&cluster.nodes[0], Leader::OwnNode).await;
        }

        cluster.degradation = degradation;
        cluster.settled().await;
        cluster
    }

    /// Creates stopped nodes. `config` is called with 1, 2, … and returns each node's settings, or `None` after the last.
    pub async fn unregistered(config: impl Fn(usize) -> Option<Value>) -> Self {
        let turn = TURN.acquire().await.unwrap();
        let dir = tempfile::tempdir().unwrap();
        let nodes = (1..)
            .map_while(|number| config(number).map(|config| Node::new(dir.path(), &format!("node{number}"), config)))
            .collect();
        Cluster { nodes, degradation: None, dir, _turn: turn }
    }

    /// Adds a node without starting or registering it.
    pub fn add(&mut self, id: &str, config: Value) -> &mut Node {
        let mut node = Node::new(self.dir.path(), id, config);
        if let Some(degradation) = &self.degradation {
            degradation.admit(&mut node);
        }
        self.nodes.push(node);
        self.nodes.last_mut().unwrap()
    }

    /// The number of members if all nodes are registered, including those that a degraded cluster adds.
    pub fn members(&self) -> usize {
        self.nodes.len() + self.degradation.as_ref().map_or(0, Degradation::members)
    }

    /// Registers the node at index `place` through the first node.
    pub async fn register(&self, place: usize) {
        let body = json!({ "url": self.nodes[place].peer_url() });
        eventually(LIMIT, "a node can be registered", async || {
            self.nodes[0].try_post("/api/cluster/register", &body).await?.success()
        })
        .await;
    }

    /// Confirms the URL of each running node with every other one, as an operator does for moves without a majority.
    pub async fn confirm_moves(&self) {
        let running: Vec<&Node> = self.nodes.iter().filter(|node| node.is_running()).collect();
        let mut calls = Vec::new();
        for via in &running {
            for moved in running.iter().filter(|moved| moved.id != via.id) {
                let body = json!({ "url": moved.peer_url() });
                calls.push(async move {
                    let confirm = async || via.try_post("/api/cluster/register", &body).await?.success();
                    eventually(LIMIT, "a move can be confirmed", confirm).await
                });
            }
        }
        futures_util::future::join_all(calls).await;
    }

    /// Waits until a majority of the running nodes report the same leader, and returns its index.
    pub async fn leader(&self) -> usize {
        eventually(LIMIT, "a leader is known", async || self.leader_now(None).await).await
    }

    /// Waits for a leader other than the node at index `place`, and returns its index.
    pub async fn leader_other_than(&self, place: usize) -> usize {
        eventually(LIMIT, "another leader is known", async || self.leader_now(Some(place)).await).await
    }

    /// Returns the indexes of the running nodes other than the leader.
    pub async fn followers(&self) -> Vec<usize> {
        let leader = self.leader().await;
        (0..self.nodes.len()).filter(|place| *place != leader && self.nodes[*place].is_running()).collect()
    }

    /// Waits until every running node has caught up, and reports one leader and as many ACTIVE voters as there are
    /// running nodes.
    pub async fn settled(&self) {
        let running: Vec<&Node> = self.nodes.iter().filter(|node| node.is_running()).collect();
        let members = running.len();
        eventually(LIMIT, "all running nodes are ACTIVE voters under one leader", async || {
            for node in &running {
                let view = node.try_get("/api/cluster").await?.success()?;
                let nodes = view["nodes"].as_array().cloned().unwrap_or_default();
                let voters = nodes.iter().filter(|node| node["voter"] == true && node["status"] == "ACTIVE").count();
                let leaders = nodes.iter().filter(|node| node["role"] == "LEADER").count();
                if voters != members || leaders != 1 || view["leaderId"].is_null() {
                    return Err(format!("{} sees {view}", node.id));
                }
                // A linearizable read on each node proves that it has caught up.
                node.try_get("/api/query?db=_system&col=_clusternodes").await?.success()?;
            }
            Ok(())
        })
        .await;
    }

    /// Waits until the node at `place` has stored the address of every node.
    pub async fn addresses_stored(&self, place: usize) {
        eventually(LIMIT, "the addresses are stored", async || {
            let text = std::fs::read_to_string(self.nodes[place].dir().join("data/members.json")).unwrap_or_default();
            if self.nodes.iter().all(|node| text.contains(&node.peer_url())) { Ok(()) } else { Err(text) }
        })
        .await;
    }

    /// Triggers a digest check and waits until it has covered every node. Panics if the replicas differ.
    pub async fn digests_agree(&self) {
        let applied: u64 = self.nodes[self.leader().await].metric("jettra_raft_applied_index").await.unwrap();
        let set = async |ms: u64| {
            eventually(LIMIT, "the digests are compared so often", async || {
                let settings = json!({ "digestCheckMs": ms });
                self.nodes[self.leader().await].try_put("/api/cluster/settings", settings).await?.success()
            })
            .await;
        };
        // A degraded cluster has one more running member.
        let running = self.nodes.len() + usize::from(self.degradation.is_some());
        set(1_000).await;
        eventually(LIMIT, "the digests of all nodes are compared", async || {
            let leader = &self.nodes[self.leader().await];
            let text = leader.try_get("/metrics").await?.body;
            let differs = |line: &&str| line.starts_with("jettra_digest_mismatch{") && line.ends_with(" 1");
            assert!(!text.lines().any(|line| differs(&line)), "{:?}", text.lines().find(differs));
            let index: u64 = leader.metric("jettra_digest_check_index").await?;
            let nodes: usize = leader.metric("jettra_digest_compared_nodes").await?;
            if index > applied && nodes == running { Ok(()) } else { Err(format!("{nodes} nodes at {index}")) }
        })
        .await;
        set(300_000).await;
    }

    pub fn named(&mut self, id: &str) -> &mut Node {
        self.nodes.iter_mut().find(|node| node.id == id).expect("a node of this name")
    }

    async fn leader_now(&self, other_than: Option<usize>) -> Result<usize, String> {
        let mut votes: BTreeMap<String, usize> = BTreeMap::new();
        let mut asked = 0;
        let mut seen = Vec::new();
        for node in self.nodes.iter().filter(|node| node.is_running()) {
            asked += 1;
            // A paused node never responds, so each request needs a short timeout.
            let view = tokio::time::timeout(SECOND, node.try_get("/api/cluster")).await;
            match view.map_err(|error| error.to_string()).flatten().and_then(|answer| answer.success()) {
                Ok(view) => {
                    if let Some(leader) = view["leaderId"].as_str() {
                        *votes.entry(leader.to_owned()).or_default() += 1;
                    }
                    seen.push(format!("{}: {} term {} of {}", node.id, view["state"], view["term"], view["leaderId"]));
                }
                Err(error) => seen.push(format!("{}: {error}", node.id)),
            }
        }
        let place_of = |id: &str| self.nodes.iter().position(|node| node.id == id);
        let agreed = votes.iter().find(|(_, count)| **count * 2 > asked).and_then(|(id, _)| place_of(id));
        match agreed {
            Some(place) if Some(place) != other_than => Ok(place),
            _ => Err(seen.join("; ")),
        }
    }
}
