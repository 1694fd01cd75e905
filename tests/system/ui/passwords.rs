//! Retained passwords on the Users page.

use serde_json::json;

use super::import::choose;
use crate::browser::Browser;
use crate::common::Node;
use crate::requests::{basic, until};

const OLD: &str = "the first password";
const NEW: &str = "the second password";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn an_old_password_is_retained_shown_and_discarded() {
    let mut node = Node::standalone(json!({})).await;
    node.post("/api/users", json!({ "username": "eva", "password": OLD })).await.ok();
    node.post("/api/change-password", json!({ "newPassword": OLD })).await.ok();
    node.authorize(basic("admin", OLD));
    let status =
        async |user: &str| node.send(node.anonymous("GET", "/api/dbs").basic_auth(user, Some(OLD))).await.status;

    let browser = Browser::open(&node.url()).await;
    browser.sign_in("admin", OLD).await;
    browser.click("a[href='#/users']").await;
    browser.press("[data-user=eva]", "Edit").await;
    browser.fill("#user-password", NEW).await;
    choose(&browser, "#user-retention", "open").await;
    browser.press("dialog", "Save").await;
    browser.shows("[data-user=eva]", "valid until it is discarded. Not used").await;
    assert_eq!(status("eva").await, 200);
    until(&node, "/api/users", "the use is listed", |users| users[1]["retained_password"]["last_used"].is_u64()).await;

    browser.press("[data-user=admin]", "Edit").await;
    browser.fill("#user-old-password", OLD).await;
    browser.fill("#user-password", NEW).await;
    choose(&browser, "#user-retention", "3600000").await;
    browser.press("dialog", "Save").await;
    browser.shows("[data-user=admin]", "valid until 2").await;
    browser.shows("[data-user=eva]", "Last used").await;
    assert_eq!(status("admin").await, 200);

    browser.press("[data-user=eva]", "Discard old password").await;
    browser.press("dialog", "Discard").await;
    browser.is_gone("[data-user=eva] p").await;
    assert_eq!(status("eva").await, 401);
}
