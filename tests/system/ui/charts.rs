//! Charts of a query's result.

use serde_json::{Value, json};

use super::import::choose;
use crate::browser::Browser;
use crate::common::Node;

async fn measure(browser: &Browser, shapes: &str, attribute: &str) -> Vec<f64> {
    let script = format!(
        "return [...document.querySelectorAll('#chart {shapes}')].map((e) => parseFloat(e.getAttribute('{attribute}')))"
    );
    browser.run(&script).await.as_array().unwrap().iter().map(Value::as_f64).map(Option::unwrap).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn bars_and_lines_are_to_scale_in_both_value_models() {
    let node = Node::standalone(json!({})).await;
    let browser = Browser::open(&node.url()).await;
    for model in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": model, "model": model })).await.ok();
        let insert = "INSERT INTO sales (shop, day, profit) VALUES ('<b>North', DATE '2026-03-05', 30), \
            ('East', DATE '2026-03-01', -10), ('West', DATE '2026-03-02', 12.5), ('South', DATE '2026-03-09', NULL)";
        node.post(&format!("/api/command?db={model}"), json!({ "command": insert })).await.ok();
    }
    browser.client().refresh().await.unwrap();

    for model in ["json", "bson"] {
        browser.goto(&format!("{}/#/query/{model}/sales", node.url())).await;
        browser.shows("#query-db", model).await;
        browser.fill("#query", "SELECT shop, day, profit FROM sales ORDER BY shop").await;
        browser.press("main", "Run").await;
        browser.shows("#result", "4 rows").await;
        browser.press("#result", "Chart").await;
        browser.shows("#chart", "<b>North").await;
        assert_eq!(measure(&browser, "rect", "width").await, [75.0, 25.0, 0.0, 31.25]);
        assert_eq!(measure(&browser, "rect", "x").await, [25.0, 0.0, 25.0, 25.0]);
        browser.save_screenshots("chart-bars", true).await;

        browser.press("#result", "Line").await;
        choose(&browser, "#chart-labels", "day").await;
        browser.shows("#chart", "2026-03-09").await;
        let days = measure(&browser, "circle", "cx").await;
        assert!(((days[2] - days[0]) / (days[1] - days[0]) - 4.0).abs() < 0.01, "{days:?}");
        assert!(measure(&browser, "circle", "cy").await.is_sorted_by(|a, b| a > b));
        browser.save_screenshots("chart-line", true).await;

        browser.fill("#query", "SELECT shop FROM sales").await;
        browser.press("main", "Run").await;
        browser.shows("#result", "A chart needs a column of numbers").await;
    }
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}
