//! Updates of one document take one log entry each under contention, with the results that they have outside `apply`.

use std::collections::BTreeSet;

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::wire::{Connection, integer};
use super::{connect, contents};
use crate::common::Node;

const CLIENTS: i32 = 32;
/// Room for entries of the node's background tasks.
const OTHER_ENTRIES: u64 = 8;
/// The databases of both value models.
const DATABASES: [&str; 2] = ["json", "bson"];

fn ignore_case() -> Document {
    doc! { "locale": "en", "strength": 2 }
}

pub(super) async fn create_databases(node: &Node) {
    for model in DATABASES {
        node.post("/api/dbs", json!({ "name": model, "model": model })).await.ok();
    }
}

async fn log_index(node: &Node) -> u64 {
    node.get("/api/dbs").await.number("x-jettra-index")
}

pub(super) async fn write(connection: &mut Connection, db: &str, command: Document) -> Document {
    let reply = connection.run(db, command).await.ok();
    assert!(!reply.contains_key("writeErrors"), "{reply}");
    reply
}

async fn count(connection: &mut Connection, db: &str, col: &str, query: Document) -> i32 {
    let reply = connection.run(db, doc! { "count": col, "query": query }).await.ok();
    reply.get("n").and_then(integer).unwrap() as i32
}

/// Makes a collection too large for a scan, and leaves dead entries at the start of an index on `state` and `at`.
async fn enlarge(connection: &mut Connection, db: &str, col: &str) {
    let documents: Vec<_> = (0..1_300).map(|n| doc! { "_id": format!("z{n}"), "state": "new", "at": -1 - n }).collect();
    let finish = doc! { "q": { "at": { "$lt": 0 } }, "u": { "$set": { "state": "done" } }, "multi": true };

    write(connection, db, doc! { "insert": col, "documents": documents }).await;
    write(connection, db, doc! { "delete": col, "deletes": [{ "q": { "at": { "$lt": -1_100 } }, "limit": 0 }] }).await;
    write(connection, db, doc! { "update": col, "updates": [finish] }).await;
}

/// Runs a command on each of [`CLIENTS`] connections. Each must succeed with one log entry.
pub(super) async fn contend(node: &Node, db: &str, command: impl Fn(i32) -> Document) -> Vec<Document> {
    let before = log_index(node).await;
    let client = async |n: i32| write(&mut connect(node).await, db, command(n)).await;
    let replies = join_all((0..CLIENTS).map(client)).await;

    let entries = log_index(node).await - before;
    assert!(entries <= CLIENTS as u64 + OTHER_ENTRIES, "{db} {}: {entries} entries", command(0));
    replies
}

/// Creates the collections `plain` and `collated`, each with one counter.
async fn create_counters(connection: &mut Connection, db: &str, is_large: bool) {
    write(connection, db, doc! { "create": "collated", "collation": ignore_case() }).await;

    for col in ["plain", "collated"] {
        let counter = doc! { "_id": "hits", "name": "orders", "n": 0, "cap": 100_000 };
        write(connection, db, doc! { "insert": col, "documents": [counter] }).await;
        write(connection, db, doc! { "createIndexes": col, "indexes": [{ "key": { "state": 1 }, "name": "s" }] }).await;
        if is_large {
            enlarge(connection, db, col).await;
        }
    }
}

async fn check_counters(is_large: bool) {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    create_databases(&node).await;

    let inc = doc! { "$inc": { "n": 1 } };
    let add = vec![doc! { "$set": { "n": { "$add": ["$n", "$$step"] }, "seen": "$$NOW", "r": { "$rand": {} } } }];
    let statements = [
        ("plain", doc! { "q": { "_id": "hits" }, "u": &inc }),
        ("plain", doc! { "q": { "name": "orders" }, "u": &inc }),
        ("plain", doc! { "q": { "_id": "hits" }, "u": &add }),
        ("plain", doc! { "q": { "$expr": { "$eq": ["$_id", "hits"] } }, "u": &add, "multi": true }),
        ("plain", doc! { "q": { "_id": "hits", "$expr": { "$lt": ["$n", "$cap"] } }, "u": &inc }),
        ("plain", doc! { "q": { "name": "ORDERS" }, "u": &inc, "collation": ignore_case() }),
        ("collated", doc! { "q": { "_id": "HITS" }, "u": &inc }),
    ];

    for db in DATABASES {
        create_counters(&mut connection, db, is_large).await;
        for (col, statement) in &statements {
            contend(&node, db, |_| doc! { "update": *col, "updates": [statement], "let": { "step": 1 } }).await;
        }
        assert_eq!(count(&mut connection, db, "plain", doc! { "n": 6 * CLIENTS }).await, 1);
        assert_eq!(count(&mut connection, db, "collated", doc! { "n": CLIENTS }).await, 1);

        let upsert = |n| doc! { "q": { "email": format!("User{n}@example.com") }, "u": &inc, "upsert": true };
        contend(&node, db, |n| doc! { "update": "collated", "updates": [upsert(n)] }).await;
        assert_eq!(count(&mut connection, db, "collated", doc! { "n": 1 }).await, CLIENTS);

        check_text_statements(&node, db).await;
    }
}

