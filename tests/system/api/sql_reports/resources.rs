//! The memory, time and depth of nested queries.

use serde_json::{Value, json};

use super::assert_fails;
use crate::api::collections::query;
use crate::common::activity::{fill, operation};
use crate::common::{LIMIT, Node, eventually};
use crate::requests::run;

#[tokio::test(flavor = "multi_thread")]
async fn intermediate_results_beyond_the_memory_pool_spill() {
    const ROWS: u64 = 1_500;
    const SPILLED: &str = "jettra_query_spilled_bytes_total";

    let node = Node::standalone(json!({ "QueryMemoryBytes": 2 << 20 })).await;
    let documents: Value = (0..ROWS).map(|n| json!({ "k": n, "s": format!("{n:<2000}") })).collect();
    node.post("/api/docs?db=shop&col=c", documents).await.ok();

    for inner in [
        "SELECT s FROM c UNION SELECT s FROM c",
        "SELECT s FROM c INTERSECT SELECT s FROM c",
        "SELECT s FROM c EXCEPT ALL SELECT s || 'x' FROM c",
        "SELECT b.s FROM c a FULL JOIN c b ON a.k = b.k",
        "WITH w AS (SELECT k, s FROM c) SELECT a.s FROM w a, w b WHERE a.s = b.s",
        "SELECT (SELECT MAX(b.s) FROM c b WHERE b.k = a.k) AS s FROM c a",
        "SELECT s FROM c GROUP BY k HAVING MEDIAN(k) = k AND STRING_AGG(DISTINCT s, '') = s",
    ] {
        let before: u64 = node.metric(SPILLED).await.unwrap_or(0);
        let statement = format!("SELECT SUM(CAST(s AS INTEGER)) AS n FROM ({inner}) x");
        assert_eq!(query(&node, "shop&timeout=120s", &statement).await, [(0..ROWS).sum::<u64>()], "{inner}");
        assert!(node.metric::<u64>(SPILLED).await.unwrap() > before, "{inner}");
    }

    run(&node, "shop", "SELECT ARRAY_AGG(s) FROM c").await.error("too_large");
    eventually(LIMIT, "the spilled data is freed", async || {
        match node.metric::<u64>("jettra_query_spill_bytes").await? {
            0 => Ok(()),
            bytes => Err(format!("{bytes} bytes")),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_or_a_timeout_ends_every_kind_of_nested_query() {
    const PRODUCT: &str =
        "SELECT a.n FROM items a, items b, items c, items d, items e WHERE a.n + b.n + c.n + d.n + e.n < 0";
    const SERIES: &str = "GENERATE_SERIES(1, 2000)";

    let node = Node::standalone(json!({})).await;
    fill(&node).await;
    for statement in [
        format!("SELECT 1 EXCEPT {PRODUCT}"),
        format!("SELECT ({PRODUCT} - o.n) AS n FROM items o"),
        format!("WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT x.n FROM r, ({PRODUCT}) x) SELECT * FROM r"),
        format!("SELECT COUNT(*) FROM {SERIES} a, {SERIES} b, {SERIES} c"),
        format!("INSERT INTO copy (n) SELECT 1 UNION ALL {PRODUCT}"),
    ] {
        let kill = async {
            let id = operation(&node, "select", "running").await;
            node.delete(&format!("/api/operations?id={id}")).await.ok();
        };
        let (killed, ()) = tokio::join!(run(&node, "shop&timeout=60s", &statement), kill);
        assert_eq!(killed.error("bad_request")["killed"], true, "{statement}");
        run(&node, "shop&timeout=200ms", &statement).await.error("timeout");

        eventually(LIMIT, "the query has ended", async || {
            let list = node.get("/api/operations").await.success()?;
            if list["operations"] == json!([]) { Ok(()) } else { Err(list.to_string()) }
        })
        .await;
    }
    assert_eq!(query(&node, "shop", "SELECT COUNT(*) AS n FROM copy").await, [0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nesting_and_recursion_beyond_their_limits_fail_clearly() {
    let chain = |length: usize, body: &str| {
        let tables = (0..length).map(|n| format!("t{} AS ({})", n + 1, body.replace('@', &format!("t{n}"))));
        format!("WITH {} SELECT * FROM t{length}", tables.collect::<Vec<_>>().join(", "))
    };
    let sources: Vec<String> = (0..100).map(|n| format!("c c{n}")).collect();

    let node = Node::standalone(json!({})).await;
    for (statement, phrase) in [
        (format!("{}c{}", "SELECT * FROM (".repeat(200), ") x".repeat(200)), "deep"),
        (chain(200, "SELECT n FROM @"), "64"),
        (chain(25, "SELECT a.n FROM @ a, @ b"), "1000"),
        (format!("SELECT 1 FROM {}", sources.join(", ")), "64"),
        (format!("SELECT 1 FROM c WHERE FALSE{}", " OR s ~ 'a'".repeat(33)), "32 regular expressions"),
    ] {
        assert_fails(&run(&node, "shop", &statement).await, "bad_request", phrase);
    }

    let endless = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r)";
    assert_fails(&run(&node, "shop", &format!("{endless} SELECT MAX(n) FROM r")).await, "too_large", "10000");
    assert_eq!(query(&node, "shop", &format!("{endless} SELECT n FROM r LIMIT 3")).await, [1, 2, 3]);
}
