//! Arguments are executed or rejected as in MongoDB.

use bson::doc;
use serde_json::json;

use super::wire::{code, in_transaction, session_id};
use super::{connect, insert};
use crate::common::Node;
use crate::compatibility::levels::node_at_level;

#[tokio::test(flavor = "multi_thread")]
async fn unknown_read_concerns_and_options_on_the_id_index_are_rejected() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let find = doc! { "find": "items" };
    for mut command in [in_transaction(find.clone(), &session_id(), 1, true), find, insert(doc! {})] {
        command.insert("readConcern", doc! { "level": "majorty" });
        connection.run("shop", command).await.error(code::FAILED_TO_PARSE);
    }
    let index = |mut options: bson::Document| {
        options.extend(doc! { "key": { "_id": 1 }, "name": "_id_1" });
        doc! { "createIndexes": "items", "indexes": [options] }
    };
    connection.run("shop", index(doc! {})).await.ok();
    for options in
        [doc! { "expireAfterSeconds": 0 }, doc! { "sparse": true }, doc! { "partialFilterExpression": { "a": 1 } }]
    {
        connection.run("shop", index(options)).await.error(code::INVALID_INDEX_OPTION);
    }
    for index in [doc! { "key": { "_id": -1 }, "name": "down" }, doc! { "key": { "a": 1 }, "name": "_id_" }] {
        connection.run("shop", doc! { "createIndexes": "items", "indexes": [index] }).await.error(code::BAD_VALUE);
    }
    connection.run("shop", doc! { "create": "c", "idIndex": { "key": { "a": 1 } } }).await.error(code::BAD_VALUE);
    assert!(!connection.run("shop", doc! { "create": "c", "autoIndexId": false }).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn updates_treat_a_dbref_as_data_at_every_feature_level() {
    let root = tempfile::tempdir().unwrap();
    let node = node_at_level(root.path(), 8).await;
    node.post("/api/dbs", json!({ "name": "b", "model": "bson" })).await.ok();
    let link = |id: i32| format!(r#"{{"$ref":"c","$id":{id}}}"#);
    for level in [8, 9] {
        node.post("/api/cluster/upgrade", json!({ "featureLevel": level })).await.ok();
        node.post("/api/doc?db=b&col=c", json!({ "_id": 1 })).await.ok();
        for (filter, update) in [
            ("_id: 1", format!("$push: {{a: {}}}", link(1))),
            ("_id: 1", format!("$addToSet: {{a: {}}}", link(2))),
            ("_id: 1", format!("$addToSet: {{a: {}}}", link(2))),
            ("a: {$elemMatch: {$id: 1}}", format!("$push: {{a: {}}}", link(3))),
            ("_id: 1", format!("$pull: {{a: {}}}", link(1))),
            ("_id: 1", "$set: {'a.0.$id': 4}".to_owned()),
        ] {
            let command = format!("db.c.updateOne({{{filter}}}, {{{update}}})");
            node.post("/api/command?db=b", json!({ "command": command })).await.ok();
        }
        assert_eq!(
            node.get("/api/doc?db=b&col=c&id=1").await.body,
            format!(r#"{{"_id":1,"a":[{},{}]}}"#, link(4), link(3))
        );
    }
}
