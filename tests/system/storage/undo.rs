//! Undo from the recovery window.

use jettra_client::JettraClient;
use jettra_client::wire::Undo;
use serde_json::{Value, json};

use crate::common::{Cluster, Node};
use crate::requests::run_ok;

pub async fn documents(node: &Node, db: &str, col: &str) -> Value {
    node.get(&format!("/api/query?db={db}&col={col}&limit=0")).await.ok()
}

/// A revision that follows every acknowledged write.
pub async fn revision(node: &Node) -> u64 {
    node.post("/api/doc?db=marks&col=c", "{}").await.ok()["rev"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn updates_deletes_and_drops_are_undone_exactly_through_a_follower_in_both_models() {
    let cluster = Cluster::start(2).await;
    let node = &cluster.nodes[cluster.followers().await[0]];
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        let early = revision(node).await;
        node.post("/api/index", json!({ "database": db, "collection": "c", "field": "n", "unique": true })).await.ok();
        let all: Value = (0..1_200).map(|n| json!({ "_id": format!("d{n}"), "n": n })).collect();
        node.post(&format!("/api/docs?db={db}&col=c"), all).await.ok();
        run_ok(node, db, "db.c.deleteMany({n: {$lt: 100}})").await;
        let (at, expected) = (revision(node).await, documents(node, db, "c").await);
        let undo = async |at: u64, name: &str| {
            node.post("/api/undo", json!({ "db": db, "col": "c", "at": at, "as": name })).await
        };

        run_ok(node, db, "db.c.updateMany({n: {$lt: 700}}, {$set: {wrong: true}})").await;
        run_ok(node, db, "db.c.deleteMany({n: {$gt: 500}})").await;
        run_ok(node, db, "db.c.insertMany([{_id: 'd1', n: -1}, {_id: 'd600', n: -2}])").await;
        assert_eq!(undo(at, "before").await.ok()["documents"], 1_100);
        assert_eq!(documents(node, db, "before").await, expected);
        undo(at, "c").await.error("conflict");
        undo(at, "restoring.1.0123456789abcdef").await.error("bad_request");
        undo(early, "x").await.error("not_found");
        undo(at + 1_000_000, "x").await.error("bad_request");

        node.delete(&format!("/api/cols?database={db}&collection=c")).await.ok();
        undo(at, "c").await.ok();
        assert_eq!(documents(node, db, "c").await, expected);

        let whole = json!({ "db": db, "at": at, "as": db });
        node.post("/api/undo", &whole).await.error("conflict");
        node.delete(&format!("/api/dbs?name={db}")).await.ok();
        for _attempt in 0..2 {
            node.send(node.request("POST", "/api/undo").header("Idempotency-Key", db).body(whole.to_string()))
                .await
                .ok();
        }
        assert_eq!((documents(node, db, "c").await, documents(node, db, "before").await), (expected, json!([])));
        node.post(&format!("/api/doc?db={db}&col=c"), json!({ "n": 100 })).await.error("conflict");
    }
    assert_eq!(node.get("/api/restore").await.ok(), json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_needs_present_rights_and_an_administrator_for_a_dropped_database() {
    let node = Node::standalone(json!({})).await;
    for db in ["own", "other", "reused", "moved", "old"] {
        node.post(&format!("/api/doc?db={db}&col=c"), "{}").await.ok();
    }
    node.put("/api/history/retention?db=old&col=c", json!({ "maxVersions": 5 })).await.ok();
    let at = revision(&node).await;
    node.delete("/api/dbs?name=reused").await.ok();
    for (from, to) in [("moved", "hidden"), ("old", "new")] {
        node.post("/api/dbs/rename", json!({ "oldName": from, "newName": to })).await.ok();
    }
    node.post("/api/doc?db=reused&col=c", "{}").await.ok();
    let allowed = ["own", "reused", "moved", "new", "copy"];
    node.post(
        "/api/users",
        json!({ "username": "eva", "password": "long enough", "role": "owner", "allowed_dbs": allowed }),
    )
    .await
    .ok();
    node.post("/api/change-password", json!({ "newPassword": "long enough" })).await.ok();
    let request = |user, method, path| node.anonymous(method, path).basic_auth::<&str, _>(user, Some("long enough"));
    for (user, mut body, status) in [
        ("eva", json!({ "db": "other", "col": "c", "as": "x", "into": "own" }), 403),
        ("eva", json!({ "db": "own", "col": "c", "as": "x", "into": "other" }), 403),
        ("eva", json!({ "db": "own", "as": "elsewhere" }), 403),
        ("eva", json!({ "db": "reused", "col": "c", "as": "x" }), 403),
        ("eva", json!({ "db": "moved", "col": "c", "as": "x", "into": "own" }), 403),
        ("eva", json!({ "db": "own", "col": "c", "as": "x" }), 200),
        ("eva", json!({ "db": "new", "as": "copy" }), 200),
        ("admin", json!({ "db": "reused", "col": "c", "as": "x" }), 200),
    ] {
        body["at"] = at.into();
        let response = node.send(request(user, "POST", "/api/undo").body(body.to_string())).await;
        assert_eq!(response.status, status, "{body}: {}", response.body);
    }
    assert_eq!(node.send(request("eva", "GET", "/api/count?db=copy&col=c")).await.ok()["count"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_restores_the_options_and_the_order_of_a_capped_collection() {
    let node = Node::standalone(json!({})).await;
    run_ok(&node, "d", "db.createCollection('log', {capped: true, size: 100000, max: 3, validator: {n: {$gt: 0}}})")
        .await;
    run_ok(&node, "d", "db.log.insertOne({_id: 'z', n: 1})").await;
    run_ok(&node, "d", "db.log.insertMany([{_id: 'y', n: 2}, {_id: 'x', n: 3}])").await;
    let at = revision(&node).await;
    run_ok(&node, "d", "db.log.insertOne({_id: 'w', n: 4})").await;
    let client = JettraClient::builder().url(node.url()).build().unwrap();
    assert_eq!(
        client.undo_with_report(&Undo::collection("d", "log", at, "copy"), &[]).await.unwrap().restored.documents,
        3
    );

    node.post("/api/doc?db=d&col=copy", json!({ "n": 0 })).await.error("validation_failed");
    for evicted in ["z", "y", "x"] {
        node.get(&format!("/api/doc?db=d&col=copy&id={evicted}")).await.ok();
        node.post("/api/doc?db=d&col=copy", json!({ "n": 9 })).await.ok();
        node.get(&format!("/api/doc?db=d&col=copy&id={evicted}")).await.error("not_found");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_restore_keeps_insertion_order_retention_indexes_and_views() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "d", "model": "bson" })).await.ok();
    for statement in [
        "db.createCollection('log', {capped: true, size: 100000, max: 5})",
        "db.log.insertMany([{_id: 9}, {_id: 3}, {_id: 7, t: 'dogs'}, {_id: 1}, {_id: 8}, {_id: 2}])",
        "db.log.updateOne({_id: 1}, {$set: {t: 'cats'}})",
        "db.createCollection('view', {viewOn: 'log', pipeline: [{$limit: 2}]})",
        "db.c.createIndex({t: 'text'})",
        "db.c.createIndex({at: '2dsphere'}, {hidden: true})",
        "db.c.createIndex({t: 1}, {collation: {locale: 'en', strength: 2}})",
    ] {
        run_ok(&node, "d", statement).await;
    }
    let retention = json!({ "maxVersions": 7, "maxAgeMs": 3_000_000 });
    node.put("/api/history/retention?db=d&col=c", &retention).await.ok();
    run_ok(&node, "d", "db.log.aggregate([{$out: 'c'}])").await;
    let contents = async |db: &str| {
        let usage = node.get(&format!("/api/history?db={db}")).await.ok();
        let mut collections = usage["collections"].as_array().unwrap().iter().filter(|one| one["col"] == "c");
        assert_eq!(collections.find(|one| one["documents"] == 5).unwrap()["retention"], retention, "{db}");
        let mut results = Vec::new();
        for query in ["db.log.find()", "db.view.find()", "db.c.getIndexes()", "db.c.find({$text: {$search: 'dog'}})"] {
            results.push(run_ok(&node, db, query).await);
        }
        results
    };
    let (at, expected) = (revision(&node).await, contents("d").await);
    let of_database = node.post("/api/backup?db=d", "").await.ok()["file"].take();

    run_ok(&node, "d", "db.log.insertMany([{_id: 20}, {_id: 21}, {_id: 22}])").await;
    node.post("/api/undo", json!({ "db": "d", "at": at, "as": "evicted" })).await.ok();
    node.delete("/api/dbs?name=d").await.ok();
    node.post("/api/undo", json!({ "db": "d", "at": at, "as": "dropped" })).await.ok();
    for col in ["log", "view", "c"] {
        node.post("/api/undo", json!({ "db": "d", "col": col, "at": at, "as": col, "into": "singly" })).await.ok();
    }
    let full = node.post("/api/backup", "").await.ok()["file"].take();
    node.post("/api/restore", json!({ "file": of_database, "db": "file" })).await.ok();
    node.post("/api/restore", json!({ "file": full, "from": "d", "db": "point", "at": at })).await.ok();
    for db in ["evicted", "dropped", "singly", "file", "point"] {
        assert_eq!(contents(db).await, expected, "{db}");
    }
}
