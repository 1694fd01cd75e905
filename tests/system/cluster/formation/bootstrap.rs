//! Several nodes with `Bootstrap: true`.

use serde_json::json;

use super::{SECRET, doctor_reports, identical, start_together, write};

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
async fn the_doctor_reports_another_cluster_among_the_peers() {
    let mut cluster = identical(2, json!({ "Bootstrap": true, "ClusterSecret": SECRET })).await;
    for node in &mut cluster.nodes {
        node.start().await;
        write(node, "alone").await;
        node.kill();
    }
    start_together(&mut cluster.nodes).await;
    for (node, other) in cluster.nodes.iter().zip(cluster.nodes.iter().rev()) {
        doctor_reports(node, &format!("{}, in the Peers of {}, belongs to another cluster", other.url(), node.id))
            .await;
        write(node, "neither claims the other").await;
    }
}
