//! `StrictStringConversions`: dates and numbers in strings convert as in release 0.3.0.

use bson::doc;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::common::{Cluster, Node, free_ports};
use crate::mongodb::wire::Connection;

const MODELS: [&str; 2] = ["json", "bson"];
const DATE: &str = "03/04/2024";

/// Tries ISO 8601, and then a local format. For [`DATE`] it gives 4 with the setting, and 3 without.
fn month(text: &str) -> Value {
    let local = json!({ "$dateFromString": { "dateString": text, "format": "%d/%m/%Y" } });
    json!({ "$month": { "$dateFromString": { "dateString": text, "onError": local } } })
}

fn is_april() -> Value {
    json!({ "$expr": { "$eq": [month("$s"), 4] } })
}

/// `db` may be followed by further parameters.
async fn run(node: &Node, db: &str, statement: &str) -> Value {
    let command = statement
        .replace("MONTH", &month("$s").to_string())
        .replace("CONSTANT", &month(DATE).to_string())
        .replace("APRIL", &is_april().to_string());
    node.post(&format!("/api/command?db={db}"), json!({ "command": command })).await.ok()
}

async fn create(node: &Node, db: &str) {
    node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
    run(node, db, &format!("db.c.insertOne({{_id: 'a', s: '{DATE}', v: 0, l: [{{s: '{DATE}'}}]}})")).await;
    run(node, db, "db.createView('months', 'c', [{$project: {v: MONTH}}])").await;
}

