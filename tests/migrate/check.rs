//! The check names everything that stays behind or does not fit.

use mongodb::bson::doc;
use serde_json::json;

use crate::harness::{Migration, Side, assert_has, assert_identical};

#[tokio::test(flavor = "multi_thread")]
async fn parts_that_do_not_move_are_named() {
    let (mut source, target) = Side::pair().await;
    source.client.database("billing").collection("c").insert_one(doc! {}).await.unwrap();
    source.insert("tmp.mr.mine", [doc! {}]).await;
    source.run(doc! { "setDefaultInsertionOrder": true }).await;
    source.node.put("/api/history/retention?db=shop&col=items", json!({ "maxAgeMs": 600_000 })).await.ok();
    let warnings = [
        r#"shop.items: the retention { "maxAgeMs": 600000 } does not move"#,
        "shop.tmp.mr.mine does not move",
        "{setDefaultInsertionOrder: true}",
    ];

    let output = Migration::start(&source, &target, &["--check"]).exits_with(0).await;
    assert_has(&output, &warnings);
    assert!(!output.contains("all databases"), "{output}");

    source.uri += "/shop";
    for option in ["--cutover", "--verify"] {
        let output = Migration::start(&source, &target, &[option]).exits_with(0).await;
        assert_has(&output, &warnings);
        assert_has(&output, &["selects only the database shop, and not billing"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_that_sees_only_some_databases_gets_a_warning() {
    let (mut source, target) = Side::pair().await;
    source.run(doc! { "createUser": "eva", "pwd": "secret-of-eva-1", "roles": ["read"] }).await;
    source.uri = source.uri.replace("//", "//eva:secret-of-eva-1@");

    assert_has(&Migration::start(&source, &target, &["--check"]).exits_with(0).await, &["may not see all databases"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limits_of_the_target_are_checked_exactly() {
    let (source, target) = Side::pair().await;
    let large = doc! { "_id": "large", "text": "x".repeat(5_000) };
    source.client.database("billing").collection("c").insert_one(large).await.unwrap();

    let settings = json!({ "maxDatabases": 2, "maxCollections": 11, "maxDocumentBytes": 4_096 });
    target.node.put("/api/cluster/settings", settings).await.ok();
    let output = Migration::start(&source, &target, &["--cutover"]).exits_with(1).await;
    assert_has(&output, &["maxDatabases from 2 to 3", "maxCollections from 11 to 12", r#"Bytes: _id "large""#]);
    assert!(target.client.list_database_names().await.unwrap().is_empty());

    let settings = json!({ "maxDatabases": 3, "maxCollections": 12, "maxDocumentBytes": 5_100 });
    target.node.put("/api/cluster/settings", settings).await.ok();
    Migration::ready(&source, &target, &[]).await.kill().await;
    Migration::start(&source, &target, &["--cutover"]).exits_with(0).await;
    assert_identical(&source, &target).await;
}
