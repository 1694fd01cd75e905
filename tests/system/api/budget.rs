//! The work limit of one write, and schemas that would check nothing.

use serde_json::{Value, json};

use crate::common::{Answer, Node};
use crate::compatibility::levels::{old_node, upgrade};

fn schema_rule(col: &str, schema: Value) -> Value {
    json!({ col: [{ ".": { "type": "jsonschema", "schema": schema } }] })
}

#[track_caller]
fn assert_over_limit(answer: &Answer) {
    assert!(answer.error("too_large")["message"].as_str().unwrap().contains("work limit"), "{}", answer.summary());
}

/// A partial index whose filter may scan the array `l` 900 times, unless its first element is 0.
fn costly_index(col: &str) -> Value {
    let branches: Vec<Value> = (0..900).map(|n| json!({ "l": n })).collect();
    json!({ "database": "d", "collection": col, "field": "n", "filter": { "$or": branches } })
}

fn long_array() -> Value {
    json!({ "_id": "long", "l": vec![0; 500_000] })
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_beyond_the_work_limit_are_rejected_and_others_continue() {
    let node = Node::standalone(json!({ "RequestTimeoutMs": 35_000 })).await;
    node.post("/api/index", costly_index("partial")).await.ok();
    let pattern = "[ab]*a[ab]{500}c";
    let rules = [
        json!({ "regex": [{ "s": { "type": "regex", "value": pattern } }] }),
        schema_rule("pattern", json!({ "properties": { "s": { "pattern": pattern } } })),
        schema_rule("names", json!({ "patternProperties": { pattern: { "type": "integer" } } })),
        schema_rule(
            "branches",
            json!({ "properties": { "l": { "items": { "allOf": vec![json!({ "not": false }); 1_500] } } } }),
        ),
    ];
    node.post("/api/docs?db=d&col=_rules", json!(rules)).await.ok();
    let (text, matching) = ("ab".repeat(1_500_000), format!("{}c", "a".repeat(501)));
    for (col, heavy) in [
        ("partial", long_array()),
        ("regex", json!({ "s": text })),
        ("pattern", json!({ "s": text })),
        ("names", json!({ text.as_str(): 1 })),
        ("branches", long_array()),
    ] {
        let path = format!("/api/doc?db=d&col={col}");
        assert_over_limit(&node.post(&path, heavy).await);
        node.post(&path, json!({ "s": matching, "l": [1, 2] })).await.ok();
        assert_eq!(node.get(&format!("/api/count?db=d&col={col}")).await.ok()["count"], 1);
    }

    // An index cannot be built over a document that could not be written under it.
    node.post("/api/doc?db=d&col=later", long_array()).await.ok();
    let failed = node.post("/api/index", costly_index("later")).await;
    assert!(failed.status != 200 && failed.body.contains("work limit"), "{}", failed.summary());

    // Compiling rules counts too.
    let long = schema_rule("c", json!({ "description": "x".repeat(60_000) }));
    assert_over_limit(&node.post("/api/docs?db=d&col=_rules", json!(vec![long.clone(); 80])).await);
    node.post("/api/doc?db=d&col=_rules", long).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_an_index_from_before_the_work_limit_can_be_dropped() {
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 7).await;
    node.post("/api/index", costly_index("c")).await.ok();
    node.post("/api/doc?db=d&col=c", long_array()).await.ok();
    upgrade(&mut node).await;
    assert_over_limit(&node.patch("/api/doc?db=d&col=c&id=long", r#"{"n":1}"#).await);
    node.delete("/api/index?db=d&col=c&name=n").await.ok();
    node.patch("/api/doc?db=d&col=c&id=long", r#"{"n":1}"#).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn unique_items_compares_by_value_and_handles_many_nested_arrays() {
    let node = Node::standalone(json!({ "RequestTimeoutMs": 35_000 })).await;
    node.post("/api/doc?db=d&col=_rules", schema_rule("c", json!({ "properties": { "l": { "uniqueItems": true } } })))
        .await
        .ok();
    let save = async |elements: &str| node.post("/api/doc?db=d&col=c", format!(r#"{{"l":[{elements}]}}"#)).await;
    for equal in ["1,1.0", "0,-0.0", "1e2,100", r#"{"a":1,"b":[2]},{"b":[2.0],"a":1}"#, r#""a","\u0061""#, "1e30,10e29"]
    {
        save(equal).await.error("validation_failed");
    }
    for different in
        [r#"1,"1",true,null,[1],{"1":1}"#, "9007199254740993,9007199254740992.0", "[[],[]],[[[]]]", "0,false,0.5"]
    {
        save(different).await.ok();
    }
    // Distinct nestings of empty arrays, one for each number.
    let nesting = |n: u32| {
        format!("[{}]", (0..14).map(|bit| ["[]", "[[]]"][(n >> bit & 1) as usize]).collect::<Vec<_>>().join(","))
    };
    let nestings = (0..8_000).map(nesting).collect::<Vec<_>>().join(",");
    save(&nestings).await.ok();
    save(&format!("{nestings},{}", nesting(7))).await.error("validation_failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_schema_that_would_check_nothing_is_rejected() {
    let node = Node::standalone(json!({})).await;
    for (schema, advice) in [
        (json!({ "$jsonSchema": { "required": ["a"] } }), "without MongoDB's"),
        (json!({ "validator": { "$jsonSchema": {} } }), "without MongoDB's"),
        (json!({ "bsonType": "object" }), "use type"),
        (json!({ "properties": { "a": { "items": { "bsonType": "int" } } } }), "#/properties/a/items"),
        (json!({ "requried": ["a"] }), "did you mean required?"),
        (json!({ "anyOf": [{}, { "minlength": 1 }] }), "did you mean minLength?"),
        (json!({ "$defs": { "a": { "additional_properties": false } } }), "did you mean additionalProperties?"),
        (json!({ "not": { "ref": "#" } }), "did you mean $ref?"),
        (json!({ "properties": { "a": { "min": 1 } } }), "did you mean minimum?"),
        (json!({ "properties": { "a": { "$exists": true } } }), "not a keyword"),
    ] {
        let rule = schema_rule("c", schema);
        for path in ["/api/doc?db=d&col=_rules", "/api/rules/check?db=d", "/api/import?db=d&col=_rules&format=ndjson"] {
            let answer = node.post(path, &rule).await;
            assert!(answer.status >= 400 && answer.body.contains(advice), "{path} {rule}: {}", answer.summary());
        }
    }
    // Annotations, and keywords used as data or as the names of properties, are fine.
    let schema = json!({
        "x-typ": 1, "example": {}, "nullable": true, "owner": "sales", "default": { "bsonType": 1 },
        "properties": { "bsonType": { "const": { "requried": 1 } }, "tpye": true },
    });
    node.post("/api/doc?db=d&col=_rules", schema_rule("c", schema)).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_stored_schema_with_unknown_keywords_keeps_working() {
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 1).await;
    node.post("/api/doc?db=d&col=drafts", schema_rule("c", json!({ "bsonType": "object", "required": ["a"] })))
        .await
        .ok();
    node.delete("/api/cols?database=d&collection=_rules").await.ok();
    node.post("/api/cols/rename", json!({ "database": "d", "oldName": "drafts", "newName": "_rules" })).await.ok();
    upgrade(&mut node).await;
    node.restart().await;
    node.wait_for_readiness(200).await;
    let file = node.post("/api/backup?db=d", "").await.ok()["file"].take();
    node.post("/api/restore", json!({ "file": file, "db": "copy" })).await.ok();
    for db in ["d", "copy"] {
        node.post(&format!("/api/doc?db={db}&col=c"), "{}").await.error("validation_failed");
    }
}
