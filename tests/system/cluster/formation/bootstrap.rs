//! Several nodes with `Bootstrap: true`.

use serde_json::json;

use super::{SECRET, identical, start_together};
use crate::common::run_to_end;

#[tokio::test(flavor = "multi_thread")]
async fn bootstrap_nodes_that_reach_each_other_create_one_cluster() {
    for (secret, is_star) in [(Some(SECRET), false), (None, false), (Some(SECRET), true)] {
        let mut cluster = identical(3, json!({ "Bootstrap": true, "ClusterSecret": secret })).await;
        if is_star {
            // The first two learn of each other only through the third, which lists neither.
            let hub = json!([cluster.nodes[2].url()]);
            cluster.nodes.iter_mut().for_each(|node| node.configure("Peers", hub.clone()));
            cluster.nodes[2].start().await;
        }
        start_together(&mut cluster.nodes[..if is_star { 2 } else { 3 }]).await;
        cluster.settled().await;
        assert_eq!(cluster.nodes.iter().filter(|node| node.log().contains("bootstrapping a new cluster")).count(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_replica_cannot_bootstrap() {
    let dir = tempfile::tempdir().unwrap();
    let output = run_to_end(dir.path(), &["--distributed", "--bootstrap", "--voter=false"]).await;
    let message = String::from_utf8_lossy(&output.stderr).into_owned() + &String::from_utf8_lossy(&output.stdout);
    assert!(!output.status.success() && message.contains("the node that creates a cluster is a voter"), "{message}");
}
