//! The values of a `bson` database, as the shell prints and reads them.

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use crate::common::Node;
use crate::program::{self, timed_shell};

const TABLE: &[&str] = &["--format", "table"];
const ID: &str = "ObjectId('65a000000000000000000001')";

/// The output of a script that succeeds in the database `shop`.
fn run(node: &Node, flags: &[&str], script: &str) -> String {
    let output = timed_shell().arg(node.url()).args(flags).write_stdin(format!("use shop\n{script}")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

async fn bson_node() -> Node {
    let node = Node::standalone(json!({})).await;
    run(&node, &[], "create db shop --model bson");
    node
}

/// Values of the wrapped types that may be an id.
fn typed_id() -> impl Strategy<Value = Value> {
    let date = |ms: i64| json!({"$date": {"$numberLong": ms.to_string()}});
    let base64 = "[A-Za-z0-9+/]{21}[AQgw]==|([A-Za-z0-9+/]{4}){0,3}";
    prop_oneof![
        "[0-9a-f]{24}".prop_map(|hex| json!({"$oid": hex})),
        any::<i64>().prop_map(date),
        (-70_000_000_000_000..70_000_000_000_000_i64).prop_map(date),
        "-?[1-9][0-9]{0,17}".prop_map(|digits| json!({"$numberLong": digits})),
        any::<f64>().prop_map(|double| json!({"$numberDouble": format!("{double:e}")})),
        "NaN|-?Infinity|-0|5".prop_map(|text| json!({"$numberDouble": text})),
        "-?[0-9]{1,20}\\.[0-9]{1,10}(E-?[0-9]{1,3})?".prop_map(|digits| json!({"$numberDecimal": digits})),
        (base64, "00|04|80").prop_map(|(bytes, subtype)| json!({"$binary": {"base64": bytes, "subType": subtype}})),
        (1..u32::MAX, any::<u32>()).prop_map(|(t, i)| json!({"$timestamp": {"t": t, "i": i}})),
        "\\$m(in|ax)Key".prop_map(|key| json!({key: 1})),
    ]
}

fn value() -> impl Strategy<Value = Value> {
    const TEXT: &str = "[ -~\n\u{1b}\u{202e}é😀]{0,12}";
    let scalar = prop_oneof![
        6 => typed_id(),
        2 => TEXT.prop_map(Value::from),
        1 => any::<Option<bool>>().prop_map(Value::from),
        1 => (TEXT, "i?m?s?u?x?").prop_map(|(pattern, options)| json!({"$regularExpression": {"pattern": pattern, "options": options}})),
        1 => ("\\$(code|symbol)", TEXT).prop_map(|(key, text)| json!({key: text})),
        1 => typed_id().prop_map(|id| json!({"$code": "x", "$scope": {"x": id}})),
        1 => "[0-9a-f]{24}".prop_map(|hex| json!([{"$dbPointer": {"$ref": "c", "$id": {"$oid": hex}}}, {"$undefined": true}])),
    ];
    scalar.prop_recursive(2, 8, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::vec(("[a-z '\"({é]{1,4}", inner), 0..4).prop_map(Value::from_iter),
        ]
    })
}

fn sample(strategy: impl Strategy<Value = Value>, count: usize) -> Vec<Value> {
    prop::collection::vec(strategy, count).new_tree(&mut TestRunner::default()).unwrap().current()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_printed_value_reads_back_as_itself() {
    let node = bson_node().await;
    for values in sample(value(), 300).chunks(100) {
        node.post("/api/doc?db=shop&col=original", json!({"_id": 1, "values": values})).await.ok();
        let (document, table) = (run(&node, TABLE, "get original 1"), run(&node, TABLE, "find original"));
        let cell = table.lines().find_map(|line| line.strip_prefix("values")).unwrap();
        let copy = format!(
            "delete a 1\ninsert a {document}\ndb.b.replaceOne({{_id: 1}}, {document}, {{upsert: true}});\nupdate c 1 {{values: {cell}}}"
        );
        run(&node, TABLE, &copy);
        assert_eq!(run(&node, &[], "find a; find b; find c"), run(&node, &[], "find original").repeat(3));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_printed_id_names_its_document() {
    let node = bson_node().await;
    let ids = sample(prop_oneof![4 => typed_id(), 1 => typed_id().prop_map(|id| json!({"part": id}))], 40);
    for id in ids {
        node.post("/api/doc?db=shop&col=c", json!({"_id": id})).await.ok();
    }
    let table = run(&node, TABLE, "find c");
    let cells = table.lines().filter(|line| line.starts_with('│')).skip(1);
    let gets: Vec<String> = cells.map(|line| format!("get c {}", line.trim_matches('│'))).collect();
    let ndjson = ["--format", "ndjson"];
    assert_eq!(run(&node, &ndjson, &gets.join("\n")), run(&node, &ndjson, "find c"));
}

#[tokio::test(flavor = "multi_thread")]
async fn people_see_values_and_programs_see_extended_json() {
    let node = bson_node().await;
    let insert = format!("insert c {{_id: {ID}, name: 'Ada', zip: '5', price: NumberDecimal('12.50')}}");
    let (_, _, confirmation) =
        program::run(timed_shell().arg(node.url()).args(TABLE).args(["--db", "shop", "-c", &insert]));
    assert!(confirmation.starts_with(&format!("Saved {ID} at")), "{confirmation}");
    for query in [format!("find c {{_id: {ID}, name: /^a/i}}"), format!("SELECT * FROM c WHERE _id = {ID}")] {
        let table = run(&node, TABLE, &query);
        assert!(table.contains(&format!("│ {ID} ┆ Ada  ┆ \"5\" ┆ Decimal128('12.50') │")), "{table}");
    }
    for flags in [&[][..], &["--format", "json"], &["--format", "csv"]] {
        assert_eq!(run(&node, flags, &format!("find c; get c {ID}")).matches("$numberDecimal").count(), 2);
    }
    assert_eq!(run(&node, &[], "db.getCollectionNames()"), "\"c\"\n");
    let transaction = format!("begin; patch c {ID} {{n: Long('7')}}; get c {ID}; rollback");
    assert!(run(&node, TABLE, &transaction).contains("\"n\": Long('7')"));

    // In a `json` database a wrapper is an ordinary object, and a date is a string.
    let script = "use plain; insert c {_id: 'a', o: {$oid: 'x'}, at: new Date(0)}; find c {at: {$lt: new Date()}}";
    assert!(run(&node, TABLE, script).contains(r#"{"_id":"a","o":{"$oid":"x"},"at":"1970-01-01T00:00:00.000Z"}"#));
}
