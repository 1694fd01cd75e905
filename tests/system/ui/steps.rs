//! The Query page runs a large update in steps, and continues it after a failure.

use serde_json::json;

use crate::browser::Browser;
use crate::common::Node;
use crate::requests::run_ok;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_large_update_runs_in_steps_and_continues_after_a_reload() {
    let node = Node::standalone(json!({"MaxBodyBytes": 32 << 10})).await;
    for batch in 0..6 {
        let document = |n: u64| json!({"_id": format!("{batch}{n:02}"), "n": 0, "pad": "x".repeat(120)});
        node.post("/api/docs?db=shop&col=c", json!((0..100).map(document).collect::<Vec<_>>())).await.ok();
    }
    run_ok(&node, "shop", "db.c.updateOne({_id: '400'}, {$set: {n: 'text'}})").await;

    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/query/shop/c", node.url())).await;
    browser.shows("#query-col", "c").await;
    browser.fill("#query", "UPDATE c SET n = n + 1 WHERE TRUE").await;
    browser.press("main", "Run").await;
    browser.press("dialog", "Run").await;
    browser.press("#result", "Run in steps").await;
    browser.shows("#query-unfinished", "documents done").await;

    browser.fill("#query", "db.c.updateOne({_id: '400'}, {$set: {n: 0}})").await;
    browser.press("main", "Run").await;
    browser.press("dialog", "Run").await;
    browser.shows("#result", "1 document updated").await;
    browser.shows("#query-unfinished", "documents done").await;

    browser.client().refresh().await.unwrap();
    browser.press("#query-unfinished", "Continue").await;
    browser.shows("#result", "600 documents updated").await;
    assert_eq!(run_ok(&node, "shop", "db.c.distinct('n')").await, json!([1]));

    browser.fill("#query", "db.c.deleteMany({})").await;
    browser.click("#query-steps").await;
    browser.press("main", "Run").await;
    browser.shows("dialog", "is not atomic").await;
    browser.press("dialog", "Run").await;
    browser.shows("#result", "600 documents deleted").await;
}