/// Each statement increments a counter and returns its value.
async fn check_text_statements(node: &Node, db: &str) {
    let path = format!("/api/command?db={db}");

    for command in [
        "UPDATE plain SET n = n + 1 WHERE _id = 'hits' RETURNING n",
        "UPDATE plain SET n = n + 1 WHERE _id = 'hits' AND n < cap RETURNING *",
        "UPDATE collated SET n = n + 1 WHERE name = 'ORDERS' RETURNING n * 2 AS twice",
        "db.plain.findOneAndUpdate({name: 'orders'}, [{$set: {n: {$add: ['$n', 1]}}}])",
    ] {
        let before = log_index(node).await;
        let answers = join_all((0..CLIENTS).map(|_| node.post(&path, json!({ "command": command })))).await;
        let entries = log_index(node).await - before;

        let values: BTreeSet<String> = answers.iter().map(|answer| answer.ok().to_string()).collect();
        assert_eq!(values.len(), CLIENTS as usize, "{db} {command}");
        assert!(entries <= CLIENTS as u64 + OTHER_ENTRIES, "{db} {command}: {entries} entries");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn contended_updates_in_a_small_collection_take_one_entry_each() {
    check_counters(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn contended_updates_in_a_large_collection_take_one_entry_each() {
    check_counters(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn contended_claims_over_several_ranges_take_the_first_jobs_with_one_entry_each() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    create_databases(&node).await;

    let job = |n: i32| doc! { "state": if n % 3 == 0 { "retry" } else { "new" }, "at": n };
    let jobs: Vec<_> = (0..5 * CLIENTS).rev().map(job).collect();
    let index = doc! { "key": { "state": 1, "at": 1 }, "name": "queue" };
    let filters =
        [doc! { "state": { "$in": ["new", "retry"] } }, doc! { "$or": [{ "state": "new" }, { "state": "retry" }] }];

    for db in DATABASES {
        write(&mut connection, db, doc! { "createIndexes": "indexed", "indexes": [&index] }).await;
        enlarge(&mut connection, db, "indexed").await;

        for col in ["indexed", "small"] {
            write(&mut connection, db, doc! { "insert": col, "documents": &jobs }).await;

            for (first, filter) in [0, CLIENTS].into_iter().zip(&filters) {
                let take = doc! { "$set": { "state": "taken" } };
                let claim = doc! { "findAndModify": col, "query": filter, "sort": { "at": 1 }, "update": take };
                let replies = contend(&node, db, |_| claim.clone()).await;

                let at = |reply: &Document| reply.get_document("value").unwrap().get_i32("at").unwrap();
                assert_eq!(replies.iter().map(at).collect::<BTreeSet<_>>(), (first..first + CLIENTS).collect());
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn contended_claims_without_a_sort_take_the_same_jobs_as_in_0_3() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;

    let take = bson::bson!({ "$unset": { "due": 1 } });
    let range = doc! { "$gt": 0, "$lt": 5_000 };
    let claims = [
        (doc! { "due": &range }, take.clone(), true),
        (doc! { "due": &range }, bson::bson!([{ "$unset": "due" }]), false),
        (doc! { "due": &range, "$expr": { "$ne": ["$due", "$at"] } }, take.clone(), false),
        (doc! { "$or": [{ "due": &range }, { "_id": -1 }] }, take, false),
    ];
    let indexes =
        vec![doc! { "key": { "due": 1, "at": 1 }, "name": "due" }, doc! { "key": { "$**": 1 }, "name": "all" }];

    for size in [100, 1_200] {
        for (number, (filter, update, follows_index)) in claims.iter().enumerate() {
            let col = format!("jobs_{size}_{number}");
            let jobs: Vec<_> = (0..size).map(|n| doc! { "_id": n, "due": size - n, "tags": [1, 2] }).collect();
            write(&mut connection, "shop", doc! { "createIndexes": &col, "indexes": &indexes }).await;
            write(&mut connection, "shop", doc! { "insert": &col, "documents": jobs }).await;

            let command = doc! { "findAndModify": &col, "query": filter, "update": update };
            let claim = async |_| {
                let reply = write(&mut connect(&node).await, "shop", command.clone()).await;
                reply.get_document("value").unwrap().get_i32("_id").unwrap()
            };
            let taken = BTreeSet::from_iter(join_all((0..CLIENTS).map(claim)).await);

            let first = if *follows_index { size - CLIENTS } else { 0 };
            assert_eq!(taken, (first..first + CLIENTS).collect(), "{command}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_upserts_of_equal_strings_insert_one_document() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let index = doc! { "key": { "email": 1 }, "name": "email" };

    for col in ["small", "indexed", "large"] {
        write(&mut connection, "shop", doc! { "create": col, "collation": ignore_case() }).await;
        if col == "indexed" {
            write(&mut connection, "shop", doc! { "createIndexes": col, "indexes": [&index] }).await;
        }
        if col != "small" {
            enlarge(&mut connection, "shop", col).await;
        }

        let upsert = async |n: i32| {
            let email = if n % 2 == 0 { "ann@example.com" } else { "ANN@example.com" };
            let statement = doc! { "q": { "email": email }, "u": { "$inc": { "n": 1 } }, "upsert": true };
            write(&mut connect(&node).await, "shop", doc! { "update": col, "updates": [statement] }).await
        };
        let before = log_index(&node).await;
        join_all((0..CLIENTS).map(upsert)).await;

        assert!(log_index(&node).await - before <= 2 * CLIENTS as u64 + OTHER_ENTRIES, "{col}");
        assert_eq!(count(&mut connection, "shop", col, doc! { "n": CLIENTS }).await, 1, "{col}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelines_of_a_bulk_write_share_an_entry_and_draw_their_own_random_numbers() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let stage = doc! { "$set": { "r": [{ "$rand": {} }, { "$rand": {} }], "at": "$$NOW" } };
    let statements: Vec<_> = (0..50).map(|n| doc! { "q": { "k": n }, "u": [&stage], "upsert": true }).collect();

    let start = bson::DateTime::now();
    let before = log_index(&node).await;
    write(&mut connection, "shop", doc! { "update": "items", "updates": statements }).await;
    assert!(log_index(&node).await - before <= 1 + OTHER_ENTRIES);

    let distinct = doc! { "distinct": "items", "key": "r", "query": { "at": { "$gte": start } } };
    assert_eq!(connection.run("shop", distinct).await.ok().get_array("values").unwrap().len(), 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_column_of_returning_writes_nothing() {
    let node = Node::standalone(json!({})).await;
    let run = async |command: &str| node.post("/api/command?db=shop", json!({ "command": command })).await;
    node.post("/api/doc?db=shop&col=c", json!({ "_id": "a", "n": 1 })).await.ok();

    assert_eq!(run("UPDATE c SET n = n - 1 WHERE _id = 'a' RETURNING 1 / n").await.status, 400);
    assert_eq!(run("DELETE FROM c WHERE _id = 'a' AND n > 1 RETURNING n").await.ok(), json!([]));
    assert_eq!(run("DELETE FROM c WHERE _id = 'a' AND n > 0 RETURNING n").await.ok(), json!([{ "n": 1 }]));
}

/// Every filter with every sort, and with the changes in turn.
fn varied_commands() -> Vec<Document> {
    let filters = [
        doc! {},
        doc! { "k": { "$in": [0, 2, 3] } },
        doc! { "k": { "$in": [1, 2] }, "at": { "$gt": 1 } },
        doc! { "k": { "$gte": 2 } },
        doc! { "$or": [{ "k": 1 }, { "tags": 2 }, { "_id": "7" }] },
        doc! { "_id": { "$in": ["3", "11", "20", "none"] } },
        doc! { "tags": { "$in": [0, 4] } },
        doc! { "$expr": { "$gt": ["$at", "$k"] } },
        doc! { "$expr": { "$eq": ["$_id", 12] } },
        doc! { "$expr": { "$divide": [1, { "$multiply": [0, "$k"] }] } },
        doc! { "name": "ANN", "at": { "$bitsAnySet": 1 } },
    ];
    let sorts = [
        doc! { "at": 1 },
        doc! { "at": -1 },
        doc! { "at": -1, "_id": -1 },
        doc! { "k": -1, "name": 1 },
        doc! { "tags": -1 },
        doc! { "_id": -1 },
    ];
    let changes = [
        doc! { "update": { "$inc": { "at": 1 }, "$max": { "name": "Bea" } }, "new": true },
        doc! { "update": [{ "$set": { "z": 1 } }, { "$unset": "k" }, { "$set": { "k": 2 } }], "new": true },
        doc! { "update": [{ "$set": { "is": { "$eq": ["$name", "BOB"] } } }], "new": true },
        doc! { "update": [{ "$set": { "at": { "$add": ["$name", 1] } } }] },
        doc! { "update": [{ "$set": { "_id": "other" } }] },
        doc! { "update": [{ "$replaceWith": { "k": "$at", "at": 2, "name": "$name", "_id": "$_id" } }], "new": true },
        doc! { "update": [{ "$replaceRoot": { "newRoot": "$k" } }] },
        doc! { "update": [{ "$set": { "o": { "$arrayToObject": [[{ "k": "a\0b", "v": 1 }]] } } }] },
        doc! { "update": { "$inc": { "name": 1 } } },
        doc! { "update": { "k": 1, "at": 3, "name": "Ann" } },
        doc! { "update": [{ "$set": { "at": 0 } }], "fields": { "x": { "$divide": [1, "$at"] } }, "new": true },
        doc! { "update": [{ "$project": { "tags": 0 } }], "fields": { "tags": 1 } },
        doc! { "remove": true },
    ];

    let mut commands = Vec::new();
    for collation in [doc! { "locale": "simple" }, ignore_case()] {
        for (filter, sort) in filters.iter().flat_map(|filter| sorts.iter().map(move |sort| (filter, sort))) {
            let mut command = doc! { "findAndModify": "items", "query": filter, "sort": sort, "collation": &collation };
            command.extend(changes[commands.len() % changes.len()].clone());
            commands.push(command);
        }
    }
    commands
}

/// A regular expression in the filter makes the node that receives a statement evaluate it, instead of `apply`.
#[tokio::test(flavor = "multi_thread")]
async fn apply_and_the_proposing_node_give_the_same_replies_and_documents() {
    let (reference_node, node) = tokio::join!(Node::with_mongo_port(), Node::with_mongo_port());
    let mut reference = connect(&reference_node).await;
    let mut connection = connect(&node).await;
    create_databases(&reference_node).await;
    create_databases(&node).await;

    let document = |n: i32| {
        let name = ["ann", "Bob", "Ann", "bob", "Zoe"][n as usize % 5];
        doc! { "_id": n.to_string(), "k": n % 4, "at": n % 7, "tags": [n % 3, n % 5], "name": name }
    };
    let indexes = vec![doc! { "key": { "k": 1, "at": 1 }, "name": "k" }, doc! { "key": { "tags": 1 }, "name": "t" }];
    let setup = [
        doc! { "createIndexes": "items", "indexes": indexes },
        doc! { "insert": "items", "documents": (0..60).map(document).collect::<Vec<_>>() },
    ];

    for db in DATABASES {
        for command in setup.iter().cloned().chain(varied_commands()) {
            let mut with_pattern = command.clone();
            if let Ok(filter) = with_pattern.get_document_mut("query") {
                filter.insert("absent", doc! { "$not": { "$regex": "x" } });
            }

            let expected = reference.run(db, with_pattern).await;
            let found = connection.run(db, command.clone()).await;
            for field in ["ok", "value", "lastErrorObject", "code", "errmsg"] {
                let [found, expected] = [&found, &expected].map(|reply| reply.body.get(field).map(ToString::to_string));
                assert_eq!(found, expected, "{db} {command}");
            }
        }

        let remaining = contents(&mut connection, db, "items").await;
        assert!((40..60).contains(&remaining.len()));
        assert_eq!(remaining, contents(&mut reference, db, "items").await);
    }
}
