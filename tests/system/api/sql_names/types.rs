//! Writes that meet the wrong type, the level `strict=all`, and confirmations.

use futures_util::future::join_all;
use jettra_client::{JettraClient, ReadOptions};
use serde_json::{Value, json};

use super::{DATABASES, load_large, warning};
use crate::common::{Answer, Cluster, Node};
use crate::requests::{begin, run};

/// Conditions of a `DELETE` that 0.6.0 accepts in strict mode, with the number of deleted users and the subject of the warning.
const MISMATCHED: [(&str, u64, &str); 34] = [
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
    ("phones.number IS NULL", 3, "phones.number"),
    ("DATE(name) IS NULL", 3, "DATE(name) as NULL"),
    ("CARDINALITY(name) IS NULL", 3, "CARDINALITY(name) as NULL"),
    ("YEAR(name) IS DISTINCT FROM 2024", 3, "YEAR(name) with number"),
    ("(SELECT MAX(verified) FROM users) IS NOT TRUE", 3, "verified with boolean"),
    ("name = 'Ann' OR (SELECT MAX(userNo) FROM orders)", 1, "userNo with boolean"),
    ("(SELECT SUM(userNo) FROM orders) IS NULL", 3, "userNo with number"),
    ("roles <> ARRAY[1]", 3, "roles with number"),
];

