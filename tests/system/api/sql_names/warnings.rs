//! Statements that keep their result and get a warning.

use jettra_client::{JettraClient, ReadOptions};
use serde_json::json;

use super::{DATABASES, load, start, warning};
use crate::common::Cluster;
use crate::requests::{begin, run};

/// Statements, each with the column `id` of its rows and a part of its warning.
const WARNED: &[(&str, &[u64], &str)] = &[
    ("SELECT id, email FROM staff", &[1, 2, 3], "did you mean \"Email\"?"),
    ("SELECT id FROM staff WHERE home.0.city = 'Oslo'", &[], "\"Home.0.City\""),
    ("SELECT id FROM staff WHERE `év` = 1", &[], r"\u{c9}v"),
    ("SELECT s.id FROM staff s JOIN teams t ON t.ID = s.team", &[], "in teams has a field \"ID\""),
    ("SELECT id FROM everyone WHERE email IS NOT NULL", &[], "\"Email\""),
    ("FIND IN staff WHERE email = \"a@example.org\"", &[], "\"Email\""),
    ("SELECT COUNT(*) AS id FROM Staff", &[0], "did you mean \"staff\"?"),
    ("SELECT id FROM staff WHERE team NOT IN (SELECT id FROM taems)", &[1, 2, 3], "did you mean \"teams\"?"),
    ("SELECT id, ROUND(pay / 100) AS pay FROM staff ORDER BY -pay LIMIT 1", &[1], "hides a field"),
    ("SELECT team AS id, COUNT(*) FROM staff GROUP BY id, team", &[1, 2], "hides a field"),
    ("SELECT id, pay * 2 AS Total FROM staff WHERE total > 30", &[], "cannot see a column alias"),
    ("SELECT id FROM staff WHERE zip LIKE '10%'", &[], "LIKE matches only text"),
    ("SELECT id FROM staff WHERE zip NOT ILIKE '10%'", &[1, 2, 3], "LIKE matches only text"),
    ("SELECT id FROM staff WHERE zip + 1 LIKE '10%'", &[], "LIKE matches only text"),
    ("SELECT id FROM staff WHERE zip IN ('10115')", &[], "compared with text"),
    ("SELECT id FROM staff WHERE 2024 = hired", &[], "compared with a number"),
    ("SELECT id FROM staff WHERE hired > DATE(\"2024-01-01\")", &[], "single quotes"),
    ("DELETE FROM staff WHERE email = 'a@example.org' RETURNING id", &[], "\"Email\""),
];

#[tokio::test(flavor = "multi_thread")]
async fn misread_statements_keep_their_rows_and_warn_on_every_path() {
    let cluster = Cluster::start(3).await;
    let owner = &cluster.nodes[0];
    load(owner).await;

    for db in DATABASES {
        run(owner, db, "db.createView('everyone', 'staff', [])").await.ok();
        let within = format!("{db}&tx={}", begin(owner).await);
        for target in [db, &format!("{db}&batch_rows=9"), &within, &format!("{within}&batch_rows=9")] {
            for node in &cluster.nodes {
                for (statement, ids, part) in WARNED {
                    let response = run(node, target, statement).await;
                    let rows = response.ok();
                    let found: Vec<u64> =
                        rows.as_array().unwrap().iter().map(|row| row["id"].as_u64().unwrap()).collect();
                    assert_eq!(found, *ids, "{target}: {statement}");
                    assert!(warning(&response).contains(part), "{target}: {statement}: {}", warning(&response));
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ordinary_statements_get_no_warning() {
    let node = start().await;
    for target in ["json", &format!("bson&tx={}", begin(&node).await)] {
        for statement in [
            "SELECT absent, \"Email\", nick AS Nick FROM staff WHERE nick IS NULL ORDER BY nick",
            "SELECT ROUND(pay) AS pay FROM staff ORDER BY pay",
            "SELECT team, SUM(pay) AS total FROM staff GROUP BY team HAVING total > 1 ORDER BY -total",
            "SELECT LOWER(Email) AS Email FROM staff GROUP BY Email",
            "SELECT id FROM staff WHERE Email LIKE 'a%' OR CAST(zip AS TEXT) LIKE '1%' OR hired = \"x\"",
            "SELECT id FROM staff WHERE _id = 5 OR zip IN (1, '1')",
            "INSERT INTO team (a) VALUES (1)",
            "SELECT a FROM team",
            "db.staff.find({email: null})",
        ] {
            assert_eq!(warning(&run(&node, target, statement).await), "", "{target}: {statement}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_warn_about_the_documents_that_they_found() {
    let node = start().await;
    for (statement, part) in [
        ("EXPLAIN DELETE FROM staff WHERE email IS NULL", "\"Email\""),
        ("CREATE INDEX ON staff (email)", "\"Email\""),
        ("INSERT INTO Staff (id) VALUES (4)", "\"staff\""),
        ("INSERT INTO staff (PAY) VALUES (4)", "\"pay\""),
        ("UPDATE staff SET email = 'x' WHERE _id = 'a'", "\"Email\""),
        ("DELETE FROM teams WHERE id NOT LIKE '1'", "LIKE matches only text"),
    ] {
        assert!(warning(&run(&node, "json", statement).await).contains(part), "{statement}");
    }
    assert_eq!(warning(&run(&node, "json", "SELECT email, PAY FROM staff").await), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rust_client_gets_a_limited_header_for_any_names() {
    let node = start().await;
    let client = JettraClient::builder().url(node.url()).build().unwrap();
    let words: Vec<String> = (0..300).map(|n| format!("\"{n} | \n{}\"", "é".repeat(30))).collect();
    let statement = format!("SELECT {} FROM staff", words.join(", "));

    let whole = client.database("json").command(&statement, &[]).await.unwrap();
    let header = whole.warning().unwrap();
    assert!(header.len() <= 2_048 && header.split(" | ").all(|one| one.ends_with("single quotes")), "{header}");
    let streamed = client.stream_command("json", &statement, &[], &ReadOptions::new()).await.unwrap();
    assert_eq!(streamed.warning(), Some(header));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_not_read_learns_no_names() {
    const PASSWORD: &str = "long enough";
    let node = start().await;
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    let run = async |user: &str, statement: &str| {
        let request = node.anonymous("POST", "/api/command?db=json").basic_auth(user, Some(PASSWORD));
        node.send(request.body(json!({ "command": statement }).to_string())).await
    };
    let roles = "[{role: 'dbAdmin', db: 'json'}, {role: 'restore', db: 'admin'}, {role: 'read', db: 'bson'}]";
    run("admin", &format!("db.createUser({{user: 'eva', pwd: '{PASSWORD}', roles: {roles}}})")).await.ok();

    assert!(warning(&run("admin", "CREATE INDEX ON staff (email)").await).contains("\"Email\""));
    for statement in ["CREATE INDEX ON staff (email)", "INSERT INTO staff (EMAIL) VALUES (1)"] {
        assert_eq!(warning(&run("eva", statement).await), "", "{statement}");
    }
    for statement in ["DELETE FROM staff WHERE email IS NULL", "SELECT COUNT(*) AS N FROM staff GROUP BY n"] {
        run("eva", statement).await.error("forbidden");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backslash_escapes_in_like_unless_that_is_turned_off() {
    let node = start().await;
    let response = run(&node, "json", r"SELECT 'a\b' LIKE 'a\b' AS usual, 'a\b' LIKE 'a\b' ESCAPE '' AS plain").await;
    assert_eq!(response.ok(), json!([{ "usual": false, "plain": true }]));
}
