//! Undo and restore despite a short retention, lowered limits and revoked access.

use jettra_client::wire::Undo;
use jettra_client::{JettraClient, Restore};
use serde_json::{Value, json};

use super::undo::{documents, revision};
use crate::common::Node;
use crate::requests::run_ok;

/// Creates a database `app` with a document and a rule of more than 1 KiB each.
async fn app() -> Node {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=app&col=users", json!({ "mail": "a", "pad": "x".repeat(5_000) })).await.ok();
    let rules = vec![json!({ "mail": { "type": "unique" } }); 40];
    node.post("/api/doc?db=app&col=_rules", json!({ "users": rules })).await.ok();
    node
}

async fn add_owner(node: &Node, name: &str, db: &str) {
    let user = json!({ "username": name, "password": "long enough", "role": "owner", "allowed_dbs": [db] });
    node.post("/api/users", user).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn collections_that_are_no_longer_retained_are_named_and_can_be_skipped() {
    let node = app().await;
    for (col, retention) in [("sessions", json!({ "maxAgeMs": 0 })), ("cache", json!({ "maxVersions": 0 }))] {
        run_ok(&node, "app", &format!("db.{col}.createIndex({{token: 1}})")).await;
        node.post(&format!("/api/doc?db=app&col={col}"), "{}").await.ok();
        node.put(&format!("/api/history/retention?db=app&col={col}"), retention).await.ok();
    }
    let at = revision(&node).await;
    node.delete("/api/dbs?name=app").await.ok();
    let file = node.post("/api/backup", "").await.ok()["file"].as_str().unwrap().to_owned();

    let client = JettraClient::builder().url(node.url()).build().unwrap();
    let undo = Undo::database("app", at, "app");
    let error = client.undo_with_report(&undo, &[]).await.unwrap_err().to_string();
    assert!(["sessions", "cache", "skip"].iter().all(|part| error.contains(part)), "{error}");
    let unknown = json!({ "db": "app", "at": at, "as": "app", "skip": ["sessions", "cache", "typo"] });
    node.post("/api/undo", unknown).await.error("not_found");
    let with_col = json!({ "db": "app", "col": "users", "at": at, "as": "x", "skip": ["cache"] });
    node.post("/api/undo", with_col).await.error("bad_request");

    client.undo_with_report(&undo, &["sessions", "cache"]).await.unwrap();
    let wanted = |db| Restore::new(db).from("app").at(at.to_string()).skip("sessions").skip("cache");
    client.restore_with_report(&file, &wanted("stored")).await.unwrap();
    client
        .restore_file_with_report(node.dir().join("data/backups").join(&file), &wanted("sent"), |_| ())
        .await
        .unwrap();
    for db in ["app", "stored", "sent"] {
        assert_eq!(documents(&node, db, "sessions").await, json!([]));
        assert!(run_ok(&node, db, "db.sessions.getIndexes()").await.to_string().contains("token"));
        node.post(&format!("/api/doc?db={db}&col=users"), json!({ "mail": "a" })).await.error("conflict");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_can_be_undone_one_collection_at_a_time_with_its_rules() {
    let node = app().await;
    let rules = documents(&node, "app", "_rules").await;
    let collections = node.get("/api/dbs/app/cols").await.ok();
    let at = revision(&node).await;
    node.delete("/api/dbs?name=app").await.ok();

    let undo = async |db, col| node.post("/api/undo", json!({ "db": db, "col": col, "at": at, "as": col })).await;
    undo("app", "users").await.ok();
    assert_eq!(undo("app", "_rules").await.ok()["documents"], 1);
    assert_eq!(documents(&node, "app", "_rules").await, rules);
    assert_eq!(node.get("/api/dbs/app/cols").await.ok(), collections);
    undo("app", "_rules").await.error("conflict");
    assert_eq!(undo("marks", "_rules").await.ok()["documents"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn limits_that_were_lowered_since_do_not_block_an_undo_or_a_restore() {
    let node = app().await;
    add_owner(&node, "eva", "app").await;
    let at = revision(&node).await;
    let file = node.post("/api/backup?db=app", "").await.ok()["file"].take();
    let lowest = json!({
        "maxDocumentBytes": 1_024, "maxDatabases": 1, "maxCollections": 4, "maxSessions": 100, "maxSessionOutcomes": 16,
    });
    node.put("/api/cluster/settings", lowest).await.ok();

    assert_eq!(node.post("/api/undo", json!({ "db": "app", "at": at, "as": "copy" })).await.ok()["documents"], 2);
    assert_eq!(node.post("/api/restore", json!({ "file": file, "db": "copy" })).await.ok()["documents"], 2);
    let of_users = |name| json!({ "db": "app", "col": "users", "at": at, "as": name });
    assert_eq!(node.post("/api/undo", of_users("one")).await.ok()["documents"], 1);

    // The limits still apply to other writes, whatever their names, and to the copies of an owner.
    let staged = "/api/doc?db=app&col=restoring.1.0123456789abcdef";
    node.post(staged, "{}").await.error("too_large");
    let request = node.anonymous("POST", "/api/undo").basic_auth("eva", Some("long enough"));
    node.send(request.body(of_users("two").to_string())).await.error("too_large");
    node.put("/api/cluster/settings", json!({ "maxCollections": 100 })).await.ok();
    node.post(staged, json!({ "pad": "x".repeat(5_000) })).await.error("too_large");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_undo_of_a_drop_names_the_users_who_lost_their_access() {
    let mut node = app().await;
    add_owner(&node, "former", "app").await;
    node.delete("/api/dbs?name=app").await.ok();
    node.post("/api/doc?db=app&col=c", "{}").await.ok();
    add_owner(&node, "eva", "app").await;
    let at = revision(&node).await;
    let file = node.post("/api/backup?db=app", "").await.ok()["file"].take();
    node.delete("/api/dbs?name=app").await.ok();
    node.restart().await;
    node.catch_up().await;

    let undone = node.post("/api/undo", json!({ "db": "app", "at": at, "as": "app" })).await.ok();
    assert_eq!(undone["usersWithoutAccess"], json!(["eva"]));
    assert!(undone["warning"].as_str().unwrap().contains("eva: add app to their allowed_dbs"), "{undone}");

    let restore = async || node.post("/api/restore", json!({ "file": file, "db": "app" })).await.ok();
    assert_eq!(restore().await["usersWithoutAccess"], json!(["eva"]));
    node.put("/api/users?id=eva", json!({ "allowed_dbs": ["app"] })).await.ok();
    assert_eq!(restore().await["warning"], Value::Null);
}
