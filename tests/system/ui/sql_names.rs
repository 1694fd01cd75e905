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

async fn run_misread_write(browser: &Browser) {
    browser.fill("#query", "INSERT INTO Staff (_id) VALUES ('b')").await;
    browser.press("main", "Run").await;
    browser.shows("#query-strict", "did you mean \"staff\"?").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_write_with_a_warning_runs_only_on_request() {
    let node = Node::standalone(json!({})).await;
    let browser = run_misread_query(&node).await;
    let stored = async || node.get("/api/doc?db=shop&col=Staff&id=b").await.status;
    run_misread_write(&browser).await;
    assert_eq!(stored().await, 404);

    browser.press("#query-strict", "Run anyway").await;
    browser.shows("#query-warning", "did not exist").await;
    assert_eq!(stored().await, 200);
}

async fn run_mistyped_write(browser: &Browser) {
    browser.fill("#query", "INSERT INTO copy SELECT Email FROM staff WHERE zip <> TRUE").await;
    browser.press("main", "Run").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_write_with_a_wrong_type_is_not_run() {
    let node = Node::standalone(json!({})).await;
    let browser = run_misread_query(&node).await;
    run_mistyped_write(&browser).await;

    browser.shows("#query-strict", "add /* confirm zip with boolean */").await;
    assert_eq!(node.get("/api/count?db=shop&col=copy").await.ok()["count"], 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes screenshots to target/screenshots"]
async fn manual_pictures_of_sql_warnings() {
    let node = Node::standalone(json!({})).await;
    let browser = run_misread_query(&node).await;
    browser.save_screenshots("sql-warnings", true).await;
    run_misread_write(&browser).await;
    browser.save_screenshots("sql-strict", true).await;
    run_mistyped_write(&browser).await;
    browser.shows("#query-strict", "confirm zip").await;
    browser.save_screenshots("sql-types", true).await;
}
