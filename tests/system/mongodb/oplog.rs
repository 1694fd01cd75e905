//! Programs that read MongoDB's oplog learn that there is none.

use bson::doc;

use super::connect;
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn reading_the_oplog_fails_and_names_change_streams() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let reads = [
        doc! { "find": "oplog.rs", "sort": { "$natural": -1 }, "limit": 1 },
        doc! { "find": "oplog.rs", "tailable": true, "awaitData": true },
        doc! { "aggregate": "oplog.rs", "pipeline": [], "cursor": {} },
        doc! { "count": "oplog.rs" },
        doc! { "distinct": "oplog.rs", "key": "ns" },
    ];
    for read in reads {
        assert!(connection.run("local", read).await.error(115).contains("change streams"));
    }

    // The name remains available for ordinary collections.
    assert_eq!(connection.run("shop", doc! { "find": "oplog.rs" }).await.batch().1, []);
    connection.run("local", doc! { "insert": "oplog.rs", "documents": [{ "_id": 1 }] }).await.ok();
    assert_eq!(connection.run("local", doc! { "find": "oplog.rs" }).await.batch().1, [doc! { "_id": 1 }]);
}
