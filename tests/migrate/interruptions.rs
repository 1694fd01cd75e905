//! An interrupted cutover leaves no verdict behind.

use mongodb::bson::{Document, doc};

use crate::harness::{Migration, Side, assert_has, assert_identical};

/// Leaves the target as a process does that is killed just before it removes its journal.
async fn interrupted_in_the_last_step() -> (Side, Side) {
    let (source, target) = Side::pair().await;
    source.index("sessions", doc! { "name": "ttl", "key": { "at": 1 }, "expireAfterSeconds": 60 }).await;
    source.run(doc! { "create": "log", "capped": true, "size": 4096, "max": 2 }).await;
    for name in ["sessions", "log"] {
        source.insert(name, [doc! { "_id": 1 }, doc! { "_id": 2 }]).await;
    }
    Migration::ready(&source, &target, &[]).await.kill().await;
    assert_has(&Migration::start(&source, &target, &["--verify"]).exits_with(0).await, &["identical"]);

    let db = target.client.database("jettra_migration");
    let journal = db.collection::<Document>(&db.list_collection_names().await.unwrap()[0]);
    let mut entry = journal.find_one(doc! { "_id": "header" }).await.unwrap().unwrap();
    let data = entry.get_binary_generic_mut("data").unwrap();
    let mut header = Document::from_reader(&data[..]).unwrap();
    assert_eq!(header.insert("is_cut_over", true), Some(false.into()));
    *data = header.to_vec().unwrap();
    journal.replace_one(doc! { "_id": "header" }, entry).await.unwrap();

    target.run(doc! { "collMod": "sessions", "index": { "name": "ttl", "expireAfterSeconds": 60 } }).await;
    target.run(doc! { "collMod": "log", "cappedSize": 4096, "cappedMax": 2 }).await;
    (source, target)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_run_copies_later_writes_and_stops_the_writers_again() {
    let (source, target) = interrupted_in_the_last_step().await;
    for name in ["items", "log", "later"] {
        source.insert(name, [doc! { "_id": 9 }]).await;
    }
    // The target may expire a document before the source does.
    target.delete("sessions", doc! { "_id": 1 }).await;

    let output = Migration::start(&source, &target, &["--cutover-command", "echo stopped"]).exits_with(0).await;
    assert_identical(&source, &target).await;
    assert_has(&output, &["\nstopped\n"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_run_compares_everything_again() {
    let (source, target) = interrupted_in_the_last_step().await;
    target.set_key("items", 1, 10).await;
    assert_has(&Migration::start(&source, &target, &["--cutover"]).exits_with(1).await, &["_id 1 has different"]);

    Migration::start(&source, &target, &["--cutover", "--restart"]).exits_with(0).await;
    assert_identical(&source, &target).await;
}
