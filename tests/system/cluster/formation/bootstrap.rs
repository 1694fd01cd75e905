//! `Bootstrap` together with `Peers`.

use serde_json::json;

use super::{SECRET, assert_serves_no_data, cluster_id, doctor_reports, identical, read, start_together, write};
use crate::common::{Cluster, Node, run_to_end};

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_bootstrap_node_waits_for_its_peers_instead_of_founding_a_second_cluster() {
    let mut cluster = Cluster::unregistered(|number| {
        let config = json!({ "distributed": true, "NodeID": format!("node{number}"), "Bootstrap": number == 1 });
        (number <= 3).then_some(config)
    })
    .await;
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    cluster.nodes.iter_mut().for_each(|node| node.configure("Peers", urls.clone()));

    // The first start and one with an emptied directory look alike.
    for is_emptied in [false, true] {
        cluster.nodes[0].start().await;
        let first = &cluster.nodes[0];
        doctor_reports(first, &format!("{} has not confirmed that it is empty", urls[2])).await;
        assert_serves_no_data(first).await;
        assert!(first.get("/readyz").await.body.contains("until its Peers confirm"));
        assert!(first.log().contains("waiting for the peers"));

        // One empty peer says nothing about the other.
        if is_emptied {
            start_together(&mut cluster.nodes[1..]).await;
        } else {
            cluster.nodes[2].start().await;
            doctor_reports(&cluster.nodes[0], &format!("{} has not confirmed that it is empty", urls[1])).await;
            assert_eq!(cluster_id(&cluster.nodes[0]).await, None);
            cluster.nodes[1].start().await;
            write(&cluster.nodes[0], "old").await;
        }
        read(&cluster.nodes[0], "old").await;
        cluster.settled().await;

        cluster.nodes.iter_mut().for_each(Node::kill);
        cluster.nodes[0].wipe();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bootstrap_nodes_that_reach_each_other_create_one_cluster() {
    for (secret, is_star) in [(Some(SECRET), false), (None, false), (Some(SECRET), true)] {
        let mut cluster = identical(3, json!({ "Bootstrap": true, "ClusterSecret": secret })).await;
        if is_star {
            // The first two list only the third, which lists neither.
            let hub = json!([cluster.nodes[2].url()]);
            cluster.nodes.iter_mut().for_each(|node| node.configure("Peers", hub.clone()));
            cluster.nodes[2].start().await;
        }
        start_together(&mut cluster.nodes[..if is_star { 2 } else { 3 }]).await;
        cluster.settled().await;
        for node in &cluster.nodes[1..] {
            assert_eq!(cluster_id(node).await, cluster_id(&cluster.nodes[0]).await);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_replica_cannot_bootstrap() {
    let dir = tempfile::tempdir().unwrap();
    let output = run_to_end(dir.path(), &["--distributed", "--bootstrap", "--voter=false"]).await;
    let message = String::from_utf8_lossy(&output.stderr).into_owned() + &String::from_utf8_lossy(&output.stdout);
    assert!(!output.status.success() && message.contains("the node that creates a cluster is a voter"), "{message}");
}