async fn strict_node() -> Node {
    let node = Node::standalone(json!({ "MongoPort": free_ports(1), "StrictStringConversions": true })).await;
    for db in MODELS {
        create(&node, db).await;
    }
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_use_the_fallback_through_every_entry_point() {
    let node = strict_node().await;
    let mut driver = Connection::open(&node.mongo_address().unwrap()).await.unwrap();
    let april = json!([{ "_id": "a", "v": 4 }]);

    for db in MODELS {
        for statement in [
            "db.c.find(APRIL, {v: MONTH})",
            "db.c.aggregate([{$group: {_id: '$_id', v: {$max: MONTH}}}])",
            "db.c.aggregate([{$project: {v: '$$m'}}], {let: {m: CONSTANT}})",
            "db.c.aggregate([{$lookup: {from: 'c', let: {k: '$_id'}, pipeline: [{$project: {_id: '$$k', v: MONTH}}],
                as: 'j'}}, {$replaceWith: {$first: '$j'}}])",
            "AGGREGATE IN c PIPELINE [{$project: {v: MONTH}}]",
            "db.months.find()",
            "SELECT _id, v FROM months",
        ] {
            assert_eq!(run(&node, db, statement).await, april, "{db}: {statement}");
        }

        let query = json!({ "col": "c", "filter": is_april(), "fields": { "v": month("$s") } });
        assert_eq!(node.post(&format!("/api/query?db={db}"), query).await.ok(), april);
        let pipeline = json!([{ "$match": is_april() }, { "$project": { "v": month("$s") } }]);
        assert_eq!(node.post(&format!("/api/aggregate?db={db}&col=c"), pipeline).await.ok(), april);

        let fields = doc! { "v": { "$convert": { "input": "$s", "to": "date", "onError": "invalid" } } };
        let (_, rows) = driver.run(db, doc! { "find": "c", "projection": fields }).await.batch();
        assert_eq!(rows, [doc! { "_id": "a", "v": "invalid" }]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_use_the_fallback() {
    let node = strict_node().await;
    let mut driver = Connection::open(&node.mongo_address().unwrap()).await.unwrap();

    for db in MODELS {
        for statement in [
            "db.c.updateOne({_id: 'a'}, [{$set: {v: MONTH}}])",
            "db.c.updateMany({}, [{$set: {v: MONTH}}])",
            "db.c.updateOne(APRIL, {$set: {v: 4}})",
            "db.c.findOneAndUpdate(APRIL, [{$set: {v: MONTH}}])",
            "db.c.bulkWrite([{updateOne: {filter: APRIL, update: [{$set: {v: MONTH}}]}}])",
            "db.c.aggregate([{$merge: {into: 'c', whenMatched: [{$set: {v: MONTH}}]}}])",
        ] {
            run(&node, db, statement).await;
            assert_eq!(run(&node, db, "db.c.findOneAndUpdate({}, {$set: {v: 0}})").await["v"], 4, "{db}: {statement}");
        }

        // A subquery in a write needs a transaction.
        let begun = node.post("/api/tx/begin", "").await.ok();
        let id = begun["txID"].as_str().unwrap();
        let statement = "UPDATE c SET v = 4 WHERE _id IN (SELECT _id FROM months WHERE v = 4)";
        run(&node, &format!("{db}&tx={id}"), statement).await;
        node.post(&format!("/api/tx/commit?txID={id}"), "").await.ok();
        assert_eq!(run(&node, db, "db.c.findOne()").await["v"], 4);

        run(&node, db, "db.c.updateOne({_id: 'a'}, {$pull: {l: {$and: [APRIL]}}})").await;
        assert_eq!(run(&node, db, "db.c.findOne()").await["l"], json!([]));

        let stage = doc! { "$set": { "v": { "$convert": { "input": "$s", "to": "date", "onError": "invalid" } } } };
        driver.run(db, doc! { "update": "c", "updates": [{ "q": { "_id": "a" }, "u": [stage] }] }).await.ok();
        assert_eq!(run(&node, db, "db.c.findOne()").await["v"], "invalid");
    }

    for operator in ["$toInt", "$toLong", "$toDouble", "$toDecimal", "$toDate"] {
        let text = if operator == "$toDate" { DATE } else { "007" };
        let command = format!("db.c.updateOne({{_id: 'a'}}, [{{$set: {{v: {{{operator}: '{text}'}}}}}}])");
        node.post("/api/command?db=json", json!({ "command": command })).await.error("bad_request");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_conflicts_with_a_new_match_of_a_strict_filter() {
    let node = strict_node().await;

    for db in MODELS {
        let begun = node.post("/api/tx/begin", "").await.ok();
        let id = begun["txID"].as_str().unwrap();
        let inside = format!("{db}&tx={id}");
        assert_eq!(run(&node, &inside, "db.c.find(APRIL, {_id: 1})").await, json!([{ "_id": "a" }]));
        run(&node, &inside, "db.totals.insertOne({april: 1})").await;

        run(&node, db, "db.c.insertOne({s: '05/04/2024'})").await;
        node.post(&format!("/api/tx/commit?txID={id}"), "").await.error("conflict");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_agree_if_only_one_node_is_strict() {
    const CLIENTS: usize = 32;
    const UPDATES: usize = 3;

    let mut cluster = Cluster::start(3).await;
    let place = cluster.followers().await[0];
    cluster.nodes[place].configure("StrictStringConversions", true);
    cluster.nodes[place].restart().await;
    let strict = &cluster.nodes[place];
    let default = &cluster.nodes[(place + 1) % 3];
    strict.catch_up().await;

    let stages = json!([{ "$set": { "v": { "$add": ["$v", month("$s")] } } }]);
    let update = json!({ "command": format!("db.c.updateOne({{_id: 'a'}}, {stages})") }).to_string();
    for db in MODELS {
        create(strict, db).await;

        let mut clients = JoinSet::new();
        for node in [strict, default].into_iter().cycle().take(CLIENTS) {
            let path = format!("/api/command?db={db}");
            let requests: Vec<_> = (0..UPDATES).map(|_| node.request("POST", &path).body(update.clone())).collect();
            clients.spawn(async move {
                for request in requests {
                    assert_eq!(request.send().await.unwrap().status(), 200);
                }
            });
        }
        clients.join_all().await;

        for node in &cluster.nodes {
            assert_eq!(run(node, db, "db.c.findOne()").await["v"], CLIENTS / 2 * UPDATES * (4 + 3));
        }
    }
    cluster.digests_agree().await;
}
