//! The requests that JettraDBVM's shell sends for its `federated` commands.

use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, eventually, member_config};

#[tokio::test(flavor = "multi_thread")]
async fn peers_are_added_shown_stopped_and_removed_as_the_original_shell_does_it() {
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        node.start().await;
    }
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    for (prefix, url) in [("", &urls[1]), ("/api", &urls[2])] {
        let (path, peer) = (format!("{prefix}/federated/raft/addPeer"), json!({ "url": url }));
        let add = async || cluster.nodes[0].try_post(&path, &peer).await?.success();
        assert_eq!(eventually(LIMIT, "a peer is added", add).await["node"]["url"], *url);
    }
    cluster.settled().await;

    let leader = cluster.leader().await;
    let [asked, other] = cluster.followers().await[..] else { panic!("two followers") };
    let shows = async |node: &Node, path: &str, agent: &str, [of_leader, of_other]: [&str; 2]| {
        eventually(LIMIT, "the states of the peers are shown", async || {
            let view: Value = node.send(node.request("GET", path).header("User-Agent", agent)).await.success()?;
            let states = json!({ &urls[leader]: of_leader, &urls[other]: of_other });
            if view["raftPeerStates"] == states { Ok(()) } else { Err(view.to_string()) }
        })
        .await;
    };
    shows(&cluster.nodes[asked], "/federated/status", "curl/8", ["LEADER", "FOLLOWER"]).await;
    shows(&cluster.nodes[asked], "/api/federated", "Java-http-client/21", ["LEADER", "FOLLOWER"]).await;
    shows(&cluster.nodes[asked], "/api/federated", "jettra-client/0.1.0", ["ACTIVE", "ACTIVE"]).await;

    assert_eq!(cluster.nodes[other].post("/federated/stop", "").await.ok()["status"], "stop_sent");
    assert!(cluster.nodes[other].wait_for_exit(LIMIT).await.success());
    shows(&cluster.nodes[asked], "/federated/status", "curl/8", ["LEADER", "INACTIVE"]).await;
    // The guard against losing the majority applies too.
    cluster.nodes[asked].post("/federated/stop", "").await.error("quorum_at_risk");

    let peer = json!({ "url": urls[other] });
    assert_eq!(cluster.nodes[asked].post("/federated/raft/removePeer?dry_run=true", &peer).await.ok()["allowed"], true);
    assert_eq!(cluster.nodes[asked].post("/api/federated/raft/removePeer", &peer).await.ok()["status"], "deregistered");
}
