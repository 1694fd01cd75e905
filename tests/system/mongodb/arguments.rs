//! Arguments are executed or rejected as in MongoDB.

use bson::{Timestamp, doc};
use serde_json::json;

use super::wire::{code, in_transaction, session_id};
use super::{connect, contents, insert, update};
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn unknown_read_concerns_and_expiry_on_the_id_index_are_rejected() {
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
    for options in [doc! { "expireAfterSeconds": 0 }, doc! { "hidden": true }] {
        connection.run("shop", index(options)).await.error(code::INVALID_INDEX_OPTION);
    }
    for index in [doc! { "key": { "_id": -1 }, "name": "down" }, doc! { "key": { "a": 1 }, "name": "_id_" }] {
        connection.run("shop", doc! { "createIndexes": "items", "indexes": [index] }).await.error(code::BAD_VALUE);
    }
    connection.run("shop", doc! { "create": "c", "idIndex": { "key": { "a": 1 } } }).await.error(code::BAD_VALUE);
    assert!(!connection.run("shop", doc! { "create": "c", "autoIndexId": false }).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn updates_treat_a_dbref_as_data() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "b", "model": "bson" })).await.ok();
    let link = |id: i32| format!(r#"{{"$ref":"c","$id":{id}}}"#);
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

#[tokio::test(flavor = "multi_thread")]
async fn harmless_options_empty_timestamps_and_unknown_stages_are_handled() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let empty = Timestamp { time: 0, increment: 0 };
    for command in [
        insert(doc! { "_id": 1, "at": empty }),
        doc! { "insert": "items", "documents": [{ "_id": 2, "at": empty }], "bypassEmptyTsReplacement": true },
        doc! { "delete": "items", "deletes": [{ "q": { "_id": 3 }, "limit": 1 }], "bypassDocumentValidation": false },
        doc! { "explain": { "find": "items", "projection": { "a": 1, "b": 0 } } },
    ] {
        connection.run("shop", command).await.ok();
    }
    let stored = contents(&mut connection, "shop", "items").await;
    assert_eq!([0, 1].map(|n| stored[n].get_timestamp("at").unwrap() == empty), [false, true]);
    let unknown = connection.run("shop", doc! { "aggregate": "items", "pipeline": [{ "$nope": 1 }] }).await;
    assert!(unknown.error(40_324).starts_with("Unrecognized pipeline stage name: '$nope'"), "{unknown}");
    connection.send_bytes(&super::wire::query("admin", &doc! { "buildinfo": 1 })).await.unwrap();
    assert!(connection.receive().await.unwrap().ok().contains_key("version"));
}

