//! The setting `describeAppends`, which changes how a change event reports a `$push`.

use bson::{Document, doc};
use serde_json::json;

use super::{connect, insert, update, watch};
use crate::common::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn an_array_is_reported_whole_unless_the_setting_is_on() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let followers = cluster.followers().await;
    cluster.nodes[followers[1]].kill();
    let node = &cluster.nodes[followers[0]];
    let mut connection = connect(node).await;

    connection.run("shop", insert(doc! { "_id": "a", "list": [0] })).await.ok();
    for (setting, change, expected) in [
        (0, doc! { "$push": { "list": 1 } }, doc! { "list": [0, 1] }),
        (1, doc! { "$push": { "list": { "$each": [2, 3_i64] } } }, doc! { "list.2": 2, "list.3": 3_i64 }),
        (1, doc! { "$pop": { "list": 1 } }, doc! { "list": [0, 1, 2] }),
        (0, doc! { "$addToSet": { "list": 4 } }, doc! { "list": [0, 1, 2, 4] }),
    ] {
        node.put("/api/cluster/settings", json!({ "describeAppends": setting })).await.ok();
        let next = watch(&mut connection, "items", doc! {}).await;
        connection.run("shop", update("a", change)).await.ok();

        let events = connection.run("shop", next).await.batch().1;
        let fields =
            |event: &Document| event.get_document("updateDescription").unwrap().get_document("updatedFields").cloned();
        assert_eq!(events.iter().flat_map(fields).collect::<Vec<_>>(), [expected]);
    }

    cluster.nodes[followers[1]].start().await;
    cluster.digests_agree().await;
}
