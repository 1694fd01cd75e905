//! A collection in each position of a query: parameters, `EXPLAIN`, transactions and access.

use serde_json::json;

use crate::api::collections::{DATABASES, begin, insert, query, run_all, start};
use crate::requests::run;

/// Each returns the `v` of the only document of `hidden`. `$1` is 0.
const POSITIONS: [&str; 14] = [
    "WITH w AS (SELECT v + $1 AS n FROM hidden) SELECT n FROM w",
    "WITH RECURSIVE r(n) AS (SELECT $1 UNION SELECT h.v FROM r, hidden h) SELECT MAX(n) AS n FROM r",
    "SELECT x.v AS n FROM (SELECT * FROM hidden WHERE v > $1) x",
    "SELECT (SELECT v + $1 FROM hidden) AS n",
    "SELECT (SELECT MAX(h.v) FROM hidden h WHERE h.k = c.n) AS n FROM c WHERE c.n = $1",
    "SELECT n FROM c WHERE EXISTS (SELECT 1 FROM hidden h WHERE h.v - c.n = $1)",
    "SELECT n FROM c GROUP BY n HAVING n = ALL (SELECT v + $1 FROM hidden)",
    "SELECT n FROM c ORDER BY ABS(n - (SELECT v + $1 FROM hidden)) LIMIT 1",
    "SELECT n FROM c WHERE n < $1 UNION SELECT v FROM hidden",
    "SELECT n FROM c INTERSECT SELECT v + $1 FROM hidden",
    "SELECT c.n FROM c, hidden h WHERE c.n = h.v + $1",
    "SELECT h.v AS n FROM c RIGHT JOIN hidden h ON c.n < $1",
    "SELECT x.v AS n FROM c, LATERAL (SELECT h.v FROM hidden h WHERE h.k = c.n + $1) x",
    "SELECT e AS n FROM UNNEST((SELECT ARRAY_AGG(v + $1) FROM hidden)) e",
];
const RESET: &str = "REPLACE INTO hidden (_id, k, v) VALUES ('h', 0, 1)";

#[tokio::test(flavor = "multi_thread")]
async fn every_position_takes_parameters_and_is_explained() {
    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..4).await;
        run_all(&node, db, &[RESET]).await;

        let path = format!("/api/command?db={db}");
        for statement in POSITIONS {
            let response = node.post(&path, json!({ "command": statement, "params": [0] })).await;
            assert_eq!(response.ok(), json!([{ "n": 1 }]), "{statement}");
            assert_eq!(response.header("x-jettra-warning"), None, "{statement}");

            let report = node.post(&path, json!({ "command": format!("EXPLAIN {statement}"), "params": [0] })).await;
            assert_eq!(report.ok()["returned"], 1, "{statement}");
            assert!(report.body.contains("hidden"), "{statement}: {}", report.body);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_position_reads_the_view_of_its_transaction_and_is_validated() {
    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..4).await;
        for statement in POSITIONS.map(|text| text.replace("$1", "0")) {
            run_all(&node, db, &[RESET]).await;
            let (reader, read_commit) = begin(&node, db).await;
            let (writer, write_commit) = begin(&node, db).await;

            run_all(&node, &writer, &["UPDATE hidden SET v = 2 WHERE TRUE"]).await;
            assert_eq!(query(&node, &writer, &statement).await, [2], "{statement}");
            node.post(&write_commit, "").await.ok();

            assert_eq!(query(&node, &reader, &statement).await, [1], "{statement}");
            run_all(&node, &reader, &["db.log.insertOne({})"]).await;
            assert_eq!(node.post(&read_commit, "").await.status, 409, "{statement}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_position_reads_or_writes_without_permission() {
    const PASSWORD: &str = "long enough";

    let (node, _) = start().await;
    insert(&node, "plain", 0..4).await;
    run(&node, "plain", RESET).await.ok();
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();

    let run_as = async |user: &str, db: &str, statement: &str| {
        let request = node.anonymous("POST", &format!("/api/command?db={db}")).basic_auth(user, Some(PASSWORD));
        node.send(request.body(json!({ "command": statement }).to_string())).await
    };
    // The loader may insert anywhere, but reads only another database.
    let loader = "{role: 'restore', db: 'admin'}, {role: 'read', db: 'typed'}";
    for (user, roles) in [("reader", "{role: 'read', db: 'plain'}"), ("loader", loader)] {
        run_as("admin", "plain", &format!("db.createUser({{user: '{user}', pwd: '{PASSWORD}', roles: [{roles}]}})"))
            .await
            .ok();
    }

    for statement in POSITIONS.map(|text| text.replace("$1", "0")) {
        let copy = format!("INSERT INTO d (n) {statement}");
        run_as("admin", "plain", &copy).await.ok();
        run_as("reader", "plain", &statement).await.ok();
        run_as("reader", "plain", &copy).await.error("forbidden");

        for denied in [&statement, &copy, &format!("EXPLAIN {statement}"), &format!("EXPLAIN {copy}")] {
            run_as("loader", "plain", denied).await.error("forbidden");
        }
        run_as("loader", "typed", &statement.replace("hidden", "plain.hidden")).await.error("bad_request");
    }
    run_as("loader", "typed", "REPLACE INTO d SELECT 1 AS n").await.error("forbidden");
}
