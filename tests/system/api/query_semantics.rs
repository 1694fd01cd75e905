//! Statements that are easy to misread give the right result or a clear error.

use serde_json::json;

use super::statements::{check, node_with, run};

const ROWS: &str = r#"
{"_id":"1","a":1,"b":1,"name":"Alice","first name":"Ann"}
{"_id":"2","a":2,"b":5,"name":"Bob"}
{"_id":"3","a":10,"name":"b"}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn inexact_numbers_are_rounded_and_exact_ones_are_not() {
    let node = node_with(&[("c", ROWS)]).await;
    check(
        &node,
        r#"
        SELECT 10/3 + 100 AS x FROM c LIMIT 1 → [{"x":103.3333333333333333333333333333333}]
        SELECT 100 - 20/3 AS x FROM c LIMIT 1 → [{"x":93.33333333333333333333333333333333}]
        SELECT (2/3) * (-2/3) AS x FROM c LIMIT 1 → [{"x":-0.4444444444444444444444444444444445}]
        SELECT 100 % (10/3) AS x, (1/3) % 100 AS y FROM c LIMIT 1
            → [{"x":0.000000000000000000000000000000010,"y":0.3333333333333333333333333333333333}]
        SELECT 10/3*3 - 10 + 100 AS x FROM c LIMIT 1 → [{"x":100}]
        SELECT ROUND(a/3.0*1.19, 2) AS x FROM c → [{"x":0.40},{"x":0.79},{"x":3.97}]
        SELECT ROUND(SUM(a/3), 4) AS x, ROUND(AVG(a)*1000.5, 1) AS y FROM c → [{"x":4.3333,"y":4335.5}]
        db.c.aggregate([{$group: {_id: null, x: {$sum: {$divide: ["$a", 7]}}}}, {$project: {_id: 0, x: {$round: [{$add: ["$x", 100]}, 3]}}}])
            → [{"x":101.857}]
        SELECT 1e30 + 0.00001 FROM c → error: 34 digits
        "#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ambiguous_words_are_rejected_and_clear_ones_keep_working() {
    let node = node_with(&[("c", ROWS)]).await;
    check(
        &node,
        r#"
        SELECT _id FROM c WHERE "a" = "b" → error: "b" is ambiguous
        DELETE FROM c WHERE "a" <> "b" → error: "b" is ambiguous
        SELECT _id FROM c WHERE "a" IN ("b", 7) → error: "b" is ambiguous
        UPDATE c SET "f" = "b" WHERE TRUE → error: write 'b' for the text, or `b` for the field
        UPDATE c SET f = "b" WHERE a = 1 → error: "b" is ambiguous
        SELECT _id FROM c WHERE "a" > b + 1 → error: "a" is ambiguous
        SELECT _id FROM c WHERE `a` = `b` → ids: 1
        SELECT _id FROM c WHERE "Bob" = name → ids: 2
        SELECT _id FROM c WHERE name = "b" → ids: 3
        SELECT _id FROM c WHERE "first name" = "Ann" → ids: 1
        FIND IN c WHERE name = Alice → error: write 'Alice' if it is text
        DELETE FROM c WHERE name IN (Alice, Bob) → error: no document in c has a field Alice
        UPDATE c SET name = Carl WHERE a = 1 → error: no document in c has a field Carl
        SELECT _id FROM c WHERE a = b → ids: 1
        SELECT _id FROM c WHERE a = approved → []
        UPDATE c SET x = legacy WHERE legacy IS NOT NULL → 0 documents updated
        SELECT a+1 AS z FROM c WHERE z > 2 → error: z is a column alias
        SELECT a+1 AS z, z*2 AS y FROM c → error: z is a column alias
        SELECT a AS b FROM c WHERE b > 2 → [{"b":2}]
        SELECT SUM(a > 1) AS n, AVG(b IS NULL OR a = 2) > 0.6 AS most, MAX(a > 1) AS any FROM c → [{"n":2,"most":true,"any":true}]
        UPDATE c SET f = "done", g = b WHERE a > 1 → 2 documents updated
        SELECT f, g FROM c → [{"f":null,"g":null},{"f":"done","g":5},{"f":"done","g":null}]
        "#,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_number_equals_the_id_that_spells_it() {
    let documents = r#"[{"_id":"10","ref":2},{"_id":"2"},{"_id":"x","ref":"2"},{"_id":"y","ref":[10,3]}]"#;
    let node = node_with(&[("c", documents)]).await;
    let statements = r#"
        db.c.find({_id: 2}) → ids: 2
        db.c.find({_id: {$in: [2.0, 10, "x"]}}) → ids: 10 2 x
        db.c.find({_id: {$nin: [2, 10]}}) → ids: x y
        db.c.find({$expr: {$eq: ["$_id", 2]}}) → ids: 2
        db.c.find({_id: {$gt: 5}}) → error: _id is a string
        db.c.aggregate([{$skip: 1}, {$match: {_id: 2}}]) → ids: 2
        db.c.aggregate([{$group: {_id: "$ref"}}, {$match: {_id: {$gt: 1, $eq: 2}}}]) → [{"_id":2}]
        db.c.aggregate([{$lookup: {from: "c", localField: "ref", foreignField: "_id", as: "r"}}, {$project: {r: "$r._id"}}])
            → [{"_id":"10","r":["2"]},{"_id":"2","r":[]},{"_id":"x","r":["2"]},{"_id":"y","r":["10"]}]
        db.c.aggregate([{$lookup: {from: "c", localField: "_id", foreignField: "ref", as: "r"}}, {$project: {r: "$r._id"}}])
            → [{"_id":"10","r":["y"]},{"_id":"2","r":["10","x"]},{"_id":"x","r":[]},{"_id":"y","r":[]}]
        db.c.aggregate([{$sort: {_id: -1}}, {$lookup: {from: "c", let: {k: "$ref"}, pipeline: [{$match: {$expr: {$eq: ["$_id", "$$k"]}}}], as: "r"}}, {$project: {r: "$r._id"}}])
            → [{"_id":"y","r":[]},{"_id":"x","r":["2"]},{"_id":"2","r":[]},{"_id":"10","r":["2"]}]
        SELECT _id FROM c WHERE _id = 2 OR 10 = _id → ids: 10 2
        SELECT _id FROM c WHERE _id NOT IN (2, 'x') → ids: 10 y
        SELECT _id FROM c WHERE _id BETWEEN 1 AND 5 → error: _id is a string
        SELECT a._id FROM c a JOIN c b ON a.ref = b._id → ids: 10 x
        SELECT b._id FROM c a JOIN c b ON b.ref = a._id → ids: 10 x
        "#;
    check(&node, statements).await;
    run(&node, "db.c.createIndex({ref: 1})").await.ok();
    check(&node, statements).await;
    check(&node, "db.c.deleteOne({_id: 2}) → 1 document deleted\nDELETE FROM c WHERE _id = 10 → 1 document deleted")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lookups_upserts_and_index_names_follow_mongodb() {
    let orders = r#"
        {"_id":"1","o":[{"lines":[{"sku":"a"},{"sku":"b"}]},{"lines":[{"sku":["c"]}]}]}
        {"_id":"2","o":[{"lines":[{"sku":"b"}]}]}
        {"_id":"3","o":{"lines":{"sku":[]}}}"#;
    let items = r#"[{"_id":"a","k":"a"},{"_id":"b","k":["b","z"]},{"_id":"c","k":"c"},{"_id":"n"}]"#;
    let node = node_with(&[("orders", orders), ("items", items)]).await;
    check(
        &node,
        r#"
        db.orders.aggregate([{$lookup: {from: "items", localField: "o.lines.sku", foreignField: "k", as: "r"}}, {$project: {r: "$r._id"}}])
            → [{"_id":"1","r":["a","b","c"]},{"_id":"2","r":["b"]},{"_id":"3","r":["n"]}]
        db.u.updateOne({k: {$in: [1]}, l: {$all: [2]}, $or: [{m: 3}], n: {$in: [4, 5]}}, {$set: {a: 1}}, {upsert: true}) → 1 document inserted
        db.u.find({}, {_id: 0}) → [{"k":1,"l":2,"m":3,"a":1}]
        db.u.createIndex({a: 1}) → Index created on u.a
        db.u.createIndex({k: 1, l: -1}) → Index created on u.k,l
        db.u.dropIndex("a_-1") → There is no index a_-1 on u
        db.u.dropIndex("a_1") → Index a_1 dropped from u
        "#,
    )
    .await;
    node.delete("/api/index?db=t&col=u&name=k_1_l_-1").await.ok();
    assert_eq!(node.get("/api/index?db=t&col=u").await.body, "[]");
}

#[tokio::test(flavor = "multi_thread")]
async fn limits_are_named_and_work_is_not_repeated() {
    let elements: Vec<u32> = (0..500).collect();
    let node =
        node_with(&[("c", &json!([{ "_id": "a", "l": elements }, { "_id": "b", "l": elements }]).to_string())]).await;
    run(&node, "db.c.createIndex({l: 1})").await.ok();
    let plan = run(&node, "db.c.find({l: {$gte: 0}}).sort({x: 1}).explain()").await.ok();
    assert_eq!([&plan["keysExamined"], &plan["documentsExamined"], &plan["returned"]], [1_000, 2, 2], "{plan}");
    check(&node, "db.c.countDocuments({l: {$gte: 3}}) → 2\ndb.c.find().sort({l: -1}) → ids: a b").await;

    let body = json!({ "command": "SELECT ? FROM c", "params": vec![0; 40_000] });
    let error = node.post("/api/command?db=t", body).await.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains("params has more than 32768 values"), "{error}");

    let nots = |count: usize| format!("SELECT _id FROM c WHERE {}_id = 'a'", "NOT ".repeat(count));
    let cases = format!("SELECT {}1{} AS x FROM c", "CASE WHEN TRUE THEN ".repeat(65), " END".repeat(65));
    let filter = |count: usize| format!("db.c.find({{l: {}{{$eq: 1}}{}}})", "{$not: ".repeat(count), "}".repeat(count));
    let rows = [
        format!("{} → ids: a", nots(40)),
        format!("{} → error: the limit is 50 levels", nots(65)),
        format!("{cases} → error: the limit is 50 levels"),
        format!("{} → ids: a b", filter(62)),
        format!("{} → error: nests deeper", filter(63)),
    ];
    check(&node, &rows.join("\n")).await;
}
