//! The Storage page, in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::common::{LIMIT, Node, eventually};
use crate::requests::until;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn retention_is_lowered_and_history_is_purged() {
    let node = Node::standalone(json!({})).await;
    for n in 0..4 {
        node.post("/api/doc?db=shop&col=items", json!({"_id": "a", "n": n})).await.ok();
    }
    let versions = async || node.get("/api/versions?db=shop&col=items&id=a").await.ok().as_array().unwrap().len();
    let browser = Browser::open(&format!("{}/#/storage", node.url())).await;
    browser.shows("#recovery-window", "oldest restorable time").await;
    browser.press("#sizes", "Set retention").await;
    browser.fill("#max-versions", "2").await;
    browser.press("dialog", "Save").await;
    browser.shows("#sizes", "2 versions").await;
    assert_eq!(versions().await, 2);
    browser.press("#sizes", "Purge history").await;
    browser.press("dialog", "Purge").await;
    browser.shows("#storage-outcome", "DataDir/log").await;
    assert_eq!(versions().await, 0);
    browser.press("#cleanup", "Check the cleanup").await;
    browser.shows("#storage-outcome", "No cleanup").await;

    browser.press("#sizes", "Purge history").await;
    browser.click("#purge-cleans").await;
    browser.press("dialog", "Purge").await;
    browser.shows("#storage-outcome", "cleaned in the background").await;
    browser.press("#sizes", "Erase documents").await;
    browser.fill("#erased-ids", "a").await;
    browser.press("dialog", "Erase").await;
    browser.shows("#storage-outcome", "Erased 1 of 1 document").await;
    assert_eq!(node.get("/api/query?db=shop&col=items").await.ok(), json!([]));
    until(&node, "/api/history/cleanup", "the cleanup is complete", |status| status["complete"] == true).await;
    browser.press("#cleanup", "Check the cleanup").await;
    let status = browser.shows("#storage-outcome", "is complete").await;
    assert!(status.contains(": done") && !status.contains("Not cleaned"), "{status}");
    browser.save_screenshots("storage", true).await;
    assert_eq!(browser.console_errors().await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn an_erased_document_leaves_an_open_page() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/docs?db=shop&col=c", json!([{"_id": "an-erased-id"}, {"_id": "kept"}])).await.ok();

    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/data/shop/c", node.url())).await;
    browser.shows("#live-state", "connected").await;
    browser.shows("main", "an-erased-id").await;

    node.post("/api/history/erase?db=shop&col=c", json!({"ids": ["an-erased-id"]})).await.ok();
    eventually(2 * LIMIT, "the erased row is gone", async || {
        let text = browser.text("main").await?;
        if text.contains("an-erased-id") { Err(text) } else { Ok(()) }
    })
    .await;
    browser.shows("main", "kept").await;
}
