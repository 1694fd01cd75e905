//! Running operations, slow queries and index usage over HTTP.

use serde_json::{Value, json};

use crate::common::activity::{ENDLESS_SQL, entry, fill, operation, slow_query};
use crate::common::{Answer, Cluster, LIMIT, Node, eventually};

async fn run(node: &Node, parameters: &str, command: &str) -> Answer {
    node.post(&format!("/api/command?db=shop{parameters}"), json!({ "command": command })).await
}

async fn kill(node: &Node, id: &str) -> Value {
    node.delete(&format!("/api/operations?id={id}")).await.ok()["status"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_kills_running_and_queued_operations_of_a_transaction() {
    let cluster = Cluster::start_with(2, json!({"SlowQueryMs": 3_600_000})).await;
    let (owner, other) = (&cluster.nodes[0], &cluster.nodes[1]);
    fill(owner).await;
    let tx = format!("&timeout=60s&tx={}", owner.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap());
    let delete = format!("DELETE FROM items WHERE n NOT IN ({ENDLESS_SQL})");
    let (deleted, id) = tokio::join!(run(owner, &tx, &delete), async {
        let id = operation(other, "delete", "running").await;
        // A transaction runs one operation at a time.
        for (kind, command) in
            [("find", "db.items.find({n: 'private'})"), ("update", "UPDATE items SET k = 2 WHERE n > 1")]
        {
            let killing = async { kill(other, &operation(other, kind, "queued").await).await };
            assert_eq!(tokio::join!(run(other, &tx, command), killing).0.error("bad_request")["killed"], true);
        }
        assert_eq!(kill(other, &id).await, "killing");
        id
    });
    assert_eq!(deleted.error("bad_request")["killed"], true);
    for kind in ["delete", "find", "update"] {
        slow_query(other, |slow| slow["query"]["kind"] == kind && slow["killed"] == 1).await;
    }
    assert_eq!(kill(other, &id).await, "not_running");
    other.delete("/api/operations?id=7").await.error("bad_request");
    assert_eq!(run(owner, &tx, "SELECT SUM(k) AS k FROM items").await.ok(), json!([{"k": 200}]));

    run(owner, "&timeout=500ms", ENDLESS_SQL).await.error("timeout");
    slow_query(other, |slow| slow["timedOut"] == 1).await;
    assert_eq!(other.get("/api/slow-queries?db=shop").await.ok()["queries"].as_array().unwrap().len(), 4);
    let is_logged = async || Some(owner.log()).filter(|log| log.contains("{n: ?}")).ok_or(owner.log_tail(5));
    assert!(!eventually(LIMIT, "the log has the shape", is_logged).await.contains("private"));
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_queries_and_index_usage_are_summed_over_the_cluster() {
    let mut cluster = Cluster::start_with(3, json!({"SlowQueryMs": 0})).await;
    let node = &cluster.nodes[0];
    fill(node).await;
    let find_on_each_node = async || {
        for (n, node) in cluster.nodes.iter().enumerate() {
            run(node, "", &format!("db.items.find({{tag: 'private-{n}'}}).sort({{n: -1}})")).await.ok();
        }
    };
    find_on_each_node().await;
    let slow = slow_query(node, |slow| slow["count"] == 3).await;
    assert_eq!(slow["query"]["shape"], "{tag: ?} sort {n: -1}");
    assert_eq!([&slow["documentsExamined"], &slow["returned"]], [600, 3]);
    let keys = json!([["tag", 1], ["n", -1]]);
    assert_eq!(slow["suggestedIndexes"], json!([{"collection": "items", "keys": keys}]));

    for (name, keys) in [("suggested", keys), ("unused", json!([["other", 1]]))] {
        node.post("/api/index", json!({"database": "shop", "collection": "items", "name": name, "keys": keys}))
            .await
            .ok();
    }
    find_on_each_node().await;
    let slow = slow_query(node, |slow| slow["count"] == 6).await;
    assert_eq!(slow["suggestedIndexes"], json!([]));
    assert_eq!(slow["keysExamined"], 3);
    run(node, "", "db.items.updateMany({tag: 'private-1'}, {$set: {k: 2}})").await.ok();
    run(node, "", "db.items.updateOne({tag: 'private-2', n: 2}, {$set: {k: 2}})").await.ok();
    for (name, uses) in [("suggested", 5), ("unused", 0)] {
        entry(node, "/api/index/usage?db=shop", "indexes", |index| index["name"] == name && index["uses"] == uses)
            .await;
    }
    run(node, "", "SELECT 1 / n FROM items").await.error("bad_request");
    slow_query(node, |slow| slow["failed"] == 1).await;

    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    for path in ["/api/operations", "/api/slow-queries", "/api/index/usage"] {
        assert_eq!(cluster.nodes[0].get(path).await.ok()["missingNodes"], json!(["node2", "node3"]));
    }
}
