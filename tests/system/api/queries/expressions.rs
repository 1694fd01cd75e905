//! Conversions of strings, and numbers in paths. The `bson` results are those of MongoDB 7.0.

use serde_json::json;

use crate::common::Node;
use crate::requests::run_ok;

async fn node_with_both_models() -> Node {
    let node = super::node_with(&[]).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
    }
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversion_with_on_error_loses_no_date_or_number() {
    const BOTH: &[&str] = &["json", "bson"];
    const DATE: &str = "$convert: {input: '$s', to: 'date'";
    const DECIMAL: &str = "$convert: {input: '$s', to: 'decimal'";
    const IN_ZONE: &str = "$dateFromString: {dateString: '$s', timezone: 'Europe/Berlin'";
    const BY_FORMAT: &str = "$dateFromString: {dateString: '$s', format: '%b %d %Y %z'";
    let node = node_with_both_models().await;

    for (models, conversion, text, expected) in [
        (BOTH, DATE, "2024-06-15 12:30:45 UTC", "2024-06-15T12:30:45.000Z"),
        (BOTH, DATE, "Sat, 15 Jun 2024 12:30:45 +0200", "2024-06-15T10:30:45.000Z"),
        (BOTH, DATE, "2024/02/30", "error"),
        (BOTH, IN_ZONE, "2024/06/15", "2024-06-14T22:00:00.000Z"),
        (BOTH, IN_ZONE, "2024/06/15 UTC", "error"),
        (BOTH, BY_FORMAT, "Sept 5 2024 EST", "2024-09-05T05:00:00.000Z"),
        (BOTH, DECIMAL, "-", "error"),
        (BOTH, DECIMAL, "+.5", "0.5"),
        (BOTH, "$convert: {input: '$s', to: 'int'", "007", "7"),
        (&["bson"], DECIMAL, "1234567890123456789012345678901234567890", "1.234567890123456789012345678901234E+39"),
        (&["bson"], DECIMAL, "1e6145", "error"),
        (&["bson"], "$convert: {input: '$s', to: 'double'", "1e400", "error"),
    ] {
        let converted = format!("{{$toString: {{{conversion}, onError: 'error'}}}}}}");
        for db in models {
            node.post(&format!("/api/doc?db={db}&col=c"), json!({ "s": text })).await.ok();
            run_ok(&node, db, &format!("db.c.updateMany({{}}, [{{$set: {{s: {converted}}}}}])")).await;

            assert_eq!(run_ok(&node, db, "db.c.find({}, {_id: 0})").await, json!([{ "s": expected }]), "{db}: {text}");
            run_ok(&node, db, "db.c.deleteMany({})").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_number_in_an_expression_path_is_a_field_name_in_bson_and_a_position_in_json() {
    const INSERT: &str = "db.c.insertMany([{_id: 'a', l: [10, 20]}, {_id: 'b', l: [{'0': 5}, {'0': 6}]}])";
    let node = node_with_both_models().await;

    for (db, values, deleted) in [("json", [json!(10), json!({ "0": 5 })], 1), ("bson", [json!([]), json!([5, 6])], 0)]
    {
        run_ok(&node, db, INSERT).await;
        run_ok(&node, db, "db.c.createIndex({'l.0': 1})").await;

        for (id, value) in ["a", "b"].iter().zip(values) {
            let find = format!("db.c.find({{$expr: {{$eq: ['$l.0', {value}]}}}}, {{v: '$l.0'}})");
            assert_eq!(run_ok(&node, db, &find).await, json!([{ "_id": id, "v": value }]), "{db}");
        }
        assert_eq!(run_ok(&node, db, "db.c.deleteMany({$expr: {$eq: ['$l.0', 10]}})").await["count"], deleted, "{db}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_in_bson_appends_numeric_names_in_numeric_order() {
    let node = node_with_both_models().await;
    run_ok(&node, "bson", "db.c.insertOne({_id: 1})").await;

    run_ok(&node, "bson", "db.c.updateOne({_id: 1}, {$set: {'a.z': 0, 'a.10': 0, 'a.9': 0}})").await;
    run_ok(&node, "bson", "db.c.updateMany({}, {$inc: {'b.10': 1, 'b.9': 1}})").await;

    let found = run_ok(&node, "bson", "db.c.find()").await.to_string();
    assert_eq!(found, r#"[{"_id":1,"a":{"9":0,"10":0,"z":0},"b":{"9":1,"10":1}}]"#);
}
