//! `explain` and hints, on the MongoDB port and in the text languages.

use bson::{Bson, Document, doc};
use serde_json::{Value, json};

use super::wire::{Connection, code, in_transaction, session_id};
use super::{connect, contents, insert};
use crate::common::Node;

/// Databases that are named after their value models.
const MODELS: [&str; 2] = ["json", "bson"];

/// 100 items, of which 5 share each value of `a` and 50 each value of `b`.
async fn items() -> (Node, Connection) {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();
    for db in MODELS {
        let indexes = vec![doc! { "key": { "a": 1, "n": -1 }, "name": "a" }, doc! { "key": { "b": 1 }, "name": "b" }];
        connection.run(db, doc! { "createIndexes": "items", "indexes": indexes }).await.ok();
        let item = |n: i32| doc! { "_id": format!("{n:02}"), "a": n % 20, "b": n % 2, "n": n, "plain": n };
        connection.run(db, doc! { "insert": "items", "documents": Vec::from_iter((0..100).map(item)) }).await.ok();
    }
    (node, connection)
}

async fn explain(connection: &mut Connection, db: &str, command: &Document) -> Value {
    to_json(connection.run(db, doc! { "explain": command.clone() }).await.ok().into())
}

fn to_json(value: Bson) -> Value {
    match value {
        Bson::Document(fields) => fields.into_iter().map(|(name, value)| (name, to_json(value))).collect(),
        Bson::Array(elements) => elements.into_iter().map(to_json).collect(),
        Bson::String(text) => text.into(),
        Bson::Int32(number) => number.into(),
        other => other.to_string().into(),
    }
}

