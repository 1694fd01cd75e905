//! One user's requests do not evict the records that protect the retries of another.

use futures_util::future::join_all;
use serde_json::json;

use crate::common::{Answer, Cluster, Node};
use crate::requests::{basic, run_ok};

const PASSWORD: &str = "the password of a test";
const MODELS: [&str; 2] = ["json", "bson"];
const INCREMENT: &str = "db.sums.updateOne({_id: 'sum'}, {$inc: {n: 100}})";

/// Three nodes, a database with a sum in each value model, and the users `ann` and `eve`.
async fn cluster_with_two_users() -> Cluster {
    let mut cluster = Cluster::start(3).await;
    cluster.nodes[0].post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    cluster.nodes.iter_mut().for_each(|node| node.authorize(basic("admin", PASSWORD)));

    let node = &cluster.nodes[0];
    for db in MODELS {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run_ok(node, db, "db.sums.insertOne({_id: 'sum', n: 0})").await;
    }
    let roles = MODELS.map(|db| json!({ "role": "readWrite", "db": db }));
    for user in ["ann", "eve"] {
        node.post("/api/users", json!({ "username": user, "password": PASSWORD, "roles": roles })).await.ok();
    }
    cluster
}

async fn run_as(node: &Node, user: &str, (header, key): (&str, &str), db: &str, statement: &str) -> Answer {
    let request = node.anonymous("POST", &format!("/api/command?db={db}"));
    let request = request.header("Authorization", basic(user, PASSWORD)).header(header, key);
    node.send(request.body(json!({ "command": statement }).to_string())).await
}

/// Ann adds 100 to each sum with a key, and another 100 in a session.
async fn increment(node: &Node) -> Vec<String> {
    let mut responses = Vec::new();
    for db in MODELS {
        for key in [("Idempotency-Key", db), ("Jettra-Session", &format!("{db};1;0"))] {
            responses.push(run_as(node, "ann", key, db, INCREMENT).await.ok().to_string());
        }
    }
    responses
}

/// Retries [`increment`] on a follower of the next leader.
async fn assert_retry_has_no_effect(cluster: &mut Cluster, first: &[String]) {
    cluster.digests_agree().await;
    let leader = cluster.leader().await;
    cluster.nodes[leader].kill();
    let next = cluster.leader_other_than(leader).await;
    let follower = &cluster.nodes[3 - leader - next];

    assert_eq!(increment(follower).await, first);
    for db in MODELS {
        assert_eq!(follower.get(&format!("/api/doc?db={db}&col=sums&id=sum")).await.ok()["n"], 200, "{db}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_large_results_of_another_user_do_not_make_a_retry_apply_twice() {
    let mut cluster = cluster_with_two_users().await;
    let node = &cluster.nodes[1];
    let first = increment(node).await;

    // Together, these results exceed the default of `maxRequestBytes`.
    node.post("/api/doc?db=json&col=large", json!({ "_id": "l", "n": 0, "pad": "x".repeat(4 << 20) })).await.ok();
    let update = async |key: u32| {
        let statement = "db.large.findOneAndUpdate({_id: 'l'}, {$inc: {n: 1}})";
        run_as(node, "eve", ("Idempotency-Key", &key.to_string()), "json", statement).await
    };
    for key in 0..70 {
        assert_eq!(update(key).await.status, 200);
    }

    // The user who has caused the shortage loses old results, but no key.
    assert_eq!(update(0).await.error("compacted")["applied"], true);
    assert_eq!(update(69).await.status, 200);
    assert_eq!(node.get("/api/doc?db=json&col=large&id=l").await.ok()["n"], 70);
    assert_retry_has_no_effect(&mut cluster, &first).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_and_sessions_of_another_user_do_not_make_a_retry_apply_twice() {
    let mut cluster = cluster_with_two_users().await;
    let node = &cluster.nodes[1];
    node.put("/api/cluster/settings", json!({ "maxRequests": 1_000, "maxSessions": 100 })).await.ok();
    let first = increment(node).await;

    let insert = async |n: u32| {
        let (header, key) = if n.is_multiple_of(8) {
            ("Jettra-Session", format!("{n};1;0"))
        } else {
            ("Idempotency-Key", n.to_string())
        };
        run_as(node, "eve", (header, &key), "json", "db.other.insertOne({})").await.ok()
    };
    let oldest = [insert(0).await, insert(1).await];
    for batch in 1..=50 {
        join_all((25 * batch..25 * (batch + 1)).map(&insert)).await;
    }

    // Both limits have been reached.
    assert_ne!(insert(0).await, oldest[0]);
    assert_ne!(insert(1).await, oldest[1]);
    assert_retry_has_no_effect(&mut cluster, &first).await;
}
