//! A `bson` database on the Data page, in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn documents_with_typed_ids_are_listed_edited_and_deleted() {
    let node = Node::standalone(json!({})).await;
    let browser = Browser::open(&format!("{}/#/data", node.url())).await;
    browser.press("section", "Create a database").await;
    browser.fill("dialog input", "shop").await;
    browser.click("#model option[value=bson]").await;
    browser.press("dialog", "Create").await;
    browser.shows("#places .chip", "bson").await;

    let oid = r#"{"$oid":"65a000000000000000000001"}"#;
    node.post("/api/docs?db=shop&col=c", format!(r#"[{{"_id":{oid}}},{{"_id":10}},{{"_id":"10"}}]"#)).await.ok();
    let list = format!("{}/#/data/shop/c", node.url());
    browser.goto(&list).await;
    browser.shows("#live-state", "connected").await;
    browser.shows("#range", "of 3").await;
    node.post("/api/doc?db=shop&col=c", r#"{"_id":9}"#).await.ok();
    browser.shows("#range", "of 4").await;
    let ids = browser.run("return [...document.querySelectorAll('#documents [data-doc]')].map((e) => e.dataset.doc)");
    assert_eq!(ids.await, json!(["9", "10", "\"10\"", oid]));

    browser.click("#documents tr:nth-child(4) a").await;
    browser.press(".data-document", "Edit").await;
    browser.fill("#editor", r#"{"at":{"$date":0}}"#).await;
    browser.press(".data-document", "Save").await;
    browser.shows("#document", "1970-01-01").await;
    browser.goto(&list).await;
    browser.click("#documents tr:nth-child(3) a").await;
    browser.press(".data-document", "Delete").await;
    browser.shows("#data-bar", "Deleted \"10\"").await;

    let left = format!(r#"[{{"_id":9}},{{"_id":10}},{{"_id":{oid},"at":{{"$date":"1970-01-01T00:00:00.000Z"}}}}]"#);
    assert_eq!(node.get("/api/query?db=shop&col=c").await.body, left);
    assert_eq!(browser.complaints().await, Vec::<String>::new());
}
