//! Shell methods, array updates, projections, expression operators and SQL extensions, through the API.
//!
//! `tests/differential` compares the same features with MongoDB and SQLite on random input.

use serde_json::{Value, json};

use super::statements::{check, node_with, run};
use crate::common::{Answer, Node};

const ORDERS: &str = r#"{"_id":"1","who":"ann","n":3,"tags":["a","b","a"],"lines":[{"sku":"a","n":1},{"sku":"b","n":5}],"at":"2024-03-30T13:00:00+01:00"}
{"_id":"2","who":"Bob","n":1,"tags":[],"lines":[{"sku":"b","n":2}],"at":"2024-01-31"}
{"_id":"3","who":"cy","n":2}"#;
const USERS: &str = r#"{"_id":"ann","last":1,"vip":true}
{"_id":"cy","last":3}"#;

async fn shop() -> Node {
    node_with(&[("o", ORDERS), ("u", USERS)]).await
}

fn body(answer: &Answer) -> Value {
    serde_json::from_str(&answer.body).unwrap()
}

#[tokio::test]
async fn shell_methods_and_literals() {
    let node = shop().await;
    let rows = r#"
        db.o.find({n: {$gt: 1}}).sort({n: 1}).pretty().toArray() → ids: 3 1
        db.o.aggregate([{$limit: 1}]).toArray() → ids: 1
        db.o.find({n: {$gt: 1}}).count() → 2
        db.o.find().limit(1).count() → error: cannot follow
        db.o.find().count().limit(1) → error: not supported after count()
        db.o.estimatedDocumentCount() → 3
        db.o.find({who: {$in: [/^b/i, "cy"]}}) → ids: 2 3
        db.o.find({who: {$nin: [/^b/i, "cy"]}}) → ids: 1
        db.o.find({who: {$regex: /^B/}}) → ids: 2
        db.o.find({tags: {$exists: 0}}) → ids: 3
        db.o.find({$expr: {$and: ["$at", {$lt: ["$at", "$$NOW"]}]}}) → ids: 1 2
        db.o.createIndexes([{n: 1}, {who: -1}], {unique: true}) → Index created on o.n and o.who
        db.o.createIndex({at: 1}, {partialFilterExpression: {at: {$exists: 1}}}) → Index created on o.at
        db.o.createIndex({x: 1}, {partialFilterExpression: {x: {$in: [/a/]}}}) → error: cannot contain $regex
        db.o.createIndex({x: 1}, {partialFilterExpression: {$expr: "$$NOW"}}) → error: cannot contain $expr
        db.o.find({who: {$in: [/^b/i, "cy"]}}) → ids: 2 3
        db.o.find({n: {$gt: 0}}).hint({n: 1}).count() → 3
        db.o.find().hint({x: 1}) → error: there is no index on {"x":1}
        db.u.createIndexes([{last: 1}], {sparse: true}) → Index created on u.last
        db.u.getIndexes() → [{"name":"_id","key":{"_id":1}},{"name":"last","key":{"last":1},"sparse":true}]
    "#;
    check(&node, rows).await;
    let hinted = run(&node, "db.o.find({n: 1, who: 'Bob'}).hint({who: -1}).explain()").await;
    assert!(hinted.body.contains(r#"{"index":"who","taken":true,"why":"hint"#), "{}", hinted.body);
    let inserted = body(&run(&node, "db.n.insertMany([{_id: ObjectId()}, {_id: ObjectId()}])").await);
    let ids: Vec<&str> = inserted["ids"].as_array().unwrap().iter().map(|id| id.as_str().unwrap()).collect();
    assert!(ids[0] != ids[1] && ids.iter().all(|id| id.len() == 24 && u128::from_str_radix(id, 16).is_ok()), "{ids:?}");
    let past = json!([{ "$match": { "$expr": { "$gt": ["$$NOW", { "$toDate": "2025-01-01" }] } } }, { "$count": "n" }]);
    assert_eq!(node.post("/api/aggregate?db=t&col=o", past).await.body, r#"[{"n":3}]"#);
}

#[tokio::test]
async fn arrays_are_updated_and_projected_by_position() {
    let node = shop().await;
    let rows = r#"
        db.o.updateMany({"lines.sku": "b"}, {$inc: {"lines.$.n": 10}}) → 2 documents updated
        db.o.find({"lines.sku": "b"}, {"lines.$": 1, _id: 0}) → [{"lines":[{"sku":"b","n":15}]},{"lines":[{"sku":"b","n":12}]}]
        db.o.updateOne({"lines.sku": "a", "lines.n": 15}, {$set: {"lines.$.n": 0}}) → error: use $elemMatch
        db.o.updateOne({_id: 1}, {$set: {"lines.$.n": 0}}) → error: requires a condition
        db.o.updateMany({}, {$set: {"lines.$[].n": 0}}) → error: lines is missing
        db.o.updateOne({_id: 1}, {$set: {"lines.$[].n": 0, "lines.$[l].n": 1}}, {arrayFilters: [{"l.sku": "a"}]}) → error: the same array element
        db.o.updateOne({_id: 1}, {$set: {"lines.$[l].n": 1}}) → error: no filter for "l"
        db.o.updateOne({_id: 1}, {$set: {n: 1}}, {arrayFilters: [{l: 1}]}) → error: is not used
        db.o.updateOne({_id: 1}, {$mul: {"lines.$[].n": 2}, $set: {"lines.$[l].big": true}, $pullAll: {tags: ["a"]}}, {arrayFilters: [{"l.n": {$gt: 1}}]}) → 1 document updated
        db.o.find({_id: 1}, {lines: 1, tags: 1}) → [{"_id":"1","tags":["b"],"lines":[{"sku":"a","n":2},{"sku":"b","n":30,"big":true}]}]
        db.o.find({}, {lines: {$elemMatch: {sku: "a"}}}) → [{"_id":"1","lines":[{"sku":"a","n":2}]},{"_id":"2"},{"_id":"3"}]
        db.o.updateMany({}, [{$set: {n: {$sum: "$lines.n"}}}, {$project: {n: 1}}]) → 3 documents updated
        db.o.updateOne({_id: "4", n: 1}, [{$set: {n: {$add: ["$n", 1]}}}], {upsert: true}) → 1 document inserted
        db.o.find() → [{"_id":"1","n":32},{"_id":"2","n":12},{"_id":"3","n":0},{"_id":"4","n":2}]
        db.o.updateMany({}, [{$match: {n: 1}}]) → error: an update pipeline supports only
        db.o.updateMany({}, [{$set: {_id: "x"}}]) → error: changes _id
        db.s.insertOne({_id: "s", l: [1, 2, 3], x: 0}) → s
    "#;
    check(&node, rows).await;
    let sliced = node.post("/api/query?db=t&col=s", json!({ "fields": { "l": { "$slice": -2 } } })).await;
    assert_eq!(sliced.body, r#"[{"_id":"s","l":[2,3],"x":0}]"#);
}

#[tokio::test]
async fn pipelines_rank_unite_and_use_time_zones() {
    let rows = r#"
        db.o.aggregate([{$group: {_id: null, top: {$top: {output: "$who", sortBy: {n: 1}}}, last: {$lastN: {input: "$n", n: 2}}, max: {$maxN: {input: "$n", n: 2}}}}]) → [{"_id":null,"top":"Bob","last":[1,2],"max":[3,2]}]
        db.o.aggregate([{$limit: 1}, {$unionWith: {coll: "u", pipeline: [{$match: {last: 3}}]}}]) → ids: 1 cy
        db.o.aggregate([{$limit: 1}, {$replaceWith: {r: {$dateAdd: {startDate: "$at", unit: "day", amount: 1, timezone: "Europe/Berlin"}}}}]) → [{"r":"2024-03-31T11:00:00.000Z"}]
        db.o.aggregate([{$match: {_id: 2}}, {$replaceWith: {r: {$dateAdd: {startDate: "$at", unit: "month", amount: 1}}}}]) → [{"r":"2024-02-29T00:00:00.000Z"}]
        db.o.aggregate([{$set: {r: {$hour: {date: "$at", timezone: "Mars/Base"}}}}]) → error: takes a time zone
        db.o.aggregate([{$limit: 1}, {$replaceWith: {$mergeObjects: [{s: {$setUnion: ["$tags", ["c"]]}}, {$arrayToObject: [[["k", {$last: "$tags"}]]]}]}}]) → [{"s":["a","b","c"],"k":"a"}]
        db.o.aggregate([{$limit: 1}, {$lookup: {from: "u", let: {v: "$n"}, pipeline: [{$limit: 1}, {$replaceWith: {r: {$let: {vars: {v: {$add: ["$$v", 1]}}, in: "$$v"}}}}], as: "r"}}, {$project: {r: 1}}]) → [{"_id":"1","r":[{"r":4}]}]
    "#;
    check(&shop().await, rows).await;
}

#[tokio::test]
async fn results_that_outgrow_their_input_are_limited() {
    let node =
        node_with(&[("c", &json!({ "_id": "1", "l": vec![0; 2_000], "s": "x".repeat(2_000) }).to_string())]).await;
    let long = "y".repeat(20_000);
    for command in [
        format!("db.c.updateOne({{}}, {{$set: {{'l.$[]': '{long}'}}}})"),
        format!(
            "db.c.aggregate([{{$set: {{r: {{$replaceAll: {{input: '$s', find: 'x', replacement: '{long}'}}}}}}}}])"
        ),
        format!("SELECT REPLACE(s, 'x', '{long}') AS r FROM c"),
        "db.c.aggregate([{$set: {r: {$range: [1e17, 1e18]}}}])".to_owned(),
    ] {
        assert_eq!(body(&run(&node, &command).await)["error"]["code"], "too_large", "{}", &command[..40]);
    }
}

#[tokio::test]
async fn sql_has_subqueries_returning_and_dates() {
    let rows = r#"
        SELECT 1 + 1 AS two, REPLACE('a-b', '-', '') AS s → [{"two":2,"s":"ab"}]
        SELECT * → error: requires a collection
        SELECT * FROM o WHERE who IN (SELECT _id FROM u WHERE vip) → ids: 1
        SELECT * FROM o WHERE _id NOT IN (SELECT last FROM u) → ids: 2
        SELECT * FROM u WHERE last IN (SELECT _id FROM o WHERE n IN (SELECT 2)) → ids: cy
        SELECT * FROM u WHERE NOT EXISTS (SELECT * FROM o WHERE n > 9) → ids: ann cy
        SELECT * FROM u WHERE EXISTS (SELECT 1 FROM o WHERE o.who = u._id) → ids: ann cy
        SELECT * FROM u WHERE EXISTS (SELECT 1 FROM o WHERE n = last) → ids: ann cy
        SELECT * FROM u WHERE last IN (SELECT n, who FROM o) → error: exactly one column
        DELETE FROM o WHERE who IN (SELECT _id FROM u) → error: requires a transaction
        SELECT DATE(at, '+1 month') AS d, EXTRACT(HOUR FROM at) AS h FROM o → [{"d":"2024-04-30","h":12},{"d":"2024-03-02","h":0},{"d":null,"h":null}]
        SELECT * FROM o WHERE DATETIME(at) < CURRENT_TIMESTAMP AND DATE('now') = DATE(NOW()) → ids: 1 2
        UPDATE o SET n = n + 1 WHERE n > 1 RETURNING _id, n → [{"_id":"1","n":4},{"_id":"3","n":3}]
        DELETE FROM o WHERE n = 3 RETURNING * → [{"_id":"3","who":"cy","n":3}]
        DELETE FROM o WHERE TRUE RETURNING 1 / (n - 1) AS r → error: division by 0
        INSERT INTO o (_id, n) VALUES ('9', 0) RETURNING 1 / n AS r → error: division by 0
        REPLACE INTO o (_id, n) VALUES ('1', 7), ('5', 8) RETURNING n * 2 AS d → [{"d":14},{"d":16}]
        SELECT _id, n FROM o → [{"_id":"1","n":7},{"_id":"2","n":1},{"_id":"5","n":8}]
    "#;
    check(&shop().await, rows).await;
}

#[tokio::test]
async fn a_retry_never_returns_rows_that_were_not_written() {
    let node = shop().await;
    let twice = async |key: &str, command: &str| {
        let send = || {
            node.send(
                node.request("POST", "/api/command?db=t")
                    .header("Idempotency-Key", key)
                    .body(json!({ "command": command }).to_string()),
            )
        };
        (body(&send().await), body(&send().await))
    };
    let (first, retry) = twice("a", "INSERT INTO o (n) VALUES (9) RETURNING *").await;
    assert!(first[0]["_id"].is_string() && first == retry, "{first} {retry}");
    let (first, retry) = twice("b", "UPDATE o SET n = n + 1 WHERE _id = '1' RETURNING n").await;
    assert_eq!(first, json!([{ "n": 4 }]));
    assert_eq!((&retry["error"]["code"], &retry["error"]["applied"]), (&json!("conflict"), &json!(true)), "{retry}");
    check(&node, r#"SELECT n FROM o WHERE _id = '1' → [{"n":4}]"#).await;
}

#[tokio::test]
async fn a_transaction_validates_the_reads_of_subqueries_and_unions() {
    let node = shop().await;
    for (n, (command, rows)) in [
        ("UPDATE o SET seen = TRUE WHERE who IN (SELECT _id FROM u WHERE vip) RETURNING _id", json!([{ "_id": "1" }])),
        ("SELECT _id FROM o WHERE who IN (SELECT _id FROM u WHERE vip)", json!([{ "_id": "1" }])),
        (
            "db.none.aggregate([{$unionWith: 'u'}, {$match: {last: 1}}, {$project: {_id: 1}}])",
            json!([{ "_id": "ann" }]),
        ),
    ]
    .into_iter()
    .enumerate()
    {
        for is_disturbed in [false, true] {
            let tx = body(&node.post("/api/tx/begin", "").await)["txID"].as_str().unwrap().to_owned();
            let path = format!("/api/command?db=t&tx={tx}");
            assert_eq!(body(&node.post(&path, json!({ "command": command })).await), rows, "{command}");
            node.post(&path, json!({ "command": "db.log.insertOne({})" })).await.ok();
            if is_disturbed {
                run(&node, &format!("db.u.insertOne({{_id: 'new{n}', vip: true}})")).await.ok();
            }
            let committed = body(&node.post(&format!("/api/tx/commit?txID={tx}"), "").await);
            assert_eq!(committed["error"]["code"] == "conflict", is_disturbed, "{command}: {committed}");
            assert_eq!(committed.get("error").is_some(), is_disturbed, "{command}: {committed}");
        }
    }
}
