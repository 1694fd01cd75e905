//! Nested SQL in the shell.

use serde_json::json;

use crate::common::Node;
use crate::program::{has_remark, run, timed_shell};

#[tokio::test(flavor = "multi_thread")]
async fn nested_queries_run_and_are_explained_without_notes() {
    const SALES: &str = "WITH sold AS (SELECT * FROM orders)\nSELECT item.sku, n FROM sold\nCROSS JOIN UNNEST(items)\n\
                         WITH ORDINALITY AS t(item, n)";

    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=orders", json!({ "total": 7, "items": [{ "sku": "pen" }] })).await.ok();
    node.post("/api/doc?db=shop&col=customers", json!({ "name": "Ann" })).await.ok();

    for (script, expected) in [
        (SALES, "pen"),
        (&format!("explain {SALES}"), "JOIN UNNEST"),
        ("(SELECT total, total FROM orders)\nEXCEPT ALL\nSELECT 1, 2", "total_2"),
        ("VALUES (40 + 2)", "42"),
        ("explain SELECT name FROM orders, customers", "name is a field of customers"),
        ("explain SELECT (SELECT MAX(total) FROM orders)", "A subquery ran first and read 1 document"),
        ("INSERT INTO copy\nSELECT 6 * total AS n FROM orders\nSELECT n || '!' FROM copy", "42!"),
    ] {
        let (code, out, err) =
            run(timed_shell().arg(node.url()).args(["--db", "shop", "--format", "table", "-c", script]));

        assert!(code == 0 && !has_remark(&err), "{script}: {err}");
        assert!(out.contains(expected), "{script}: {out}");
    }
}
