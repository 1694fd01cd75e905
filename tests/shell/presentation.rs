//! What a person sees at 80 and 120 columns, with real nodes.
#![cfg(unix)]

use serde_json::{Value, json};
use unicode_width::UnicodeWidthStr;

use crate::common::{Cluster, Node};
use crate::person::Person;

/// A node with 40 orders in the `bson` database `shop`, and a shell that uses it.
async fn shop() -> (Node, Person) {
    let node = Node::standalone(json!({})).await;
    let mut person = Person::at_prompt(&node.url(), &[]);
    person.runs("create db shop --model bson; use shop");

    let order = |n: usize| {
        json!({
            "_id": {"$oid": format!("65a{n:021x}")}, "status": "open", "total": {"$numberDecimal": format!("{n}.50")},
            "placed": {"$date": "2024-05-01T10:30:00Z"}, "customer": "山田 Köln", "note": "長い".repeat(60),
            "shipTo": {"city": "Oslo"}, "lines": [{"sku": "a", "n": 1}],
        })
    };
    node.post("/api/docs?db=shop&col=orders", (0..40).map(order).collect::<Value>()).await.ok();
    (node, person)
}

#[track_caller]
fn assert_shows(screen: &str, parts: &[&str]) {
    let words = screen.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is not in\n{screen}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn everyday_screens_fit_80_and_120_columns() {
    let (_node, mut person) = shop().await;
    person.runs("create index orders status; alter col orders {validator: {total: {$gte: 0}}}");
    person.runs("db.createView('unpaid', 'orders', [])");

    let screens: [(&str, &[&str]); _] = [
        (
            "SELECT _id, status, total, placed, customer FROM orders",
            &["objectId ┆ string ┆ decimal ┆ date", "山田 Köln │"],
        ),
        ("SELECT * FROM orders", &["…", "(rows 1 to 16; type \"it\" for more)"]),
        ("db.orders.find({}, {note: 0}).limit(1)", &["total: Decimal128('0.50'),", "shipTo: {city: \"Oslo\"},"]),
        ("show tables", &["╡ │ orders ┆ collection ┆ 40 ┆", "│ unpaid ┆ view ┆"]),
        (
            "describe orders",
            &["Documents: 40", "lines.sku ┆ string ┆ 100%", "│ status ┆ status ┆", "Validator: {total"],
        ),
        ("help", &["federated nodes", "cluster register"]),
        ("db.orders.updateOne.help()", &["(filter, update, options)"]),
        ("\\d", &["│ unpaid ┆ view ┆"]),
        ("help select", &["[GROUP BY", "SELECT status"]),
    ];
    for columns in [80, 120] {
        person.resizes(columns);
        for (input, parts) in screens {
            let screen = person.runs(input);
            assert_shows(&screen, parts);
            assert!(
                screen.lines().all(|line| line.width() <= columns.into()) && screen.lines().count() <= 24,
                "{screen}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn misspelt_names_get_suggestions_and_printed_ids_work() {
    let (_node, mut person) = shop().await;
    for input in [
        "db.orders.find().sort({stauts: 1}).limit(1)",
        "find orders --fields stauts",
        "count orders {stauts: 'open'}",
        "aggregate orders [{$sortByCount: '$stauts'}]",
    ] {
        assert_shows(&person.runs(input), &["did you mean \"status\"?"]);
    }
    assert!(!person.runs("SELECT SUM(total) AS totals FROM orders ORDER BY totals").contains("note:"));
    assert_shows(&person.runs("describe ordres"), &["error:", "did you mean \"orders\"?"]);

    let id = "65a000000000000000000001";
    assert_shows(
        &person.runs(&format!("patch orders {id} {{status: 'paid'}}; get orders {id}")),
        &["ObjectId", "paid"],
    );
    assert_shows(&person.runs("use shpo"), &["did you mean \"shop\"?"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn control_characters_never_reach_the_terminal() {
    const HOSTILE: &str = "a\u{1b}[2J\u{9b}\u{7}\u{7f}\u{202e}";

    let (node, mut person) = shop().await;
    let document = json!({"_id": HOSTILE, HOSTILE: {HOSTILE: [HOSTILE]}, "text": HOSTILE});
    node.post("/api/doc?db=shop&col=c", document).await.ok();
    for format in ["pretty", "table", "expanded", "json", "ndjson", "csv", "csv-raw"] {
        let screen = person.runs(&format!(
            "format {format}; find c; db.c.findOne(); db.c.distinct('text'); describe c; export c - format=csv raw=true; \
             db.c.insertOne({{_id: 'a\\u001b[2J\\u009b\\u0007\\u007f\\u202e'}})"
        ));
        assert_shows(&screen, &["[2J", "error"]);
        assert!(!screen.contains(|c: char| (c.is_control() && c != '\n') || c == '\u{202e}'), "{screen:?}");
    }

    std::fs::write(person.directory.path().join("use"), format!("use '{HOSTILE}'")).unwrap();
    assert!(!person.runs("source use").contains('\u{1b}'));
    person.sees(":a\\u{1b}[2J");
}

#[tokio::test(flavor = "multi_thread")]
async fn session_commands_change_how_later_statements_run() {
    let (_node, mut person) = shop().await;
    assert_eq!(person.runs("format csv; SELECT COUNT(*) AS n FROM orders"), "n\n40");
    assert_eq!(person.runs("repeat --count 2 --every 0.01"), "n\n40\nn\n40");
    assert!(person.runs("timing on; count orders").ends_with(" ms)"));
    assert!(person.runs("\\timing; count orders").ends_with("40 documents"));
    assert_shows(&person.runs("repeat SELECT FROM FROM 1"), &["error:"]);

    std::fs::write(person.directory.path().join("all"), "SELECT status FROM orders;\nfnid\ndrop col orders").unwrap();
    assert_eq!(person.runs("source all").matches("open\n").count(), 40);
    assert_eq!(person.runs("count orders"), "40 documents");

    std::fs::write(person.directory.path().join("loop"), "source loop").unwrap();
    assert_shows(&person.runs("source loop"), &["runs itself"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn repeat_keeps_going_through_an_outage_and_a_failover() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let mut person = Person::at_prompt(&cluster.nodes[leader].url(), &[]);
    person.types("repeat --every 0.1 federated nodes\r");
    person.sees("LEADER *");

    cluster.nodes.iter_mut().for_each(Node::kill);
    person.sees("error: ");
    for survivor in (0..3).filter(|place| *place != leader) {
        cluster.nodes[survivor].start().await;
    }
    person.sees("LEADER *");
    person.interrupts();
}
