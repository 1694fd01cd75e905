//! A second cluster serves no data.

use bson::doc;
use serde_json::json;

use super::{SECRET, assert_serves_no_data, doctor_reports, identical, read, start_together, write};
use crate::common::{LIMIT, Node, free_ports, member_config};
use crate::mongodb::wire::Connection;

#[tokio::test(flavor = "multi_thread")]
async fn every_node_of_a_second_cluster_stops_serving_on_both_ports() {
    let mut cluster = identical(3, json!({ "ClusterSecret": SECRET })).await;
    cluster.nodes[1].configure("Bootstrap", true);
    cluster.nodes[2].configure("MongoPort", free_ports(1));
    start_together(&mut cluster.nodes).await;
    cluster.settled().await;
    write(&cluster.nodes[0], "old").await;
    read(&cluster.nodes[0], "old").await;
    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes[1..].iter_mut().for_each(Node::wipe);

    // Without `Peers`, the emptied node cannot ask the original.
    cluster.nodes[1].configure("Peers", json!([]));

    // The original never calls the fourth node.
    let mut config = member_config("node4", false);
    (config["ClusterSecret"], config["Peers"]) = (json!(SECRET), json!([cluster.nodes[1].url()]));
    cluster.add("node4", config);
    start_together(&mut cluster.nodes[1..]).await;
    cluster.settled().await;
    for id in ["a", "b", "c"] {
        write(&cluster.nodes[2], id).await;
    }
    let mut driver = Connection::open(&cluster.nodes[2].mongo_address().unwrap()).await.unwrap();
    let aggregate = doc! { "aggregate": "c", "pipeline": [], "cursor": { "batchSize": 1 } };
    let (cursor, _) = driver.run("t", aggregate).await.batch();
    let watch = cluster.nodes[2].request("GET", "/api/watch?db=t&col=c").send().await.unwrap();
    assert_eq!(watch.status(), 200);

    cluster.nodes[0].start().await;
    for node in &cluster.nodes[1..] {
        doctor_reports(node, "is in a second cluster").await;
        assert_serves_no_data(node).await;
        for path in ["/api/dbs", "/api/query?db=t&col=c", "/api/count?db=t&col=c", "/api/export?db=t&col=c"] {
            node.get(path).await.error("unavailable");
        }
    }
    for command in [doc! { "hello": 1 }, doc! { "find": "c" }, doc! { "getMore": cursor, "collection": "c" }] {
        let reply = driver.run("t", command).await;
        assert!(!reply.is_ok() && reply.body.to_string().contains("second cluster"), "{}", reply.body);
    }
    tokio::time::timeout(LIMIT, watch.text()).await.expect("the change stream ends").unwrap();
    doctor_reports(&cluster.nodes[0], "in the Peers of node1, belongs to another cluster").await;

    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes[1].start().await;
    assert_serves_no_data(&cluster.nodes[1]).await;

    // The operator decides to keep the second cluster.
    for node in &mut cluster.nodes[1..] {
        node.kill();
        std::fs::remove_file(node.dir().join("data/fenced.json")).unwrap();
    }
    start_together(&mut cluster.nodes[1..]).await;
    read(&cluster.nodes[1], "a").await;
}
