//! Statements that meet the wrong type.

use serde_json::{Value, json};

use super::{DATABASES, assert_rejected, load_large, rehearse};
use crate::common::Node;
use crate::requests::run;

/// Conditions of a `DELETE`, with the number of users that it would delete and the subject of its finding.
const MISMATCHED: [(&str, u64, &str); 35] = [
    ("active <> 'true'", 3, "active with text"),
    ("EXTRACT(YEAR FROM created) <> '2024'", 3, "YEAR(created) with text"),
    ("active <> 1", 3, "active with number"),
    ("1 <> active", 3, "active with number"),
    ("verified <> TRUE", 3, "verified with boolean"),
    ("verified IS NOT TRUE", 3, "verified with boolean"),
    ("NOT verified", 0, "verified with boolean"),
    ("roles <> 'admin'", 3, "roles with text"),
    ("name NOT IN (ARRAY['Ann', 'Bob'])", 3, "name with array"),
    ("name NOT IN ('Ann', 2)", 2, "name with number"),
    ("NOT (1 = ANY(roles))", 3, "roles with number"),
    ("COALESCE(active, 0) <> 1", 3, "active with number"),
    ("active IS DISTINCT FROM 1", 3, "active with number"),
    ("NULLIF(active, 1) IS NOT NULL", 3, "active with number"),
    ("CASE active WHEN 1 THEN FALSE ELSE TRUE END", 3, "active with number"),
    ("active <> verified", 3, "active with verified"),
    ("active = 0 OR name = 'Ann'", 1, "active with number"),
    ("no NOT IN (SELECT userNo FROM orders)", 3, "no with userNo"),
    ("no <> ALL (SELECT n FROM (SELECT userNo AS n FROM orders GROUP BY userNo) t)", 3, "no with userNo"),
    ("no <> (SELECT MAX(userNo) FROM orders)", 3, "no with userNo"),
    ("NOT EXISTS (SELECT 1 FROM orders o WHERE o.userNo = users.no)", 3, "userNo with no"),
    ("no IN (SELECT no FROM users EXCEPT SELECT userNo FROM orders)", 3, "no with userNo"),
    ("NOT EXISTS (SELECT 1 FROM UNNEST(users.phones) p WHERE p.number = TRUE)", 3, "phones.0.number with boolean"),
    ("no NOT IN (SELECT t.userNo FROM (SELECT * FROM users u CROSS JOIN orders o) t)", 3, "no with userNo"),
    ("NOT (no = ANY(COALESCE((SELECT ARRAY_AGG(userNo) FROM orders), ARRAY[])))", 3, "no with userNo"),
    ("name = 'Ann' OR 'Bob'", 1, "text with boolean"),
    ("NOT EXISTS (SELECT 1 FROM UNNEST(users.phones) p WHERE p.numbeq = '555')", 3, "phones.numbeq"),
    ("phones.number IS NULL", 3, "phones.number"),
    ("DATE(name) IS NULL", 3, "DATE(name) as NULL"),
    ("CARDINALITY(name) IS NULL", 3, "CARDINALITY(name) as NULL"),
    ("YEAR(name) IS DISTINCT FROM 2024", 3, "YEAR(name) with number"),
    ("(SELECT MAX(verified) FROM users) IS NOT TRUE", 3, "verified with boolean"),
    ("name = 'Ann' OR (SELECT MAX(userNo) FROM orders)", 1, "userNo with boolean"),
    ("(SELECT SUM(userNo) FROM orders) IS NULL", 3, "userNo with number"),
    ("roles <> ARRAY[1]", 3, "roles with number"),
];

