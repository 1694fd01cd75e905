//! The manual's page of reports, and the values of expressions.

use serde_json::{Value, json};

use crate::api::collections::{DATABASES, query, run_all, start};
use crate::common::{Node, read_file};
use crate::requests::run;

/// A value in a form that both value models share. A time at midnight is its date.
fn cell(value: &Value) -> String {
    match value {
        Value::Null => "NULL".to_owned(),
        Value::Number(number) => ((number.as_f64().unwrap() * 1e9).round() / 1e9).to_string(),
        Value::String(text) => text.replace(".000Z", "Z").replace("T00:00:00Z", ""),
        Value::Array(elements) => format!("[{}]", elements.iter().map(cell).collect::<Vec<_>>().join(", ")),
        Value::Object(members) if members.len() == 1 => members.values().map(cell).collect(),
        other => other.to_string(),
    }
}

fn lines(rows: &Value) -> Vec<String> {
    let line = |row: &Value| row.as_object().unwrap().values().map(cell).collect::<Vec<_>>().join(" | ");
    rows.as_array().unwrap().iter().map(line).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_report_of_the_manual_returns_its_table() {
    let page = read_file("docs/guide/sql-reports.md");
    let parts: Vec<&str> = page.split("```").skip(1).collect();
    assert!(parts.len() > 20);

    let (node, _) = start().await;
    for db in DATABASES {
        for example in parts.chunks(2) {
            let (_, statement) = example[0].split_once('\n').unwrap();
            let result = run(&node, db, statement).await.ok();
            if !result.is_array() {
                continue;
            }

            let table: Vec<&str> =
                example[1].lines().filter_map(|line| line.strip_prefix("| ")?.strip_suffix(" |")).collect();
            let names: Vec<&str> = result[0].as_object().unwrap().keys().map(String::as_str).collect();
            assert_eq!(names.join(" | "), table[0], "{db}: {statement}");
            assert_eq!(lines(&result), table[1..], "{db}: {statement}");
        }
    }
}

async fn check_values(node: &Node, db: &str) {
    let rows = "(1, 10, 'b'), (2, 20, 'a'), (3, NULL, NULL), (4, 20, 'b'), (5, 70, 'c')";
    run_all(node, db, &[&format!("INSERT INTO t (k, n, s) VALUES {rows}")]).await;

    let mut wrong = Vec::new();
    let cases = read_file("tests/system/api/sql_reports/values.txt");
    for case in cases.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (columns, expected) = case.split_once(" → ").unwrap();
        let response = run(node, db, &format!("SELECT {columns}")).await;
        let is_right = match expected.strip_prefix("error: ") {
            Some(phrase) => (400..500).contains(&response.status) && response.body.contains(phrase),
            None => response.success().is_ok_and(|rows| lines(&rows).join(" ; ") == expected),
        };
        if !is_right {
            wrong.push(format!("{case}\n  {}", response.body));
        }
    }
    assert!(wrong.is_empty(), "in {db}:\n{}", wrong.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn functions_and_aggregates_have_their_values_in_either_model() {
    let (node, _) = start().await;
    for db in DATABASES {
        check_values(&node, db).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn text_in_any_form_compares_with_a_date_by_its_time_and_uses_an_index() {
    const SELECT: &str = "SELECT n FROM c WHERE at = DATE '2024-05-01' ORDER BY n";
    let equal = ["2024-05-01", "2024-05-01 00:00", "2024-04-30T01:00:00-23:00", "2024-05-01T00:00:00.000Z"];
    let others = ["2024-05-01T00:00:00+02:00", "2023-01-01", "2025-01-01", "soon"];
    let documents: Value = equal.iter().chain(&others).enumerate().map(|(n, at)| json!({ "n": n, "at": at })).collect();

    let (node, _) = start().await;
    node.post("/api/docs?db=plain&col=c", documents).await.ok();
    for _ in ["scan", "index"] {
        assert_eq!(query(&node, "plain", SELECT).await, [0, 1, 2, 3]);
        assert_eq!(query(&node, "plain", &SELECT.replace('=', "<")).await, [4, 5]);
        assert_eq!(query(&node, "plain", &SELECT.replace('=', ">")).await, [6]);
        run_all(&node, "plain", &["CREATE INDEX ON c (at)"]).await;
    }
    assert_eq!(run(&node, "plain", &format!("EXPLAIN {SELECT}")).await.ok()["plan"]["index"], "at");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_adds_an_interval() {
    let (node, _) = start().await;
    for db in DATABASES {
        run_all(&node, db, &["INSERT INTO c (_id, due) VALUES ('a', DATE '2024-01-31')"]).await;
        let update = "UPDATE c SET due = due + INTERVAL '1 month' WHERE _id = 'a' RETURNING due";
        assert_eq!(lines(&run(&node, db, update).await.ok()), ["2024-02-29"]);
    }
}
