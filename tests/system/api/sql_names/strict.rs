//! Strict mode, and the guard in the subqueries of a write.

use futures_util::future::join_all;
use jettra_client::{JettraClient, ReadOptions};
use serde_json::{Value, json};

use super::shop::{contents, load};
use super::{DATABASES, warning};
use crate::common::{Cluster, Node};
use crate::requests::{begin, run};

const NO_ORDER: &str = "DELETE FROM customers c WHERE NOT EXISTS (SELECT 1 FROM orders o WHERE";

/// Statements that run with a warning, each with a part of it. `{}` stands for [`NO_ORDER`].
const WARNED: [(&str, &str); 8] = [
    ("{} c._id = \"customerId\")", "is read as text"),
    ("{} o.customerId = customers._id)", "is neither a source"),
    ("{} o.customerId = x._id)", "is neither a source"),
    ("UPDATE orders SET expires = expires + INTERVAL '30 days' WHERE _id = 'a'", "as days"),
    ("DELETE FROM orders WHERE NOT total = '5'", "is compared with text"),
    ("INSERT INTO Orders (total) VALUES (1)", "did you mean \"orders\""),
    ("SELECT COUNT(o) FROM orders o", "not as a row"),
    ("SELECT Name FROM customers", "did you mean \"name\""),
];

/// Writes that the case guard rejects, each with the stored spelling.
const GUARDED: [(&str, &str); 5] = [
    ("DELETE FROM orders WHERE customerid IS NULL RETURNING customerId", "customerId"),
    ("DELETE FROM orders o WHERE NOT EXISTS (SELECT 1 FROM customers c WHERE c._id = o.customerid)", "customerId"),
    ("{} o.customerid = c._id)", "customerId"),
    ("REPLACE INTO customers (_id, name) SELECT _id, UPPER(Name) FROM customers", "name"),
    ("INSERT INTO archive (total) WITH t AS (SELECT Total AS v FROM orders) SELECT v FROM t", "total"),
];

fn warnings_of(error: &Value) -> String {
    let warnings = error["warnings"].as_array().unwrap_or_else(|| panic!("{error}"));
    warnings.iter().map(|warning| warning.as_str().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_turns_each_warning_into_an_error() {
    let cluster = Cluster::start(3).await;
    let owner = &cluster.nodes[0];
    load(owner).await;

    for db in DATABASES {
        let before = contents(owner, db).await;
        for (statement, part) in WARNED {
            let statement = statement.replace("{}", NO_ORDER);
            let within = format!("{db}&tx={}", begin(owner).await);
            for node in &cluster.nodes {
                let error = run(node, &format!("{within}&strict=true"), &statement).await.error("bad_request");
                assert!(warnings_of(&error).contains(part), "{db}: {statement}: {error}");
            }
            assert_eq!(contents(owner, &within).await, before, "{db}: {statement}");

            let text = warning(&run(&cluster.nodes[1], &within, &statement).await);
            assert!(text.contains(part), "{db}: {statement}: {text}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_case_guard_covers_every_scope_unless_it_is_off() {
    for is_guarded in [true, false] {
        let node = Node::standalone(json!({ "SqlCaseGuard": is_guarded })).await;
        load(&node).await;
        for db in DATABASES {
            for (statement, stored) in GUARDED {
                let statement = statement.replace("{}", NO_ORDER);
                let within = format!("{db}&tx={}", begin(&node).await);
                run(&node, &format!("{within}&strict=true"), &statement).await.error("bad_request");

                let response = run(&node, &within, &statement).await;
                let text = if is_guarded { response.error("bad_request").to_string() } else { warning(&response) };
                assert!(text.contains(stored), "{db}: {statement}: {text}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_may_read_both_spellings() {
    let node = super::start().await;
    for db in DATABASES {
        run(&node, db, "db.p.insertMany([{email: 'a'}, {Email: 'b'}, {Email: 'c'}])").await.ok();
        for statement in [
            "DELETE FROM p WHERE email = 'a' OR Email = 'a'",
            "DELETE FROM p WHERE email = 'b' OR Email = 'b'",
            "UPDATE p SET contact = COALESCE(email, Email) WHERE TRUE",
        ] {
            assert_eq!(run(&node, db, statement).await.ok()["count"], 1, "{statement}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_that_hides_an_embedded_object_stops_a_write() {
    const CONDITION: &str = "WHERE _id IN (SELECT customers._id FROM erasure)";

    let node = Node::standalone(json!({})).await;
    load(&node).await;
    for db in DATABASES {
        run(&node, db, "db.erasure.insertOne({_id: '2'})").await.ok();
        let within = format!("{db}&tx={}", begin(&node).await);
        assert_eq!(run(&node, &within, &format!("DELETE FROM customers {CONDITION}")).await.ok()["count"], 3);

        run(&node, db, "db.erasure.insertOne({customers: {_id: '1'}})").await.ok();
        let within = format!("{db}&tx={}", begin(&node).await);
        let error = run(&node, &within, &format!("DELETE FROM customers {CONDITION}")).await.error("bad_request");
        assert!(error.to_string().contains("another alias"), "{error}");
        assert_eq!(run(&node, &within, &format!("DELETE FROM customers c {CONDITION}")).await.ok()["count"], 1);
        assert!(
            warning(&run(&node, db, &format!("SELECT * FROM customers {CONDITION}")).await).contains("hides a field")
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_field_that_was_added_to_a_second_source_gets_a_warning() {
    let node = super::start().await;
    for db in DATABASES {
        let mut bills: Value = (0..150).map(|n| json!({ "_id": format!("{n:03}"), "payer": "a" })).collect();
        (100..150).for_each(|n| bills[n]["pay"] = json!(0));
        node.post(&format!("/api/docs?db={db}&col=bills"), bills).await.ok();

        let response =
            run(&node, db, "SELECT COUNT(*) FROM bills b JOIN staff s ON s._id = b.payer WHERE pay = 0").await;
        assert!(warning(&response).contains("qualify it"), "{}", warning(&response));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_strict_retry_gets_its_first_result() {
    let node = super::start().await;
    let body = json!({ "command": "DELETE FROM staff WHERE Home IS NOT NULL AND pay = 20" });
    for _ in ["first", "retry"] {
        let request = node.request("POST", "/api/command?db=json&strict=true").header("idempotency-key", "k");
        assert_eq!(node.send(request.body(body.to_string())).await.ok()["count"], 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn strict_mode_holds_under_32_rust_clients() {
    const ROUNDS: usize = 4;

    let cluster = Cluster::start(3).await;
    load(&cluster.nodes[0]).await;
    let nodes = &cluster.nodes;

    let client = |number: usize| async move {
        let client = JettraClient::builder().url(nodes[number % 3].url()).build().unwrap();
        let db = client.database(DATABASES[number % 2]).reading(ReadOptions::new().strict());
        for round in 0..ROUNDS {
            let id = [json!(format!("{number}-{round}"))];
            db.command("INSERT INTO orders (_id, total, status) VALUES (?, 0, 'new')", &id).await.unwrap();
            db.command("UPDATE orders SET total = total + 1 WHERE _id = ?", &id).await.unwrap();

            let error = db.command("DELETE FROM orders WHERE _id = ? AND state IS NULL", &id).await.unwrap_err();
            assert!(error.warnings().concat().contains("\"state\""), "{error}");
        }
    };
    join_all((0..32).map(client)).await;

    for db in DATABASES {
        let totals = run(&nodes[0], db, "SELECT SUM(total) AS n FROM orders WHERE status = 'new'").await;
        assert_eq!(totals.ok(), json!([{ "n": 16 * ROUNDS }]));
    }
}
