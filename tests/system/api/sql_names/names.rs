//! Mistakes in names and syntax, and correct statements that resemble them.

use serde_json::json;

use super::{DATABASES, assert_rejected, load, rehearse, staff, start};
use crate::common::Cluster;
use crate::requests::{begin, run};

/// Statements, each with a part of its error.
const MISTAKES: &[(&str, &str)] = &[
    ("SELECT id, email FROM staff", "did you mean \"Email\"?"),
    ("SELECT Email FROM staff WHERE email IS NULL", "\"Email\""),
    ("SELECT id FROM staff WHERE home.0.city = 'Oslo'", "\"Home.0.City\""),
    ("SELECT id FROM staff WHERE `év` = 1", "Év"),
    ("SELECT s.id FROM staff s JOIN teams t ON t.ID = s.team", "in teams has a field ID"),
    ("SELECT id FROM everyone WHERE email IS NOT NULL", "\"Email\""),
    ("FIND IN staff WHERE email = \"a@example.org\"", "\"Email\""),
    ("EXPLAIN DELETE FROM staff WHERE email IS NULL", "\"Email\""),
    ("SELECT COUNT(*) FROM Staff", "did you mean \"staff\"?"),
    ("INSERT INTO team (id) VALUES (2)", "did you mean \"teams\"?"),
    ("INSERT INTO staff (PAY) VALUES (4) RETURNING _id", "\"pay\""),
    ("REPLACE INTO staff (_id, contact) SELECT _id, UPPER(email) FROM staff", "\"Email\""),
    ("DELETE FROM staff WHERE COALESCE(login, 0) < 2", "\"logins\""),
    ("DELETE FROM staff WHERE Logins IS NULL OR logins < 2", "\"logins\""),
    ("DELETE FROM staff WHERE hierd IS NULL RETURNING hired", "\"hired\""),
    ("DELETE FROM staff WHERE city IS NULL", "\"address.city\""),
    ("DELETE FROM staff WHERE _id = 'a' AND email IS NULL", "\"Email\""),
    ("DELETE FROM staff WHERE _id = 'a' AND pay <> '10'", "pay with text"),
    ("SELECT h.city FROM staff, UNNEST(Home) h", "\"Home.City\""),
    ("DELETE FROM staff WHERE pay.amount IS NULL", "not an object"),
    ("DELETE FROM staff WHERE hired < '2024-31-01'", "text that is not a time"),
    ("DELETE FROM staff WHERE seen < NOW()", "TO_TIMESTAMP"),
    ("SELECT stf.pay FROM staff", "neither a source"),
    ("DELETE FROM staff WHERE team NOT IN (SELECT id FROM departments)", "a subquery of a write"),
    ("DELETE FROM staff WHERE x.pay IS NULL", "neither a source"),
    ("UPDATE staff SET s.pay = 1 WHERE TRUE", "neither a source"),
    ("UPDATE staff SET pay = Pay + 1 WHERE _id = 'b'", "\"pay\""),
    ("UPDATE staff SET Team = 3 WHERE team = 2", "\"team\""),
    ("UPDATE staff SET note = done WHERE TRUE", "if it is text"),
    ("UPDATE staff SET seen = seen + INTERVAL '30 days' WHERE _id = 'a'", "as days"),
    ("DELETE FROM staff WHERE 'team' <> 'x'", "remove the single quotes"),
    ("DELETE FROM staff WHERE team <> \"pay\"", "is ambiguous"),
    ("SELECT 'pay' FROM staff", "remove the single quotes"),
    ("SELECT COUNT(s) FROM staff s", "not as a row"),
    ("SELECT 10k FROM staff", "put AS before it"),
    ("SELECT id FROM staff WHERE hired > DATE(\"2024-01-01\")", "single quotes"),
    ("SELECT id, ROUND(pay / 100) AS pay FROM staff ORDER BY -pay", "hides a field"),
    ("SELECT pay * 2 AS Total FROM staff WHERE total > 30", "is a column alias"),
    ("SELECT RANK() OVER () AS r FROM staff WHERE r = 1", "r is a column alias"),
    ("SELECT RANK() OVER (ORDER BY r), -pay AS r FROM staff", "r is a column alias"),
    ("SELECT COUNT(*) FROM staff WHERE team = TRUE", "team with boolean"),
    ("SELECT id FROM staff WHERE zip NOT LIKE '10%'", "LIKE matches only text"),
    ("SELECT id FROM staff WHERE hired < '2024-1-1'", "order in time"),
    ("SELECT SUM(bonus) FROM staff", "spells a number"),
    ("SELECT AVG(bonus) OVER () FROM staff", "spells a number"),
];

