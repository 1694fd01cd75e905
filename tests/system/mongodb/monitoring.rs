//! The commands and fields that monitoring tools read, and `validate`.

use bson::{Bson, Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::wire::{Connection, integer};
use super::{add_user, connect, connect_as, insert, node_with_password, update, watch};
use crate::common::{LIMIT, Node, eventually, free_ports};

const NAMESPACE_NOT_FOUND: i64 = 26;

/// The value at a path whose parts are separated by slashes.
fn at<'a>(document: &'a Document, path: &str) -> &'a Bson {
    match path.split_once('/') {
        Some((name, rest)) => at(document.get_document(name).unwrap(), rest),
        None => document.get(path).unwrap_or_else(|| panic!("{path} is missing in {document}")),
    }
}

fn number(document: &Document, path: &str) -> i64 {
    integer(at(document, path)).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn top_counts_each_kind_of_command_but_not_the_waits_of_a_stream() {
    let node = Node::with_mongo_port().await;
    let mut client = connect(&node).await;
    for command in [insert(doc! { "_id": 1 }), insert(doc! { "_id": 2 }), update(1, doc! { "n": 1 })] {
        client.run("shop", command).await.ok();
    }
    let cursor = client.run("shop", doc! { "find": "items", "batchSize": 1 }).await.batch().0;
    client.run("shop", doc! { "getMore": cursor, "collection": "items" }).await.ok();
    let idle = watch(&mut client, "items", doc! {}).await;
    client.run("shop", idle).await.ok();

    let top = client.run("admin", doc! { "top": "1" }).await.ok();
    let names = ["total", "readLock", "writeLock", "queries", "getmore", "insert", "update", "remove", "commands"];
    let totals = |unit: &str| names.map(|name| number(&top, &format!("totals/shop.items/{name}/{unit}")));
    assert_eq!(totals("count"), [6, 3, 3, 1, 1, 2, 1, 0, 1]);
    let [total, reads, writes, ..] = totals("time");
    assert_eq!(total, reads + writes);

    let status = client.run("admin", doc! { "serverStatus": 1 }).await.ok();
    assert_eq!(number(&status, "opLatencies/writes/latency"), writes);
    assert_eq!(number(&status, "opLatencies/reads/ops"), 3);
    assert_eq!(number(&status, "metrics/cursor/open/total"), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_diagnostic_commands_report_the_host_and_the_configured_version() {
    let settings = json!({ "MongoPort": free_ports(1), "MongoReplicaSet": "rs0", "MongoVersion": "8.0.4" });
    let node = Node::standalone(settings).await;
    node.catch_up().await;
    let mut client = connect(&node).await;

    let build = client.run("admin", doc! { "buildInfo": 1 }).await.ok();
    assert_eq!(at(&build, "versionArray"), &Bson::from(vec![8, 0, 4, 0]));
    let parameters = client.run("admin", doc! { "getParameter": "*" }).await.ok();
    assert_eq!(at(&parameters, "featureCompatibilityVersion/version").as_str(), Some("8.0"));
    assert_eq!(number(&client.run("admin", doc! { "hello": 1 }).await.ok(), "maxWireVersion"), 21);

    assert!(!client.run("admin", doc! { "noSuchCommand": 1 }).await.is_ok());
    let data = client.run("admin", doc! { "getDiagnosticData": "1" }).await.ok();
    assert_eq!(at(&data, "data/serverStatus/version").as_str(), Some("8.0.4"));
    assert_eq!(at(&data, "data/replSetGetStatus/set").as_str(), Some("rs0"));
    assert_eq!(number(&data, "data/serverStatus/asserts/user"), 1);
    assert_eq!(number(&data, "data/serverStatus/uptimeEstimate"), number(&data, "data/serverStatus/uptime"));

    let machine = node.get("/api/metrics").await.ok();
    let host = client.run("admin", doc! { "hostInfo": 1 }).await.ok();
    assert_eq!(number(&host, "system/memSizeMB"), machine["ramTotal"].as_i64().unwrap() >> 20);
    assert_eq!(number(&host, "system/cpuAddrSize"), i64::from(usize::BITS));
    let sizes = client.run("shop", doc! { "dbStats": 1 }).await.ok();
    assert!((1.0..=sizes.get_f64("fsTotalSize").unwrap()).contains(&sizes.get_f64("fsUsedSize").unwrap()));
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_are_listed_for_their_user_and_for_administrators() {
    let node = node_with_password().await;
    add_user(&node, "ada", "reader", "shop").await;
    add_user(&node, "bob", "reader", "shop").await;
    let mut idle = connect_as(&node, "ada").await;
    idle.run("shop", doc! { "find": "items" }).await.ok();
    let id = number(&idle.run("admin", doc! { "hello": 1 }).await.ok(), "connectionId");

    let expect = async |user: &str, has_all: bool, count: usize| {
        let mut client = connect_as(&node, user).await;
        eventually(LIMIT, user, async || {
            let list = client.run("admin", doc! { "currentOp": 1, "$all": has_all, "connectionId": id }).await.ok();
            if list.get_array("inprog").unwrap().len() == count { Ok(()) } else { Err(list.to_string()) }
        })
        .await;
    };
    expect("ada", true, 1).await;
    expect("admin", true, 1).await;
    expect("admin", false, 0).await;
    expect("bob", true, 0).await;
    drop(idle);
    expect("admin", true, 0).await;
}

async fn uuid(client: &mut Connection, name: &str) -> Bson {
    let (_, rows) = client.run("shop", doc! { "listCollections": 1, "filter": { "name": name } }).await.batch();
    at(&rows[0], "info/uuid").clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_uuid_follows_its_collection_and_the_total_size_follows_the_filter() {
    let node = Node::with_mongo_port().await;
    let mut client = connect(&node).await;
    client.run("shop", insert(doc! { "_id": 1 })).await.ok();
    let original = uuid(&mut client, "items").await;
    assert!(matches!(&original, Bson::Binary(binary) if binary.to_uuid().is_ok()), "{original}");

    client.run("admin", doc! { "renameCollection": "shop.items", "to": "shop.renamed" }).await.ok();
    client.run("shop", insert(doc! { "_id": 1 })).await.ok();
    assert_eq!(uuid(&mut client, "renamed").await, original);
    assert_ne!(uuid(&mut client, "items").await, original);

    client.run("other", insert(doc! { "_id": 1 })).await.ok();
    let list = client.run("admin", doc! { "listDatabases": 1, "filter": { "name": "other" } }).await.ok();
    assert_eq!(list.get_i64("totalSize").unwrap(), r#"{"_id":1}"#.len() as i64);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_validations_during_writes_find_no_corruption() {
    let node = Node::with_mongo_port().await;
    let mut client = connect(&node).await;
    let documents: Vec<_> = (0..600).map(|n| doc! { "_id": n, "tags": [n, "all"] }).collect();
    client.run("shop", doc! { "insert": "items", "documents": documents }).await.ok();
    let index = doc! { "key": { "tags": 1 }, "name": "tags" };
    client.run("shop", doc! { "createIndexes": "items", "indexes": [index] }).await.ok();

    let check = async |n: i32| {
        let mut client = connect(&node).await;
        for round in 0..3 {
            client.run("shop", update(n * 70 + round, doc! { "tags": [-1, "changed"] })).await.ok();
            let report = client.run("shop", doc! { "validate": "items", "full": true }).await.ok();
            assert!(report.get_bool("valid").unwrap(), "{report}");
            assert_eq!(report.get_document("keysPerIndex").unwrap(), &doc! { "_id_": 600, "tags": 1_200 });
        }
    };
    join_all((0..8).map(&check)).await;

    client.run("shop", doc! { "validate": "missing" }).await.error(NAMESPACE_NOT_FOUND);
    assert!(!client.run("shop", doc! { "validate": "items", "repair": true }).await.is_ok());
}
