//! `BootstrapExpect`.

use serde_json::{Value, json};

use super::{SECRET, assert_serves_no_data, cluster_id, doctor_reports, identical, read, start_together, write};
use crate::common::{Cluster, LIMIT, Node, eventually, member_config, run_to_end};

#[tokio::test(flavor = "multi_thread")]
async fn founders_wait_for_each_other_and_a_later_node_joins_with_the_same_settings() {
    let mut cluster = identical(3, json!({ "BootstrapExpect": 3 })).await;
    // Not the spelling that the nodes advertise.
    let peers: Vec<String> = cluster.nodes.iter().map(|node| format!("http://127.0.0.1:{}", node.port)).collect();
    cluster.add("node4", member_config("node4", false)).configure("BootstrapExpect", 3);
    cluster.nodes.iter_mut().for_each(|node| node.configure("Peers", peers.clone()));
    start_together(&mut cluster.nodes[1..]).await;
    for node in &cluster.nodes[1..] {
        doctor_reports(node, &format!("{} has not confirmed that it is empty", peers[0])).await;
        assert_serves_no_data(node).await;
    }
    cluster.nodes[0].start().await;
    write(&cluster.nodes[1], "old").await;
    cluster.settled().await;
    read(&cluster.nodes[3], "old").await;
    cluster.digests_agree().await;
}

fn promised_id(node: &Node) -> Result<String, String> {
    let bytes = std::fs::read(node.dir().join("data/founding.json")).map_err(|error| error.to_string())?;
    Ok(serde_json::from_slice::<Value>(&bytes).unwrap()["clusterId"].as_str().unwrap().to_owned())
}

/// Three stopped founders, of which the first two have promised the returned cluster id.
async fn interrupted_founding() -> (Cluster, String) {
    let mut cluster = identical(3, json!({ "BootstrapExpect": 3, "ClusterSecret": SECRET })).await;
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    // The third sees the first twice, so it promises nothing.
    cluster.nodes[2].configure("Peers", json!([urls[0], urls[0].replace("localhost", "127.0.0.1")]));
    start_together(&mut cluster.nodes).await;
    let id = eventually(LIMIT, "the second founder promises", async || promised_id(&cluster.nodes[1])).await;
    doctor_reports(&cluster.nodes[0], &format!("{} has not promised", urls[2])).await;
    doctor_reports(&cluster.nodes[2], "two founders have the NodeID").await;
    for node in &mut cluster.nodes {
        assert_eq!(cluster_id(node).await, None);
        node.kill();
    }
    cluster.nodes[2].configure("Peers", urls);
    (cluster, id)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_promise_survives_a_crash_and_ends_with_a_founders_directory() {
    for emptied in [None, Some(1)] {
        let (mut cluster, promised) = interrupted_founding().await;
        if let Some(place) = emptied {
            cluster.nodes[place].wipe();
        }
        start_together(&mut cluster.nodes).await;
        cluster.settled().await;
        assert_eq!(cluster_id(&cluster.nodes[2]).await == Some(promised), emptied.is_none());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn contradictory_founder_settings_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let two = "--peers=http://localhost:1,http://localhost:2";
    let four = "--peers=http://localhost:1,http://localhost:2,http://localhost:3,http://localhost:8080";
    for (flags, expected) in [
        (&[two][..], "true if BootstrapExpect"),
        (&["--distributed"], "exactly 3 founders"),
        (&["--distributed", four], "exactly 3 founders"),
        (&["--distributed", two, "--bootstrap"], "false if BootstrapExpect"),
        (&["--distributed", two, "--voter=false"], "true on a founder"),
    ] {
        let output = run_to_end(dir.path(), &[&["--print-config", "--bootstrap-expect=3"], flags].concat()).await;
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && message.contains(expected), "{flags:?}: {message}");
    }
}
