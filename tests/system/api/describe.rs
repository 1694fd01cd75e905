//! `GET /api/describe`.

use jettra_client::JettraClient;
use serde_json::{Map, Value, json};

use crate::common::Node;

async fn describe(node: &Node, parameters: &str) -> Value {
    node.get(&format!("/api/describe?db=shop&{parameters}")).await.ok()
}

/// The number of sampled documents that have a field.
fn count(description: &Value, path: &str) -> u64 {
    let field = description["fields"].as_array().unwrap().iter().find(|field| field["path"] == path);
    field.map_or(0, |field| field["count"].as_u64().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_description_has_nested_fields_indexes_and_the_validator_in_both_models() {
    let node = Node::standalone(json!({})).await;
    let client = JettraClient::builder().url(node.url()).build().unwrap();
    for (model, numbers, date) in [("json", "number:1", "string:1"), ("bson", "double:1 int:1", "date:1")] {
        node.post("/api/dbs", json!({"name": model, "model": model})).await.ok();
        for command in [
            "db.createCollection('c', {validator: {lines: {$exists: true}}})",
            "db.c.createIndex({'lines.n': 1})",
            "db.c.insertMany([{_id: 'a', lines: [{n: 1}, {n: 2.5}, 'x']}, {_id: 'b', lines: null, at: new Date()}])",
        ] {
            node.post(&format!("/api/command?db={model}"), json!({"command": command})).await.ok();
        }

        let description = client.collection::<Value>(model, "c").describe().await.unwrap();
        let mut fields = Vec::new();
        for field in &description.fields {
            let types = field.types.iter().chain(&field.element_types);
            let types: Vec<_> = types.map(|one| format!("{}:{}", one.name, one.count)).collect();
            fields.push(format!("{} {} {}", field.path, field.count, types.join(" ")));
        }
        assert_eq!(fields[..2], ["_id 2 string:2", "lines 2 array:1 null:1 object:1 string:1"]);
        assert_eq!(fields[2..], [format!("lines.n 1 {numbers}"), format!("at 1 {date}")]);

        assert!(description.complete && !description.fields_truncated);
        assert_eq!(description.model.as_str(), model);
        assert_eq!(description.size.unwrap().documents, 2);
        assert_eq!(description.indexes[0].index.field, "lines.n");
        assert_eq!(description.validator.unwrap().get(), r#"{"lines":{"$exists":true}}"#);
    }

    node.get("/api/describe?db=json&col=missing").await.error("not_found");
    node.get("/api/describe?db=missing&col=c").await.error("not_found");
    for size in ["0", "10001", "many"] {
        node.get(&format!("/api/describe?db=json&col=c&sample={size}")).await.error("bad_request");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sample_represents_the_whole_collection() {
    let node = Node::standalone(json!({})).await;
    let document = |n: usize| {
        let age = if n < 2_400 { "old" } else { "new" };
        let parity = ["even", "odd"][n % 2];
        json!({"_id": format!("{n:04}"), age: n, parity: true})
    };
    node.post("/api/docs?db=shop&col=c", (0..3_000).map(document).collect::<Value>()).await.ok();
    node.post("/api/cols/options?db=shop&col=v", json!({"viewOn": "c", "pipeline": [{"$unset": "odd"}]})).await.ok();

    let sample = describe(&node, "col=c&sample=100").await;
    assert_eq!([count(&sample, "old"), count(&sample, "new")], [80, 20]);
    assert!((30..70).contains(&count(&sample, "odd")), "{sample}");
    assert_eq!(sample["complete"], false);
    assert_eq!(describe(&node, "col=c&sample=1").await["sampled"], 1);

    let view = describe(&node, "col=v&sample=200").await;
    assert_eq!([count(&view, "new"), count(&view, "odd")], [40, 0]);
    assert_eq!(view["options"]["viewOn"], "c");
    assert!(view["type"] == "view" && view["size"].is_null(), "{view}");

    node.post("/api/command?db=shop", json!({"command": "db.c.deleteMany({old: {$lt: 1000}})"})).await.ok();
    assert_eq!(count(&describe(&node, "col=c&sample=100").await, "new"), 30);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_with_many_keys_does_not_displace_other_fields() {
    let node = Node::standalone(json!({})).await;
    let map: Map<_, _> = (0..5_000).map(|n| (n.to_string(), json!(n))).collect();
    node.post("/api/doc?db=shop&col=c", json!({"map": map, "address": {"city": "Oslo"}})).await.ok();

    let description = describe(&node, "col=c").await;
    assert_eq!(description["fieldsTruncated"], true);
    assert_eq!(description["fields"].as_array().unwrap().len(), 204);
    assert_eq!(count(&description, "address.city"), 1);
}