const CORRECT: &[&str] = &[
    "SELECT absent, \"deletedAt\", nick AS Nick FROM staff WHERE nick IS NULL ORDER BY nick",
    "SELECT id FROM staff WHERE COALESCE(discount, 0) < 2 AND line2 IS NULL AND billing.zip IS NULL",
    "SELECT id FROM staff WHERE manager = 1 OR manager LIKE 'a%' OR DATE(manager) IS NULL",
    "SELECT id FROM staff WHERE bonus > 1 OR bonus LIKE '1%' OR zip IN (1, '1')",
    "SELECT SUM(bonus), 'Email' AS kind FROM staff WHERE id = 1",
    "SELECT 'pay', pay, COALESCE(email, Email) FROM staff",
    "SELECT team, SUM(pay) AS pay FROM staff GROUP BY team HAVING pay > 1",
    "SELECT Email FROM staff WHERE kind = \"team\" OR Email = \"Bob\"",
    "SELECT pay FROM staff s JOIN teams t ON t.id = team WHERE EXISTS (SELECT 1 FROM teams u WHERE u.id = team)",
    "SELECT id FROM staff EXCEPT SELECT id FROM departments",
    "SELECT pay, nick FROM staff s JOIN teams t ON t.id = team WHERE deleted_at IS NULL",
    "SELECT total, address.city FROM orders JOIN customers USING (customer) WHERE paid",
    "SELECT COALESCE(fee.pay, pay) FROM staff WHERE team IN (1, 2, 'board')",
    "DELETE FROM staff WHERE team IN (SELECT id FROM departments)",
    "DELETE FROM sessions WHERE who NOT IN (SELECT id FROM departments)",
    "INSERT INTO staffs SELECT * FROM staff",
    "SELECT h.City, h.floor FROM staff, UNNEST(Home) h WHERE hired <= '2024-02-31'",
    "SELECT COALESCE(pay.amount, pay), manager.name, address.zip FROM staff",
    "DELETE FROM sessions WHERE expires < NOW()",
    "DELETE FROM staff WHERE pay = '' OR zip = 'n/a'",
    "DELETE FROM staff WHERE email = 'a' OR Email = 'a'",
    "UPDATE staff SET pay = 0 WHERE pay = 'unpaid'",
    "UPDATE staff SET email = Email WHERE email IS NULL",
    "UPDATE staff SET pay = Pay WHERE Pay IS NOT NULL",
    "UPDATE staff SET pad = 1, line2 = 'x', billing.zip = zip WHERE billing.zip IS NULL",
    "INSERT INTO archive SELECT * FROM sessions",
    "db.staff.deleteMany({email: null})",
];

#[tokio::test(flavor = "multi_thread")]
async fn every_node_rejects_a_mistake_inside_and_outside_a_transaction() {
    let cluster = Cluster::start(3).await;
    let owner = &cluster.nodes[0];
    load(owner).await;

    for (db, node) in DATABASES.into_iter().zip(&cluster.nodes[1..]) {
        run(owner, db, "db.createView('everyone', 'staff', [])").await.ok();
        let within = format!("{db}&tx={}", begin(owner).await);
        for (statement, part) in MISTAKES {
            assert_rejected(node, &within, statement, part).await;
            if !statement.contains("departments") {
                assert_rejected(node, db, statement, part).await;
            }
        }

        for layout in ["batch_rows=9", "format=csv", "columns=true", "strict=true", "strict=all"] {
            assert_rejected(node, &format!("{within}&{layout}"), MISTAKES[0].0, MISTAKES[0].1).await;
        }
        assert_rejected(node, db, "CREATE INDEX ON staff (email)", "\"Email\"").await;
        assert_eq!(run(node, &within, "SELECT * FROM staff").await.ok(), staff());

        let unchecked = run(node, &format!("{within}&strict=false"), "DELETE FROM staff WHERE email IS NULL").await;
        assert_eq!(unchecked.ok()["count"], 3);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_comments_of_an_error_make_its_statement_run() {
    let node = start().await;
    for db in DATABASES {
        run(&node, db, "db.createView('everyone', 'staff', [])").await.ok();
        for (statement, _) in MISTAKES {
            let error = rehearse(&node, db, statement).await.error("bad_request");
            let comments: Vec<&str> =
                error["confirm"].as_array().unwrap().iter().map(|one| one.as_str().unwrap()).collect();
            assert_eq!(comments.len(), error["warnings"].as_array().unwrap().len(), "{error}");

            let confirmed = rehearse(&node, db, &format!("{statement};\n{}", comments.join(" "))).await;
            assert_eq!(confirmed.status, 200, "{db}: {statement}: {}", confirmed.body);
        }

        for statement in [
            "DELETE FROM staff WHERE email IS NULL AND login IS NULL /* confirm email */",
            "DELETE FROM staff WHERE team <> TRUE /* confirm team */",
            "DELETE FROM staff WHERE email IS NULL AND hired <> '/* confirm email */'",
        ] {
            run(&node, db, statement).await.error("bad_request");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mere_absence_rejects_no_statement() {
    let node = start().await;
    for db in DATABASES {
        for statement in CORRECT {
            let response = rehearse(&node, db, statement).await;
            assert_eq!(response.status, 200, "{db}: {statement}: {}", response.body);
            assert_eq!(response.header("x-jettra-warning"), None);
        }

        run(&node, db, "DELETE FROM staff WHERE TRUE").await.ok();
        assert_eq!(run(&node, db, "SELECT email FROM staff WHERE team = TRUE").await.ok(), json!([]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_two_sources_have_is_rejected() {
    let node = start().await;
    for db in DATABASES {
        let mut bills: serde_json::Value =
            (0..150).map(|n| json!({ "_id": format!("{n:03}"), "payer": "a" })).collect();
        (100..150).for_each(|n| bills[n]["pay"] = json!(0));
        bills[149]["staff"] = json!({ "_id": "a" });
        node.post(&format!("/api/docs?db={db}&col=bills"), bills).await.ok();

        for (statement, part) in [
            ("SELECT COUNT(*) FROM bills b JOIN staff s ON s._id = b.payer WHERE pay = 0", "qualify it"),
            ("SELECT (SELECT COUNT(*) FROM bills b CROSS JOIN teams t WHERE pay = 0) FROM staff", "qualify it"),
            ("SELECT id FROM staff WHERE _id IN (SELECT staff._id FROM bills)", "another alias"),
        ] {
            assert_rejected(&node, db, statement, part).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backslash_escapes_in_like_unless_that_is_turned_off() {
    let node = start().await;
    let response = run(&node, "json", r"SELECT 'a\b' LIKE 'a\b' AS usual, 'a\b' LIKE 'a\b' ESCAPE '' AS plain").await;
    assert_eq!(response.ok(), json!([{ "usual": false, "plain": true }]));
}