/// Conditions that are correct.
const SOUND: [&str; 13] = [
    "active <> TRUE",
    "active IN (TRUE, 1, 'true')",
    "active = TRUE OR active = 1",
    "NULLIF(active, '') IS NULL",
    "created < '2024-01-01'",
    "created < NOW() - INTERVAL '1 day'",
    "CAST(no AS TEXT) NOT IN (SELECT userNo FROM orders)",
    "phones.0.number IS NULL",
    "DATE(created) IS NULL OR CARDINALITY(phones) = 0",
    "created < DATE('now', '-1 day') OR DATE(NULL) IS NULL",
    "(SELECT BOOL_OR(active) FROM users) AND (SELECT MAX(active) FROM users) IS TRUE",
    "(SELECT SUM(no) + SUM(no > 1) + COUNT(name) FROM users) > 0",
    "roles <> ARRAY['admin'] AND phones = ARRAY[]",
];

/// Only Cem is inactive, has no phone and no order, and is from 2023.
async fn load(node: &Node) {
    let user = |no: u32, name: &str, created: &str| {
        let is_cem = name == "Cem";
        let (roles, phones) = if is_cem { ("['guest']", "[]") } else { ("['admin']", "[{number: '555'}]") };
        format!(
            "{{_id: ObjectId('65a00000000000000000000{no}'), no: {no}, name: '{name}', active: {}, verified: {}, \
             roles: {roles}, phones: {phones}, created: ISODate('{created}T10:00:00Z')}}",
            !is_cem,
            u8::from(!is_cem)
        )
    };
    let users = [user(1, "Ann", "2024-06-01"), user(2, "Bob", "2024-06-02"), user(3, "Cem", "2023-03-01")].join(", ");
    let order = |no: u32| json!({ "userNo": no.to_string(), "userId": format!("65a00000000000000000000{no}") });

    for db in DATABASES {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run(node, db, &format!("db.users.insertMany([{users}])")).await.ok();
        node.post(&format!("/api/docs?db={db}&col=orders"), json!([order(1), order(2)])).await.ok();
    }
}

async fn start() -> Node {
    let node = Node::standalone(json!({})).await;
    load(&node).await;
    node
}

