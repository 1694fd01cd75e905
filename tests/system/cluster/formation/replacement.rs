//! Members that have lost their log rejoin with a new Raft id.

use serde_json::{Value, json};

use super::{SECRET, assert_serves_no_data, identical, read, start_together, write};
use crate::common::{Cluster, LIMIT, Node, eventually};

fn raft_id(node: &Node) -> Option<u64> {
    let identity: Value = serde_json::from_slice(&std::fs::read(node.dir().join("data/node.json")).unwrap()).unwrap();
    identity["membership"]["raftId"].as_u64()
}

async fn founders() -> Cluster {
    let mut cluster = identical(3, json!({ "BootstrapExpect": 3, "ClusterSecret": SECRET })).await;
    start_together(&mut cluster.nodes).await;
    write(&cluster.nodes[0], "old").await;
    cluster.settled().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_log_stays_in_place_until_a_majority_has_removed_its_member() {
    let mut cluster = founders().await;
    let data = cluster.nodes[0].dir().join("data");
    cluster.addresses_stored(0).await;
    cluster.nodes[..2].iter_mut().for_each(Node::kill);
    let mut files = std::fs::read_dir(data.join("log")).unwrap().map(|entry| entry.unwrap().path());
    let segment = files.find(|path| path.extension().is_some_and(|extension| extension == "wal")).unwrap();
    let mut corrupt = std::fs::read(&segment).unwrap();
    let middle = corrupt.len() / 2;
    corrupt[middle] ^= 1;
    std::fs::write(&segment, &corrupt).unwrap();
    for _ in 0..2 {
        cluster.nodes[0].restart().await;
        assert_serves_no_data(&cluster.nodes[0]).await;
        assert!(raft_id(&cluster.nodes[0]) == Some(1) && std::fs::read(&segment).unwrap() == corrupt);
    }

    cluster.nodes[1].start().await;
    read(&cluster.nodes[0], "old").await;
    cluster.settled().await;
    assert!(raft_id(&cluster.nodes[0]) > Some(3));
    let kept = data.join("before-rejoin-1/log").join(segment.file_name().unwrap());
    assert!(std::fs::read(kept).unwrap() == corrupt);
    eventually(LIMIT, "the repair is reported and the old state is deleted", async || {
        let events = cluster.nodes[1].try_get("/api/cluster/events").await?.body;
        let is_done = events.contains("node1 rejoined as a new member") && !data.join("before-rejoin-1/state").exists();
        if is_done { Ok(()) } else { Err(events) }
    })
    .await;
}
