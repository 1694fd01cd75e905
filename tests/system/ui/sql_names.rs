//! The web UI shows why SQL was rejected, and confirms the findings on request.

use serde_json::{Value, json};

use crate::browser::Browser;
use crate::common::Node;

const MISTYPED_QUERY: &str = "SELECT COUNT(*) AS matches FROM staff WHERE active = 1";
const MISTYPED_WRITE: &str = "DELETE FROM staff WHERE active <> 1; -- the inactive ones";

async fn open_staff(node: &Node) -> Browser {
    node.post("/api/doc?db=shop&col=staff", json!({ "Email": "a@example.org", "active": true })).await.ok();
    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/query/shop/staff", node.url())).await;
    browser.shows("#query-col", "staff").await;
    browser
}

async fn submit(browser: &Browser, statement: &str, label: &str) {
    browser.fill("#query", statement).await;
    browser.press("form", label).await;
}

async fn submit_mistyped_write(browser: &Browser) {
    submit(browser, MISTYPED_WRITE, "Run").await;
    browser.press("dialog", "Run").await;
    browser.shows("#query-findings", "Run anyway").await;
}

async fn editor_text(browser: &Browser) -> Value {
    browser.run("return document.querySelector('#query').value").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_rejected_statement_runs_only_with_its_confirmation() {
    let node = Node::standalone(json!({})).await;
    let browser = open_staff(&node).await;
    let count = async || node.get("/api/count?db=shop&col=staff").await.ok()["count"].clone();

    // A query.
    submit(&browser, MISTYPED_QUERY, "Run").await;
    browser.shows("#query-findings", "active").await;
    browser.press("#query-findings", "Run anyway").await;
    browser.shows("#result th", "matches").await;
    assert_eq!(editor_text(&browser).await, format!("{MISTYPED_QUERY}\n/* confirm active with number */"));

    // Explain keeps the confirmation.
    browser.press("form", "Explain").await;
    browser.shows("#plan", "Scan the collection").await;

    // The button does not overwrite a correction.
    submit(&browser, "SELECT email FROM staff", "Run").await;
    browser.shows("#query-findings", "Email").await;
    browser.fill("#query", "SELECT Email FROM staff").await;
    assert_eq!(browser.run("return document.querySelector('#query-findings button').disabled").await, true);

    // The page explains FIND as a SELECT, which is not checked.
    submit(&browser, "FIND IN staff WHERE active = 1", "Explain").await;
    browser.shows("#plan", "Scan the collection").await;

    // A write, with a comment at its end that must not swallow the confirmation.
    submit_mistyped_write(&browser).await;
    assert_eq!(count().await, 1);
    browser.press("#query-findings", "Run anyway").await;
    browser.shows("#result", "1 document deleted").await;
    assert_eq!(editor_text(&browser).await, format!("{MISTYPED_WRITE}\n/* confirm active with number */"));
    assert_eq!(count().await, 0);

    // Without a comment that helps, there is no button.
    let reject = r#"window.fetch = async () => Response.json(
        { error: { code: "bad_request", message: "rejected", warnings: ["<b>a finding</b>"] } }, { status: 400 })"#;
    browser.run(reject).await;
    submit(&browser, "SELECT 1", "Run").await;
    let findings = browser.shows("#query-findings", "<b>a finding</b>").await;
    assert!(!findings.contains("anyway"), "{findings}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes screenshots to target/screenshots"]
async fn manual_pictures_of_sql_findings() {
    let node = Node::standalone(json!({})).await;
    let browser = open_staff(&node).await;
    submit_mistyped_write(&browser).await;
    browser.save_screenshots("sql-findings", true).await;
}
