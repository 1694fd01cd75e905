//! A migration destroys nothing, and does not report success for a wrong copy.

use mongodb::bson::doc;
use serde_json::json;

use crate::common::{Cluster, LIMIT, eventually};
use crate::harness::{Migration, Side, assert_has, assert_identical};

#[tokio::test(flavor = "multi_thread")]
async fn a_difference_fails_the_migration_until_it_is_repaired() {
    let (source, target) = Side::pair().await;
    let migration = Migration::ready(&source, &target, &[]).await;
    target.run(doc! { "update": "items", "updates": [{ "q": { "_id": 1 }, "u": { "key": 1_i64 } }] }).await;
    assert_has(&migration.cut_over(1).await, &["shop.items _id 1 has different contents"]);

    target.delete("items", doc! { "_id": 2 }).await;
    target.insert("items", [doc! { "_id": 7 }]).await;
    for option in ["--verify", "--cutover"] {
        let output = Migration::start(&source, &target, &[option]).exits_with(1).await;
        assert_has(&output, &["_id 1 has different", "_id 2 is missing", "_id 7 exists only", "3 differences"]);
    }

    Migration::start(&source, &target, &["--cutover", "--repair"]).exits_with(0).await;
    assert_identical(&source, &target).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_data_is_replaced_only_on_request() {
    let (source, target) = Side::pair().await;
    source.node.post("/api/doc?db=plain&col=c", json!({})).await.ok();
    source.insert("kept", [doc! { "_id": "theirs" }]).await;
    for name in ["items", "kept"] {
        target.insert(name, [doc! { "_id": "mine" }]).await;
    }
    let before = target.contents().await;

    let output = Migration::start(&source, &target, &["--cutover"]).exits_with(1).await;
    assert_has(&output, &["shop.items: already exists", "plain: a json database", "3 problems"]);
    let options = ["--check", "--overwrite", "--cutover", "--exclude", "plain", "--exclude", "shop.kept"];
    Migration::start(&source, &target, &options).exits_with(0).await;
    assert_eq!(target.contents().await, before);

    Migration::start(&source, &target, &options[1..]).exits_with(0).await;
    assert_eq!(target.list("shop", doc! { "find": "items" }).await.len(), 3);
    assert_eq!(target.list("shop", doc! { "find": "kept" }).await, [doc! { "_id": "mine" }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_misspelled_name_is_reported() {
    let (source, target) = Side::pair().await;
    for (options, code, message) in [
        (&["--check", "--exclude-index", "shop.items.i"], 0, "--exclude-index shop.items.i: matches nothing"),
        (&["--overwrite", "--exclude", "shop.item"], 1, "problem  --exclude shop.item: matches nothing"),
        (&["--verify", "--db", "shops"], 1, "no database shops"),
    ] {
        assert_has(&Migration::start(&source, &target, options).exits_with(code).await, &[message]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_collection_that_appears_later_does_not_replace_existing_data() {
    let (source, target) = Side::pair().await;
    target.insert("later", [doc! { "_id": "mine" }]).await;
    let migration = Migration::ready(&source, &target, &[]).await;
    source.insert("later", [doc! { "_id": "theirs" }]).await;

    assert_has(&migration.cut_over(1).await, &["shop.later: already exists"]);
    assert_eq!(target.list("shop", doc! { "find": "later" }).await, [doc! { "_id": "mine" }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_never_its_own_target() {
    let mut cluster = Cluster::with_mongo_ports(2).await;
    let source = Side::of(cluster.nodes.remove(0)).await;
    let target = Side::of(cluster.nodes.remove(0)).await;
    source.insert("items", [doc! {}]).await;
    target.node.catch_up().await;

    assert_has(&Migration::start(&source, &target, &["--overwrite"]).exits_with(1).await, &["the same cluster"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn there_is_no_cutover_without_a_confirmation() {
    let (source, target) = Side::pair().await;
    assert_has(&Migration::start(&source, &target, &[]).exits_with(1).await, &["the input ended"]);

    let output = Migration::start(&source, &target, &["--cutover-command", "exit 7"]).exits_with(1).await;
    assert_has(&output, &["the cutover command failed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_process_takes_the_migration_over() {
    let (source, target) = Side::pair().await;
    let mut first = Migration::ready(&source, &target, &[]).await;
    let second = Migration::ready(&source, &target, &[]).await;

    eventually(LIMIT, "the first process stops", async || first.child.try_wait().unwrap().ok_or(String::new())).await;
    assert_has(&first.exits_with(1).await, &["another process"]);
    second.cut_over(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn users_are_listed_and_passwords_are_hidden() {
    let (mut source, target) = Side::pair().await;
    let address = source.node.mongo_address().unwrap();
    let root = doc! { "createUser": "eva", "pwd": "secret-of-eva-1", "roles": ["root"] };
    source.client.database("admin").run_command(root).await.unwrap();

    source.uri = format!("mongodb://eva:wrong-secret@{address}");
    assert!(!Migration::start(&source, &target, &[]).exits_with(4).await.contains("secret"));

    source.uri = format!("mongodb://eva:secret-of-eva-1@{address}");
    let migration = Migration::ready(&source, &target, &[]).await;
    let arguments = std::fs::read_to_string(format!("/proc/{}/cmdline", migration.child.id().unwrap())).unwrap();
    let output = arguments + &migration.cut_over(0).await;
    assert_has(&output, &[r#"db.createUser({user: "eva", pwd: passwordPrompt(), roles: [{role: "#]);
    assert!(!output.contains("secret"), "{output}");
}
