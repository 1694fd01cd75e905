//! The names of nested SQL queries, and the work of their plans.

mod equivalence;
mod searches;

use serde_json::{Value, json};

use crate::api::collections::{DATABASES, begin, query, run_all, start};
use crate::common::Node;
use crate::requests::run;

const ROWS: u64 = 400;

#[tokio::test(flavor = "multi_thread")]
async fn each_case_has_its_rows_or_its_error() {
    check_cases("cases.txt").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_dates_and_intervals_compare_alike_in_every_construct() {
    check_cases("types.txt").await;
}

/// The literal of a numeric id. A `json` database has only ids of text.
fn id_in(db: &str, number: u64) -> String {
    if db == "plain" { format!("'{number}'") } else { number.to_string() }
}

async fn check_cases(file: &str) {
    let cases = std::fs::read_to_string(format!("../tests/system/api/sql_scopes/{file}")).unwrap();
    let with_ids = |db: &str| (1..=3).fold(cases.clone(), |text, n| text.replace(&format!("ID({n})"), &id_in(db, n)));
    let values = |row: &Value| row.as_object().unwrap().values().cloned().collect::<Value>();
    let (node, _) = start().await;

    let mut wrong = Vec::new();
    for db in DATABASES {
        for case in with_ids(db).lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let Some((statement, expected)) = case.split_once(" → ") else {
                run(&node, db, case).await.ok();
                continue;
            };

            // Some cases pin the result of a comparison that the checks would reject.
            let target = if expected.starts_with('[') { format!("{db}&strict=false") } else { db.to_owned() };
            let response = run(&node, &target, statement).await;
            let is_right = match response.success() {
                Ok(Value::Array(rows)) if expected.starts_with("[[") => {
                    rows.iter().map(values).collect::<Value>() == expected.parse::<Value>().unwrap()
                }
                Ok(_) => response.body == expected,
                Err(_) => response.status == 400 && response.body.contains(&expected.replace('"', "\\\"")),
            };
            if !is_right {
                wrong.push(format!("{db}: {case}\n  {}", response.body));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// `parent` has the fields `p` and `kind`, and `child` has `c` and `owner`. Each of the first parents has two children.
async fn fill(node: &Node, db: &str) {
    let parents: Value = (0..ROWS).map(|n| json!({ "_id": format!("{n:03}"), "p": n, "kind": n % 10 })).collect();
    let children: Value = (0..ROWS).map(|n| json!({ "_id": format!("{n:03}"), "c": n, "owner": n / 2 })).collect();
    node.post(&format!("/api/docs?db={db}&col=parent"), parents).await.ok();
    node.post(&format!("/api/docs?db={db}&col=child"), children).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_collection_is_read_once_and_an_index_changes_only_the_work() {
    // Each with its number of rows, and the most documents that it may read with indexes.
    let cases = [
        ("SELECT c AS n FROM child, parent WHERE owner = p AND kind = 3", 40, 80),
        ("SELECT c AS n FROM child, parent WHERE (owner = p AND p = 1) OR (owner = p AND p = 2 AND c > 4)", 3, 6),
        ("SELECT (SELECT SUM(c) FROM child WHERE owner = x.p) AS n FROM parent x WHERE kind = 3", 40, 80),
        ("SELECT p AS n FROM parent WHERE kind = 3 AND NOT EXISTS (SELECT * FROM child WHERE owner = p)", 20, 80),
        ("WITH w AS (SELECT owner, SUM(c) AS n FROM child GROUP BY owner) SELECT n FROM w WHERE owner = 7", 1, 2),
        ("WITH w AS (SELECT c FROM child) SELECT x.c AS n FROM w x JOIN w y USING (c) JOIN w z USING (c)", ROWS, ROWS),
        (
            "WITH RECURSIVE r (n) AS (SELECT 20 UNION ALL SELECT c FROM child, r WHERE owner = n) SELECT n FROM r",
            31,
            30,
        ),
    ];

    let (node, _) = start().await;
    for db in DATABASES {
        let examined = async |statement: &str| {
            run(&node, db, &format!("EXPLAIN {statement}")).await.ok()["documentsExamined"].as_u64().unwrap()
        };
        fill(&node, db).await;

        let mut results = Vec::new();
        for (statement, rows, _) in cases {
            let result = run(&node, db, statement).await.ok();
            assert_eq!(result.as_array().unwrap().len() as u64, rows, "{statement}");
            assert!(examined(statement).await <= 2 * ROWS, "{statement}");
            results.push(result);
        }

        run_all(
            &node,
            db,
            &["CREATE INDEX ON child (owner)", "CREATE INDEX ON parent (kind)", "CREATE INDEX ON parent (p)"],
        )
        .await;
        for ((statement, _, documents), result) in cases.into_iter().zip(results) {
            assert_eq!(run(&node, db, statement).await.ok(), result, "{statement}");
            assert!(examined(statement).await <= documents, "{statement}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sixty_four_collections_in_any_order_join_without_a_product() {
    let sources: Vec<String> = (0..64).map(|n| format!("parent t{}", n * 27 % 64)).collect();
    let links: Vec<String> = (1..64).map(|n| format!("t{}.p = t{n}.p", n - 1)).collect();
    let statement = format!("EXPLAIN SELECT 1 FROM {} WHERE {} AND t40.p = 5", sources.join(", "), links.join(" AND "));

    let (node, _) = start().await;
    fill(&node, "plain").await;
    run_all(&node, "plain", &["CREATE INDEX ON parent (p)"]).await;
    let report = run(&node, "plain", &statement).await.ok();
    assert_eq!(report["returned"], 1);
    assert_eq!(report["documentsExamined"], 64);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_documents_decide_a_field_and_a_transaction_validates_them() {
    // The checks would reject it once a later child has the field.
    const SELECT: &str =
        "SELECT kind AS n FROM child, parent WHERE child._id = '300' AND parent._id = '301' /* confirm kind */";

    let (node, _) = start().await;
    for db in DATABASES {
        fill(&node, db).await;
        let report = run(&node, db, &format!("EXPLAIN {SELECT}")).await.ok();
        assert_eq!(report["fields"], json!([{ "field": "kind", "source": "parent" }]));

        for (field, id, status) in [("other", "099", 200), ("kind", "100", 200), ("kind", "099", 409)] {
            let (transaction, commit) = begin(&node, db).await;
            assert_eq!(query(&node, &transaction, SELECT).await, [1]);
            run_all(&node, &transaction, &["db.log.insertOne({})"]).await;
            run(&node, db, &format!("UPDATE child SET {field} = 0 WHERE _id = '{id}'")).await.ok();
            assert_eq!(node.post(&commit, "").await.status, status, "{field} of {id}");
        }
        assert!(run(&node, db, SELECT).await.body.contains("write child.kind or parent.kind"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_takes_a_correlated_subquery() {
    let (node, _) = start().await;
    for db in DATABASES {
        fill(&node, db).await;
        let (transaction, commit) = begin(&node, db).await;
        run(&node, &transaction, "DELETE FROM parent WHERE NOT EXISTS (SELECT 1 FROM child WHERE owner = parent.p)")
            .await
            .ok();
        node.post(&commit, "").await.ok();
        assert_eq!(query(&node, db, "SELECT SUM(p) AS n FROM parent").await, [(0..ROWS / 2).sum::<u64>()]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_beyond_the_memory_of_a_query_becomes_a_join() {
    let node = Node::standalone(json!({ "QueryMemoryBytes": 2 << 20 })).await;
    let documents: Value = (0..ROWS).map(|n| json!({ "n": n, "s": format!("{n:<4000}") })).collect();
    node.post("/api/docs?db=shop&col=c", documents).await.ok();
    assert_eq!(query(&node, "shop", "SELECT n FROM c WHERE s NOT IN (SELECT s FROM c WHERE n <> 7)").await, [7]);
}