/// Conditions that are correct, or in which the mismatch decides nothing.
const SOUND: [&str; 16] = [
    "active <> TRUE",
    "active IN (TRUE, 1, 'true')",
    "active = TRUE OR active = 1",
    "name = 'nobody' AND active <> 1",
    "no > 0 OR active <> 1",
    "_id = '65a000000000000000000001' AND active = 1",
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

/// Runs a statement in a transaction that is rolled back.
async fn rehearse(node: &Node, target: &str, statement: &str) -> Answer {
    let tx = begin(node).await;
    let response = run(node, &format!("{target}&tx={tx}"), statement).await;
    node.post(&format!("/api/tx/rollback?txID={tx}"), json!({})).await.ok();
    response
}

async fn users(node: &Node, target: &str) -> Value {
    run(node, target, "SELECT * FROM users").await.ok()
}

/// Asserts that a write has a warning about `subject` at the lower levels, and is rejected unless it confirms that.
async fn assert_checked(node: &Node, db: &str, statement: &str, subject: &str) -> Value {
    let comment = format!("/* confirm {subject} */");
    let plain = rehearse(node, db, statement).await;
    assert!(warning(&plain).contains(&comment), "{db}: {statement}: {}", warning(&plain));

    let basic = rehearse(node, &format!("{db}&strict=true"), statement).await;
    assert_eq!((warning(&basic), &basic.ok()["count"]), (warning(&plain), &plain.ok()["count"]), "{db}: {statement}");

    let all = format!("{db}&strict=all");
    let error = rehearse(node, &all, statement).await.error("bad_request");
    assert!(error["warnings"][0].as_str().unwrap().contains(&comment), "{db}: {statement}: {error}");

    let confirmed = rehearse(node, &all, &format!("{statement} {comment}")).await;
    assert_eq!((warning(&confirmed), &confirmed.ok()["count"]), (String::new(), &plain.ok()["count"]), "{statement}");
    plain.ok()["count"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mismatch_is_a_warning_and_at_the_highest_level_an_error() {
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
async fn a_sound_write_has_no_warning() {
    let node = start().await;
    for db in DATABASES {
        for condition in SOUND {
            let statement = format!("DELETE FROM users WHERE {condition}");
            assert_eq!(warning(&rehearse(&node, &format!("{db}&strict=all"), &statement).await), "", "{statement}");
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
        assert_eq!(rehearse(&node, "json&strict=all", &statement).await.ok()["count"], 1, "{statement}");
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
        ("UPDATE users SET created = CURRENT_TIMESTAMP WHERE TRUE", "created as text"),
    ] {
        assert_eq!(assert_checked(&node, "bson", statement, subject).await, 3, "{statement}");
    }

    for statement in [
        "DELETE FROM users WHERE _id NOT IN ('65a000000000000000000001', '65a000000000000000000002')",
        "DELETE FROM users WHERE _id NOT IN (SELECT CAST(userId AS OBJECTID) FROM orders)",
        "UPDATE users SET created = NOW(), day = '2025-01-01' WHERE name = 'Cem'",
    ] {
        assert_eq!(rehearse(&node, "bson&strict=all", statement).await.ok()["count"], 1, "{statement}");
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
        rehearse(&node, "json&strict=all", &format!("DELETE FROM users WHERE created < '{bound}'")).await.ok();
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
            let response =
                rehearse(&node, &format!("{db}&strict=all"), &format!("DELETE FROM shifts WHERE {condition}")).await;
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

        let all = format!("{db}&strict=all");
        run(&node, &all, "DELETE FROM large WHERE rare = TRUE OR n = 1").await.error("bad_request");

        // One comparable value makes the data mixed.
        run(&node, db, "UPDATE large SET rare = TRUE WHERE n = 700").await.ok();
        assert_eq!(run(&node, &all, "DELETE FROM large WHERE rare <> TRUE").await.ok()["count"], 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_confirmation_covers_only_its_subject() {
    let node = start().await;
    for db in DATABASES {
        let all = format!("{db}&strict=all");
        for (statement, subject) in [
            ("UPDATE users SET status = 'done' WHERE cancelledAt IS NULL", "cancelledAt"),
            ("UPDATE users SET game = 1 WHERE TRUE", "game"),
            ("UPDATE users SET billing.name = 'x' WHERE TRUE", "billing.name"),
            ("UPDATE users SET note = 1 WHERE no <> '1'", "no with text"),
            ("INSERT INTO user (name) VALUES ('x')", "user"),
            ("INSERT INTO copy SELECT u.no FROM users u JOIN orders o ON u.name = 'active'", "active"),
        ] {
            let comment = format!("/* confirm {subject} */");
            for level in ["true", "all"] {
                let error = rehearse(&node, &format!("{db}&strict={level}"), statement).await.error("bad_request");
                assert!(error["message"].as_str().unwrap().contains(&comment), "{statement}: {error}");
            }

            let confirmed = format!("{comment} {statement}");
            assert_eq!(warning(&rehearse(&node, &all, &confirmed).await), "", "{statement}");
            rehearse(&node, &format!("{db}&strict=true"), &confirmed).await.error("bad_request");
        }

        for statement in [
            "DELETE FROM users WHERE cancelledAt IS NULL AND shippedAt IS NULL /* confirm cancelledAt */",
            "DELETE FROM users WHERE active <> 1 /* confirm active */",
            "DELETE FROM users WHERE active <> 1 AND verified <> TRUE /* confirm active with number */",
            "DELETE FROM users WHERE active <> 1 AND name <> '/* confirm active with number */'",
        ] {
            run(&node, &all, statement).await.error("bad_request");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_warns_about_the_fields_of_its_joins() {
    let node = start().await;
    for db in DATABASES {
        let mut orders: Value = (0..150).map(|n| json!({ "_id": format!("{n:03}"), "payer": 1 })).collect();
        (100..150).for_each(|n| orders[n]["active"] = json!("yes"));
        node.post(&format!("/api/docs?db={db}&col=bills"), orders).await.ok();

        for (query, part) in [
            ("SELECT u.name FROM users u JOIN orders o ON o.userNo = u.no", "confirm userNo with no"),
            ("SELECT name FROM users JOIN orders ON userNo = no", "confirm userNo with no"),
            ("SELECT name FROM users WHERE no NOT IN (SELECT userNo FROM orders)", "confirm no with userNo"),
            (
                "SELECT (SELECT COUNT(*) FROM bills b CROSS JOIN orders o WHERE b.payer = u.no AND active = 'yes') FROM users u",
                "read from the enclosing query",
            ),
        ] {
            for level in ["false", "true"] {
                let text = warning(&run(&node, &format!("{db}&strict={level}"), query).await);
                assert!(text.contains(part), "{db}: {query}: {text}");
            }
            run(&node, &format!("{db}&strict=all"), query).await.error("bad_request");
        }
        run(&node, &format!("{db}&strict=all"), "SELECT u.name FROM users u JOIN bills b ON b.payer = u.no").await.ok();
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

#[tokio::test(flavor = "multi_thread")]
async fn every_node_checks_the_writes_of_32_rust_clients_while_one_is_down() {
    let mut cluster = Cluster::start(3).await;
    load(&cluster.nodes[0]).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    cluster.nodes[(leader + 2) % 3].kill();
    let nodes = [&cluster.nodes[leader], &cluster.nodes[follower]];

    let client = |number: usize| async move {
        let client = JettraClient::builder().url(nodes[number / 2 % 2].url()).build().unwrap();
        let plain = client.database(DATABASES[number % 2]);
        let db = plain.clone().reading(ReadOptions::new().strict_all());
        let id = json!(number.to_string());
        db.command("INSERT INTO flags (_id, isOn) VALUES (?, TRUE)", std::slice::from_ref(&id)).await.unwrap();

        let by_id = "DELETE FROM flags WHERE _id = ? AND isOn <> ?";
        let error = db.command(by_id, &[id.clone(), json!(1)]).await.unwrap_err();
        assert!(error.warnings().concat().contains("confirm isOn with number"), "{error}");
        let error = db.command("DELETE FROM users WHERE name NOT IN (?)", &[json!(["Ann", "Bob"])]).await.unwrap_err();
        assert!(error.warnings().concat().contains("confirm name with array"), "{error}");

        let output = plain.command(by_id, &[id, json!(1)]).await.unwrap();
        assert_eq!(output.answer().unwrap().count, Some(1));
        assert!(output.warning().unwrap().contains("confirm isOn with number"));
    };
    join_all((0..32).map(client)).await;

    for db in DATABASES {
        let within = format!("{db}&tx={}", begin(nodes[0]).await);
        let statement = "DELETE FROM users WHERE active <> 1";
        run(nodes[1], &format!("{within}&strict=all"), statement).await.error("bad_request");
        assert_eq!(users(nodes[1], &within).await.as_array().unwrap().len(), 3);
        assert!(warning(&run(nodes[1], &within, statement).await).contains("confirm active with number"));
    }
}
