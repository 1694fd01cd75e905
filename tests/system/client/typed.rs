//! Database handles, streams and typed builders against a real node.

use std::io::Read;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt};
use jettra_client::wire::ChangeOp;
use jettra_client::{
    BatchOperation, Collection, ColumnType, Compression, CsvOptions, Error, ErrorCode, ExportOptions, ImportMode,
    ImportOptions, IndexSpec, JettraClient, NewUser, UserRole, UserUpdate, WatchOptions, WriteOptions,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::common::Node;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Item {
    #[serde(rename = "_id")]
    id: String,
    left: u32,
}

fn item(id: &str, left: u32) -> Item {
    Item { id: id.to_owned(), left }
}

async fn start() -> (Node, JettraClient, Collection<Item>) {
    let node = Node::standalone(json!({})).await;
    let client = JettraClient::builder().url(node.url()).build().unwrap();
    let stock = client.database("shop").collection("stock");
    (node, client, stock)
}

async fn download<T>(collection: &Collection<T>, options: &ExportOptions) -> Vec<u8> {
    collection.export(options).await.unwrap().into_stream().map_ok(Vec::from).try_concat().await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_manage_documents_collections_and_databases() {
    let (_node, client, stock) = start().await;
    let shop = client.database("shop");
    shop.create().await.unwrap();
    let created = stock.replace("pen", &item("pen", 3), &WriteOptions::new().if_none_match()).await.unwrap();
    assert_eq!(stock.get_with_rev("pen").await.unwrap(), Some((item("pen", 3), created)));
    assert_eq!(stock.get_with_rev("ink").await.unwrap(), None);

    stock.patch("pen", json!({"left": 2})).await.unwrap();
    let stale = stock.replace("pen", &item("pen", 9), &WriteOptions::new().if_match(created)).await;
    assert_eq!(stale.unwrap_err().code(), Some(ErrorCode::Conflict));
    let rows = shop.command("SELECT * FROM stock WHERE _id = ?", &[json!("pen")]).await.unwrap();
    assert_eq!(rows.parse::<Vec<Item>>().unwrap(), [item("pen", 2)]);

    let take_one = async |tx: &JettraClient| {
        let stock = tx.database("shop").collection::<Item>("stock");
        let (pen, _) = stock.get_with_rev("pen").await?.unwrap();
        stock.save(&item("pen", pen.left - 1)).await
    };
    client.transaction(take_one).await.unwrap();
    assert_eq!(stock.get("pen").await.unwrap(), Some(item("pen", 1)));

    assert!(shop.collection_names().await.unwrap().contains(&"stock".to_owned()));
    stock.drop().await.unwrap();
    assert!(!shop.collection_names().await.unwrap().contains(&"stock".to_owned()));
    shop.drop().await.unwrap();
    assert!(client.list_databases().await.unwrap().iter().all(|database| database.name != "shop"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_stream_crosses_pages_and_ends_after_an_error() {
    let (_node, _client, stock) = start().await;
    let items: Vec<Item> = (0..25).map(|n| item(&format!("i{n:02}"), n)).collect();
    stock.save_many(&items).await.unwrap();

    let stream = stock.find(json!({"left": {"$gte": 3}})).sort("left").page(4).into_stream();
    let found: Vec<Item> = tokio::spawn(stream.try_collect()).await.unwrap().unwrap();
    assert_eq!(found, items[3..]);

    let mut invalid = stock.find(json!({"left": {"$nosuch": 1}})).into_stream();
    assert_eq!(invalid.try_next().await.unwrap_err().code(), Some(ErrorCode::BadRequest));
    assert!(invalid.next().await.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_stream_survives_a_restart_and_resumes_at_a_position() {
    let (mut node, client, stock) = start().await;
    let mut changes = stock.changes(&WatchOptions::new()).await.unwrap().into_stream();
    let everything = client.database("shop").watch().await.unwrap().into_stream();
    stock.save(&item("pen", 3)).await.unwrap();
    let saved = changes.try_next().await.unwrap().unwrap();
    assert_eq!(saved.document, Some(item("pen", 3)));

    node.restart().await;
    client.database("shop").collection("orders").save(&json!({"item": "pen"})).await.unwrap();
    stock.delete("pen").await.unwrap();
    assert_eq!(changes.try_next().await.unwrap().unwrap().op, ChangeOp::Delete);
    let collections: Vec<String> = everything.take(3).map_ok(|change| change.collection).try_collect().await.unwrap();
    assert_eq!(collections, ["stock", "orders", "stock"]);

    let mut resumed = stock.changes(&WatchOptions::new().after(saved.position)).await.unwrap();
    assert_eq!(resumed.next().await.unwrap().op, ChangeOp::Delete);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_applies_all_operations_or_none() {
    let (_node, client, stock) = start().await;
    let orders = client.database("sales").collection::<Value>("orders");
    let rev = stock.save(&item("pen", 3)).await.unwrap().rev;
    let cap = stock.save(&item("cap", 1)).await.unwrap().rev;
    let operations = [
        BatchOperation::replace(&stock, "ink", &item("ink", 7)),
        BatchOperation::patch(&stock, "pen", json!({"left": 2})).if_rev(rev),
        BatchOperation::save(&orders, &json!({"_id": "4711"})).if_absent(),
        BatchOperation::check_absent(&orders, "4712"),
        BatchOperation::check_rev(&stock, "cap", cap),
        BatchOperation::delete(&stock, "cap"),
    ];
    let written = client.write_batch(operations.clone()).await.unwrap();
    assert_eq!(written.results[2].id, "4711");
    assert_eq!(stock.find("{}").all().await.unwrap(), [item("ink", 7), item("pen", 2)]);

    stock.delete("ink").await.unwrap();
    let Err(Error::Server { code, details, .. }) = client.write_batch(operations).await else {
        panic!("a stale revision was accepted");
    };
    assert_eq!((code, &details["operation"]), (ErrorCode::Conflict, &json!(1)));
    assert_eq!(stock.get("ink").await.unwrap(), None);

    let malformed = client.write_batch([BatchOperation::patch(&stock, "pen", "{left")]).await.unwrap_err();
    assert!(malformed.to_string().starts_with("operation 0: the patch is not JSON"), "{malformed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn user_builders_set_roles_databases_and_passwords() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/change-password", json!({"newPassword": "admin's secret"})).await.ok();
    let login = |name, password| JettraClient::builder().url(node.url()).credentials(name, password).build().unwrap();
    let admin = login("admin", "admin's secret");

    let eva = NewUser::new("eva", "first secret").role(UserRole::WriteReader).databases(["shop"]);
    admin.add_user(&eva).await.unwrap();
    assert_eq!(admin.add_user(&eva).await.unwrap_err().code(), Some(ErrorCode::Conflict));
    let user = login("eva", "first secret").own_account().await.unwrap().user;
    assert_eq!((user.role.as_str(), user.allowed_dbs), ("writereader", vec!["shop".to_owned()]));

    admin.update_user("eva", &UserUpdate::new().all_databases().password("second secret")).await.unwrap();
    let user = login("eva", "second secret").own_account().await.unwrap().user;
    assert_eq!((user.role.as_str(), user.allowed_dbs), ("writereader", vec!["*".to_owned()]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_spec_sets_keys_and_options() {
    let (_node, _client, stock) = start().await;
    let spec = IndexSpec::descending("left").then_ascending("a,b").unique().sparse().name("by_left");
    assert_eq!(stock.ensure_index(&spec).await.unwrap().status, "created");
    assert_eq!(stock.ensure_index(&spec).await.unwrap().status, "created");
    let ttl = IndexSpec::ascending("sold").filter(json!({"left": 0})).expire_after(Duration::from_secs(60));
    assert!(stock.ensure_index(&ttl).await.unwrap().ttl.is_some());

    let indexes = stock.index_details().await.unwrap();
    let named = |name: &str| indexes.iter().map(|details| &details.index).find(|index| index.name == name).unwrap();
    assert_eq!(named("by_left").keys, [("left".to_owned(), -1), ("a,b".to_owned(), 1)]);
    assert!(named("by_left").unique && named("by_left").sparse);
    assert!(named("sold").filter.is_some() && named("sold").expire_after_seconds == Some(60));
}

#[tokio::test(flavor = "multi_thread")]
async fn import_and_export_options_reach_the_node() {
    let (_node, client, _) = start().await;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("prices");
    std::fs::write(&path, b"sku;zip;price;day\ncaf\xe9;1067;1,5;31.01.2024\nbad;2;x;01.02.2024\n").unwrap();
    let layout = CsvOptions::new().delimiter(';').decimal_comma(true).header_line(1).key_column("sku");
    let layout = layout.column("zip", ColumnType::String).column("price", ColumnType::Number);
    let options = ImportOptions::csv(layout.column("day", ColumnType::DayFirstDate)).encoding("windows-1252");
    let prices = client.database("shop").collection::<Value>("prices");

    let trial = prices.import(&path, &options.clone().skip_errors().dry_run()).await.unwrap();
    assert_eq!((trial.status.as_str(), prices.count("{}").await.unwrap()), ("checked", 0));
    let report = prices.import(&path, &options.clone().skip_errors()).await.unwrap();
    assert_eq!((report.inserted, report.skipped, report.errors[0].line), (1, 1, 3));
    let stored = prices.get("café").await.unwrap().unwrap();
    assert_eq!([&stored["zip"], &stored["price"], &stored["day"]], [&json!("1067"), &json!(1.5), &json!("2024-01-31")]);
    let again = prices.import(&path, &options.mode(ImportMode::Insert).skip_errors()).await.unwrap();
    assert_eq!((again.count, again.skipped), (0, 2));

    let compressed = download(&prices, &ExportOptions::ndjson().fields("zip").compression(Compression::Gzip)).await;
    let mut text = String::new();
    flate2::read::GzDecoder::new(&compressed[..]).read_to_string(&mut text).unwrap();
    assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), json!({"_id": "café", "zip": "1067"}));
    assert_eq!(download(&prices, &ExportOptions::json().filter(json!({"zip": "0"}))).await, b"[]\n");

    std::fs::write(&path, download(&prices, &ExportOptions::typed_csv().compression(Compression::Zstd)).await).unwrap();
    let copy = client.database("shop").collection::<Value>("copy");
    copy.import(&path, &ImportOptions::csv(CsvOptions::new())).await.unwrap();
    assert_eq!(copy.get("café").await.unwrap(), Some(stored));
}
