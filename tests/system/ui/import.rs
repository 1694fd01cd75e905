//! The import preview and the CSV files of the web UI, in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::common::Node;

pub(super) async fn choose(browser: &Browser, css: &str, value: &str) {
    let select = format!("const select = document.querySelector({}); select.value = {};", json!(css), json!(value));
    browser.run(&format!("{select} select.dispatchEvent(new Event('change', {{ bubbles: true }}))")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_preview_shows_what_was_detected_and_can_override_it() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    node.post("/api/doc?db=shop&col=stock", r#"{"_id":"a"}"#).await.ok();
    let file = tempfile::NamedTempFile::with_suffix(".csv").unwrap();
    let rows = b"Lager;;;;\r\n_id;name;price;zip;day\r\na;M\xfcller;1.234,50;10115;01.05.2024\r\nb;<b>Ink</b>;0,75;80331;13.05.2024\r\n";
    std::fs::write(&file, rows).unwrap();
    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/data/shop/stock", node.url())).await;
    browser.press("section", "Import").await;
    browser.fill_file("#import-file", file.path()).await;
    let preview =
        browser.shows("#import-tried", "windows-1252, separated by semicolons, decimal comma, header in line 2").await;
    for part in ["1 document would be inserted and 1 replaced", "\"Müller\"", "1234.50", "<b>Ink</b>"] {
        assert!(preview.contains(part), "{part}: {preview}");
    }
    browser.shows("#import-warnings", "dmy").await;
    browser.save_screenshots("import-preview", false).await;
    assert_eq!(node.get("/api/query?db=shop&col=stock").await.body, r#"[{"_id":"a"}]"#);

    choose(&browser, "select[aria-label='Type of zip']", "string").await;
    browser.shows("#import-tried", "\"10115\"").await;
    choose(&browser, "select[aria-label='Type of day']", "dmy").await;
    browser.shows("#import-tried", "2024-05-13").await;
    choose(&browser, "#import-decimal", "point").await;
    browser.shows("#import-tried", "\"0,75\"").await;
    choose(&browser, "#import-decimal", "").await;
    browser.shows("#import-tried", "1234.50").await;
    browser.press("dialog", "Import").await;
    browser.shows("dialog .callout.good", "Imported 2 documents").await;
    let stored = node.get("/api/doc?db=shop&col=stock&id=a").await.body;
    assert_eq!(stored, r#"{"_id":"a","name":"Müller","price":1234.50,"zip":"10115","day":"2024-05-01"}"#);

    // Query results are saved with the escaping of an export.
    let rows = json!([r#"{"=f":"=1+1","n":-1,"minus":"-1","quoted":"'@x"}"#]);
    let script =
        format!("return import('/ui/pages/query/csv.js').then((m) => [m.csvOf({rows}), m.csvOf({rows}, true)])");
    let files = ["'=f,n,minus,quoted\r\n'=1+1,-1,'-1,''@x\r\n", "=f,n,minus,quoted\r\n=1+1,-1,-1,'@x\r\n"];
    assert_eq!(browser.run(&script).await, json!(files));
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn wrapped_records_are_selected_in_the_import_dialog() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=zones", "{}").await.ok();
    let file = tempfile::NamedTempFile::with_suffix(".geojson").unwrap();
    std::fs::write(&file, r#"{"type":"FeatureCollection","features":[{},{},{}]}"#).unwrap();

    let browser = Browser::open(&node.url()).await;
    browser.goto(&format!("{}/#/data/shop/zones", node.url())).await;
    browser.shows("#range", "1–1").await;
    browser.press("section", "Import").await;
    browser.fill_file("#import-file", file.path()).await;
    browser.shows("#import-tried", "3 documents would be inserted").await;

    choose(&browser, "#import-format", "json").await;
    browser.shows("#import-warnings", "records=features").await;
    choose(&browser, "#import-records", "features").await;
    browser.shows("#import-tried", "3 documents would be inserted").await;
    browser.press("dialog", "Import").await;
    browser.shows("dialog .callout.good", "Imported 3 documents").await;
}
