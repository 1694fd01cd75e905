//! The tree of a plan's operators.

use serde_json::{Value, json};

use crate::browser::Browser;
use crate::common::Node;

const REPORT: &str = "SELECT c.city, SUM(o.total) AS total FROM orders o JOIN customers c ON c._id = o.customer \
    WHERE o.total > 5 GROUP BY c.city ORDER BY total DESC LIMIT 3";
const PIPELINE: &str = r#"[{"$match": {"total": 7}},
    {"$lookup": {"from": "customers", "localField": "customer", "foreignField": "_id", "as": "buyer"}},
    {"$group": {"_id": "$buyer.city", "n": {"$sum": 1}}}]"#;

async fn shop() -> Node {
    let node = Node::standalone(json!({})).await;
    for command in [
        "INSERT INTO customers (_id, city) VALUES ('a', 'Bern'), ('b', 'Graz')",
        "INSERT INTO orders (customer, total) VALUES ('a', 7), ('b', 9), ('a', 2)",
        "CREATE INDEX by_total ON orders (total)",
    ] {
        node.post("/api/command?db=shop", json!({ "command": command })).await.ok();
    }
    node
}

fn names(plan: &Value) -> Vec<&str> {
    plan["operators"].as_array().unwrap().iter().map(|step| step["name"].as_str().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_lists_the_operators_that_run() {
    let node = shop().await;
    let plan = node.post("/api/command?db=shop", json!({ "command": format!("EXPLAIN {REPORT}") })).await.ok();
    assert_eq!(names(&plan)[..4], ["FROM orders", "WHERE", "JOIN customers on _id", "GROUP BY"], "{plan}");
    assert_eq!(plan["operators"][0]["plan"], plan["plan"]);

    // The filter has moved into the scan.
    let plan = node.post("/api/aggregate?db=shop&col=orders&explain=true", PIPELINE).await.ok();
    assert_eq!(names(&plan), ["FROM orders", "$lookup", "$group"], "{plan}");
    assert_eq!(plan["operators"][1]["collection"], "customers");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_tree_shows_joins_and_groups_above_their_scans() {
    let node = shop().await;
    let browser = Browser::open(&format!("{}/#/query/shop/orders", node.url())).await;
    browser.shows("#query-db", "shop").await;

    for (query, steps) in [
        (PIPELINE.replace('\n', ""), ["$group", "$lookup", "from customers", "FROM orders", "by_total"]),
        (REPORT.to_owned(), ["ORDER BY", "GROUP BY", "JOIN customers on _id", "FROM orders", "by_total"]),
    ] {
        browser.fill("#query", &query).await;
        browser.press("main", "Explain").await;
        let tree = browser.shows("#plan .query-plan", steps[0]).await;
        let places = steps.map(|step| tree.find(step).unwrap_or_else(|| panic!("{step} is not in {tree}")));
        assert!(places.is_sorted(), "{tree}");
    }
    browser.save_screenshots("plan-tree", true).await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}
