//! The web UI reports typed values that a `json` database stores as strings.

use bson::{DateTime, doc};

use crate::browser::Browser;
use crate::common::Node;
use crate::mongodb::wire::Connection;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn statements_imports_and_the_doctor_show_lost_types() {
    let node = Node::with_mongo_port().await;
    node.post("/api/doc?db=shop&col=c", "{}").await.ok();
    let mut connection = Connection::open(&node.mongo_address().unwrap()).await.unwrap();
    connection.run("shop", doc! { "insert": "c", "documents": [{ "at": DateTime::now() }] }).await.ok();

    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/cluster", node.url())).await;
    browser.shows("#findings", "--model bson").await;

    browser.goto(&format!("{}/#/query/shop/c", node.url())).await;
    browser.shows("#query-col", "c").await;
    browser.fill("#query", "db.c.insertOne({at: new Date()})").await;
    browser.press("main", "Run").await;
    browser.shows("#query-warning", "--model bson").await;

    let file = tempfile::NamedTempFile::with_suffix(".json").unwrap();
    std::fs::write(&file, r#"{"at":{"$date":"2024-05-01T00:00:00Z"}}"#).unwrap();
    browser.goto(&format!("{}/#/data/shop/c", node.url())).await;
    browser.press("section", "Import").await;
    browser.fill_file("#import-file", file.path()).await;
    browser.shows("#import-warnings", "--model bson").await;
}
