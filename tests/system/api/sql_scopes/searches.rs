//! Joins on arrays, ranges and alternatives find their rows without comparing every pair.

use serde_json::{Value, json};

use crate::api::collections::{DATABASES, begin, run_all, start};
use crate::common::Node;
use crate::requests::run;

const ROWS: u64 = 120;

const CONDITIONS: [&str; 9] = [
    "b._id = ANY(a.refs)",
    "b.n = ANY(a.numbers)",
    "a.n = ANY(b.numbers)",
    "b.n BETWEEN a.n AND a.n + 2",
    "b.n > a.n AND b.n < a.n + 3",
    "a.n BETWEEN b.n AND b.n + 1",
    "b.n = a.n OR b.m = a.n",
    "b._id = a.other OR b.n BETWEEN a.m AND a.m + 1",
    "b.mixed >= a.mixed AND b.mixed <= a.mixed",
];
/// These have a bound on the field of `b` alone, so an index of `b` serves them.
const INDEXED: [usize; 6] = [0, 1, 3, 4, 6, 7];

/// The order of the ids is not that of any field. Some fields are missing, null or of another type.
async fn fill(node: &Node, db: &str) {
    let id = |n: u64| format!("{:03}", n % ROWS);
    let document = |position: u64| {
        let n = position * 7 % ROWS;
        let mixed = [json!(n), json!(n.to_string()), json!(null), json!([n]), json!(n as f64 + 0.5)];
        match position % 11 {
            0 => json!({ "_id": id(position), "refs": [], "numbers": null }),
            _ => json!({
                "_id": id(position), "n": n, "m": n * 13 % ROWS, "other": id(n + 5), "mixed": mixed[n as usize % 5],
                "refs": [id(n + 9), id(n), id(n + 9), null], "numbers": [n + 3, n, n + 3, "x"],
            }),
        }
    };
    for col in ["a", "b"] {
        node.post(&format!("/api/docs?db={db}&col={col}"), (0..ROWS).map(document).collect::<Value>()).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_returns_the_rows_of_a_nested_loop_in_the_same_order() {
    let (node, _) = start().await;
    for db in DATABASES {
        fill(&node, db).await;
        let mut expected = Vec::new();
        for join in ["JOIN", "LEFT JOIN", "FULL JOIN"] {
            for condition in CONDITIONS {
                let select = |on: &str| format!("SELECT a._id AS x, b._id AS y FROM a {join} b ON {on}");
                // The planner does not look into `CASE`.
                let rows = run(&node, db, &select(&format!("CASE WHEN {condition} THEN TRUE END"))).await.ok();
                assert!(rows.as_array().unwrap().iter().any(|row| row["x"].is_string() && row["y"].is_string()));
                expected.push((select(condition), rows));
            }
        }

        for stage in ["without indexes", "with indexes"] {
            let (transaction, _) = begin(&node, db).await;
            for (statement, rows) in &expected {
                assert_eq!(&run(&node, db, statement).await.ok(), rows, "{db}, {stage}: {statement}");
                assert_eq!(&run(&node, &transaction, statement).await.ok(), rows, "{db}, {stage}: {statement}");
            }
            run_all(&node, db, &["CREATE INDEX ON b (n)", "CREATE INDEX ON b (m DESC)", "CREATE INDEX ON b (mixed)"])
                .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_serves_the_search_of_one_row() {
    let (node, _) = start().await;
    for db in DATABASES {
        fill(&node, db).await;
        run_all(&node, db, &["CREATE INDEX ON b (n)", "CREATE INDEX ON b (m)"]).await;
        for condition in INDEXED.map(|position| CONDITIONS[position]) {
            let statement = format!("EXPLAIN SELECT b._id FROM a LEFT JOIN b ON {condition} WHERE a._id = '001'");
            let report = run(&node, db, &statement).await.ok();
            assert!(report["documentsExamined"].as_u64().unwrap() <= 6, "{db}: {statement}: {report}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_indexed_join_does_not_conflict_with_unrelated_writes() {
    let (node, _) = start().await;
    for db in DATABASES {
        let offers: Value = (0..105).map(|_| json!({ "shop": "a" })).collect();
        let items: Value = (0..400).map(|n| json!({ "shop": if n < 200 { "a" } else { "b" } })).collect();
        node.post(&format!("/api/docs?db={db}&col=offer"), offers).await.ok();
        node.post(&format!("/api/docs?db={db}&col=item"), items).await.ok();
        run_all(&node, db, &["CREATE INDEX ON item (shop)"]).await;

        for (shop, status) in [("z", 200), ("a", 409)] {
            let (transaction, commit) = begin(&node, db).await;
            let count = "SELECT COUNT(*) AS n FROM offer o JOIN item i ON i.shop = o.shop";
            assert_eq!(run(&node, &transaction, count).await.ok(), json!([{ "n": 105 * 200 }]));
            run_all(&node, &transaction, &["db.log.insertOne({})"]).await;

            run_all(&node, db, &[&format!("INSERT INTO item (shop) VALUES ('{shop}')")]).await;
            assert_eq!(node.post(&commit, "").await.status, status, "{db}: {shop}");
        }
    }
}
