//! mongosh's helpers and command options as text.

use serde_json::{Value, json};

use crate::common::activity::fill;
use crate::common::{LIMIT, Node, eventually};
use crate::requests::run;
use crate::table::table;

/// Runs rows of `text → [pointer] JSON` or `text → error: part of the message` in a database of each model.
async fn check_in_both_models(rows: &str) {
    let node = Node::standalone(json!({})).await;
    let mut failures = Vec::new();
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({"name": db, "model": db})).await.ok();
        run(&node, db, "db.c.insertMany([{_id: 'a', n: 3}, {_id: 'b', n: 1}, {_id: 'c'}])").await.ok();
        run(&node, db, "db.c.createIndex({n: 1}, {sparse: 1})").await.ok();

        for (text, wanted) in table(&rows.replace("THIS", db)) {
            let response = run(&node, db, text).await;
            let body: Value = serde_json::from_str(&response.body).unwrap();
            let is_right = match wanted.split_once(' ') {
                Some(("error:", part)) => body["error"]["message"].as_str().is_some_and(|text| text.contains(part)),
                Some((pointer, json)) => body.pointer(pointer) == Some(&serde_json::from_str(json).unwrap()),
                None => response.body == wanted,
            };
            if !is_right {
                failures.push(format!("{db}: {text}\n  expected {wanted}\n  received {}", response.body));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[tokio::test]
async fn methods_take_the_options_of_their_commands() {
    let rows = r#"
        db.c.find({}, {_id: 1}, {hint: {n: 1}}) → [{"_id":"b"},{"_id":"a"}]
        db.c.find({n: {$gt: 0}}, {_id: 1}).hint({n: 1}) → [{"_id":"a"},{"_id":"b"}]
        db.c.find().hint({$natural: -1}).projection({_id: 1}).limit(1).maxTimeMS(60000) → [{"_id":"c"}]
        db.c.findOne({}, null, {sort: {n: -1}, skip: 1, hint: '_id'}) → /_id "b"
        db.c.find({$expr: {$eq: ['$n', '$$x']}}, {_id: 0, y: '$$x'}, {let: {x: {$add: [1, 2]}}}) → [{"y":3}]
        db.c.find().skip(1).size() → /count 2
        db.c.countDocuments({}, {hint: 'n_1', skip: 1}) → /count 1
        db.c.distinct('_id', {}, {hint: 'n'}) → ["a","b"]
        db.c.aggregate([{$project: {x: '$$x'}}], {let: {x: 5}, hint: 'n'}) → /0 {"_id":"b","x":5}
        db.c.aggregate({$match: {n: 1}}, {$count: 'n'}) → [{"n":1}]
        db.c.aggregate([], {explain: true}) → /returned 3
        db.aggregate([{$documents: [{a: 1}]}]).toArray() → [{"a":1}]
        db.c.updateMany({}, [{$set: {x: '$$x'}}], {let: {x: 7}, hint: {n: 1}, maxTimeMS: 60000}) → /count 2
        db.c.deleteMany({}, {hint: 'missing'}) → error: does not correspond to an existing index
        db.c.findOneAndUpdate({}, {$inc: {x: 1}}, {hint: 'n', returnDocument: 'after'}) → {"_id":"b","n":1,"x":8}
        db.c.findAndModify({query: {n: 3}, update: {$inc: {x: 2}}, new: true, fields: {_id: 0, x: 1}}) → {"x":9}
        db.c.bulkWrite([{deleteMany: {filter: {$expr: {$lt: ['$n', '$$x']}}, hint: 'n'}}], {let: {x: 2}}) → /count 1
        db.c.insertMany([{_id: 'd'}, {_id: 'a'}, {_id: 'e'}]) → /error/code "conflict"
        db.c.insertMany([{_id: 'd'}, {_id: 'a'}, {_id: 'e'}], {ordered: false}) → /error/result/insertedCount 2
        db.c.remove({}, {justOne: true}, {collation: {locale: 'en'}}) → /count 1
        db.c.distinct('_id') → ["c","d","e"]
        db.c.find({}, {}, {limit: 'x'}) → /error/column 19
    "#;
    check_in_both_models(rows).await;
}

#[tokio::test]
async fn helpers_run_database_commands_without_the_mongodb_port() {
    let rows = r#"
        db.stats() → /objects 3
        db.c.stats(1024) → /scaleFactor 1024
        db.c.isCapped() → false
        db.c.validate() → /valid true
        db.c.latencyStats() → /0/ns "THIS.c"
        db.c.getFullName() → "THIS.c"
        db.version() → "7.0.0"
        db.hello() → /isWritablePrimary true
        db.serverStatus() → /ok 1
        db.currentOp({op: 'remove'}) → /inprog []
        db.getProfilingStatus() → /was 0
        db.runCommand('ping') → {"ok":1}
        db.adminCommand({listDatabases: 1, nameOnly: true, filter: {name: 'THIS'}}) → /databases [{"name":"THIS"}]
        db.c.aggregate([{$indexStats: {}}, {$match: {name: /^n/}}, {$project: {key: 1}}]) → [{"key":{"n":1}}]
        db.runCommand({insert: 'c', documents: [{_id: 'd', at: ISODate('2024-05-01')}]}) → /n 1
        db.c.countDocuments({at: ISODate('2024-05-01')}) → /count 1
        db.runCommand({find: 'c', filter: {n: 1}}) → /cursor/firstBatch [{"_id":"b","n":1}]
        db.runCommand({find: 'c', $db: 'other'}) → error: $db is repeated
        db.runCommand({find: 'c', bogus: 1}) → error: the option bogus of find
        db.runCommand({bogus: 1}) → error: no such command
        db.runCommand({SASLStart: 1}) → error: use `login`
        db.c.aggregate([{$changeStream: {}}]) → error: use `watch`
        rs.status() → error: use `cluster status`
        db.getSiblingDB('THIS2').c.insertOne({}) → /count 1
        db.getSiblingDB('THIS2').stats() → /objects 1
        db.getSiblingDB('THIS2').dropDatabase() → /ok 1
        db.getSiblingDB('THIS2').c.find() → []
        db.c.dropIndexes() → /nIndexesWas 2
        db.c.stats() → /nindexes 1
    "#;
    check_in_both_models(rows).await;
}

#[tokio::test]
async fn max_time_ms_ends_a_statement_and_a_retried_command_writes_once() {
    let node = Node::standalone(json!({})).await;
    fill(&node).await;

    let join = "{$lookup: {from: 'items', localField: 'k', foreignField: 'k', as: 'j'}}, {$unwind: '$j'}, ";
    let endless = format!("[{}{{$count: 'n'}}]", join.repeat(5));
    for text in [
        format!("db.items.aggregate({endless}).maxTimeMS(500)"),
        format!("db.runCommand({{aggregate: 'items', pipeline: {endless}, maxTimeMS: 500}})"),
    ] {
        assert_eq!(run(&node, "shop", &text).await.error("timeout")["maxTimeMS"], 500);
    }

    let insert = json!({"command": "db.runCommand({insert: 'once', documents: [{}]})"}).to_string();
    for _ in 0..2 {
        let request = node.request("POST", "/api/command?db=shop").header("idempotency-key", "k");
        node.send(request.body(insert.clone())).await.ok();
    }
    assert_eq!(run(&node, "shop", "db.once.count()").await.ok()["count"], 1);

    let injected = json!({"command": "db.items.deleteMany({$expr: '$$x'}, {let: {x: ?}})", "params": ["$$NOW"]});
    node.post("/api/command?db=shop", injected).await.error("bad_request");
}

#[tokio::test]
async fn helpers_check_access_and_keep_passwords_private() {
    const PASSWORD: &str = "$unguessable";
    let settings = json!({"AdminPassword": PASSWORD, "SlowQueryMs": 0, "LogLevel": "info,jettra_server=debug"});
    let node = Node::standalone(settings).await;
    let send = async |user: &str, method: &str, path: &str, body: String| {
        node.send(node.anonymous(method, path).basic_auth(user, Some(PASSWORD)).body(body)).await
    };
    let run_as = async |user: &str, text: &str| {
        let params = vec![PASSWORD; text.matches('?').count()];
        send(user, "POST", "/api/command?db=shop", json!({"command": text, "params": params}).to_string()).await
    };
    eventually(LIMIT, "the password is set", async || {
        let response = node.send(node.anonymous("GET", "/api/dbs")).await;
        if response.status == 401 { Ok(()) } else { Err(response.summary()) }
    })
    .await;

    for text in [
        "db.runCommand({create: 'c', validator: {n: 1}})",
        "db.c.insertMany([{n: 2}, {n: 3}], {bypassDocumentValidation: true})",
        "db.createUser({user: 'eva', pwd: 'unguessable too', roles: ['read']}, {w: 'majority'})",
        "db.changeUserPassword('eva', ?)",
    ] {
        run_as("admin", text).await.ok();
    }
    assert_eq!(run_as("eva", "db.getUser('eva')").await.ok()["roles"], json!([{"role": "read", "db": "shop"}]));
    for text in [
        "db.dropDatabase()",
        "db.c.dropIndexes()",
        "db.runCommand({insert: 'c', documents: [{n: 1}]})",
        "db.runCommand({createUser: 'boss', pwd: ?, roles: ['dbOwner']})",
        "db.grantRolesToUser('eva', ['readWrite'])",
        "db.getUsers()",
        "db.getSiblingDB('other').stats()",
        "db.getSiblingDB('other').c.find({}, {}, {hint: 'n'})",
    ] {
        assert_eq!(run_as("eva", text).await.error_code(), "forbidden", "{text}");
    }

    let batch = send("admin", "GET", "/api/query?db=shop&col=c&batch_rows=1", String::new()).await;
    let cursor = format!("/api/cursor?cursor={}", batch.header("x-jettra-cursor").unwrap());
    send("eva", "POST", &cursor, String::new()).await.error("not_found");

    run_as("admin", "db.grantRolesToUser('eva', ['readWrite'])").await.ok();
    run_as("eva", "db.c.insertOne({n: 1})").await.ok();
    run_as("admin", "db.dropUser('eva')").await.ok();
    assert_eq!(run_as("admin", "db.getUser('eva')").await.body, "null");

    for path in ["/api/slow-queries", "/api/query?db=_system&col=_audit"] {
        assert!(!send("admin", "GET", path, String::new()).await.ok().to_string().contains("unguessable"), "{path}");
    }
    assert!(!node.log().contains("unguessable"));
}

#[tokio::test]
async fn text_reads_index_keys_statistics_and_view_definitions() {
    let rows = r#"
        db.c.find().hint({n: 1}).min({n: 2}) → [{"_id":"a","n":3}]
        db.c.find().hint({n: 1}).max({n: 9}).returnKey() → [{"n":1},{"n":3}]
        db.c.find({}, {_id: 1}, {hint: '_id', min: {_id: 'b'}, max: {_id: 'c'}}) → [{"_id":"b"}]
        db.c.find().min({n: 2}) → error: need a hint
        db.runCommand({create: 'v', viewOn: 'c', pipeline: [{$collStats: {}}, {$set: {at: '$$NOW'}}]}) → /ok 1
        db.v.find({$expr: {$eq: ['$at', '$$NOW']}}, {count: 1}) → [{"count":3}]
        db.getCollection('system.views').find({}, {viewOn: 1}) → [{"_id":"THIS.v","viewOn":"c"}]
    "#;
    check_in_both_models(rows).await;
}

#[tokio::test]
async fn explain_says_why_a_vector_index_does_not_serve() {
    let rows = r#"
        db.runCommand({insert: 'e', documents: [{v: [1, 2]}]}) → /n 1
        db.e.createSearchIndex('i', 'vectorSearch', {fields: [{type: 'vector', path: 'v', numDimensions: 2, similarity: 'cosine'}]}) → /0/name "i"
        EXPLAIN SELECT * FROM e ORDER BY L2_DISTANCE(v, '[1,1]') LIMIT 1 → /candidates/1/why "other_similarity"
        EXPLAIN SELECT * FROM e ORDER BY COSINE_DISTANCE(v, '[1,1]') → /candidates/1/why "not_nearest_rows"
    "#;
    check_in_both_models(rows).await;
}
