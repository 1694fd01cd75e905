//! Roles for each database on the Users page.

use serde_json::json;

use super::import::choose;
use crate::browser::Browser;
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn editing_roles_preserves_a_concurrent_grant() {
    let node = Node::standalone(json!({})).await;
    let roles = json!([{"role": "writereader", "db": "shop"}]);
    node.post("/api/users", json!({"username": "eva", "password": "evas secret", "roles": roles})).await.ok();
    let browser = Browser::open(&node.url()).await;
    browser.click("a[href='#/users']").await;

    browser.press("[data-user=eva]", "Edit").await;
    browser.press("dialog", "Add a role").await;
    choose(&browser, "#user-roles li:last-child select", "read").await;
    browser.press("dialog", "Save").await;
    browser.shows("dialog .callout.bad", "Enter a database").await;
    browser.fill("#user-roles li:last-child input", "reports").await;
    node.put("/api/users?id=eva", json!({"grant": [{"role": "clusterMonitor"}]})).await.ok();
    browser.press("dialog", "Save").await;
    let row = browser.shows("[data-user=eva]", "on reports").await;
    assert!(row.contains("on shop") && row.contains("clusterMonitor"), "{row}");

    browser.press("[data-user=eva]", "Edit").await;
    browser.pictures("roles", false).await;
    browser.press("#user-roles li:has([value=writereader]:checked)", "Remove").await;
    browser.press("dialog", "Save").await;
    browser.is_gone("[data-user=eva] li:nth-child(3)").await;
    assert!(!node.get("/api/users").await.body.contains("shop"));
    assert_eq!(browser.complaints().await, Vec::<String>::new());
}
