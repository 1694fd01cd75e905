//! Several nodes, named `node1`, `node2` and so on. They run on the machines `n1`, `n2` and so on.

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::{LIMIT, Node, SECOND, eventually, send};
use crate::network::LinkFault;
use crate::world::World;

pub struct Cluster {
    pub world: World,
    pub nodes: Vec<Node>,
}

impl Cluster {
    /// Nodes with `settings` that are not started yet.
    pub fn unstarted(world: &World, size: usize, settings: Value) -> Self {
        let nodes = (1..=size).map(|number| Node::new(world, &format!("node{number}"), &settings)).collect();
        Cluster { world: world.clone(), nodes }
    }

    /// Like [`Cluster::unstarted`], with all URLs as each node's `Peers`.
    pub fn of_peers(world: &World, size: usize, settings: Value) -> Self {
        let cluster = Cluster::unstarted(world, size, settings);
        cluster.nodes.iter().for_each(|node| node.configure("Peers", cluster.urls()));
        cluster
    }

    /// Active voters with the default settings. The first has created the cluster and registered the others.
    pub async fn start(world: &World, size: usize) -> Self {
        Cluster::start_with(world, size, json!({})).await
    }

    pub async fn start_with(world: &World, size: usize, settings: Value) -> Self {
        let cluster = Cluster::unstarted(world, size, settings);
        cluster.nodes[0].configure("Bootstrap", true);
        cluster.start_all().await;

        for node in &cluster.nodes[1..] {
            cluster.nodes[0].change_membership("register", node).await;
        }
        cluster.settled().await;
        cluster
    }

    /// Adds a node that is not started.
    pub fn add(&mut self, id: &str, settings: Value) -> &Node {
        self.nodes.push(Node::new(&self.world, id, &settings));
        self.nodes.last().unwrap()
    }

    pub fn urls(&self) -> Vec<String> {
        self.nodes.iter().map(Node::url).collect()
    }

    pub async fn start_all(&self) {
        join_all(self.nodes.iter().map(Node::start)).await;
    }

    pub async fn kill_all(&self) {
        join_all(self.nodes.iter().map(Node::kill)).await;
    }

    /// Confirms the URL of each running node with every other one, as an operator does for moves without a majority.
    pub async fn confirm_moves(&self) {
        let pairs = self.running().flat_map(|via| self.running().map(move |moved| (via, moved)));
        let others = pairs.filter(|(via, moved)| via.id != moved.id);
        join_all(others.map(|(via, moved)| via.change_membership("register", moved))).await;
    }

    /// Starts `fault` on the links from the nodes at the positions `from` to those at `to`.
    pub fn impair(&self, from: &[usize], to: &[usize], fault: LinkFault) {
        let host = |position: &usize| self.nodes[*position].machine.name();
        for source in from {
            for target in to.iter().filter(|target| *target != source) {
                self.world.network().inject(host(source), host(target), fault);
            }
        }
    }

    /// The position of the leader, once most running nodes name it.
    pub async fn leader(&self) -> usize {
        eventually(LIMIT, "a leader is known", async || self.agreed_leader().await).await
    }

    pub async fn leader_other_than(&self, former: usize) -> usize {
        eventually(LIMIT, "another leader is known", async || match self.agreed_leader().await? {
            leader if leader == former => Err("the former leader".to_owned()),
            leader => Ok(leader),
        })
        .await
    }

    /// The positions of the running nodes that do not lead.
    pub async fn followers(&self) -> Vec<usize> {
        let leader = self.leader().await;
        (0..self.nodes.len()).filter(|position| *position != leader && self.nodes[*position].is_running()).collect()
    }

    /// Waits until all running nodes have caught up, and see each other as active voters with one leader.
    pub async fn settled(&self) {
        eventually(LIMIT, "all running nodes are active voters with one leader", async || {
            for node in self.running() {
                let view = node.try_get("/api/cluster").await?.success()?;
                let members = view["nodes"].as_array().into_iter().flatten();
                let voters = members.clone().filter(|member| member["voter"] == true && member["status"] == "ACTIVE");
                let leaders = members.filter(|member| member["role"] == "LEADER");
                if voters.count() != self.running().count() || leaders.count() != 1 || view["leaderId"].is_null() {
                    return Err(format!("{} sees {view}", node.id));
                }
                node.try_get("/api/dbs").await?.success()?;
            }
            Ok(())
        })
        .await;
    }

    pub fn running(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.is_running())
    }

    async fn agreed_leader(&self) -> Result<usize, String> {
        // A frozen node must not hold up the others.
        let views =
            join_all(self.running().map(|node| send(node.request("GET", "/api/cluster").timeout(SECOND)))).await;
        let leader_in = |view: Result<Value, String>| view.unwrap_or_default()["leaderId"].clone();
        let named: Vec<Value> = views.into_iter().map(|view| leader_in(view.and_then(|view| view.success()))).collect();

        let has_majority = |node: &Node| 2 * named.iter().filter(|id| **id == node.id).count() > named.len();
        self.nodes.iter().position(has_majority).ok_or_else(|| format!("{named:?}"))
    }
}
