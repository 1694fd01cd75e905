//! The checks see the data of their own statement, whatever an earlier one has found.

use futures_util::future::join_all;
use serde_json::json;

use super::{DATABASES, assert_rejected, load, load_large, start};
use crate::common::Cluster;
use crate::requests::{begin, run, run_ok};

#[tokio::test(flavor = "multi_thread")]
async fn a_document_outside_every_sample_counts() {
    const MISSPELT: &str = "SELECT email FROM large WHERE n = 1";
    const SUM: &str = "SELECT SUM(n) FROM large";

    let node = start().await;
    for db in DATABASES {
        load_large(&node, db, "cancelled_at").await;
        assert_rejected(&node, db, "DELETE FROM large WHERE cancelled_ta IS NULL", "\"cancelled_at\"").await;

        assert_rejected(&node, db, MISSPELT, "\"Email\"").await;
        run_ok(&node, db, "db.large.updateOne({n: 400}, {$set: {email: null}})").await;
        run_ok(&node, db, MISSPELT).await;
        run_ok(&node, db, "DELETE FROM large WHERE n = 400").await;
        assert_rejected(&node, db, MISSPELT, "\"Email\"").await;

        run_ok(&node, db, SUM).await;
        run_ok(&node, db, "UPDATE large SET n = '12.50' WHERE n = 600").await;
        assert_rejected(&node, db, SUM, "spells a number").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_statement_fails_as_soon_as_the_data_has_changed() {
    const CLEAN_UP: &str = "DELETE FROM flags WHERE isOn <> TRUE OR deleted_at IS NOT NULL";

    let node = start().await;
    for db in DATABASES {
        // These runs use up the searches for the absent field.
        for _ in 0..12 {
            run_ok(&node, db, "INSERT INTO flags (isOn) VALUES (TRUE)").await;
            assert_eq!(run_ok(&node, db, CLEAN_UP).await["count"], 0);
        }

        run_ok(&node, db, "UPDATE flags SET isOn = 1 WHERE TRUE").await;
        assert_rejected(&node, db, CLEAN_UP, "isOn with boolean").await;

        for (value, is_accepted) in [("TRUE", true), ("'true'", false)] {
            run_ok(&node, db, "db.flags.drop()").await;
            run_ok(&node, db, &format!("INSERT INTO flags (_id, isOn) VALUES ('a', {value})")).await;
            assert_eq!(run(&node, db, CLEAN_UP).await.status == 200, is_accepted, "{db}: {value}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checks_see_a_transactions_writes_and_add_no_conflicts() {
    const UPDATE: &str = "UPDATE staff SET pay = 0 WHERE _id = 'b' AND email IS NULL";

    let node = start().await;
    let tx = begin(&node).await;
    let within = format!("json&tx={tx}");

    assert_rejected(&node, &within, UPDATE, "\"Email\"").await;
    run_ok(&node, &within, "INSERT INTO staff (_id, email) VALUES ('z', 'z') /* confirm email */").await;
    run_ok(&node, &within, UPDATE).await;
    assert_rejected(&node, "json", UPDATE, "\"Email\"").await;

    run_ok(&node, &within, "UPDATE teams SET id = 'one' WHERE TRUE").await;
    assert_rejected(&node, &within, "DELETE FROM teams WHERE id <> 1", "id with number").await;
    assert_eq!(run_ok(&node, "json", "DELETE FROM teams WHERE id <> 1").await["count"], 0);

    run_ok(&node, "json", "UPDATE staff SET note = 'x' WHERE _id IN ('a', 'c')").await;
    node.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_its_first_result_although_the_checks_would_now_reject_it() {
    let node = start().await;
    for (col, statement) in [
        ("by_id", "DELETE FROM by_id WHERE _id = 'a' AND email IS NULL"),
        ("by_search", "DELETE FROM by_search WHERE email IS NULL"),
        ("added", "REPLACE INTO added (_id, email) VALUES ('a', 'x')"),
    ] {
        for field in ["email", "Email"] {
            let prepare = format!("REPLACE INTO {col} (_id, {field}) VALUES ('a', NULL)");
            run_ok(&node, "json&strict=false", &prepare).await;

            let request = node.request("POST", "/api/command?db=json").header("idempotency-key", col);
            assert_eq!(node.send(request.body(json!({ "command": statement }).to_string())).await.ok()["count"], 1);
        }
        let stored = run_ok(&node, "json", &format!("SELECT * FROM {col}")).await;
        assert_eq!(stored, json!([{ "_id": "a", "Email": null }]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_not_read_is_protected_and_learns_no_names() {
    const PASSWORD: &str = "long enough";

    let node = start().await;
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    let run = async |user: &str, statement: &str| {
        let request = node.anonymous("POST", "/api/command?db=json").basic_auth(user, Some(PASSWORD));
        node.send(request.body(json!({ "command": statement }).to_string())).await
    };
    let roles = "[{role: 'dbAdmin', db: 'json'}, {role: 'restore', db: 'admin'}, {role: 'read', db: 'bson'}]";
    run("admin", &format!("db.createUser({{user: 'eva', pwd: '{PASSWORD}', roles: {roles}}})")).await.ok();

    for statement in ["CREATE INDEX ON staff (email)", "INSERT INTO staff (email) VALUES (1)"] {
        let error = run("eva", statement).await.error("bad_request");
        assert!(!error.to_string().contains("Email"), "{error}");
        run("eva", &format!("{statement} {}", error["confirm"][0].as_str().unwrap())).await.ok();
    }
    for statement in ["DELETE FROM staff WHERE PAY IS NULL", "SELECT COUNT(*) AS N FROM staff GROUP BY n"] {
        run("eva", statement).await.error("forbidden");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checks_hold_under_32_clients_that_change_nodes() {
    const ROUNDS: usize = 3;

    let cluster = Cluster::start(3).await;
    load(&cluster.nodes[0]).await;
    let nodes = &cluster.nodes;

    let client = |client: usize| async move {
        let db = DATABASES[client % 2];
        for round in 0..ROUNDS {
            let id = format!("'{client}-{round}'");
            let insert = format!("INSERT INTO staff (_id, Email) VALUES ({id}, 'x')");
            run_ok(&nodes[(client + round) % 3], db, &insert).await;

            // This node may not have applied the insert yet.
            let next = &nodes[(client + round + 1) % 3];
            assert_rejected(next, db, &format!("DELETE FROM staff WHERE _id = {id} AND Email <> 1"), "number").await;
            run_ok(next, db, "UPDATE staff SET pay = pay + team WHERE _id = 'a' AND absent IS NULL").await;
            assert_rejected(next, db, "SELECT email FROM staff LIMIT 1", "\"Email\"").await;
        }
    };
    join_all((0..32).map(client)).await;

    for db in DATABASES {
        let totals = run_ok(&nodes[0], db, "SELECT COUNT(*) AS n, MAX(pay) AS pay FROM staff").await;
        assert_eq!(totals, json!([{ "n": 3 + 16 * ROUNDS, "pay": 10 + 16 * ROUNDS }]));
    }
}
