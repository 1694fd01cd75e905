//! Stored times in every form, compared with the clock and with the results of functions.

use serde_json::{Value, json};

use crate::api::collections::{DATABASES, query, run_all, start};
use crate::common::Node;
use crate::requests::run;

/// The ways to store the time that is `#` minutes from now.
const FORMS: [&str; 7] = [
    "DATETIME('now', '# minutes')",
    "NOW() + INTERVAL '# minutes'",
    "STRFTIME('%FT%H:%M', 'now', '# minutes')",
    "STRFTIME('%FT%T+14:00', 'now', '# minutes', '+14 hours')",
    "STRFTIME('%F %T-12', 'now', '# minutes', '-12 hours')",
    "STRFTIME('%F %T +0530', 'now', '# minutes', '+330 minutes')",
    "STRFTIME('%F %T UTC', 'now', '# minutes')",
];
const CLOCKS: [&str; 4] = ["NOW()", "CURRENT_TIMESTAMP", "DATETIME('now')", "CURRENT_TIMESTAMP + INTERVAL '1 minute'"];

/// Queries for the expired sessions. `#` is the current time.
const EXPIRED: [&str; 10] = [
    "SELECT n FROM sessions WHERE expires < #",
    "SELECT n FROM sessions WHERE NOT (# <= expires)",
    "SELECT n FROM sessions WHERE expires BETWEEN CURRENT_DATE - 1 AND #",
    "SELECT n FROM sessions WHERE CASE WHEN expires > # THEN FALSE ELSE TRUE END",
    "SELECT n FROM sessions WHERE GREATEST(expires, #) = #",
    "SELECT n FROM sessions WHERE LEAST(expires, #) <> #",
    "SELECT n FROM sessions WHERE COALESCE(expires, #) < #",
    "SELECT n FROM sessions WHERE expires < (SELECT #)",
    "SELECT n FROM sessions WHERE expires < ALL (SELECT #)",
    "WITH clock AS (SELECT # AS t) SELECT s.n FROM clock JOIN sessions s ON s.expires < clock.t",
];

/// Queries for the events at 10:00 UTC on May 1. The only slot is at that time.
const AT_TEN: [&str; 8] = [
    "SELECT n FROM events WHERE at = DATETIME('2024-05-01T10:00Z')",
    "SELECT n FROM events WHERE at IN (DATETIME('2024-05-01T10:00Z'), DATE('2024-05-02'))",
    "SELECT n FROM events WHERE at = ANY(ARRAY[TIMESTAMP '2024-05-01 10:00'])",
    "SELECT n FROM events WHERE at IN (SELECT DATETIME(starts) FROM slots)",
    "SELECT n FROM events WHERE at > DATETIME('2024-05-01 09:59') AND at < DATETIME('2024-05-01 10:01')",
    "SELECT e.n FROM slots s LEFT JOIN events e ON e.at = DATETIME(s.starts)",
    "SELECT e.n FROM slots s LEFT JOIN events e ON e.at BETWEEN s.starts AND s.starts + INTERVAL '1 minute'",
    "SELECT e.n FROM slots s, LATERAL (SELECT x.n FROM events x WHERE x.at = DATETIME(s.starts)) e",
];
const OLD_EVENTS: u64 = 100;

async fn numbers(node: &Node, db: &str, statement: &str) -> Vec<u64> {
    let rows = run(node, db, statement).await.success().unwrap_or_else(|error| panic!("{db}: {statement}: {error}"));
    let mut numbers: Vec<u64> = rows.as_array().unwrap().iter().map(|row| row["n"].as_u64().unwrap()).collect();
    numbers.sort_unstable();
    numbers
}

#[tokio::test(flavor = "multi_thread")]
async fn only_expired_sessions_are_before_the_clock() {
    let (node, _) = start().await;
    let expired: Vec<u64> = (0..FORMS.len() as u64).collect();
    let live: Vec<u64> = expired.iter().map(|n| n + 10).collect();

    for db in DATABASES {
        let mut rows = Vec::new();
        for (ids, minutes) in [(&expired, "-60"), (&live, "60")] {
            rows.extend(ids.iter().zip(FORMS).map(|(n, form)| format!("({n}, {})", form.replace('#', minutes))));
        }
        run_all(&node, db, &[&format!("INSERT INTO sessions (n, expires) VALUES {}", rows.join(", "))]).await;

        for _ in ["scan", "index"] {
            for clock in CLOCKS {
                for statement in EXPIRED.map(|form| form.replace('#', clock)) {
                    assert_eq!(numbers(&node, db, &statement).await, expired, "{db}: {statement}");
                }
            }
            run_all(&node, db, &["CREATE INDEX ON sessions (expires)"]).await;
        }

        run_all(&node, db, &["DELETE FROM sessions WHERE expires < NOW()"]).await;
        assert_eq!(query(&node, db, "SELECT n FROM sessions ORDER BY n").await, live, "{db}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_finds_a_time_in_every_form() {
    const EVENTS: &str = "INSERT INTO events (n, at) VALUES (0, TIMESTAMP '2024-05-01 10:00'), (1, '2024-05-01 10:00'), \
                          (2, '2024-05-02T00:00:00+14:00'), (3, '2024-04-30 22:00:00 -1200'), \
                          (4, '2024-05-01T10:00:00+02:00'), (5, TIMESTAMP '2024-05-01 11:00'), (6, 'soon')";

    let (node, _) = start().await;
    for db in DATABASES {
        let old: Value = (0..OLD_EVENTS).map(|n| json!({ "n": 10 + n, "at": "2020-01-01 10:00" })).collect();
        node.post(&format!("/api/docs?db={db}&col=events"), old).await.ok();
        run_all(&node, db, &[EVENTS, "INSERT INTO slots (starts) VALUES ('2024-05-01T12:00+02:00')"]).await;

        for _ in ["scan", "index"] {
            for statement in AT_TEN {
                assert_eq!(numbers(&node, db, statement).await, [0, 1, 2, 3], "{db}: {statement}");
            }
            run_all(&node, db, &["CREATE INDEX ON events (at)"]).await;
        }

        for statement in AT_TEN {
            let plan = run(&node, db, &format!("EXPLAIN {statement}")).await.ok();
            assert!(plan["documentsExamined"].as_u64().unwrap() < OLD_EVENTS, "{db}: {statement}: {plan}");
        }
    }
}
