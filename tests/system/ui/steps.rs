//! The Query page runs a large update in steps, and continues it after a failure.

use serde_json::json;

use crate::browser::Browser;
use crate::common::Node;
use crate::requests::{basic, run_ok};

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

    // A rollback could not undo the steps.
    browser.press("main", "Begin a transaction").await;
    browser.shows("#result", "Transaction started").await;
    browser.fill("#query", "SELECT 41 + 1 AS answer").await;
    browser.press("main", "Run").await;
    browser.shows("#result th", "answer").await;
    browser.press("#query-unfinished", "Continue").await;
    browser.shows("#result", "transaction").await;
    browser.press("main", "Roll back").await;
    browser.shows("#result", "rolled back").await;
    assert_eq!(run_ok(&node, "shop", "db.c.distinct('n')").await, json!([0, 1]));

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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn an_unfinished_run_is_offered_only_to_its_user() {
    const PASSWORD: &str = "long enough";
    let mut node = Node::standalone(json!({})).await;
    run_ok(&node, "shop", "db.c.insertOne({n: 'text'})").await;
    node.post("/api/users", json!({"username": "app", "password": PASSWORD, "role": "admin"})).await.ok();
    node.authorize(basic("app", PASSWORD));
    node.post("/api/users", json!({"username": "other", "password": PASSWORD, "role": "admin"})).await.ok();

    let browser = Browser::open(&node.url()).await;
    let open_as = async |user: &str| {
        browser.sign_in(user, PASSWORD).await;
        browser.shows("#query-col", "c").await;
    };
    browser.goto(&format!("{}/#/query/shop/c", node.url())).await;
    open_as("app").await;
    browser.fill("#query", "db.c.updateMany({}, {$inc: {n: 1}})").await;
    browser.click("#query-steps").await;
    browser.press("main", "Run").await;
    browser.press("dialog", "Run").await;
    browser.shows("#query-unfinished", "0 documents done").await;

    for (user, has_run) in [("other", false), ("app", true)] {
        node.delete("/api/tokens?id=all").await.ok();
        browser.client().refresh().await.unwrap();
        open_as(user).await;

        // The offer appears together with the end of a statement.
        browser.fill("#query", "SELECT 41 + 1 AS answer").await;
        browser.press("main", "Run").await;
        browser.shows("#result", "42").await;
        assert_eq!(browser.text("#query-unfinished").await.is_ok(), has_run, "{user}");
    }
}
