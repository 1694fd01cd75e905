//! Pipelines without a collection.

use bson::doc;

use super::connect;
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_with_its_own_documents_has_a_cursor() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let mut command = doc! {
        "aggregate": 1,
        "pipeline": [{ "$documents": [{ "n": 1.5 }, { "n": "$$n" }] }],
        "let": { "n": 7_i64 },
        "cursor": { "batchSize": 1 },
    };
    let (cursor, first) = connection.run("shop", command.clone()).await.batch();
    let (_, rest) = connection.run("shop", doc! { "getMore": cursor, "collection": "_engine" }).await.batch();
    assert_eq!([first, rest], [[doc! { "n": 1.5 }], [doc! { "n": 7_i64 }]]);

    command.insert("aggregate", "items");
    assert!(connection.run("shop", command).await.to_string().contains("not a collection"));
}
