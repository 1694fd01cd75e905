//! The Audit page.

use serde_json::json;

use super::import::choose;
use crate::browser::Browser;
use crate::common::{LIMIT, Node, eventually};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_audit_page_shows_changes_and_keeps_its_filters_in_the_address() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({"name": "shop", "model": "bson"})).await.ok();
    for n in 0..55 {
        node.post("/api/cols", json!({"database": "shop", "collection": format!("<b>{n:02}")})).await.ok();
    }
    node.put("/api/cluster/settings", json!({"maxVersions": 7})).await.ok();

    let browser = Browser::open(&node.url()).await;
    browser.click("a[href='#/audit']").await;
    browser.shows("#audit tbody tr", "→ 7").await;
    browser.save_screenshots("audit", false).await;

    choose(&browser, "[name=target]", "<b>").await;
    browser.shows("#audit tbody tr", "<b>54").await;
    browser.press("#audit-pager", "Older").await;
    browser.shows("#audit tbody tr", "<b>04").await;
    browser.client().refresh().await.unwrap();
    browser.shows("#audit tbody tr", "<b>04").await;
    browser.shows("#audit tbody tr:last-child", "<b>00").await;

    choose(&browser, "[name=until]", "2020-01-01 12:00").await;
    browser.shows("#audit", "No entry matches").await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn opening_the_sign_in_page_is_not_a_denial() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/change-password", json!({ "newPassword": "the admins" })).await.ok();
    let browser = Browser::open(&node.url()).await;
    browser.sign_in("admin", "the admins").await;

    // Denials are written in order, so this one comes after any of the page's.
    node.get("/api/dbs").await.error("unauthorized");
    browser.click("a[href='#/audit']").await;
    let entries = eventually(LIMIT, "the denial is listed", async || {
        browser.press("main form", "Search").await;
        let entries = browser.text("#audit").await?;
        if entries.contains("GET /api/dbs") { Ok(entries) } else { Err(entries) }
    })
    .await;
    assert_eq!(entries.matches("access_denied").count(), 1, "{entries}");
    browser.save_screenshots("audit-denial", false).await;
}
