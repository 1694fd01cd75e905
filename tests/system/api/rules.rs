//! Validation and reference rules, which apply to every kind of write.

use crate::common::{Cluster, Node};
use serde_json::{Value, json};

const PERSONS: &str = "/api/doc?db=db1&col=person";

/// Rules in the format of JettraDBVM clients.
fn old_rules() -> Value {
    json!({
        "_id": "r1",
        "person": [
            { "country": { "type": "referenced", "collectionreferenced": "country", "externalfield": "_id" } },
            { "name": { "type": "validation", "value": "notnull" } },
            { "age": { "type": "min_value", "value": 18 } },
        ],
    })
}

fn message(error: &Value) -> &str {
    error["message"].as_str().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_apply_to_every_kind_of_write() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[1];
    node.post("/api/doc?db=db1&col=country", r#"{"_id":"sv"}"#).await.ok();
    node.post(PERSONS, r#"{"_id":"p0","name":"Old","age":30,"country":{"_id":"sv"}}"#).await.ok();
    let made = node.post("/api/doc?db=db1&col=_rules", old_rules()).await;
    made.ok();
    let indexes = made.header("x-jettra-indexes").expect("it says which indexes it has made");
    assert!(indexes.contains("person.country"), "{indexes}");

    let good = json!({ "_id": "p1", "name": "Ann", "age": 18, "country": "sv" });
    node.post(PERSONS, &good).await.ok();
    for (change, wanted) in [
        (json!({ "name": null }), "Validation Error: Field 'name' cannot be null"),
        (json!({ "age": 17.5 }), "Validation Error: Field 'age' must be >= 18"),
        (json!({ "country": "xx" }), "Referential Integrity Error: country with _id=xx does not exist."),
        (json!({ "country": { "_id": "xx" } }), "Referential Integrity Error: country with _id=xx does not exist."),
    ] {
        let mut bad = good.clone();
        bad.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        let mut answers = vec![
            node.post(PERSONS, &bad).await,
            node.put(&format!("{PERSONS}&id=p1"), &bad).await,
            node.patch(&format!("{PERSONS}&id=p1"), &change).await,
            node.post("/api/docs?db=db1&col=person", json!([{ "_id": "fine", "name": "F" }, &bad])).await,
        ];
        let set = json!({ "command": format!("db.person.updateMany({{_id: 'p1'}}, {{$set: {change}}})") });
        answers.push(node.post("/api/command?db=db1", set).await);
        let operations = json!({ "operations": [{ "op": "save", "db": "db1", "col": "person", "doc": &bad }] });
        answers.push(node.post("/api/batch", operations).await);
        let tx = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
        node.post(&format!("{PERSONS}&tx={tx}"), &bad).await.ok();
        answers.push(node.post(&format!("/api/tx/commit?txID={tx}"), "").await);
        for answer in answers {
            assert_eq!(message(&answer.error("validation_failed")), wanted, "{}", answer.summary());
        }
    }
    for node in &cluster.nodes {
        assert_eq!(node.get(&format!("{PERSONS}&id=p1")).await.ok(), good);
        assert_eq!(node.get("/api/count?db=db1&col=person").await.ok()["count"], 2);
    }

    // A document cannot be deleted while another references it.
    let country = "/api/doc?db=db1&col=country&id=sv";
    let refused = node.delete(country).await.error("conflict");
    let wanted =
        "Referential Integrity Violation: Cannot delete document in 'country' because it is referenced by 'person'";
    assert_eq!(message(&refused), wanted);
    node.delete("/api/index?db=db1&col=person&field=country").await.error("conflict");
    node.delete("/api/cols?database=db1&collection=country").await.error("conflict");
    node.delete(&format!("{PERSONS}&id=p1")).await.ok();
    assert_eq!(message(&node.delete(country).await.error("conflict")), wanted, "also as an object's member");
    // One batch may delete both, because rules are checked against its final state.
    let operations = json!({ "operations": [
        { "op": "delete", "db": "db1", "col": "country", "id": "sv" },
        { "op": "delete", "db": "db1", "col": "person", "id": "p0" },
    ] });
    node.post("/api/batch", operations).await.ok();

    // The rules survive a restart, and stop applying once they are deleted.
    let mut cluster = cluster;
    cluster.nodes[1].restart().await;
    let node = &cluster.nodes[1];
    node.post(PERSONS, r#"{"_id":"p2","age":3}"#).await.error("validation_failed");
    node.delete("/api/doc?db=db1&col=_rules&id=r1").await.ok();
    node.post(PERSONS, r#"{"_id":"p2","age":3}"#).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_rule_can_first_be_tried_on_what_is_there() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let documents = r#"[{"_id":"a","name":"A","age":3,"country":"no"},{"_id":"b","age":20}]"#;
    node.post("/api/docs?db=db1&col=person", documents).await.ok();
    let told = node.post("/api/rules/check?db=db1", old_rules()).await.ok();
    let ids: Vec<_> = told["violations"].as_array().unwrap().iter().map(|broken| broken["id"].clone()).collect();
    assert_eq!((ids, &told["more"]), (vec![json!("a"), json!("a"), json!("b")], &json!(false)), "{told}");
    node.post(PERSONS, r#"{"_id":"c"}"#).await.ok();

    // A new rule leaves existing violations in place, but the next write to such a document must fix them.
    node.post("/api/doc?db=db1&col=_rules", old_rules()).await.ok();
    assert_eq!(node.post("/api/rules/check?db=db1", "").await.ok()["violations"].as_array().unwrap().len(), 4);
    node.patch(&format!("{PERSONS}&id=a"), r#"{"x":1}"#).await.error("validation_failed");
    node.patch(&format!("{PERSONS}&id=a"), r#"{"age":33,"country":null}"#).await.ok();

    // Malformed rules are rejected.
    for rules in [
        json!({ "person": [{ "age": { "type": "min_valu", "value": 18 } }] }),
        json!({ "person": { "age": { "type": "min_value", "value": 18 } } }),
    ] {
        node.post("/api/doc?db=db1&col=_rules", rules).await.error("bad_request");
    }
    let unique = json!({ "_id": "u", "mail": [{ "at": { "type": "unique" } }] });
    node.post("/api/doc?db=db1&col=_rules", unique).await.ok();
    node.post("/api/doc?db=db1&col=mail", r#"{"at":"x"}"#).await.ok();
    node.post("/api/doc?db=db1&col=mail", r#"{"at":"x"}"#).await.error("conflict");
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_make_the_indexes_that_they_need_whichever_way_they_come() {
    let cluster = Cluster::start(1).await;
    let node = &cluster.nodes[0];
    let referenced = |field: &str| json!([{ field: { "type": "referenced", "collectionreferenced": "country" } }]);
    for col in ["a", "b", "c", "d"] {
        node.post(&format!("/api/doc?db=db1&col={col}"), json!({ "_id": "p", "at": "sv" })).await.ok();
    }
    node.post("/api/doc?db=db1&col=country", r#"{"_id":"sv"}"#).await.ok();
    node.post("/api/doc?db=db1&col=_rules", r#"{"_id":"r"}"#).await.ok();
    node.post("/api/import?db=db1&col=_rules", json!({ "_id": "imported", "a": referenced("at") })).await.ok();
    node.patch("/api/doc?db=db1&col=_rules&id=r", json!({ "b": referenced("at") })).await.ok();
    let set = json!({ "$set": { "c": referenced("at") } });
    let update = json!({ "command": format!("db._rules.updateOne({{_id: 'r'}}, {set})") });
    node.post("/api/command?db=db1", update).await.ok();
    let doc = json!({ "_id": "batch", "d": referenced("at") });
    let operations = json!({ "operations": [{ "op": "save", "db": "db1", "col": "_rules", "doc": doc }] });
    let batch = node.post("/api/batch", operations).await;
    batch.ok();
    assert!(batch.header("x-jettra-indexes").unwrap().contains("d.at"));
    for col in ["a", "b", "c", "d"] {
        let refused = node.post(&format!("/api/doc?db=db1&col={col}"), r#"{"at":"nowhere"}"#).await;
        refused.error("validation_failed");
    }
    let other = json!({ "e": [{ "f": { "type": "validation", "value": "regex" } }] });
    node.post("/api/doc?db=db1&col=_rules", other).await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_of_a_transaction_leave_no_index_unless_it_is_committed() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    node.post("/api/doc?db=db1&col=full", r#"{"a":1}"#).await.ok();
    let begin = async || node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    let unique = async |tx: &str, col: &str| {
        node.post(&format!("/api/doc?db=db1&col=_rules&tx={tx}"), json!({ col: [{ "a": { "type": "unique" } }] })).await
    };
    let indexes = async |col: &str| node.get(&format!("/api/index?db=db1&col={col}")).await.ok();

    let tx = begin().await;
    unique(&tx, "full").await.ok();
    node.post(&format!("/api/doc?db=db1&col=_rules&tx={tx}"), r#"{"c":[{"a":{"type":"?"}}]}"#)
        .await
        .error("bad_request");
    let refused = node.post(&format!("/api/tx/commit?txID={tx}"), "").await.error("conflict");
    assert!(message(&refused).contains("make it first"), "{refused}");
    unique(&tx, "full").await.error("not_found");
    assert_eq!(indexes("full").await, json!([]));

    let tx = begin().await;
    unique(&tx, "empty").await.ok();
    node.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();
    assert_eq!(indexes("empty").await[0]["unique"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn combined_rules_and_their_references_are_enforced() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/docs?db=s&col=products", json!([{ "_id": "p1", "code": null }, { "_id": "p2", "code": "a" }]))
        .await
        .ok();
    node.post("/api/docs?db=s&col=orders", json!([{ "_id": "o1", "product": null }, { "_id": "o2", "product": "a" }]))
        .await
        .ok();
    // One path can be both a reference target and unique, in either order of definition.
    let referenced =
        json!([{ "product": { "type": "referenced", "collectionreferenced": "products", "externalfield": "code" } }]);
    node.post("/api/doc?db=s&col=_rules", json!({ "_id": "r1", "orders": referenced })).await.ok();
    let unique = json!({ "_id": "r2", "products": [{ "code": { "type": "unique" } }] });
    node.post("/api/doc?db=s&col=_rules", unique).await.ok();
    node.post("/api/doc?db=s&col=products", r#"{"code":"a"}"#).await.error("conflict");

    // A null reference protects no document. Renaming the referencing collection cannot bypass the rule.
    node.delete("/api/doc?db=s&col=products&id=p1").await.ok();
    node.delete("/api/doc?db=s&col=products&id=p2").await.error("conflict");
    let away = json!({ "database": "s", "oldName": "orders", "newName": "elsewhere" });
    node.post("/api/cols/rename", away).await.error("conflict");

    // A collection that has validation rules cannot be renamed either.
    node.post("/api/doc?db=s&col=_rules", r#"{"_id":"r0","people":[{"age":{"type":"notnull"}}]}"#).await.ok();
    node.post("/api/doc?db=s&col=people", r#"{"_id":"ann","age":5}"#).await.ok();
    let away = json!({ "database": "s", "oldName": "people", "newName": "persons" });
    node.post("/api/cols/rename", away.clone()).await.error("conflict");
    node.delete("/api/doc?db=s&col=_rules&id=r0").await.ok();
    node.post("/api/cols/rename", away).await.ok();

    // References are checked against the final state of a batch.
    let later = |last: Value| json!({ "operations": [{ "op": "save", "db": "s", "col": "orders", "doc": { "_id": "o3", "product": "none" } }, last] });
    let patch = json!({ "op": "patch", "db": "s", "col": "orders", "id": "o3", "doc": { "product": "a" } });
    node.post("/api/batch", later(patch)).await.ok();
    let other = json!({ "op": "delete", "db": "s", "col": "orders", "id": "o1" });
    node.post("/api/batch", later(other)).await.error("validation_failed");

    // `notnull` applies to every array element. An invalid rule is also rejected when it arrives in a patch.
    node.post("/api/doc?db=s&col=_rules", r#"{"_id":"r3","bills":[{"lines.sku":{"type":"notnull"}}]}"#).await.ok();
    node.post("/api/doc?db=s&col=bills", r#"{"lines":[{"sku":"a"},{"qty":2}]}"#).await.error("validation_failed");
    node.post("/api/doc?db=s&col=bills", r#"{"lines":[{"sku":"a"},{"sku":"b"}]}"#).await.ok();
    let wrong = r#"{"e":[{"f":{"type":"validation","value":"regex"}}]}"#;
    node.patch("/api/doc?db=s&col=_rules&id=r3", wrong).await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_extreme_is_answered_and_applied_again_after_a_kill() {
    let mut node = Node::standalone(json!({ "Host": "127.0.0.1", "RequestTimeoutMs": 35_000 })).await;
    // The referenced id exceeds the store's maximum key length.
    node.post("/api/doc?db=db1&col=_rules", old_rules()).await.ok();
    node.post("/api/doc?db=db1&col=country", r#"{"_id":"z"}"#).await.ok();
    assert_eq!(node.post(PERSONS, json!({ "name": "Ann", "country": "a".repeat(70_000) })).await.status, 422);

    // Validation follows this chain of 1,200 `$ref`s at every nesting level of the document.
    let link = |n: usize| json!({ "type": "object", "$ref": format!("#/$defs/d{n}") });
    let mut defs: serde_json::Map<String, Value> = (0..1_200).map(|n| (format!("d{n}"), link(n + 1))).collect();
    defs.insert("d1200".into(), json!({ "properties": { "a": link(0) } }));
    let schema = json!({ "type": "schema", "value": { "$ref": "#/$defs/d0", "$defs": defs } });
    node.post("/api/doc?db=db1&col=_rules", json!({ "deep": [{ ".": schema }] })).await.ok();
    for (innermost, status) in [(json!({}), 200), (json!(1), 422)] {
        let document = (0..98).fold(innermost, |inner, _| json!({ "a": inner }));
        assert_eq!(node.post("/api/doc?db=db1&col=deep", document).await.status, status);
    }

    let padded = json!({ "c": [{ "n": { "type": "min_value", "value": "1e1 " } }] });
    assert_eq!(node.post("/api/doc?db=db1&col=_rules", padded).await.status, 400);

    // `$ne` and `$not` are stored under the same key, so the error suggests `$and`.
    let index = |filter: Value| json!({ "database": "db1", "collection": "c", "field": "a", "filter": filter });
    let refused = node.post("/api/index", index(json!({ "a": { "$ne": 1, "$not": { "$eq": 2 } } }))).await;
    assert!(refused.status == 400 && refused.body.contains("$and"), "{}", refused.summary());
    let apart = json!({ "$and": [{ "a": { "$ne": 1 } }, { "a": { "$not": { "$eq": 2 } } }] });
    node.post("/api/index", index(apart)).await.ok();

    node.kill();
    node.start().await;
    assert_eq!(node.get("/api/count?db=db1&col=deep").await.ok()["count"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_would_take_all_memory_or_all_stack_is_refused() {
    let node = Node::standalone(json!({ "Host": "127.0.0.1", "RequestTimeoutMs": 35_000 })).await;
    let schema = |schema: Value| json!([{ ".": { "type": "schema", "value": schema } }]);
    let twice = |n: usize| json!({ "allOf": vec![json!({ "$ref": format!("#/$defs/d{n}") }); 2] });
    let mut defs: serde_json::Map<String, Value> = (0..40).map(|n| (format!("d{n}"), twice(n + 1))).collect();
    defs.insert("d40".into(), json!({ "patternProperties": { "^a": true } }));
    let doubling =
        json!({ "c": schema(json!({ "$ref": "#/$defs/d0", "unevaluatedProperties": false, "$defs": defs })) });
    let rules = json!({
        "any": schema(json!({ "additionalProperties": { "type": "string" } })),
        "errors": schema(json!({ "properties": { "a": { "anyOf": vec![json!({ "items": { "type": "string" } }); 1_000] } } })),
        "refers": vec![json!({ "a": { "type": "referenced", "collectionreferenced": "t" } }); 900],
    });
    node.post("/api/doc?db=db1&col=_rules", rules).await.ok();

    // serde_json would parse the string under its private `RawValue` key as JSON, nesting thousands of levels deep.
    let hidden = |times| {
        (0..times).fold("0".to_owned(), |inner, _| {
            let inner = inner.replace('\\', "\\u005c").replace('"', "\\u0022");
            format!(r#"{{"\u0024serde_json::private::RawValue":"{}{inner}{}"}}"#, "[".repeat(120), "]".repeat(120))
        })
    };
    let zeros = json!({ "_id": "z".repeat(500), "a": vec![0; 100_000] }).to_string();
    for (path, body, status) in [
        ("doc?db=db1&col=any", format!(r#"{{"a":{}}}"#, hidden(100)), 400),
        ("restore", format!(r#"{{"at":{}}}"#, hidden(100)), 400),
        (
            "rules/check?db=db1",
            format!(r#"{{"c":[{{".":{{"type":"schema","value":{{"const":{}}}}}}}]}}"#, hidden(50)),
            400,
        ),
        ("doc?db=db1&col=any", json!({ "/".repeat(100_000): 1 }).to_string(), 422),
        ("doc?db=db1&col=_rules", doubling.to_string(), 400),
        ("doc?db=db1&col=errors", zeros.clone(), 422),
        ("doc?db=db1&col=refers", zeros, 413),
    ] {
        let answer = node.post(&format!("/api/{path}"), body).await;
        assert!(answer.status == status && answer.body.len() < 3_000, "{path}: {}", answer.summary());
    }
}
