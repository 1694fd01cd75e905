//! The statistics that monitoring tools read.

use bson::doc;

use super::{connect, contents};
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn statements_connections_and_latencies_are_counted() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "insert": "items", "documents": [{}, {}, {}] }).await.ok();
    contents(&mut connection, "shop", "items").await;
    let status = connection.run("admin", doc! { "serverStatus": 1, "recordStats": 0, "mem": 0 }).await.ok();
    let operations = status.get_document("opcounters").unwrap();
    assert_eq!(["insert", "query", "update"].map(|name| operations.get_i64(name).unwrap()), [3, 1, 0]);
    assert_eq!(status.get_document("connections").unwrap().get_i32("current").unwrap(), 1);
    assert!(!status.contains_key("mem"));

    let pipeline =
        [doc! { "$collStats": { "latencyStats": {} } }, doc! { "$project": { "n": "$latencyStats.writes.ops" } }];
    let rows =
        connection.run("shop", doc! { "aggregate": "items", "pipeline": pipeline, "cursor": {} }).await.batch().1;
    assert_eq!(rows, [doc! { "n": 1_i64 }]);
    let listed = connection.run("admin", doc! { "listCommands": 1 }).await.ok();
    assert!(listed.get_document("commands").unwrap().contains_key("serverStatus"));
}
