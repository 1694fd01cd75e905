//! Imports and statements warn if a `json` database stores a typed value as a string.

use serde_json::json;

use crate::common::{Cluster, Node};

const REMEDY: &str = "--model bson";

#[tokio::test(flavor = "multi_thread")]
async fn an_import_reports_lost_types_in_every_format() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "bson", "model": "bson" })).await.ok();

    for (format, file, has_types) in [
        ("json", r#"[{},{"_id":{"$oid":"@"}},{}]"#, true),
        ("json&dry_run=true", r#"{"s":{"$symbol":"x"}}"#, true),
        ("ndjson", r#"{"a":[{"at":{"$date":{"$numberLong":"5"}}},1]}"#, true),
        ("ndjson", r#"{"at":ISODate("2024-05-01")}"#, true),
        ("csv", "r\nObjectId(@)\n", true),
        ("csv&types=r:objectId", "r\n@\n", true),
        ("csv&types=r:json", "r\n[ObjectId('@')]\n", true),
        ("ndjson", r#"{"n":{"$numberInt":"5"},"s":"$oid"}"#, false),
        ("csv", "r,at\n@,2024-05-01\n", false),
    ] {
        for db in ["json", "bson"] {
            let path = format!("/api/import?db={db}&col=c&format={format}");
            let warnings = node.post(&path, file.replace('@', &"a".repeat(24))).await.ok()["warnings"].to_string();
            assert_eq!(warnings.matches(REMEDY).count(), usize::from(has_types && db == "json"), "{db} {file}");
        }
    }
}

async fn warns(node: &Node, parameters: &str, statement: &str) -> bool {
    let response = node.post(&format!("/api/command?{parameters}"), json!({ "command": statement })).await;
    response.ok();
    response.header("x-jettra-warning").is_some_and(|warning| warning.contains(REMEDY))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_warns_only_if_it_stores_a_typed_value() {
    let cluster = Cluster::start(2).await;
    let node = &cluster.nodes[0];
    node.post("/api/dbs", json!({ "name": "bson", "model": "bson" })).await.ok();

    for (statement, stores) in [
        ("db.c.insertOne({r: ObjectId()})", true),
        ("db.c.insertMany([{filter: [UUID('3b241101-e2bb-4255-8caf-4136c566a962')]}])", true),
        ("INSERT INTO c DOC {at: new Date()}", true),
        ("db.c.findOneAndUpdate({}, {$max: {at: new Date()}})", true),
        ("db.c.updateOne({}, {$currentDate: {at: true}})", true),
        ("db.c.updateOne({}, [{$set: {at: '$$NOW'}}])", true),
        ("db.c.updateOne({r: ObjectId()}, {$set: {n: 1}}, {upsert: true})", true),
        ("db.c.bulkWrite([{insertOne: {document: {at: new Date()}}}])", true),
        ("db.c.aggregate([{$set: {at: new Date()}}, {$out: 'copy'}])", true),
        ("db.c.aggregate([{$set: {at: new Date()}}])", false),
        ("db.c.aggregate([{$match: {at: new Date()}}, {$out: 'copy'}])", false),
        ("db.c.insertOne({ms: new Date().getTime(), s: 'ObjectId()'})", false),
        ("db.c.updateOne({r: ObjectId()}, {$pull: {a: ObjectId()}}, {upsert: false})", false),
        ("db.c.bulkWrite([{deleteOne: {filter: {r: ObjectId()}}}])", false),
    ] {
        assert_eq!(warns(node, "db=json", statement).await, stores, "{statement}");
        assert!(!warns(node, "db=bson", statement).await, "{statement}");
    }

    let transaction = node.post("/api/tx/begin", "").await.ok();
    let parameters = format!("db=json&tx={}", transaction["txID"].as_str().unwrap());
    for node in &cluster.nodes {
        assert!(warns(node, &parameters, "db.c.insertOne({at: new Date()})").await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_id_names_the_other_model_unless_the_error_is_replicated() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/command?db=d", json!({ "command": "db.c.createIndex({k: 1})" })).await.ok();

    for (statement, ending) in [
        ("db.c.insertOne({_id: 1})", "the model bson accepts ids of other types"),
        ("db.c.updateOne({k: 1}, {$setOnInsert: {_id: true}}, {upsert: true})", "omit it to have one generated"),
    ] {
        let error = node.post("/api/command?db=d", json!({ "command": statement })).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().ends_with(ending), "{error}");
    }
}
