//! The web UI shows the warnings about SQL names.

use serde_json::json;

use crate::browser::Browser;
use crate::common::Node;

async fn run_misread_query(node: &Node) -> Browser {
    node.post("/api/doc?db=shop&col=staff", json!({ "Email": "a@example.org", "zip": 10115 })).await.ok();
    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/query/shop/staff", node.url())).await;
    browser.shows("#query-col", "staff").await;

    let query = "SELECT s.email, s.zip FROM staff s LEFT JOIN Staff t ON t.zip = s.zip \
        WHERE s.zip NOT LIKE '10%' AND s.zip NOT IN (SELECT zip FROM towns)";
    browser.fill("#query", query).await;
    browser.press("main", "Run").await;
    browser.shows("#result", "Collection Staff does not exist").await;
    browser
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn rows_and_plans_show_each_warning_once() {
    let node = Node::standalone(json!({})).await;
    let browser = run_misread_query(&node).await;
    let warnings = browser.shows("#query-warning", "did you mean \"Email\"?").await;
    assert!(warnings.contains("LIKE matches only text") && warnings.contains("\"towns\""), "{warnings}");
    assert!(!warnings.contains("\"Staff\""), "{warnings}");

    browser.fill("#query", "SELECT ZIP FROM staff").await;
    browser.press("main", "Explain").await;
    browser.shows("#query-warning", "did you mean \"zip\"?").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes screenshots to target/screenshots"]
async fn manual_pictures_of_sql_warnings() {
    let node = Node::standalone(json!({})).await;
    run_misread_query(&node).await.pictures("sql-warnings", true).await;
}