/// Asserts that a write is rejected unless it confirms `subject`, and returns its count.
async fn assert_checked(node: &Node, db: &str, statement: &str, subject: &str) -> Value {
    let comment = format!("/* confirm {subject} */");
    let error = rehearse(node, db, statement).await.error("bad_request");
    assert_eq!(error["confirm"], json!([comment]), "{db}: {statement}: {error}");

    rehearse(node, db, &format!("{statement} {comment}")).await.ok()["count"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mismatch_is_an_error_unless_it_is_confirmed() {
    let node = start().await;
    for db in DATABASES {
        for (condition, deleted, subject) in MISMATCHED {
            let count = assert_checked(&node, db, &format!("DELETE FROM users WHERE {condition}"), subject).await;
            assert_eq!(count, deleted, "{db}: {condition}");
        }

        for (statement, subject) in [
            ("UPDATE users SET name = 'old' AND name = 'x' WHERE TRUE", "text with boolean"),
            ("UPDATE users SET note = phones.number WHERE TRUE", "phones.number"),
            ("UPDATE users SET note = IIF(active = 1, 'yes', 'no') WHERE name = 'Ann'", "active with number"),
            ("UPDATE users SET note = DATE(name) WHERE TRUE", "DATE(name) as NULL"),
            ("UPDATE users SET note = YEAR(name) WHERE _id = '65a000000000000000000001'", "YEAR(name) as NULL"),
            ("UPDATE users SET note = DATE('2024-1-1') WHERE TRUE", "DATE as NULL"),
            ("INSERT INTO copy (day) VALUES (DATE('01/31/2024'))", "DATE as NULL"),
            ("INSERT INTO copy SELECT AVG(userNo) AS mean FROM orders", "userNo with number"),
            ("INSERT INTO copy SELECT SUM(userNo) OVER () AS total FROM orders", "userNo with number"),
            ("INSERT INTO copy SELECT name FROM users WHERE active <> 1", "active with number"),
            ("INSERT INTO copy SELECT u.name FROM users u LEFT JOIN orders o ON u.no = o.userNo", "no with userNo"),
            ("INSERT INTO copy SELECT name FROM users GROUP BY name HAVING COUNT(*) <> '1'", "number with text"),
        ] {
            assert_checked(&node, db, statement, subject).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sound_write_is_accepted() {
    let node = start().await;
    for db in DATABASES {
        for condition in SOUND {
            let statement = format!("DELETE FROM users WHERE {condition}");
            assert_eq!(rehearse(&node, db, &statement).await.status, 200, "{db}: {statement}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_of_a_json_database_is_comparable_with_numbers_only_if_it_spells_one() {
    let node = start().await;
    run(&node, "json", "db.numbered.insertMany([{_id: '1'}, {_id: '2'}, {_id: 'three'}])").await.ok();
    run(&node, "json", "db.links.insertMany([{target: 1}, {target: 2}])").await.ok();

    for (condition, subject) in [
        ("_id NOT IN (SELECT target FROM links)", "_id with target"),
        ("NOT EXISTS (SELECT 1 FROM links l WHERE l.target = TABLE._id)", "target with _id"),
    ] {
        let delete = |table: &str| format!("DELETE FROM {table} WHERE {}", condition.replace("TABLE", table));
        let statement = delete("users");
        assert_eq!(assert_checked(&node, "json", &statement, subject).await, 3, "{statement}");

        let statement = delete("numbered");
        assert_eq!(rehearse(&node, "json", &statement).await.ok()["count"], 1, "{statement}");
    }

    let reversed = "DELETE FROM links WHERE target NOT IN (SELECT _id FROM users)";
    assert_eq!(assert_checked(&node, "json", reversed, "target with _id").await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_and_dates_of_a_bson_database_are_checked() {
    let node = start().await;
    run(&node, "bson", "db.numbered.insertMany([{_id: 1}, {_id: 2}, {_id: 3}])").await.ok();

    for (statement, subject) in [
        ("DELETE FROM numbered WHERE _id NOT IN ('1', '2')", "_id with text"),
        ("DELETE FROM users WHERE _id NOT IN (SELECT userId FROM orders)", "_id with userId"),
        ("UPDATE users SET created = '2025-01-01' WHERE TRUE", "created as text"),
        ("UPDATE users SET created = IIF(no = 1, '2025-01-01', created) WHERE TRUE", "created as text"),
        ("UPDATE users SET created = DATETIME('now') WHERE TRUE", "created as text"),
    ] {
        assert_eq!(assert_checked(&node, "bson", statement, subject).await, 3, "{statement}");
    }

    for statement in [
        "DELETE FROM users WHERE _id NOT IN ('65a000000000000000000001', '65a000000000000000000002')",
        "DELETE FROM users WHERE _id NOT IN (SELECT CAST(userId AS OBJECTID) FROM orders)",
        "UPDATE users SET created = NOW(), day = '2025-01-01' WHERE name = 'Cem'",
    ] {
        assert_eq!(rehearse(&node, "bson", statement).await.ok()["count"], 1, "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn times_in_another_form_are_checked_where_their_text_has_another_order() {
    let node = start().await;
    run(&node, "json", "INSERT INTO sessions (expires) VALUES (DATETIME('2024-06-02T10:00:00Z', '+1 hour'))")
        .await
        .ok();

    for (statement, subject) in [
        ("DELETE FROM users WHERE created < '2024-1-1'", "created with text"),
        ("DELETE FROM users WHERE created < '20240101'", "created with text"),
        ("DELETE FROM users WHERE created < '2024-1'", "created with text"),
        ("DELETE FROM users WHERE created < '2024-06-02T9:00:00Z'", "created with text"),
        ("DELETE FROM users WHERE created < 'yesterday'", "created with text"),
        ("DELETE FROM users WHERE created > '2024-06-02 11:00:00'", "created with text"),
        ("DELETE FROM users WHERE created < '2024-06-02 11:00:00'", "created with text"),
        ("DELETE FROM sessions WHERE expires < '2024-06-02T10:00:00.000Z'", "expires with text"),
    ] {
        assert_checked(&node, "json", statement, subject).await;
    }

    for bound in ["2024-06-03 11:00:00", "2024-06", "2024-06-02T11:00:00Z"] {
        rehearse(&node, "json", &format!("DELETE FROM users WHERE created < '{bound}'")).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn months_times_of_day_and_dates_that_end_with_the_year_are_checked() {
    let node = start().await;
    for db in DATABASES {
        let shifts = "INSERT INTO shifts (period, starts, us, de) \
                      VALUES ('2023-12', '9:30', '12/31/2023', '31.12.2023'), ('2024-06', '10:30', '06/01/2024', '01.06.2024')";
        run(&node, db, shifts).await.ok();

        for (condition, subject) in [
            ("period < '2024-1'", "period with text"),
            ("period <> '2024-6'", "period with text"),
            ("starts > '10:00'", "starts with text"),
            ("us > '01/15/2024'", "us with text"),
            ("de > '15.01.2024'", "de with text"),
        ] {
            assert_checked(&node, db, &format!("DELETE FROM shifts WHERE {condition}"), subject).await;
        }

        for condition in [
            "period < '2024-01'",
            "starts = '9:30'",
            "us <> '06/01/2024'",
            "starts IN (SELECT starts FROM shifts WHERE period = '2024-06')",
        ] {
            let response = rehearse(&node, db, &format!("DELETE FROM shifts WHERE {condition}")).await;
            assert_eq!(response.ok()["count"], 1, "{db}: {condition}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_outside_every_sample_counts() {
    let node = start().await;
    for db in DATABASES {
        load_large(&node, db, "rare").await;
        assert_eq!(assert_checked(&node, db, "DELETE FROM large WHERE rare <> TRUE", "rare with boolean").await, 1);

        // One comparable value makes the data mixed.
        run(&node, db, "UPDATE large SET rare = TRUE WHERE n = 700").await.ok();
        assert_eq!(run(&node, db, "DELETE FROM large WHERE rare <> TRUE").await.ok()["count"], 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_is_checked_like_a_write() {
    let node = start().await;
    for db in DATABASES {
        for (query, part) in [
            ("SELECT COUNT(*) FROM users WHERE active = 1", "confirm active with number"),
            ("SELECT u.name FROM users u JOIN orders o ON o.userNo = u.no", "confirm userNo with no"),
            ("SELECT name FROM users JOIN orders ON userNo = no", "confirm userNo with no"),
            ("SELECT name FROM users WHERE no NOT IN (SELECT userNo FROM orders)", "confirm no with userNo"),
            ("SELECT SUM(userNo) FROM orders", "confirm userNo with number"),
        ] {
            assert_rejected(&node, db, query, part).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correlated_subquery_reads_only_its_first_rows_from_an_index() {
    const ROWS: u64 = 300;

    let node = start().await;
    for db in DATABASES {
        let value = |n: u64| if n.is_multiple_of(50) { json!("text") } else { json!(n * 7 % 100) };
        let documents: Value = (0..ROWS).map(|n| json!({ "_id": format!("{n:03}"), "n": value(n) })).collect();
        for col in ["plain", "indexed"] {
            node.post(&format!("/api/docs?db={db}&col={col}"), &documents).await.ok();
        }
        run(&node, db, "CREATE INDEX ON indexed (n)").await.ok();

        for rest in
            ["b.n < a.n ORDER BY b.n DESC LIMIT 1", "b.n >= a.n AND b._id <> a._id ORDER BY b.n LIMIT 1 OFFSET 1"]
        {
            let query =
                |col| format!("SELECT (SELECT b._id FROM {col} b WHERE {rest}) AS id FROM plain a WHERE a._id < '060'");
            let expected = run(&node, db, &query("plain")).await.ok();
            assert_eq!(run(&node, db, &query("indexed")).await.ok(), expected, "{db}: {rest}");

            let plan = run(&node, db, &format!("EXPLAIN {}", query("indexed"))).await.ok();
            assert!(plan["documentsExamined"].as_u64().unwrap_or_else(|| panic!("{plan}")) < 3 * ROWS, "{plan}");
        }
    }
}