/// Each command that searches, with a filter that either index can serve and that no item matches.
fn searches(hint: &Bson) -> [Document; 7] {
    let (filter, set) = (&doc! { "a": 3, "b": 1, "plain": -1 }, &doc! { "$set": { "x": 1 } });
    [
        doc! { "find": "items", "filter": filter, "hint": hint },
        doc! { "count": "items", "query": filter, "hint": hint },
        doc! { "distinct": "items", "key": "n", "query": filter, "hint": hint },
        doc! { "aggregate": "items", "pipeline": [{ "$match": filter }], "cursor": {}, "hint": hint },
        doc! { "update": "items", "updates": [{ "q": filter, "u": set, "multi": true, "hint": hint }] },
        doc! { "delete": "items", "deletes": [{ "q": filter, "limit": 1, "hint": hint }] },
        doc! { "findAndModify": "items", "query": filter, "update": set, "hint": hint },
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hint_steers_every_command() {
    let (_node, mut connection) = items().await;
    for db in MODELS {
        for (hint, keys, documents) in [
            (Bson::Null, 5, 5),
            ("b".into(), 50, 50),
            (doc! { "b": 1 }.into(), 50, 50),
            (doc! { "$natural": 1 }.into(), 0, 100),
        ] {
            for command in searches(&hint) {
                let reply = explain(&mut connection, db, &command).await;
                assert_eq!(reply["executionStats"]["totalKeysExamined"], keys, "{command}: {reply}");
                assert_eq!(reply["executionStats"]["totalDocsExamined"], documents, "{command}: {reply}");
                let root = &reply["queryPlanner"]["winningPlan"]["stage"];
                assert_eq!(root == "DELETE", command.contains_key("delete"), "{command}: {reply}");
                assert_eq!(root == "UPDATE", command.contains_key("update"), "{command}: {reply}");
            }
        }
        let unusable = doc! { "find": "items", "filter": { "plain": 7 }, "hint": "b" };
        assert_eq!(connection.run(db, unusable).await.batch().1.len(), 1);
    }
    // A transaction's read set shows which index a command really used.
    for hint in ["a", "b"] {
        for command in searches(&hint.into()) {
            let session = session_id();
            connection.run("bson", in_transaction(command.clone(), &session, 1, true)).await.ok();
            connection.run("bson", in_transaction(insert(doc! {}), &session, 1, false)).await.ok();
            connection.run("bson", insert(doc! { "a": 9, "b": 1 })).await.ok();
            let commit = in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false);
            assert_eq!(connection.run("admin", commit).await.is_ok(), hint == "a", "{command}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hint_without_a_sort_gives_the_order_of_its_index() {
    let (_node, mut connection) = items().await;
    for db in MODELS {
        for (command, first) in [
            (doc! { "find": "items", "hint": "a" }, 80),
            (doc! { "find": "items", "hint": "a", "sort": { "_id": 1 } }, 0),
            (doc! { "aggregate": "items", "hint": "a", "pipeline": [{ "$skip": 1 }] }, 60),
            (
                doc! { "aggregate": "items", "hint": "a", "pipeline": [{ "$group": { "_id": "$a", "n": { "$first": "$n" } } }, { "$sort": { "_id": 1 } }] },
                80,
            ),
            (doc! { "aggregate": "items", "hint": { "$natural": -1 }, "pipeline": [] }, 99),
        ] {
            assert_eq!(
                connection.run(db, command.clone()).await.batch().1[0].get_i32("n").unwrap(),
                first,
                "{command}"
            );
        }
        let removed = connection.run(db, doc! { "findAndModify": "items", "remove": true, "hint": "a" }).await.ok();
        assert_eq!(removed.get_document("value").unwrap().get_i32("n").unwrap(), 80);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_explain_of_a_count_rejects_what_the_count_rejects() {
    let (_node, mut connection) = items().await;
    for count in [doc! { "count": "items", "hint": "missing" }, doc! { "count": "items", "unknown": 1 }] {
        let executed = connection.run("bson", count.clone()).await;
        let explained = connection.run("bson", doc! { "explain": count }).await;
        assert!(!executed.is_ok(), "{executed}");
        assert_eq!(explained.body.get("code"), executed.body.get("code"), "{explained}");
    }
}

/// The stages from the root down to the first leaf.
fn stages(root: &Value) -> String {
    let path = std::iter::successors(Some(root), |stage| stage.get("inputStage").or(stage["inputStages"].get(0)));
    path.map(|stage| stage["stage"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_has_the_stages_of_mongodb() {
    let (_node, mut connection) = items().await;
    let find = |filter: Document, sort: Document| doc! { "find": "items", "filter": filter, "sort": sort, "limit": 5 };
    for db in MODELS {
        for (command, expected) in [
            (find(doc! {}, doc! { "plain": 1 }), "SORT COLLSCAN"),
            (find(doc! { "_id": "07" }, doc! {}), "FETCH IXSCAN"),
            (find(doc! { "a": { "$in": [1, 2] } }, doc! { "n": -1 }), "FETCH SORT_MERGE IXSCAN"),
            (find(doc! { "$or": [{ "a": 1 }, { "b": 2 }] }, doc! { "plain": 1 }), "SORT FETCH OR IXSCAN"),
            (doc! { "count": "items", "query": { "a": 3 } }, "IXSCAN"),
        ] {
            let reply = explain(&mut connection, db, &command).await;
            assert_eq!(stages(&reply["queryPlanner"]["winningPlan"]), expected, "{reply}");
            assert_eq!(stages(&reply["executionStats"]["executionStages"]), expected, "{reply}");
        }
        let command = doc! { "aggregate": "items", "pipeline": [{ "$match": { "a": 3, "b": 1 } }], "explain": true };
        let reply = to_json(connection.run(db, command).await.ok().into());
        for (pointer, expected) in [
            ("/parsedQuery", json!({ "a": 3, "b": 1 })),
            ("/winningPlan/returned", json!(5)),
            ("/winningPlan/inputStage/keyPattern", json!({ "a": 1, "n": -1 })),
            ("/winningPlan/inputStage/indexBounds", json!({ "a": ["[3, 3]"], "n": ["[MinKey, MaxKey]"] })),
            ("/rejectedPlans/0/inputStage/indexName", json!("b")),
        ] {
            assert_eq!(reply["queryPlanner"].pointer(pointer), Some(&expected), "{reply}");
        }
    }
    connection.run("bson", doc! { "explain": { "delete": "items", "deletes": [] } }).await.error(code::BAD_VALUE);
    for command in [insert(doc! {}), doc! { "distinct": "items", "key": "a", "unheardOf": 1 }] {
        assert!(!connection.run("bson", doc! { "explain": command }).await.is_ok());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_search_is_explained_and_nothing_is_written() {
    let (node, mut connection) = items().await;
    for db in MODELS {
        let before = contents(&mut connection, db, "items").await;
        // The keys, the documents and the rows.
        for (command, expected) in [
            ("db.items.findOne({b: 1}).explain()", [1, 1, 1]),
            ("db.items.explain('executionStats').find({a: 3}).count()", [5, 0, 5]),
            ("db.items.distinct('plain', {a: 3}).explain(true)", [5, 5, 5]),
            ("db.items.aggregate([{$match: {a: 3}}, {$group: {_id: 0, s: {$sum: '$plain'}}}]).explain()", [5, 5, 1]),
            ("db.items.aggregate([{$sample: {size: 2}}]).explain()", [0, 2, 2]),
            ("db.items.explain().updateMany({a: 3}, {$set: {x: 1}})", [5, 5, 5]),
            ("db.items.updateOne({a: 77}, {$set: {x: 1}}, {upsert: true}).explain()", [0, 0, 0]),
            ("db.items.deleteOne({b: 1}).explain()", [1, 1, 1]),
            ("db.items.explain().findOneAndDelete({a: 3}, {sort: {plain: -1}})", [5, 5, 1]),
            ("EXPLAIN SELECT SUM(plain) FROM items WHERE a = 3", [5, 5, 1]),
            ("EXPLAIN UPDATE items SET x = 1 WHERE a = 3 AND plain + 1 > 50 RETURNING x", [5, 5, 2]),
            ("EXPLAIN DELETE FROM items WHERE TRUE", [0, 100, 100]),
        ] {
            let report = node.post(&format!("/api/command?db={db}"), json!({ "command": command })).await.ok();
            let work = ["keysExamined", "documentsExamined", "returned"].map(|name| report[name].as_u64().unwrap());
            assert_eq!(work, expected, "{command}: {report}");
        }
        let top = json!({ "command": "EXPLAIN SELECT * FROM items ORDER BY plain LIMIT 2" });
        let report = node.post(&format!("/api/command?db={db}"), top).await.ok();
        assert!(report["sortInMemory"] == true && report["advice"].to_string().contains("(plain)"), "{report}");
        let delete = doc! { "delete": "items", "deletes": [{ "q": {}, "limit": 0 }] };
        assert_eq!(explain(&mut connection, db, &delete).await["executionStats"]["nReturned"], 100);
        assert_eq!(contents(&mut connection, db, "items").await, before);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hint_on_a_sparse_or_partial_index_selects_only_its_documents() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let all = [doc! { "_id": 1 }, doc! { "_id": 2, "s": 1, "on": true }, doc! { "_id": 3, "s": null }];
    connection.run("shop", doc! { "insert": "items", "documents": all.to_vec() }).await.ok();
    let indexes = [
        doc! { "key": { "s": 1 }, "name": "sparse", "sparse": true },
        doc! { "key": { "p": 1 }, "name": "partial", "partialFilterExpression": { "on": true } },
    ];
    connection.run("shop", doc! { "createIndexes": "items", "indexes": indexes }).await.ok();
    for (hint, expected) in [("sparse", vec![all[2].clone(), all[1].clone()]), ("partial", vec![all[1].clone()])] {
        assert_eq!(connection.run("shop", doc! { "find": "items", "hint": hint }).await.batch().1, expected);
        let pipeline = [doc! { "$match": { "_id": { "$gt": 0 } } }];
        let aggregate = doc! { "aggregate": "items", "pipeline": pipeline, "hint": hint };
        assert_eq!(connection.run("shop", aggregate).await.batch().1, expected);
    }
    let upsert = doc! { "q": { "_id": 4 }, "u": { "$set": { "n": 1 } }, "upsert": true, "hint": "partial" };
    connection.run("shop", doc! { "update": "items", "updates": [upsert] }).await.ok();
    connection
        .run("shop", doc! { "delete": "items", "deletes": [{ "q": {}, "limit": 0, "hint": "sparse" }] })
        .await
        .ok();
    assert_eq!(contents(&mut connection, "shop", "items").await, [doc! { "_id": 1 }, doc! { "_id": 4, "n": 1 }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hint_gives_the_collation_of_its_index_and_the_documents_of_a_geospatial_one() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let all = [
        doc! { "_id": 1, "s": "a", "at": [1, 2] },
        doc! { "_id": 2, "s": "B", "at": [] },
        doc! { "_id": 3, "s": "c", "at": null },
        doc! { "_id": 4, "s": "D", "at": { "type": "Point", "coordinates": [3, 4] } },
    ];
    connection.run("shop", doc! { "insert": "items", "documents": all.to_vec() }).await.ok();
    let indexes = [
        doc! { "key": { "s": 1 }, "name": "simple" },
        doc! { "key": { "s": -1 }, "name": "english", "collation": { "locale": "en" } },
        doc! { "key": { "at": "2dsphere" }, "name": "points" },
        doc! { "key": { "s": "text" }, "name": "words" },
    ];
    connection.run("shop", doc! { "createIndexes": "items", "indexes": indexes }).await.ok();
    for (hint, locale, from, ids) in [
        ("english", "simple", "", &[4, 3, 2, 1][..]),
        ("english", "simple", "a", &[3, 1]),
        ("simple", "en", "", &[2, 4, 1, 3]),
        ("simple", "en", "b", &[2, 4, 3]),
        ("points", "simple", "", &[1, 4]),
    ] {
        let (filter, collation) = (doc! { "s": { "$gte": from } }, doc! { "locale": locale });
        let expected: Vec<_> = ids.iter().map(|id| all[id - 1].clone()).collect();
        for mut command in [
            doc! { "find": "items", "filter": &filter },
            doc! { "aggregate": "items", "pipeline": [{ "$match": &filter }] },
        ] {
            command.extend(doc! { "hint": hint, "collation": &collation });
            assert_eq!(connection.run("shop", command.clone()).await.batch().1, expected, "{command}");
        }
    }
    assert!(connection.run("shop", doc! { "find": "items", "hint": "words" }).await.error(2).contains("text index"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_from_a_text_statement_also_has_the_default_name_of_drivers() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", insert(doc! { "_id": 1 })).await.ok();
    let sparse = doc! { "key": { "at": 1 }, "name": "sparse", "sparse": true };
    connection.run("shop", doc! { "createIndexes": "items", "indexes": [sparse] }).await.ok();
    node.post("/api/command?db=shop", json!({ "command": "db.items.createIndex({at: 1})" })).await.ok();
    for hint in [Bson::from("at_1"), doc! { "at": 1 }.into()] {
        assert_eq!(connection.run("shop", doc! { "find": "items", "hint": hint }).await.batch().1, [doc! { "_id": 1 }]);
    }
    connection.run("shop", doc! { "dropIndexes": "items", "index": "at_1" }).await.ok();
    assert_eq!(connection.run("shop", doc! { "listIndexes": "items" }).await.batch().1.len(), 2);
}
