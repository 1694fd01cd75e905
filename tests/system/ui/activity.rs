//! The Activity page, in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::common::activity::{ENDLESS_SQL, fill};
use crate::common::{Node, contention};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_suggested_index_is_created_and_a_query_is_killed() {
    let node = Node::standalone(json!({"SlowQueryMs": 0})).await;
    let run = |command: &str| node.post("/api/command?db=shop", json!({ "command": command }));
    fill(&node).await;
    // This index has the default name of the suggested one.
    run("db.items.createIndex({'<b>tag': 1, n: 1}, {unique: true, partialFilterExpression: {k: 2}})").await.ok();
    let browser = Browser::open(&format!("{}/#/activity", node.url())).await;
    browser.shows("#operations", "No operation is running").await;

    let find = "db.items.find({'<b>tag': 'private'}).sort({n: -1})";
    run(find).await.ok();
    browser.shows("#slow-queries", "find {<b>tag: ?} sort {n: -1}").await;
    browser.click("#slow-queries button").await;
    browser.press("dialog", "Create").await;
    browser.shows("#index-usage", "unused").await;
    browser.is_gone("#slow-queries button").await;
    assert_eq!(node.get("/api/index?db=shop&col=items").await.ok()[1]["keys"], json!([["<b>tag", 1], ["n", -1]]));
    run(find).await.ok();
    browser.is_gone("#index-usage .chip.warn").await;

    let (response, ()) = tokio::join!(run(ENDLESS_SQL), async {
        browser.shows("#operations", "JOIN items").await;
        browser.click("#operations button").await;
        browser.press("dialog", "Kill").await;
    });
    assert_eq!(response.error("bad_request")["killed"], true);
    browser.shows("#slow-queries", "1 killed").await;
    browser.save_screenshots("activity", true).await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn conflicts_are_listed_by_collection_and_shape() {
    let node = Node::standalone(json!({})).await;
    contention::create_items(&node).await;
    let browser = Browser::open(&format!("{}/#/activity", node.url())).await;
    browser.shows("#contention", "No write has conflicted or waited").await;

    contention::begin(&node, Some(&contention::fail_transaction(&node).await)).await;
    contention::run(&node, None, contention::INCREMENT).await.ok();
    browser.shows("#contention", "transaction {sku: ?}").await;
    browser.save_screenshots("contention", true).await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn background_jobs_are_listed() {
    let node = Node::standalone(json!({})).await;
    fill(&node).await;
    node.put("/api/cluster/settings", json!({"scrubIntervalMs": 1})).await.ok();

    let browser = Browser::open(&format!("{}/#/activity", node.url())).await;
    browser.shows("#jobs", "of about").await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn writers_are_listed_with_their_share_of_the_capacity() {
    let node = Node::standalone(json!({})).await;
    let browser = Browser::open(&format!("{}/#/activity", node.url())).await;
    browser.shows("#writers", "There are no recent writes").await;

    fill(&node).await;
    browser.shows("#writers tbody", "shop").await;
    browser.shows("#writers .activity-share", "%").await;
    browser.save_screenshots("writers", true).await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}
