//! Date literals compare as instants, and TTL indexes expire only documents that have a date.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::json;

use super::statements::{check, node_with, run};
use crate::common::{LIMIT, eventually};
use crate::table::{ids, with};

/// `a` to `e` are all 2024-05-01T10:00:00Z.
const EVENTS: &str = r#"
{"_id":"a","at":"2024-05-01T10:00:00Z"}
{"_id":"b","at":"2024-05-01T10:00:00.000Z"}
{"_id":"c","at":"2024-05-02T09:59:00+23:59"}
{"_id":"d","at":"2024-04-30t10:01:00-23:59"}
{"_id":"e","at":"2024-05-01 12:00:00.0000+02:00"}
{"_id":"f","at":"2024-05-01T10:00:00.25Z"}
{"_id":"g","at":"2024-05-01"}
{"_id":"h","at":"2030-01-01T00:00:00Z"}
{"_id":"i","at":"1 May 2020"}
{"_id":"j","at":5}
{"_id":"k"}
"#;

const FILTERS: &str = r#"
db.c.find({at: ISODate("2024-05-01T10:00:00Z")}) → ids: a b c d e
db.c.find({at: {$eq: new Date(1714557600000)}}) → ids: a b c d e
db.c.find({at: {$eq: ISODate("20240501T1200+0200"), $exists: true}}) → ids: a b c d e
db.c.find({at: {$ne: ISODate("2024-05-01T10:00")}}) → ids: f g h i j k
db.c.find({at: {$lt: ISODate("2024-05-01T11:00:00+02:00")}}) → ids: g
db.c.find({at: {$lte: ISODate("2024-05-01T10:00:00Z")}}) → ids: a b c d e g
db.c.find({at: {$gt: ISODate("2024-05-01T10:00:00Z")}}) → ids: f h
db.c.find({at: {$gte: ISODate("2024-05-01T10:00:00Z"), $lt: new Date("2025")}}) → ids: a b c d e f
db.c.find({at: {$gte: ISODate("0000-01-01"), $lte: ISODate("9999-12-31T23:59:59Z")}}) → ids: a b c d e f g h
db.c.find({at: {$in: [5, ISODate("2024-05-01"), ISODate("2030-01-01")]}}) → ids: g h j
db.c.find({at: {$in: [null, ISODate("2024-05-01")]}}) → ids: g k
db.c.find({at: {$nin: [null, 5, ISODate("2024-05-01T10:00:00Z")]}}) → ids: f g h i
db.c.find({$or: [{at: ISODate("2030-01-01")}, {at: 5}]}) → ids: h j
db.c.find({at: {$gte: ISODate("2024-05-01T10:00:00.1Z")}}).sort({at: -1}) → ids: h f
db.c.find({at: "2024-05-01T10:00:00Z"}) → ids: a
db.c.find({at: {$gt: "2024-05-01T10:00:00Z"}}) → ids: c h
db.c.find({$expr: {$eq: ["$at", ISODate("2024-05-01T10:00:00Z")]}}) → ids: a b c d e
db.c.find({$expr: {$in: ["$at", [ISODate("2024-05-01T10:00:00.250Z")]]}}) → ids: f
db.c.aggregate([{$skip: 1}, {$match: {at: {$eq: ISODate("2024-05-01T10:00:00Z")}}}]) → ids: b c d e
db.c.countDocuments({at: {$gte: ISODate("2024-05-01T10:00:00Z")}}) → 7
"#;

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64
}