#[tokio::test(flavor = "multi_thread")]
async fn updates_accept_nested_dollar_names_and_element_tests_in_all() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("link", insert(doc! { "_id": 1, "e": [{ "x": 1 }, { "x": 2 }] })).await.ok();
    connection.run("link", update(1, doc! { "$set": { "a.$b": 1 } })).await.ok();
    connection.run("link", update(1, doc! { "$set": { "z.$oid": 1 } })).await.error(code::BAD_VALUE);
    for (x, deleted) in [(3, 0), (2, 1)] {
        let all = [doc! { "$elemMatch": { "x": 1 } }, doc! { "$elemMatch": { "x": x } }];
        let statement = doc! { "q": { "_id": 1, "a.$b": 1, "e": { "$all": all } }, "limit": 1 };
        let reply = connection.run("link", doc! { "delete": "items", "deletes": [statement] }).await.ok();
        assert_eq!(reply.get_i32("n").unwrap(), deleted);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_on_a_database_starts_from_literal_documents() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", insert(doc! { "_id": 3 })).await.ok();
    let pipeline = [
        doc! { "$documents": [{ "a": 1 }, { "a": { "$add": [1, 2] } }] },
        doc! { "$lookup": { "from": "items", "localField": "a", "foreignField": "_id", "as": "found" } },
    ];
    let rows = connection.run("shop", doc! { "aggregate": 1, "pipeline": pipeline, "cursor": {} }).await.batch().1;
    assert_eq!(rows, [doc! { "a": 1, "found": [] }, doc! { "a": 3, "found": [{ "_id": 3 }] }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_inserting_upsert_sets_a_top_level_dollar_name() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let upsert =
        |set| doc! { "update": "items", "updates": [{ "q": { "_id": 1 }, "u": { "$set": set }, "upsert": true }] };
    connection.run("shop", upsert(doc! { "$oid": 1 })).await.error(code::BAD_VALUE);
    connection.run("shop", upsert(doc! { "$a": 1, "$b.c": 1 })).await.ok();
    connection.run("shop", upsert(doc! { "$a": 1, "n": 1 })).await.ok();
    connection.run("shop", upsert(doc! { "$a": 2 })).await.error(52);
    connection.run("shop", update(1, doc! { "$unset": { "$a": 1 } })).await.ok();
    assert_eq!(contents(&mut connection, "shop", "items").await, [doc! { "_id": 1, "$b": { "c": 1 }, "n": 1 }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_succeed_or_fail_with_the_codes_of_mongodb() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    assert_eq!(connection.run("shop", doc! { "collStats": "items" }).await.ok().get_i32("nindexes").unwrap(), 0);
    let find = |projection| doc! { "find": "items", "projection": projection };
    let stage = |stage| doc! { "aggregate": "items", "pipeline": [stage] };
    let index = |name: &str, value: f64, ignores_unknown: bool| {
        let index = doc! { "key": { "a": 1 }, "name": name, name: value };
        doc! { "createIndexes": "items", "indexes": [index], "ignoreUnknownIndexOptions": ignores_unknown }
    };
    for (command, code) in [
        (find(doc! { "a": 1, "b": 0 }), Some(31_254)),
        (find(doc! { "a": 0, "b": 1 }), Some(31_253)),
        (find(doc! { "a": 1, "a.b": 1 }), Some(31_249)),
        (find(doc! { "a.b": 1, "a": 1 }), Some(31_250)),
        (stage(doc! { "$project": { "a": 1, "b": 0 } }), Some(31_254)),
        (stage(doc! { "$project": { "a": { "$nope": 1 } } }), Some(31_325)),
        (stage(doc! { "$set": { "a": { "$nope": 1 } } }), Some(168)),
        (stage(doc! { "$set": { "a": "$$nope" } }), Some(17_276)),
        (stage(doc! { "$group": { "_id": 1, "a": { "$nope": 1 } } }), Some(15_952)),
        (stage(doc! { "$set": {} }), None),
        (index("nope", 1.0, false), Some(code::INVALID_INDEX_OPTION)),
        (index("nope", 1.0, true), None),
        (index("clustered", 1.0, true), Some(115)),
        (index("expireAfterSeconds", -1.0, false), Some(67)),
        (index("expireAfterSeconds", 1.5, false), None),
        (doc! { "dropIndexes": "items", "index": { "a": 1 } }, Some(181)),
        (doc! { "fsync": 1 }, None),
        (doc! { "compact": "items" }, None),
        (doc! { "compact": "missing" }, Some(26)),
        (find(doc! { "a": { "$elemMatch": { "at": { "$geoWithin": { "$center": [[0, 0], 1] } } } } }), None),
        (doc! { "fsync": 1, "lock": true }, Some(115)),
        (doc! { "whatsmyuri": 1 }, None),
    ] {
        assert_eq!(connection.run("shop", command.clone()).await.code(), code, "{command}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_collection_that_becomes_capped_keeps_its_last_documents() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    // Each document has 14 bytes.
    let convert = |size: i32| doc! { "convertToCapped": "items", "size": size };
    let documents = |ids: &[i32]| ids.iter().map(|id| doc! { "_id": id }).collect::<Vec<_>>();
    connection.run("shop", convert(42)).await.error(26);
    connection.run("shop", doc! { "insert": "items", "documents": documents(&[1, 2, 3, 4, 5]) }).await.ok();
    for (size, id, expected) in [(42, 0, &[4, 5, 0][..]), (56, 1, &[4, 5, 0, 1])] {
        connection.run("shop", convert(size)).await.ok();
        connection.run("shop", insert(doc! { "_id": id })).await.ok();
        assert_eq!(connection.run("shop", doc! { "find": "items" }).await.batch().1, documents(expected));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_id_index_is_listed_with_the_collation_of_its_collection() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "create": "items", "collation": { "locale": "fr" } }).await.ok();
    let listed = connection.run("shop", doc! { "listIndexes": "items" }).await.batch().1;
    assert_eq!(listed[0].get_document("collation").unwrap().get_str("locale").unwrap(), "fr");
    connection.run("shop", doc! { "createIndexes": "items", "indexes": listed }).await.ok();
}
