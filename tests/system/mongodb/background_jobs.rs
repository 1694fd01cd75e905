//! Large writes yield to other clients, and the operator sees background jobs.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use bson::{Document, doc};
use serde_json::json;

use super::wire::integer;
use super::{connect, contents};
use crate::common::activity::entry;
use crate::common::{Node, free_ports};

/// With [`start`], these take three parts.
const DOCUMENTS: i32 = 1_200;

async fn start() -> Node {
    let node = Node::standalone(json!({ "MongoPort": free_ports(1), "MaxBodyBytes": 1 << 20 })).await;

    let mut client = connect(&node).await;
    let document = |k: i32| doc! { "_id": format!("{k:04}"), "k": k, "n": 0, "pad": "x".repeat(1_000) };
    for batch in (0..DOCUMENTS).map(document).collect::<Vec<_>>().chunks(400) {
        client.run("shop", doc! { "insert": "c", "documents": batch.to_vec() }).await.ok();
    }
    node
}

/// Runs `command` while another client repeats `other`. Returns the reply and the number of repetitions.
async fn run_beside(node: &Node, command: Document, other: impl Fn(i32) -> Document) -> (Document, i32) {
    let mut client = connect(node).await;
    let mut other_client = connect(node).await;
    let is_done = AtomicBool::new(false);

    let large = async {
        let reply = client.run("shop", command).await;
        is_done.store(true, Ordering::Relaxed);
        assert!(reply.is_ok(), "{reply}");
        reply.body
    };
    let small = async {
        let mut count = 0;
        while !is_done.load(Ordering::Relaxed) {
            other_client.run("shop", other(count)).await.ok();
            count += 1;
        }
        count
    };
    tokio::join!(large, small)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_delete_takes_small_commands_beside_a_reader() {
    let node = start().await;
    let applied = async || node.metric::<u64>("jettra_raft_applied_index").await.unwrap();
    let before = applied().await;

    let delete = doc! { "delete": "c", "deletes": [{ "q": { "_id": { "$lt": "1190" } }, "limit": 0 }] };
    let (reply, _) = run_beside(&node, delete, |_| doc! { "find": "other" }).await;

    assert_eq!(reply.get("n").and_then(integer), Some(1_190));
    assert_eq!(contents(&mut connect(&node).await, "shop", "c").await.len(), 10);
    assert!(applied().await - before >= 7);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_update_changes_each_document_once_beside_a_writer_of_the_same_documents() {
    let node = start().await;
    // Even documents match, but stay unchanged.
    let change = doc! { "$set": { "n": { "$add": ["$n", { "$mod": ["$k", 2] }] } } };
    let update = doc! { "update": "c", "updates": [{ "q": {}, "u": [change], "multi": true }] };
    let other = |n: i32| {
        let id = format!("{:04}", n * 37 % DOCUMENTS);
        doc! { "update": "c", "updates": [{ "q": { "_id": id }, "u": { "$inc": { "other": 1 } } }] }
    };
    let (reply, increments) = run_beside(&node, update, other).await;
    assert_eq!(["n", "nModified"].map(|name| reply.get(name).and_then(integer)), [Some(1_200), Some(600)]);

    let group = doc! { "$group": { "_id": [{ "$mod": ["$k", 2] }, "$n"], "other": { "$sum": "$other" } } };
    let totals = doc! { "aggregate": "c", "pipeline": [group], "cursor": {} };
    let groups = connect(&node).await.run("shop", totals).await.batch().1;
    let keys: BTreeSet<_> = groups.iter().map(|group| group.get("_id").unwrap().to_string()).collect();
    assert_eq!(Vec::from_iter(keys), ["[0, 0]", "[1, 1]"]);
    assert_eq!(groups.iter().map(|group| group.get_i32("other").unwrap()).sum::<i32>(), increments);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_is_listed_with_its_progress() {
    let node = start().await;
    node.put("/api/cluster/settings", json!({ "scrubIntervalMs": 3_000 })).await.ok();

    let job = entry(&node, "/api/jobs", "jobs", |job| job["kind"] == "scrub" && job["done"] != 0).await;
    assert_eq!(job["unit"], "keys");
    assert!(job["total"].as_u64() >= Some(1_200), "{job}");
    assert!(node.metric::<f64>("jettra_job_budget_cores").await.unwrap() > 0.0);
}
