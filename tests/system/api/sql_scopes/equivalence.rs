//! A query gives the same rows in each of its equivalent forms.

use serde_json::Value;

use crate::api::collections::{DATABASES, run_all, start};
use crate::common::Node;
use crate::requests::run;

/// Keys of `l` and of `r` that can be equal although they have different types or forms. No key is NULL.
const KEYS: [(&str, &str); 11] = [
    ("l._id", "r.n"),
    ("l.n", "r._id"),
    ("l._id", "r._id"),
    ("l._id", "r.n + 1"),
    ("l.n", "r.n * 1.0"),
    ("l.at", "CAST(r.at AS DATE)"),
    ("CAST(l.at AS DATE)", "DATE_TRUNC('day', r.at)"),
    ("DATE_TRUNC('day', l.at)", "DATE(r.at)"),
    ("CAST(l.at AS DATE) + INTERVAL '1 day'", "r.at"),
    ("l.n * INTERVAL '1 month'", "r.n * INTERVAL '30 days'"),
    ("AGE(l.at, DATE '2024-01-01')", "r.n * INTERVAL '1 day'"),
];
const FILTERS: [&str; 3] = ["TRUE", "r.n < 4", "r.rare IS NULL"];

/// The tags of the rows of `l` whose key occurs in `r`. `{l}` and `{r}` are the keys, and `{f}` is a filter of `r`.
const MATCHED: [&str; 14] = [
    "SELECT l.tag FROM l WHERE EXISTS (SELECT 1 FROM r WHERE {l} = {r} AND {f})",
    "SELECT l.tag FROM l WHERE EXISTS (SELECT 1 FROM r WHERE {r} IN ({l}) AND {f})",
    "SELECT l.tag FROM l WHERE {l} IN (SELECT {r} FROM r WHERE {f})",
    "SELECT l.tag FROM l WHERE {l} = ANY (SELECT {r} FROM r WHERE {f})",
    "SELECT l.tag FROM l WHERE ({l}, 1) IN (SELECT {r}, 1 FROM r WHERE {f})",
    "SELECT l.tag FROM l WHERE (SELECT COUNT(*) FROM r WHERE {r} = {l} AND {f}) > 0",
    "SELECT DISTINCT l.tag FROM l JOIN r ON {l} = {r} WHERE {f}",
    "SELECT DISTINCT l.tag FROM r, l WHERE {r} = {l} AND {f}",
    "SELECT DISTINCT l.tag FROM l JOIN r ON {l} IS NOT DISTINCT FROM {r} WHERE {f}",
    "SELECT DISTINCT l.tag FROM l JOIN r ON CASE {l} WHEN {r} THEN TRUE END WHERE {f}",
    "SELECT DISTINCT l.tag FROM l, LATERAL (SELECT r.tag FROM r WHERE {r} = {l} AND {f}) x",
    "SELECT l.tag FROM l WHERE {l} IN (SELECT {l} FROM l INTERSECT SELECT {r} FROM r WHERE {f})",
    "WITH x AS (SELECT l._id AS i, {l} AS k, l.tag FROM l), y AS (SELECT r._id AS j, {r} AS k FROM r WHERE {f}) \
     SELECT DISTINCT x.tag FROM x JOIN y USING (k)",
    "WITH y AS (SELECT {r} AS k FROM r WHERE {f} GROUP BY 1) SELECT l.tag FROM l WHERE {l} IN (SELECT k FROM y)",
];
/// The tags of the other rows.
const UNMATCHED: [&str; 6] = [
    "SELECT l.tag FROM l WHERE NOT EXISTS (SELECT 1 FROM r WHERE {l} = {r} AND {f})",
    "SELECT l.tag FROM l WHERE {l} NOT IN (SELECT {r} FROM r WHERE {f})",
    "SELECT l.tag FROM l WHERE {l} <> ALL (SELECT {r} FROM r WHERE {f})",
    "SELECT l.tag FROM l LEFT JOIN r ON {l} = {r} AND {f} WHERE r._id IS NULL",
    "SELECT l.tag FROM l WHERE {l} IN (SELECT {l} FROM l EXCEPT SELECT {r} FROM r WHERE {f})",
    "WITH y AS (SELECT {r} AS k FROM r WHERE {f}) SELECT l.tag FROM y RIGHT JOIN l ON y.k = {l} WHERE y.k IS NULL",
];
const ROWS: u64 = 8;

async fn fill(node: &Node, db: &str) {
    for (col, step) in [("l", 3), ("r", 2)] {
        for tag in 0..ROWS {
            let n = tag * step % ROWS;
            let at = format!("TIMESTAMP '2024-01-0{} {:02}:00'", n + 1, tag / 6 * 9);
            let rare = if tag % 3 == 0 { "1" } else { "NULL" };
            let id = super::id_in(db, tag * (4 - step));
            let insert = format!("INSERT INTO {col} (_id, tag, n, at, rare) VALUES ({id}, {tag}, {n}, {at}, {rare})");
            run(node, db, &insert).await.ok();
        }
    }
}

async fn tags(node: &Node, db: &str, statement: &str) -> Result<Vec<u64>, String> {
    let rows: Value = run(node, db, statement).await.success()?;
    let mut tags: Vec<u64> = rows.as_array().unwrap().iter().map(|row| row["tag"].as_u64().unwrap()).collect();
    tags.sort_unstable();
    Ok(tags)
}

/// The forms that disagree with the first one.
async fn disagreements(node: &Node, db: &str, (left, right): (&str, &str), filter: &str) -> Vec<String> {
    let statement = |form: &str| form.replace("{l}", left).replace("{r}", right).replace("{f}", filter);
    let matched = tags(node, db, &statement(MATCHED[0])).await.unwrap();
    let unmatched: Vec<u64> = (0..ROWS).filter(|tag| !matched.contains(tag)).collect();
    assert!(!matched.is_empty() && !unmatched.is_empty(), "{db}: {}: {matched:?}", statement(MATCHED[0]));

    let mut wrong = Vec::new();
    for (forms, expected) in [(&MATCHED[..], matched), (&UNMATCHED[..], unmatched)] {
        for statement in forms.iter().map(|form| statement(form)) {
            let found = tags(node, db, &statement).await;
            if found.as_ref() != Ok(&expected) {
                wrong.push(format!("{db}: {statement}\n  {found:?} instead of {expected:?}"));
            }
        }
    }
    wrong
}

#[tokio::test(flavor = "multi_thread")]
async fn subqueries_joins_and_set_operations_agree() {
    let (node, _) = start().await;
    let mut wrong = Vec::new();
    for db in DATABASES {
        fill(&node, db).await;
        for _ in ["without indexes", "with indexes"] {
            for keys in KEYS {
                for filter in FILTERS {
                    wrong.extend(disagreements(&node, db, keys, filter).await);
                }
            }
            let indexes = ["l (n)", "l (at)", "r (n)", "r (at)"].map(|index| format!("CREATE INDEX ON {index}"));
            run_all(&node, db, &indexes.each_ref().map(String::as_str)).await;
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