#[tokio::test(flavor = "multi_thread")]
async fn full_scans_and_index_scans_agree_on_every_spelling() {
    let node = node_with(&[("c", EVENTS)]).await;
    check(&node, FILTERS).await;
    for keys in ["{at: 1}", "{at: -1}", "{at: 1, x: 1}"] {
        run(&node, &format!("db.c.createIndex({keys}, {{name: 'i'}})")).await.ok();
        check(&node, FILTERS).await;
        let plan = run(&node, r#"db.c.find({at: ISODate("2024-05-01T10:00:00Z")}).explain()"#).await.ok();
        assert_eq!((&plan["keysExamined"], &plan["returned"]), (&json!(7), &json!(5)), "{plan}");
        run(&node, "db.c.dropIndex('i')").await.ok();
    }
    let filter = r#"{"at":{"$gt":{"$date":"2024-05-01T12:00:00+02:00"}}}"#;
    assert_eq!(ids(&node.get(&with("/api/query?db=t&col=c", &[("filter", filter)])).await), "f h");
    check(
        &node,
        r#"
        db.c.aggregate([{$bucket: {groupBy: "$at", boundaries: [ISODate("2024-05-01T10:00Z"), ISODate("2024-05-01T11:00Z")], default: "other"}}])
            → [{"_id":"2024-05-01T10:00:00.000Z","count":6},{"_id":"other","count":5}]
        db.c.createIndex({x: 1}, {partialFilterExpression: {at: {$gte: ISODate("2024-05-01T10:00:00Z")}}}) → Index created on c.x
        db.c.find({x: null, at: {$gt: ISODate("2024-05-01T10:00:00Z")}}) → ids: f h
        db.c.deleteMany({at: {$lt: new Date("May 1, 2020")}}) → error: invalid date "May 1, 2020"
        db.c.deleteMany({at: {$lt: ISODate("2024-05-01T10:00:00Z")}}) → 1 document deleted
        "#,
    )
    .await;
    assert_eq!(node.get("/api/index?db=t&col=c").await.ok()[0]["entries"], 7);

    // The same request created this index, with a plain string, before date literals were typed.
    run(&node, r#"db.c.createIndex({y: 1}, {partialFilterExpression: {at: {$gt: "2024-05-01T00:00:00Z"}}})"#)
        .await
        .ok();
    let again = r#"db.c.createIndex({y: 1}, {partialFilterExpression: {at: {$gt: ISODate("2024-05-01T00:00:00Z")}}})"#;
    run(&node, again).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn dates_are_validated_and_written_in_one_form() {
    let old = r#"{"_id":"o","at":"2024-05-01T12:00:00+02:00","l":["2024-05-01T00:00:00Z","2025-01-01T00:00:00Z"],"o":{"at":"2024-05-01T00:00:00Z"}}"#;
    let node = node_with(&[("old", old)]).await;
    check(
        &node,
        r#"
        db.c.insertOne({at: ISODate("not a date")}) → error: invalid date
        db.c.insertOne({at: ISODate("2023-02-29")}) → error: invalid date
        db.c.insertOne({at: new Date("05/01/2024")}) → error: invalid date
        db.c.insertOne({at: new Date(null)}) → error: invalid date
        db.c.find({at: {$gt: {$date: "soon"}}}) → error: invalid date
        db.c.insertOne({_id: "a", at: ISODate("2024-05-01T12:00:00+02:00"), l: [new Date(0)], raw: {$date: 1}}) → a
        db.c.find({raw: {$eq: {$date: 1}}})
            → [{"_id":"a","at":"2024-05-01T10:00:00.000Z","l":["1970-01-01T00:00:00.000Z"],"raw":{"$date":1}}]
        db.c.updateOne({_id: "u", at: ISODate("2024-05-01")}, {$set: {b: ISODate("2024-05")}, $push: {l: new Date(1)}}, {upsert: true})
            → 1 document inserted
        db.c.find({_id: "u"})
            → [{"_id":"u","at":"2024-05-01T00:00:00.000Z","b":"2024-05-01T00:00:00.000Z","l":["1970-01-01T00:00:00.001Z"]}]
        db.c.aggregate([{$limit: 1}, {$project: {d: ISODate("2024-05-01"), e: {$literal: ISODate("2024-05-01")}}}])
            → [{"_id":"a","d":"2024-05-01T00:00:00.000Z","e":"2024-05-01T00:00:00.000Z"}]
        db.old.find({o: {at: ISODate("2024-05-01")}, l: {$elemMatch: {$gt: ISODate("2024-12-31")}}}) → ids: o
        db.old.find({l: {$all: [ISODate("2025-01-01"), ISODate("2024-05-01")]}}) → ids: o
        db.old.updateOne({}, {$max: {at: ISODate("2024-05-01T11:00Z")}, $addToSet: {l: ISODate("2024-05-01")}}) → 1 document updated
        db.old.updateOne({}, {$pull: {l: ISODate("2025-01-01")}}) → 1 document updated
        db.old.find({}, {at: 1, l: 1}) → [{"_id":"o","at":"2024-05-01T11:00:00.000Z","l":["2024-05-01T00:00:00Z"]}]
        "#,
    )
    .await;

    let before = now_ms();
    run(&node, "db.now.insertOne({at: new Date()})").await.ok();
    let range = format!("db.now.countDocuments({{at: {{$gte: new Date({before}), $lte: ISODate()}}}})");
    assert_eq!(run(&node, &range).await.ok()["count"], 1);

    let file = r#"{"_id":"i","a":{"$date":"2024-05-01T12:00:00+0200"},"b":{"$date":{"$numberLong":"1000"}}}"#;
    node.post("/api/import?db=t&col=imported&format=json", file).await.ok();
    check(&node, r#"db.imported.find() → [{"_id":"i","a":"2024-05-01T10:00:00.000Z","b":"1970-01-01T00:00:01.000Z"}]"#)
        .await;
    node.post("/api/import?db=t&col=imported&format=json", r#"{"a":{"$date":"soon"}}"#)
        .await
        .error("validation_failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ttl_index_reports_its_effect_and_keeps_documents_without_a_date() {
    let now = now_ms();
    let documents = json!([
        { "_id": "day", "at": "2020-01-01" },
        { "_id": "digits", "at": 202_405_011_200_u64 },
        { "_id": "fresh", "at": [0, now] },
        { "_id": "local", "at": "2020-01-01T10:00:00.123456" },
        { "_id": "micros", "at": now * 1_000 },
        { "_id": "minus", "at": -1 },
        { "_id": "none" },
        { "_id": "old number", "at": 1_000_000_000_000_u64 },
        { "_id": "old text", "at": "2020-01-01T00:00:00Z" },
        { "_id": "seconds", "at": now / 1_000 },
        { "_id": "zero", "at": 0 },
    ]);
    let node = node_with(&[("c", &documents.to_string())]).await;
    let index = json!({ "db": "t", "col": "c", "field": "at", "expireAfterSeconds": 30 * 86_400 });
    let report = json!({ "examined": 11, "expireNow": 2, "withoutDate": 8, "complete": true });

    let dry_run = node.post("/api/index?dry_run=true", &index).await.ok();
    assert_eq!((&dry_run["status"], &dry_run["ttl"]), (&json!("dry_run"), &report));
    assert_eq!(node.get("/api/index?db=t&col=c").await.body, "[]");

    let created = run(&node, "db.c.createIndex({at: 1}, {expireAfterSeconds: 2592000})").await.ok();
    assert_eq!(created["ttl"], report);
    assert!(
        created["message"].as_str().unwrap().contains("2 expire immediately and 8 have no usable date"),
        "{created}"
    );
    eventually(LIMIT, "the two old documents expire", async || {
        let left = ids(&node.get("/api/query?db=t&col=c").await);
        if left == "day digits fresh local micros minus none seconds zero" { Ok(()) } else { Err(left) }
    })
    .await;
    assert_eq!(node.post("/api/index", &index).await.body, r#"{"status":"created"}"#);
}
