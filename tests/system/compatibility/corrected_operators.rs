//! The operators and messages that feature level 11 corrects. The expected results agree with MongoDB 7.0, except in the
//! last digit and in trailing zeros.

use bson::doc;
use serde_json::{Value, json};

use crate::common::{Answer, Node};
use crate::mongodb::wire::{Connection, integer};
use crate::requests::run;

async fn create(node: &Node) {
    node.post("/api/dbs", json!({ "name": "b", "model": "bson" })).await.ok();
    run(node, "b", "db.c.insertOne({_id: 1, a: 1, l: [1], o: {l: []}, n: 5})").await.ok();
}

async fn update(node: &Node, expression: &Value) -> Answer {
    let stages = json!([{ "$set": { "v": expression } }]);
    run(node, "b", &format!("db.c.findOneAndUpdate({{_id: 1}}, {stages}, {{returnDocument: 'after'}})")).await
}

/// Evaluates an expression in a query and in `apply`. `None` expects an error.
async fn check(node: &Node, expression: Value, expected: Option<Value>) {
    let query = run(node, "b", &format!("db.c.findOne({{}}, {{v: {expression}}})")).await;

    for response in [query, update(node, &expression).await] {
        assert_eq!(response.status, if expected.is_some() { 200 } else { 400 }, "{expression}: {}", response.body);
        if let Some(expected) = &expected {
            assert_eq!(response.ok()["v"], *expected, "{expression}");
        }
    }
}

fn decimal(text: &str) -> Value {
    json!({ "$numberDecimal": text })
}

fn date(ms: i64) -> Value {
    json!({ "$date": { "$numberLong": ms.to_string() } })
}

#[tokio::test(flavor = "multi_thread")]
async fn decimal_operands_are_not_rounded_to_doubles() {
    let node = Node::standalone(json!({})).await;
    create(&node).await;

    for (operator, operands, expected) in [
        ("$pow", "-1 1E-400", Some("NaN")),
        ("$pow", "-1 1E-6176", Some("NaN")),
        ("$pow", "-2 1.000000000000000000000000000000001", Some("NaN")),
        ("$pow", "-1E+400 0.5", Some("NaN")),
        ("$pow", "NaN 1E-400", Some("NaN")),
        ("$pow", "-1 10000000000000000001", Some("-1")),
        ("$pow", "-Infinity 1E-400", Some("Infinity")),
        ("$pow", "1E-400 -2", Some("1.000000000000000000000000000000000E+800")),
        ("$log", "2 0.9999999999999999999999999999999999", Some("-6931471805599453094172321214581765")),
        ("$asin", "1.000000000000000000000000000000001", None),
        ("$acosh", "0.9999999999999999999999999999999999", None),
        ("$cos", "1E+400", Some("-0.05404997010239058172812433621885305")),
        ("$atan", "-Infinity", Some("-1.570796326794896619231321691639751")),
        ("$atan2", "1E+400 -Infinity", Some("3.141592653589793238462643383279503")),
    ] {
        let operands: Vec<_> = operands.split(' ').map(decimal).collect();
        check(&node, json!({ operator: operands }), expected.map(decimal)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_date_moves_exactly_or_not_at_all() {
    let node = Node::standalone(json!({})).await;
    create(&node).await;

    for (expression, expected) in [
        (json!({ "$add": [date(-1000), i64::MIN] }), None),
        (json!({ "$subtract": [date(i64::MIN), 1] }), None),
        (json!({ "$subtract": [date(-1000), i64::MIN] }), Some(i64::MAX - 999)),
        (json!({ "$add": [date(1000), { "$toDouble": "1e18" }] }), Some(1_000_000_000_000_001_000)),
        (json!({ "$add": [date(1000), i64::MIN, -5] }), Some(i64::MIN + 995)),
    ] {
        check(&node, expression, expected.map(date)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_that_an_array_blocks_is_a_bad_value() {
    let node = Node::with_mongo_port().await;
    create(&node).await;
    let mut driver = Connection::open(&node.mongo_address().unwrap()).await.unwrap();

    for (change, code) in [
        (doc! { "$rename": { "a": "l.x" } }, 2),
        (doc! { "$rename": { "a": "l.0.x" } }, 2),
        (doc! { "$rename": { "a": "o.l.x.y" } }, 2),
        (doc! { "$rename": { "a": "n.x" } }, 28),
        (doc! { "$set": { "l.x": 1 } }, 28),
    ] {
        for multi in [false, true] {
            let command = doc! { "update": "c", "updates": [{ "q": {}, "u": change.clone(), "multi": multi }] };
            let reply = driver.run("b", command).await.body;
            let error = reply.get_array("writeErrors").unwrap()[0].as_document().unwrap();
            assert_eq!(error.get("code").and_then(integer), Some(code), "{change}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_of_another_type_is_not_shown_as_a_string() {
    let node = Node::standalone(json!({})).await;

    for id in [json!(5), json!(true), json!([1])] {
        let response = node.post("/api/doc?db=d&col=c", json!({ "_id": id })).await;
        assert!(response.body.contains(&format!("_id is {id}, but")), "{}", response.body);
    }
}
