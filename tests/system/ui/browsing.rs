//! Sorting, columns, the last page, the address and the Schema tab of the Data page.

use serde_json::{Value, json};

use crate::browser::Browser;
use crate::common::{LIMIT, Node, eventually};

const FIRST_ROW: &str = "#documents tbody tr";

/// 230 orders, whose totals fall as their ids rise.
async fn add_orders(node: &Node, model: &str) {
    let order = |n: usize| {
        let note = if n < 46 { json!(null) } else { json!("text") };
        json!({"_id": format!("order-{n:03}"), "total": 500 - n, "lines": [{"sku": format!("sku-{n}")}], "note": note})
    };
    node.post("/api/dbs", json!({"name": model, "model": model})).await.ok();
    node.post(&format!("/api/docs?db={model}&col=orders"), (0..230).map(order).collect::<Value>()).await.ok();
}

async fn turn(browser: &Browser, label: &str, range: &str, first_id: &str) {
    browser.press(".data-pager", label).await;
    browser.shows("#range", range).await;
    browser.shows(FIRST_ROW, first_id).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_order_columns_filter_and_page_survive_a_reload() {
    let node = Node::standalone(json!({})).await;
    let browser = Browser::open(&node.url()).await;
    for model in ["json", "bson"] {
        add_orders(&node, model).await;
        browser.goto(&format!("{}/#/data/{model}/orders", node.url())).await;
        browser.shows("#range", "1–50 of 230").await;
        turn(&browser, "Last", "201–230", "order-200").await;
        turn(&browser, "Previous", "151–200", "order-150").await;

        browser.press("#documents thead", "total").await;
        browser.shows(FIRST_ROW, "order-229").await;
        turn(&browser, "Last", "201–230", "order-029").await;
        turn(&browser, "Previous", "151–200", "order-079").await;

        browser.fill("#filter", "{total: {$gt: 400}}").await;
        browser.press(".data-filter", "Find").await;
        browser.shows("#range", "1–50 of 100").await;
        turn(&browser, "Next", "51–100", "order-049").await;
        browser.press(".data-order", "Columns").await;
        browser.click("#columns [name='lines.sku']").await;
        browser.press("dialog", "Apply").await;
        browser.shows(FIRST_ROW, r#"["sku-49"]"#).await;

        browser.client().refresh().await.unwrap();
        browser.shows(FIRST_ROW, r#"["sku-49"]"#).await;
        browser.shows("th[aria-sort=ascending]", "total").await;

        // A sorted page follows changes, and Back returns to an earlier page.
        browser.shows("#live-state", "connected").await;
        node.patch(&format!("/api/doc?db={model}&col=orders&id=order-049"), json!({"note": "edited"})).await.ok();
        browser.shows(FIRST_ROW, "edited").await;
        browser.run("history.go(-2)").await;
        browser.shows(FIRST_ROW, "order-099").await;
    }
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_schema_tab_plots_types_and_links_to_their_documents() {
    let node = Node::standalone(json!({})).await;
    add_orders(&node, "bson").await;
    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/data/bson/orders//schema", node.url())).await;
    browser.shows("[data-field=lines]", "array of object").await;
    browser.shows("[data-field='lines.sku']", "string").await;
    browser.save_screenshots("schema", true).await;
    assert!(!browser.shows("#places", "orders").await.contains("_rules"));

    let widths = "return [...document.querySelectorAll('[data-field=note] rect')].map((e) => e.getAttribute('width'))";
    assert_eq!(browser.run(widths).await, json!(["80%", "20%"]));
    browser.click("[data-field=note] a[href*=null]").await;
    browser.shows("#range", "1–46 of 46 matching").await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_filter_box_takes_comparisons() {
    let node = Node::standalone(json!({})).await;
    let browser = Browser::open(&node.url()).await;
    for model in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": model, "model": model })).await.ok();
        let insert = "INSERT INTO c (_id, status, total, link) VALUES \
            ('a', 'paid', 5, 'x?id=7'), ('b', 'paid', 20, NULL), ('c', 'it''s open', 30, NULL)";
        node.post(&format!("/api/command?db={model}"), json!({ "command": insert })).await.ok();
        browser.goto(&format!("{}/#/data/{model}/c", node.url())).await;
        browser.shows("#range", "of 3").await;

        for (filter, expected) in [
            ("status = 'paid'", json!(["a", "b"])),
            ("status = paid and total>10", json!(["b"])),
            ("total <= 5 OR status = 'it''s open' AND total != 20", json!(["a", "c"])),
            ("id=7", json!(["a"])),
        ] {
            browser.fill("#filter", filter).await;
            browser.press(".data-filter", "Find").await;
            eventually(LIMIT, filter, async || {
                let ids =
                    browser.run("return [...document.querySelectorAll('[data-doc]')].map((e) => e.dataset.doc)").await;
                if ids == expected { Ok(()) } else { Err(ids.to_string()) }
            })
            .await;
        }
        browser.fill("#filter", "total > 1 AND status LIKE 'p%'").await;
        browser.press(".data-filter", "Find").await;
        browser.shows(".data-outcome", "use the Query page").await;
    }
}
