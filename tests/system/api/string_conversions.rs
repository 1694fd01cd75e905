//! A date in a string has one meaning in queries, stored views and writes.

use serde_json::json;

use crate::common::Node;
use crate::requests::run_ok;

/// The month of `03/04/2024` is 3. The fallback, which a narrower grammar would reach, makes it 4.
const MONTH: &str = "{$month: {$dateFromString: {dateString: '$s',
    onError: {$dateFromString: {dateString: '$s', format: '%d/%m/%Y'}}}}}";

#[tokio::test(flavor = "multi_thread")]
async fn queries_stored_views_and_writes_convert_a_date_alike() {
    let node = Node::standalone(json!({})).await;
    for db in ["json", "bson"] {
        let run = async |statement: &str| run_ok(&node, db, &statement.replace("MONTH", MONTH)).await;
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run("db.c.insertOne({_id: 'a', s: '03/04/2024', v: 0})").await;
        run("db.createView('months', 'c', [{$project: {v: MONTH}}])").await;

        for query in [
            "db.c.find({$expr: {$eq: [MONTH, 3]}}, {v: MONTH})",
            "db.c.aggregate([{$group: {_id: '$_id', v: {$max: MONTH}}}])",
            "db.months.find()",
            "SELECT _id, v FROM months",
        ] {
            assert_eq!(run(query).await, json!([{ "_id": "a", "v": 3 }]), "{db}: {query}");
        }

        for write in [
            "db.c.updateOne({_id: 'a'}, [{$set: {v: MONTH}}])",
            "db.c.updateMany({}, [{$set: {v: MONTH}}])",
            "db.c.aggregate([{$merge: {into: 'c', whenMatched: [{$set: {v: MONTH}}]}}])",
        ] {
            run(write).await;
            assert_eq!(run("db.c.findOneAndUpdate({}, {$set: {v: 0}})").await["v"], 3, "{db}: {write}");
        }
    }
}
