//! The Audit page.

use serde_json::json;

use super::import::choose;
use crate::browser::Browser;
use crate::common::Node;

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
    browser.pictures("audit", false).await;

    choose(&browser, "[name=target]", "<b>").await;
    browser.shows("#audit tbody tr", "<b>54").await;
    browser.press("#audit-pager", "Older").await;
    browser.shows("#audit tbody tr", "<b>04").await;
    browser.client().refresh().await.unwrap();
    browser.shows("#audit tbody tr", "<b>04").await;
    browser.shows("#audit tbody tr:last-child", "<b>00").await;

    choose(&browser, "[name=until]", "2020-01-01 12:00").await;
    browser.shows("#audit", "No entry matches").await;
    assert_eq!(browser.complaints().await, Vec::<String>::new());
}
