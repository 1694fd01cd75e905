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
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn typed_values_are_readable_and_survive_an_edit() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({"name": "shop", "model": "bson"})).await.ok();
    let insert = r#"db.c.insertOne({_id: ObjectId('65a000000000000000000001'), name: 'Ada', price: Decimal128('12.50'),
        at: ISODate('2024-05-01T10:00:00Z'), weight: 5.0, others: [Long(5), Long('4611686018427387905'), NaN, -0, UUID(),
        BinData(128, 'AQI='), /a"}/is, Timestamp(1, 2), MinKey(), MaxKey(), new Date(-1), new Date(300000000000000),
        new Date(4611686018427387905), Code('x'), Code('x', {x: Long(1)}), BSONSymbol('s'), DBRef('c', ObjectId()),
        {$dbPointer: {$ref: 'c', $id: ObjectId()}}, {$undefined: true}, '{"$minKey":1}']})"#;
    for command in [insert, "db.createView('v', 'c', [{$project: {_id: 0, others: 1}}, {$unwind: '$others'}])"] {
        node.post("/api/command?db=shop", json!({"command": command})).await.ok();
    }
    let before = node.get("/api/query?db=shop&col=c").await.body;

    let browser = Browser::open(&format!("{}/#/data/shop/c", node.url())).await;
    browser.shows("#documents", "price Decimal128").await;
    browser.shows("#documents", "2024-05-01 10:00:00").await;
    browser.fill("#filter", "65a000000000000000000001").await;
    browser.press(".data-filter", "Find").await;
    browser.shows("#range", "of 1 matching").await;
    browser.click("#documents a").await;
    browser.shows("#document", r#"Decimal128("12.50")"#).await;
    browser.press(".data-document", "Edit").await;
    browser.run("const e = document.getElementById('editor'); e.value = e.value.replace(': 5.0', ': 6')").await;
    browser.press(".data-document", "Save").await;
    browser.shows("dialog", "This changes weight from Double to Int32.").await;
    browser.press("dialog", "Change types").await;
    browser.shows("#data-bar", "Saved ObjectId(").await;
    assert_eq!(node.get("/api/query?db=shop&col=c").await.body, before.replace(":5.0", ":6"));

    browser.goto(&format!("{}/#/data/shop/v", node.url())).await;
    browser.shows(".data-options", "view of c").await;
    browser.shows("#range", "of 20").await;
    assert_eq!(browser.run("return document.querySelectorAll('#documents tbody tr').length").await, json!(20));
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}
