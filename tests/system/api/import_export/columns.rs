//! CSV columns that have two readings: numbers or lists, and arrays or objects.

use serde_json::{Value, json};

use crate::common::Node;

/// The values of the field `v` that an import would store, as JSON, and its warnings.
async fn preview(node: &Node, parameters: &str, file: &str) -> (Value, String) {
    let report = node.post(&format!("/api/import?col=c&format=csv&dry_run=true&{parameters}"), file).await.ok();
    let values = report["sample"].as_array().unwrap().iter().map(|document| document["v"].clone());
    (values.collect(), report["warnings"].to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_that_cannot_be_a_list_makes_its_column_numeric() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "bson", "model": "bson" })).await.ok();

    for (cells, expected) in [
        ("1,234,567|12,000|950", json!([1_234_567, 12_000, 950])),
        ("2,000,500|7", json!([2_000_500, 7])),
        ("0,05|10,5", json!([0.05, 10.5])),
        ("1234,5|-0,75", json!([1234.5, -0.75])),
        ("1 234,5|2,5", json!([1234.5, 2.5])),
        ("1,2|0,10|-3,0", json!(["1,2", "0,10", "-3,0"])),
        ("12,000|5", json!(["12,000", "5"])),
    ] {
        let rows: String = cells.split('|').map(|cell| format!("x,\"{cell}\"\n")).collect();
        for db in ["db=json", "db=bson"] {
            let (values, warnings) = preview(&node, db, &format!("k,v\n{rows}")).await;
            assert_eq!(values, expected, "{cells}");
            assert!(warnings.contains("decimal="), "{cells}: {warnings}");
        }
    }

    // The column next to it is still accepted.
    assert_eq!(preview(&node, "db=json", "k,v\n\"0,05\",1.234\n").await.0, json!([1.234]));
}

#[tokio::test(flavor = "multi_thread")]
async fn numbered_columns_warn_and_can_be_read_as_an_object() {
    let node = Node::standalone(json!({})).await;
    let file = "_id;v.0;v.1;v.2\na;5;;1,5\n";

    for (option, expected) in
        [("", json!([5, null, 1.5])), ("true", json!([5, null, 1.5])), ("false", json!({ "0": 5, "2": 1.5 }))]
    {
        let (values, warnings) = preview(&node, &format!("db=d&arrays={option}"), file).await;
        assert_eq!(values[0], expected);
        assert_eq!(warnings.contains("arrays=false"), option.is_empty(), "{warnings}");
    }

    for invalid in ["format=csv&arrays=maybe", "format=csv&arrays=true&nest=false", "format=json&arrays=false"] {
        node.post(&format!("/api/import?db=d&col=c&{invalid}"), file).await.error("bad_request");
    }
}
