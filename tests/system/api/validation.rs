//! Transactions over HTTP depend only on the fields that they use, also through another node.

use serde_json::json;

use crate::common::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn patches_queries_and_sql_keep_a_concurrent_change_of_another_field() {
    let cluster = Cluster::start(3).await;
    let [owner, relay, other] = [0, 1, 2].map(|n| &cluster.nodes[n]);

    for model in ["json", "bson"] {
        owner.post("/api/dbs", json!({ "name": model, "model": model })).await.ok();
        let document = format!("/api/doc?db={model}&col=c&id=a");
        let stored = json!({ "_id": "a", "stock": 9, "price": 1, "views": 0 });
        owner.post(&format!("/api/doc?db={model}&col=c"), stored).await.ok();

        for (views, fields) in [(1, "price"), (2, "price,views")] {
            let tx = owner.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
            relay.get(&format!("/api/query?db={model}&col=c&fields={fields}&limit=5&tx={tx}")).await.ok();
            relay.patch(&format!("{document}&tx={tx}"), json!({ "price": 2 })).await.ok();
            let sell = json!({ "command": "UPDATE c SET stock = stock - 1 WHERE price = 2" });
            relay.post(&format!("/api/command?db={model}&tx={tx}"), sell).await.ok();

            other.patch(&document, json!({ "views": views })).await.ok();
            let commit = relay.post(&format!("/api/tx/commit?txID={tx}"), "").await;
            assert_eq!(commit.status, if fields == "price" { 200 } else { 409 }, "{}", commit.summary());
            for node in &cluster.nodes {
                assert_eq!(
                    node.get(&document).await.ok(),
                    json!({ "_id": "a", "stock": 8, "price": 2, "views": views })
                );
            }
        }
    }
}
