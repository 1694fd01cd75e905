//! The erasure of documents by id: what clients can read afterwards.

use serde_json::{Value, json};

use super::archive_recovery::Site;
use super::continuous::{URL, archived};
use super::undo::{documents, revision};
use crate::common::{Cluster, LIMIT, Node};
use crate::requests::{client_of, run_ok};

const ID: &str = "persona";
const SECRET: &str = "confidential";

fn assert_clean(text: &str) {
    assert!(!text.contains(ID) && !text.contains(SECRET), "{text}");
}

/// The text of a change stream from `from` until it contains `last`.
async fn stream_until(node: &Node, db: &str, from: u64, last: &str) -> String {
    let read = async {
        let mut response = node.request("GET", &format!("/api/watch?db={db}&col=c&from={from}")).send().await.unwrap();
        let mut text = String::new();
        while !text.contains(last) {
            text += &String::from_utf8_lossy(&response.chunk().await.unwrap().expect(&text));
        }
        text
    };
    tokio::time::timeout(LIMIT, read).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn everything_else_survives_an_erasure_with_a_member_down_in_both_models() {
    let mut cluster = Cluster::start(3).await;
    let followers = cluster.followers().await;
    cluster.nodes[followers[1]].kill();
    let node = &cluster.nodes[followers[0]];

    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run_ok(node, db, "db.c.createIndex({name: 1}, {unique: true})").await;
        let from = revision(node).await;
        let keyed = async |path: &str, body: Value| {
            let request = node.request("POST", &format!("{path}?db={db}&col=c")).body(body.to_string());
            node.send(request.header("Idempotency-Key", format!("{db}{path}"))).await.ok()
        };
        let both = json!([{"_id": ID, "name": SECRET}, {"_id": "other", "name": "plain"}]);
        keyed("/api/docs", both.clone()).await;
        run_ok(node, db, "db.c.updateMany({}, {$set: {n: 1}})").await;
        let at = revision(node).await;
        run_ok(node, db, "db.c.updateMany({}, {$set: {n: 2}})").await;
        let early = node.post("/api/backup", "").await.ok()["file"].take();

        let erased = keyed("/api/history/erase", json!({"ids": [ID, "absent"]})).await;
        assert_eq!((&erased["documents"], &erased["changes"], &erased["results"]), (&json!(1), &json!(4), &json!(1)));
        assert_clean(&keyed("/api/docs", both).await.to_string());
        assert_eq!(documents(node, db, "c").await, json!([{"_id": "other", "name": "plain", "n": 2}]));
        let versions = async |id: &str| node.get(&format!("/api/versions?db={db}&col=c&id={id}")).await.ok();
        assert_eq!(versions(ID).await, json!([]));
        assert_eq!(versions("other").await.as_array().unwrap().len(), 2);

        let late = node.post("/api/backup", "").await.ok()["file"].take();
        for (path, name, source) in [("/api/undo", "undone", None), ("/api/restore", "restored", Some(&late))] {
            let mut body = json!({"db": db, "col": "c", "at": at, "as": name});
            source.into_iter().for_each(|file| body["file"] = file.clone());
            let report = node.post(path, body).await.ok();
            assert!(report["warning"].as_str().unwrap().contains("were erased after that point"), "{report}");
            assert_eq!(documents(node, db, name).await, json!([{"_id": "other", "name": "plain", "n": 1}]));
        }
        let later = json!({"db": db, "col": "c", "at": erased["rev"], "as": "later"});
        assert_eq!(node.post("/api/undo", later).await.ok().get("warning"), None);
        let report = node.post("/api/restore", json!({"file": early, "db": db, "col": "c", "as": "early"})).await.ok();
        assert!(report["warning"].as_str().unwrap().contains("erase them again"), "{report}");

        node.post(&format!("/api/doc?db={db}&col=c"), json!({"_id": "last"})).await.ok();
        let stream = stream_until(node, db, from, r#""id":"last""#).await;
        assert_clean(&stream);
        assert_eq!((stream.matches("event: erased").count(), stream.matches(r#""id":"other""#).count()), (4, 3));

        // A retry does not erase a new document of that id.
        node.post(&format!("/api/doc?db={db}&col=c"), json!({"_id": ID, "name": "new"})).await.ok();
        assert_eq!(keyed("/api/history/erase", json!({"ids": [ID, "absent"]})).await, erased);
        assert_eq!(client_of(node).erase_documents(db, "c", &[ID]).await.unwrap().changes, 2);
    }

    let audit = node.get("/api/query?db=_system&col=_audit&limit=0").await.ok().to_string();
    assert_eq!((audit.matches("begin_erasure").count(), audit.matches("erase_documents").count()), (4, 4));
    assert_clean(&audit);

    cluster.nodes[followers[1]].start().await;
    cluster.digests_agree().await;
    for node in &cluster.nodes {
        assert_eq!(node.get(&format!("/api/versions?db=bson&col=c&id={ID}")).await.ok(), json!([]));
        assert_clean(&node.log());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_from_the_archive_replays_the_erasure_or_warns_that_it_precedes_it() {
    let site = Site::new().await;
    let mut node = site.node("original");
    node.start().await;
    node.post("/api/docs?db=shop&col=c", json!([{"_id": ID, "name": SECRET}, {"_id": "other"}])).await.ok();
    node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    archived(&node, 1).await;
    let before = revision(&node).await;
    let after = client_of(&node).erase_documents("shop", "c", &[ID]).await.unwrap().rev;
    archived(&node, revision(&node).await).await;

    let restore = async |at: u64, name: &str| {
        node.post("/api/restore", json!({ "archive": true, "db": "shop", "col": "c", "as": name, "at": at })).await.ok()
    };
    assert_eq!(restore(after, "after").await.get("warning"), None);
    assert_eq!(documents(&node, "shop", "after").await, json!([{"_id": "other"}]));
    let report = restore(before, "before").await;
    assert!(report["warning"].as_str().unwrap().contains("erase them again"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reused_key_erases_nothing_and_a_retry_returns_no_erased_rows() {
    let node = Node::standalone(json!({})).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        let keyed = async |key: &str, path: &str, body: Value| {
            let request = node.request("POST", path).header("Idempotency-Key", format!("{db} {key}"));
            node.send(request.body(body.to_string())).await
        };
        let statement = json!({ "command": "INSERT INTO c (_id) VALUES ('ann'), ('bob') RETURNING *" });
        let insert = async || keyed("insert", &format!("/api/command?db={db}"), statement.clone()).await;
        let path = format!("/api/history/erase?db={db}&col=c");
        insert().await.ok();

        keyed("erase", &path, json!({ "ids": ["ann"] })).await.ok();
        keyed("erase", &path, json!({ "ids": ["bob"] })).await.error("conflict");
        insert().await.error("compacted");
        assert_eq!(documents(&node, db, "c").await, json!([{ "_id": "bob" }]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_request_erases_nothing() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({"name": "people", "model": "bson"})).await.ok();
    run_ok(&node, "people", "db.c.insertOne({_id: 'a'})").await;
    run_ok(&node, "people", "db.createView('v', 'c', [])").await;
    let erase =
        async |names: &str, ids: Value| node.post(&format!("/api/history/erase?{names}"), json!({"ids": ids})).await;
    for ids in [
        json!([]),
        json!("a"),
        json!([1]),
        json!(["a", "{oops"]),
        json!(["a", "x".repeat(5_000)]),
        json!(vec!["a"; 1_001]),
    ] {
        erase("db=people&col=c", ids).await.error("bad_request");
    }
    for names in ["db=people", "db=people&col=v", "db=people&col=_rules", "db=_system&col=_audit"] {
        erase(names, json!(["a"])).await.error("bad_request");
    }
    for names in ["db=people&col=absent", "db=absent&col=c"] {
        erase(names, json!(["a"])).await.error("not_found");
    }
    assert_eq!(documents(&node, "people", "c").await, json!([{"_id": "a"}]));
}
