//! The guard against writes that read a field in the wrong case.

use futures_util::future::join_all;
use serde_json::json;

use super::{DATABASES, load, load_large, staff, start, warning};
use crate::common::{Cluster, Node};
use crate::requests::{begin, run};

/// Statements, each with the stored spelling.
const REJECTED: [(&str, &str); 11] = [
    ("DELETE FROM staff WHERE email IS NULL", "Email"),
    ("DELETE FROM staff s WHERE COALESCE(s.\"EMAIL\", '') = ''", "Email"),
    ("DELETE FROM staff WHERE _id = 'a' AND email IS NULL", "Email"),
    ("DELETE FROM staff WHERE _id = 'a' RETURNING email", "Email"),
    ("DELETE FROM staff WHERE home.0.city IS NULL", "Home.0.City"),
    ("DELETE FROM staff WHERE `év` IS NULL", "Év"),
    ("DELETE FROM staff WHERE _ID IS NULL", "_id"),
    ("UPDATE staff SET contact = email WHERE id = 1", "Email"),
    ("UPDATE staff SET pay = 0 WHERE email IS NULL", "Email"),
    ("UPDATE staff SET pay = Pay + 1 WHERE _id = 'b'", "pay"),
    ("UPDATE staff SET Email = LOWER(email) WHERE TRUE", "Email"),
];

async fn assert_rejected(node: &Node, target: &str, statement: &str, stored: &str) {
    let response = run(node, target, statement).await;
    assert_eq!(response.status, 400, "{statement}: {}", response.body);
    let error = response.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains(&format!("{stored:?}")), "{statement}: {error}");
}

async fn assert_guarded(node: &Node, target: &str) {
    for (statement, stored) in REJECTED {
        assert_rejected(node, target, statement, stored).await;
    }
    assert_eq!(run(node, target, "SELECT * FROM staff").await.ok(), staff());
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_rejects_a_write_that_misreads_a_field() {
    let cluster = Cluster::start(3).await;
    load(&cluster.nodes[0]).await;

    for db in DATABASES {
        let within = format!("{db}&tx={}", begin(&cluster.nodes[0]).await);
        for node in &cluster.nodes {
            assert_guarded(node, db).await;
            assert_guarded(node, &within).await;
            let nested = "DELETE FROM staff WHERE id IN (SELECT id FROM staff WHERE email IS NULL)";
            assert_rejected(node, &within, nested, "Email").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_guard_the_write_has_a_warning() {
    let node = Node::standalone(json!({ "SqlCaseGuard": false })).await;
    node.post("/api/docs?db=json&col=staff", staff()).await.ok();

    let deleted = run(&node, "json", REJECTED[0].0).await;
    assert_eq!(deleted.ok()["count"], 3);
    assert!(warning(&deleted).contains("\"Email\""));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_runs_unless_all_three_conditions_hold() {
    let node = start().await;
    for db in DATABASES {
        load_large(&node, db, "email").await;
        for (statement, count) in [
            // One document has the written spelling.
            ("DELETE FROM large WHERE email IS NULL AND n < 5", 5),
            ("DELETE FROM large WHERE email IS NULL AND _id = '0007'", 1),
            // No document with the other spelling changes.
            ("DELETE FROM staff WHERE email = 'a@example.org'", 0),
            ("UPDATE staff SET team = 1 WHERE home IS NULL AND id < 3", 2),
            ("UPDATE staff SET team = 2 WHERE home IS NULL", 3),
            ("UPDATE staff SET pay = 1 WHERE absent IS NULL", 3),
            // The statement assigns the field.
            ("UPDATE staff SET home.city = 'Rome' WHERE home IS NULL", 3),
            ("UPDATE staff SET email = Email WHERE email IS NULL", 3),
            // Only SQL is guarded.
            ("db.staff.deleteMany({EMAIL: null})", 3),
        ] {
            assert_eq!(run(&node, db, statement).await.ok()["count"], count, "{statement}");
        }
        assert_rejected(&node, db, "DELETE FROM large WHERE EMAIL IS NULL AND n = 500", "Email").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_its_first_result_although_the_guard_would_now_reject_it() {
    let node = start().await;
    for (col, condition) in [("by_id", "_id = 'a'"), ("by_search", "TRUE")] {
        let body = json!({ "command": format!("DELETE FROM {col} WHERE {condition} AND email IS NULL") });
        for field in ["email", "Email"] {
            run(&node, "json", &format!("INSERT INTO {col} (_id, {field}) VALUES ('a', NULL)")).await.ok();
            let request = node.request("POST", "/api/command?db=json").header("idempotency-key", col);
            assert_eq!(node.send(request.body(body.to_string())).await.ok()["count"], 1);
        }
        node.get(&format!("/api/doc?db=json&col={col}&id=a")).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checks_see_a_transactions_writes_and_add_no_conflicts() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/docs?db=json&col=staff", staff()).await.ok();
    let tx = begin(&node).await;
    let within = format!("json&tx={tx}");

    let update = "UPDATE staff SET pay = 0 WHERE _id = 'b' AND email IS NULL";
    assert_rejected(&node, &within, update, "Email").await;
    let select = "SELECT email, pay AS Total FROM staff WHERE _id = 'b' ORDER BY total";
    assert!(warning(&run(&node, &within, select).await).contains("\"Email\""));
    run(&node, &within, "INSERT INTO staff (_id, email) VALUES ('z', 'z')").await.ok();
    assert_eq!(warning(&run(&node, &within, update).await), "");

    run(&node, "json", "UPDATE staff SET email = 'x', total = 1 WHERE _id IN ('a', 'c')").await.ok();
    node.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guard_holds_under_32_clients_that_change_nodes() {
    let cluster = Cluster::start(3).await;
    load(&cluster.nodes[0]).await;
    let nodes = &cluster.nodes;

    let client = |client: usize| async move {
        let db = DATABASES[client % 2];
        for round in 0..4 {
            let id = format!("'{client}-{round}'");
            let insert = format!("INSERT INTO staff (_id, Email) VALUES ({id}, 'x')");
            assert_eq!(warning(&run(&nodes[(client + round) % 3], db, &insert).await), "");

            // This node may not have applied the insert yet.
            let next = &nodes[(client + round + 1) % 3];
            assert_rejected(next, db, &format!("DELETE FROM staff WHERE _id = {id} AND email IS NULL"), "Email").await;
            let increment = "UPDATE staff SET pay = pay + team WHERE _id = 'a' AND absent IS NULL";
            assert_eq!(warning(&run(next, db, increment).await), "");
            assert!(warning(&run(next, db, "SELECT email FROM staff LIMIT 1").await).contains("\"Email\""));
        }
    };
    join_all((0..32).map(client)).await;

    for db in DATABASES {
        let totals = run(&nodes[0], db, "SELECT COUNT(*) AS n, MAX(pay) AS pay FROM staff").await;
        assert_eq!(totals.ok(), json!([{ "n": 3 + 64, "pay": 10 + 64 }]));
    }
}
