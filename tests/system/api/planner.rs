//! The planner on stored data: SQL, changing contents of an index, and the read sets of transactions.

use serde_json::{Value, json};

use super::statements::{check, node_with, run};
use crate::common::Node;

/// The same 2,700 orders in `plain` and in `orders`, which has indexes. Both have been updated and deleted from.
async fn shop(model: &str) -> Node {
    let node = node_with(&[]).await;
    node.post("/api/dbs", json!({ "name": "t", "model": model })).await.ok();
    run(&node, "db.orders.createIndexes([{status: 1}, {user: 1, at: 1}, {at: 1}, {tenant: 1, status: 1, at: 1}])")
        .await
        .ok();
    let order = |n: u32| json!({ "_id": format!("o{n}"), "tenant": n % 4, "status": "done", "user": n % 300, "at": n });
    for name in ["orders", "plain"] {
        node.post(&format!("/api/docs?db=t&col={name}"), (0..3_000).map(order).collect::<Value>()).await.ok();
        run(&node, &format!("UPDATE {name} SET status = 'new' WHERE at % 7 = 0")).await.ok();
        run(&node, &format!("DELETE FROM {name} WHERE at % 10 = 9")).await.ok();
    }
    node
}

/// Statements, each with the most documents that it may examine.
const QUERIES: [(&str, u64); 10] = [
    ("SELECT * FROM orders WHERE tenant = 1 AND status = 'done' AND `user` = 5", 10),
    ("SELECT at FROM orders WHERE status = 'done' ORDER BY at DESC LIMIT 20", 30),
    ("SELECT at FROM orders WHERE tenant = 2 AND status IN ('new', 'done') ORDER BY at LIMIT 20", 22),
    ("SELECT at FROM orders ORDER BY at LIMIT 5 OFFSET 2000", 5),
    ("SELECT COUNT(*) FROM orders WHERE tenant = 1 AND status = 'done'", 0),
    ("SELECT tenant, status, COUNT(*) FROM orders GROUP BY tenant, status", 0),
    ("SELECT DISTINCT status FROM orders", 0),
    ("db.orders.distinct('tenant')", 0),
    ("db.orders.find({user: 5}, {_id: 0, at: 1})", 0),
    ("db.orders.find({$expr: {$gt: ['$at', 2990]}})", 8),
];

