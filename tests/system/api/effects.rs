//! The header `X-Jettra-Effect`.

use serde_json::{Value, json};

use crate::common::Node;

const DOCUMENT: &str = "/api/doc?db=d&col=c&id=a";

/// Sends a request that must succeed, and returns its effect, or `null`.
async fn effect(node: &Node, method: &str, path: &str, body: Value, key: Option<&str>) -> Value {
    let mut request = node.request(method, path);
    if !body.is_null() {
        request = request.header("content-type", "application/json").body(body.to_string());
    }
    if let Some(key) = key {
        request = request.header("idempotency-key", key);
    }

    let response = node.send(request).await;
    response.ok();
    response.header("x-jettra-effect").map_or(Value::Null, |json| serde_json::from_slice(json.as_bytes()).unwrap())
}

fn counts(effect: &Value) -> Value {
    json!([effect["found"], effect["changed"]])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_reports_the_effect_of_its_first_attempt() {
    let node = Node::standalone(json!({})).await;
    assert_eq!(counts(&effect(&node, "PUT", DOCUMENT, json!({}), None).await), json!([0, 1]));

    for (path, key) in [(DOCUMENT, "document"), ("/api/cols?database=d&collection=c", "collection")] {
        let first = effect(&node, "DELETE", path, Value::Null, Some(key)).await;
        assert_eq!(counts(&first), json!([1, 1]), "{path}");
        assert!(first["rev"].is_u64(), "{first}");

        assert_eq!(effect(&node, "DELETE", path, Value::Null, Some(key)).await, first, "{path}");
        assert_eq!(counts(&effect(&node, "DELETE", path, Value::Null, None).await), json!([0, 0]), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_in_a_transaction_reports_its_effect_without_a_revision() {
    let node = Node::standalone(json!({})).await;
    effect(&node, "PUT", DOCUMENT, json!({}), None).await;
    let begun = node.post("/api/tx/begin", "").await;
    let begun: Value = serde_json::from_str(&begun.body).unwrap();
    let path = format!("{DOCUMENT}&tx={}", begun["txID"].as_str().unwrap());

    assert_eq!(effect(&node, "DELETE", &path, Value::Null, None).await, json!({"found": 1, "changed": 1}));
    assert_eq!(effect(&node, "DELETE", &path, Value::Null, None).await, json!({"found": 0, "changed": 0}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_reports_its_effect_whatever_it_returns() {
    let node = Node::standalone(json!({})).await;
    for (statement, expected) in [
        ("INSERT INTO c (_id, n) VALUES ('a', 1), ('b', 2)", json!([0, 2])),
        ("UPDATE c SET m = 1 WHERE n = 1 RETURNING n", json!([1, 1])),
        ("db.c.findOneAndDelete({n: 2})", json!([1, 1])),
        ("db.c.findOneAndDelete({n: 2})", json!([0, 0])),
        ("db.c.createIndex({n: 1})", json!([0, 1])),
        ("db.c.createIndex({n: 1})", json!([1, 0])),
        ("db.c.aggregate([{$merge: 'm'}])", json!([0, 1])),
        ("db.c.aggregate([{$merge: {into: 'm', whenMatched: 'keepExisting'}}])", json!([1, 0])),
        ("SELECT * FROM c", json!([null, null])),
        ("db.dropDatabase()", json!([1, 1])),
        ("db.dropDatabase()", json!([0, 0])),
    ] {
        let reported = effect(&node, "POST", "/api/command?db=d", json!({"command": statement}), None).await;
        assert_eq!(counts(&reported), expected, "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_write_reports_the_revision_of_its_last_change() {
    let node = Node::standalone(json!({})).await;
    let run =
        async |statement: &str| effect(&node, "POST", "/api/command?db=d", json!({"command": statement}), None).await;
    let inserted = run("db.c.insertOne({_id: 'a'})").await;

    let hit = "{updateOne: {filter: {_id: 'a'}, update: {$inc: {n: 1}}}}";
    let reported = run(&format!("db.c.bulkWrite([{hit}, {{deleteOne: {{filter: {{_id: 'b'}}}}}}])")).await;
    assert_eq!(counts(&reported), json!([1, 1]));
    assert!(reported["rev"].as_u64() > inserted["rev"].as_u64(), "{reported}");
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_commits_and_administration_report_their_effect_and_revision() {
    let node = Node::standalone(json!({})).await;
    let saved = effect(&node, "PUT", DOCUMENT, json!({}), None).await;
    let transaction = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    effect(&node, "PUT", &format!("{DOCUMENT}&tx={transaction}"), json!({"n": 1}), None).await;

    let commit = format!("/api/tx/commit?txID={transaction}");
    let undo = json!({"db": "d", "col": "c", "at": saved["rev"], "as": "before"});
    let merge = json!([{"$set": {"merged": true}}, {"$merge": "before"}]);
    let shell = "/api/command?db=d";
    let statement = |text: &str| json!({"command": text});
    let search_index = "db.before.createSearchIndex('i', 'vectorSearch', \
                        {fields: [{type: 'vector', path: 'v', numDimensions: 2, similarity: 'cosine'}]})";

    let mut last_rev = saved["rev"].as_u64().unwrap();
    for (method, path, body, key, expected) in [
        ("POST", commit.as_str(), Value::Null, None, [1, 1]),
        ("POST", "/api/import?db=d&col=c", json!([{"_id": "a"}, {"_id": "b"}, {"_id": "c"}]), None, [1, 3]),
        ("POST", "/api/undo", undo, Some("undo"), [1, 1]),
        ("POST", "/api/aggregate?db=d&col=c", merge, None, [1, 3]),
        ("POST", shell, statement("db.c.aggregate([{$out: 'copy'}])"), Some("out"), [1, 1]),
        (
            "POST",
            shell,
            statement("db.runCommand({aggregate: 'c', pipeline: [{$out: 'o'}], cursor: {}})"),
            None,
            [1, 1],
        ),
        ("POST", shell, statement("db.runCommand({convertToCapped: 'copy', size: 4096})"), None, [1, 1]),
        ("POST", shell, statement(search_index), None, [0, 1]),
        ("PUT", "/api/history/retention?db=d&col=c", json!({"maxVersions": 3}), None, [1, 1]),
        ("POST", "/api/history/erase?db=d&col=c", json!({"ids": ["b", "never"]}), None, [1, 1]),
        ("POST", "/api/history/purge?db=d&col=c", Value::Null, None, [1, 1]),
        ("PUT", "/api/cluster/settings", json!({"maxVersions": 7}), None, [1, 1]),
        ("PATCH", "/api/backup/schedule", json!({"keep": 11}), None, [1, 1]),
        ("DELETE", "/api/tokens?id=all", Value::Null, None, [1, 1]),
        ("POST", "/api/change-password", json!({"newPassword": "correct horse"}), None, [0, 1]),
    ] {
        let reported = effect(&node, method, path, body.clone(), key).await;
        assert_eq!(counts(&reported), json!(expected), "{path} {body}");
        let rev = reported["rev"].as_u64().unwrap();
        assert!(rev > last_rev, "{path} {body}: {reported}");
        last_rev = rev;

        if key.is_some() {
            assert_eq!(effect(&node, method, path, body, key).await, reported, "the retry of {path}");
        }
    }
}