async fn compare_with_scans(node: &Node) {
    for (query, _) in QUERIES {
        let (indexed, scanned) = (run(node, query).await, run(node, &query.replace("orders", "plain")).await);
        assert_eq!((indexed.ok(), &indexed.body), (scanned.ok(), &scanned.body), "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_answers_alone_until_its_keys_become_ambiguous() {
    for model in ["json", "bson"] {
        let node = shop(model).await;
        for (query, documents) in QUERIES {
            let explain =
                if query.starts_with("db.") { format!("{query}.explain()") } else { format!("EXPLAIN {query}") };
            let report = run(&node, &explain).await.ok();
            assert!(report["documentsExamined"].as_u64().unwrap() <= documents, "{model}: {query}: {report}");
        }
        compare_with_scans(&node).await;
        // Each of these has the keys of a document with plain values.
        for document in [
            json!({ "_id": "c", "tenant": 1.0, "status": "done", "user": 5, "at": 7.0 }),
            json!({ "_id": "b", "tenant": null, "at": 8 }),
            json!({ "_id": "a", "tenant": [1], "status": ["done"], "user": 5, "at": [9] }),
        ] {
            for name in ["orders", "plain"] {
                node.post(&format!("/api/docs?db=t&col={name}"), json!([document])).await.ok();
            }
            compare_with_scans(&node).await;
        }
        // A build finds the same values.
        run(&node, "db.orders.dropIndex({at: 1})").await.ok();
        run(&node, "db.orders.createIndex({at: 1})").await.ok();
        compare_with_scans(&node).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_conflicts_only_over_the_plan_that_won() {
    for model in ["json", "bson"] {
        let node = shop(model).await;
        let mut open = Vec::new();
        for (user, id) in [(1, "o1"), (5, "o5"), (13, "o13"), (1, "o2")] {
            let tx = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
            for command in [
                format!("db.orders.find({{tenant: 1, status: 'done', user: {user}}})"),
                format!("db.orders.updateMany({{$expr: {{$eq: ['$_id', '{id}']}}}}, {{$set: {{seen: true}}}})"),
            ] {
                node.post(&format!("/api/command?db=t&tx={tx}"), json!({ "command": command })).await.ok();
            }
            open.push(format!("/api/tx/commit?txID={tx}"));
        }
        for commit in &open[..3] {
            node.post(commit, "").await.ok();
        }
        node.post(&open[3], "").await.error("conflict");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_does_not_change_the_order_of_nulls() {
    let node =
        node_with(&[("c", r#"[{"_id":"1","a":null},{"_id":"2"},{"_id":"3","a":0},{"_id":"4","a":null}]"#)]).await;
    let rows = "SELECT _id FROM c ORDER BY a → ids: 2 1 4 3\nSELECT _id FROM c ORDER BY a DESC → ids: 3 1 4 2";
    check(&node, rows).await;
    run(&node, "CREATE INDEX ON c (a)").await.ok();
    check(&node, rows).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_decides_an_expression_only_if_it_consists_of_its_equalities() {
    let node = shop("bson").await;
    let cases = [
        ("{$eq: ['$tenant', 1]}", true),
        ("{$and: [{$eq: ['$tenant', 1]}, {$ne: ['$tenant', '$$REMOVE']}, {$eq: ['$status', 'new']}]}", true),
        ("{$and: [{$eq: ['$tenant', 1]}, {$ne: ['$status', '$$REMOVE']}]}", false),
        ("{$and: [{$eq: ['$tenant', 1]}, {$eq: ['$user', 5]}]}", false),
        ("{$and: [{$eq: ['$tenant', 1]}, {$eq: ['$user', '$at']}]}", false),
        ("{$eq: ['$status', null]}", false),
    ];
    for (document, has_arrays) in [("{tenant: 1.0}", false), ("{tenant: [1], status: 'new'}", true)] {
        for name in ["orders", "plain"] {
            run(&node, &format!("db.{name}.insertOne({document})")).await.ok();
        }
        for (expression, is_covered) in cases {
            let count = format!("db.orders.aggregate([{{$match: {{$expr: {expression}}}}}, {{$count: 'n'}}])");
            assert_eq!(run(&node, &count).await.ok(), run(&node, &count.replace("orders", "plain")).await.ok());

            let report = run(&node, &format!("{count}.explain()")).await.ok();
            assert_eq!(report["documentsExamined"] == 0, is_covered && !has_arrays, "{count}: {report}");
        }
    }
}

/// The short queries let the next one of their shape start inline, where it runs out of time or meets a large row.
#[tokio::test(flavor = "multi_thread")]
async fn a_result_does_not_depend_on_earlier_queries_of_its_shape() {
    let node = shop("bson").await;
    node.post("/api/docs?db=t&col=orders", json!([{ "at": -5, "text": "x".repeat(300_000) }])).await.ok();

    for shape in [
        "db.orders.find({at: RANGE})",
        "db.orders.distinct('user', {at: RANGE})",
        "db.orders.aggregate([{$match: {at: RANGE}}, {$sortByCount: '$tenant'}])",
    ] {
        for range in ["{$gte: 5, $lt: 8}", "{$gte: 0, $lt: 3000}", "{$gte: -5, $lt: 0}"] {
            let query = shape.replace("RANGE", range);
            let first = run(&node, &query).await.ok();
            for _ in 0..20 {
                run(&node, &shape.replace("RANGE", "{$gte: 1, $lt: 2}")).await.ok();
            }
            assert!(run(&node, &query).await.ok() == first, "{query}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn counting_index_entries_agrees_with_reading_the_documents() {
    let node = shop("bson").await;
    let long = "x".repeat(2_000);
    let filters = [
        json!({ "status": "done" }),
        json!({ "status": { "$in": ["done", "new"] } }),
        json!({ "status": { "$gt": "e" } }),
        json!({ "status": format!("{long}a") }),
        json!({ "tenant": 1 }),
    ];
    for status in [json!("new"), json!(format!("{long}b")), json!(["done", "new", "done"])] {
        node.post("/api/docs?db=t&col=orders", json!([{ "tenant": 1, "status": status }])).await.ok();
        for filter in &filters {
            let found = run(&node, &format!("db.orders.aggregate([{{$match: {filter}}}])")).await.ok();
            let group = json!([{ "$match": filter }, { "$group": { "_id": 1, "n": { "$sum": 1 } } }]);
            let counted = run(&node, &format!("db.orders.aggregate({group})")).await.ok();
            assert_eq!(counted[0]["n"].as_u64().unwrap_or(0), found.as_array().unwrap().len() as u64, "{filter}");
        }
    }
}
