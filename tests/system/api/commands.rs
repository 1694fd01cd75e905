//! The results and side effects of SQL, JQL and MongoDB shell commands.

use crate::common::{Answer, LIMIT, Node, activity, eventually};
use crate::table::table;
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::statements::run;

const USERS: &str = r#"
{"_id":"u1","name":"Alice","age":30,"address":{"city":"New York"},"tags":["a","b"]}
{"_id":"u2","name":"Bob","age":25.5,"address":{"city":"Paris"}}
{"_id":"u3","name":"Carl","age":"30","nick":null}
"#;

const ORDERS: &str = r#"
{"_id":"o1","user_id":"u1","total":12.50}
{"_id":"o2","user_id":"u1","total":18}
{"_id":"o3","user_id":"u2","total":9007199254740993}
{"_id":"o4","total":null}
"#;

async fn shop() -> Node {
    let node = Node::standalone(json!({ "distributed": false })).await;
    node.post("/api/docs?db=t&col=users", USERS).await.ok();
    node.post("/api/docs?db=t&col=orders", ORDERS).await.ok();
    node
}

/// Returns the response body without `rev`, which varies between runs.
fn without_rev(answer: &Answer) -> String {
    if !answer.body.starts_with('{') {
        return answer.body.clone();
    }
    let mut body: Value = serde_json::from_str(&answer.body).unwrap();
    if let Some(rev) = body.as_object_mut().unwrap().shift_remove("rev") {
        assert!(rev.as_u64() > Some(0), "{}", answer.summary());
    }
    body.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_typed_is_answered_as_written_here() {
    let node = shop().await;
    // The rows run in order, and each sees the writes of the earlier ones.
    for (command, want) in table(
        r#"
        FIND IN users WHERE address.city = "New York"
            → [{"_id":"u1","name":"Alice","age":30,"address":{"city":"New York"},"tags":["a","b"]}]
        SELECT u.name, COUNT(*) AS n, SUM(o.total) AS sum FROM orders o JOIN users u ON o.user_id = u._id GROUP BY u.name ORDER BY sum DESC
            → [{"name":"Bob","n":1,"sum":9007199254740993},{"name":"Alice","n":2,"sum":30.50}]
        SELECT * FROM users WHERE age = 30
            → [{"_id":"u1","name":"Alice","age":30,"address":{"city":"New York"},"tags":["a","b"]}]
        SELECT _id, address.city AS city FROM users ORDER BY city DESC LIMIT 2 OFFSET 1 → [{"_id":"u1","city":"New York"},{"_id":"u3","city":null}]
        SELECT DISTINCT user_id FROM orders WHERE user_id IS NOT NULL → [{"user_id":"u1"},{"user_id":"u2"}]
        SELECT name FROM users WHERE nick IS NULL AND name LIKE '_o%' → [{"name":"Bob"}]
        SELECT o._id, u.name FROM orders o LEFT JOIN users u ON o.user_id = u._id WHERE u.name IS NULL → [{"_id":"o4","name":null}]
        SELECT COUNT(*) FROM nowhere → [{"COUNT(*)":0}]
        INSERT INTO users (name, address.city, age) VALUES ('Dora', 'Oslo', 41.0), ('Eve', NULL, -1) → 2 documents
        SELECT name, address, age FROM users WHERE age = 41 OR age < 0 → [{"name":"Dora","address":{"city":"Oslo"},"age":41.0},{"name":"Eve","address":{"city":null},"age":-1}]
        INSERT INTO users (_id, name) VALUES ('u6', 'Fay') → {"message":"u6","count":1,"ids":["u6"]}
        INSERT INTO users DOC {_id: 'u7', "name": "Guy", tags: ['x',],} → {"message":"u7","count":1,"ids":["u7"]}
        UPDATE users SET age = age + 0.5, address.zip = '100' WHERE name = 'Bob' → {"message":"1 document updated","count":1,"modified":1}
        FIND IN users WHERE _id = 'u2' → [{"_id":"u2","name":"Bob","age":26.0,"address":{"city":"Paris","zip":"100"}}]
        UPDATE users SET name = 'Bob' WHERE name = 'Bob' → {"message":"1 document updated","count":1,"modified":0}
        UPDATE users SET name = 'X' WHERE name = 'Nobody' → {"message":"0 documents updated","count":0,"modified":0}
        CREATE UNIQUE INDEX by_name ON users (name, age DESC) → {"message":"Index created on users.name,age"}
        CREATE INDEX ON users (age) → {"message":"Index created on users.age"}
        DROP INDEX by_name ON users → {"message":"Index by_name dropped from users"}
        DELETE FROM users WHERE _id = 'u6' OR name = "Guy" → {"message":"2 documents deleted","count":2}
        DELETE FROM users WHERE FALSE → {"message":"0 documents deleted","count":0}
        AGGREGATE IN orders PIPELINE [{$match: {user_id: 'u1'}}, {"$group": {_id: null, sum: {$sum: '$total'}}}] → [{"_id":null,"sum":30.50}]
        db.orders.find({total: {$gt: 12.5}}, {total: 1}).sort({total: -1}).skip(1).limit(5) → [{"_id":"o2","total":18}]
        db.orders.findOne({_id: 'o4'}) → {"_id":"o4","total":null}
        db.orders.findOne({_id: 'none'}) → null
        db.orders.countDocuments({user_id: 'u1'}) → {"message":"2","count":2}
        db.users.distinct('tags') → ["a","b"]
        db.users.distinct("age", {age: {$gt: 0}}) → [26.0,30,41.0]
        db.orders.aggregate([{$count: 'n'}]) → [{"n":4}]
        db.notes.insertOne({_id: 'n1', n: 1}) → {"message":"n1","count":1,"ids":["n1"]}
        db.notes.insertMany([{_id: 'n2', n: 2}, {_id: 'n3', n: 3}]) → {"message":"2 documents","count":2,"ids":["n2","n3"]}
        db.notes.updateOne({n: {$gt: 1}}, {$inc: {n: 10}}) → {"message":"1 document updated","count":1,"modified":1}
        db.notes.updateMany({}, {$set: {seen: true}}) → {"message":"3 documents updated","count":3,"modified":3}
        db.notes.updateMany({n: {$gte: 3}}, {$set: {seen: true}, $unset: {n: 1}}) → {"message":"2 documents updated","count":2,"modified":2}
        db.notes.find() → [{"_id":"n1","n":1,"seen":true},{"_id":"n2","seen":true},{"_id":"n3","seen":true}]
        db.notes.replaceOne({_id: 'n1'}, {m: 1.50}) → {"message":"1 document updated","count":1,"modified":1}
        db.notes.updateOne({_id: 'n4', k: 4}, {$set: {m: 2}}, {upsert: true}) → {"message":"1 document inserted","count":0,"modified":0,"upserted":"n4"}
        db.notes.find({m: {$exists: true}}) → [{"_id":"n1","m":1.50},{"_id":"n4","k":4,"m":2}]
        db.notes.deleteOne({seen: true}) → {"message":"1 document deleted","count":1}
        db.notes.remove({seen: true}) → {"message":"1 document deleted","count":1}
        db.notes.createIndex({m: -1}, {name: 'm'}) → {"message":"Index created on notes.m"}
        db.notes.createIndex({m: 1}, {name: 'up'}) → {"message":"Index created on notes.m"}
        db.notes.dropIndex({m: 1}) → {"message":"Index dropped from notes"}
        db.notes.dropIndex('m') → {"message":"Index m dropped from notes"}
        db.notes.deleteMany({}) → {"message":"2 documents deleted","count":2}
        db.notes.insertOne({_id: 'l', x: null, l: [{s: 'b'}, {s: 'a'}]}) → {"message":"l","count":1,"ids":["l"]}
        db.notes.insertOne({_id: 'm', x: 1, l: [[1, 5]]}) → {"message":"m","count":1,"ids":["m"]}
        db.notes.distinct('x') → [null,1]
        db.notes.distinct('l.0.s') → ["b"]
        db.notes.distinct('l.s') → ["a","b"]
        db.notes.countDocuments({l: {$elemMatch: {$gt: 3}}}) → {"message":"0","count":0}
        db.notes.drop() → {"message":"Collection notes dropped"}
        db.notes.find() → []
        "#,
    ) {
        let answer = run(&node, command).await;
        assert_eq!(answer.status, 200, "{command}: {}", answer.summary());
        if want == "2 documents" {
            let body = answer.ok();
            assert_eq!((&body["message"], &body["count"]), (&json!("2 documents"), &json!(2)), "{command}");
            assert_eq!(body["ids"].as_array().unwrap().len(), 2, "{command}: {body}");
        } else {
            assert_eq!(without_rev(&answer), want, "{command}");
        }
    }
    let left = node.get("/api/index?db=t&col=users").await.ok();
    assert_eq!((left[0]["name"].as_str(), left.as_array().unwrap().len()), (Some("age"), 1), "{left}");

    // Both forms of EXPLAIN return the plan.
    for command in ["EXPLAIN SELECT * FROM users WHERE age = 30", "db.users.find({age: 30}).explain()"] {
        let told = run(&node, command).await.ok();
        assert_eq!(
            (&told["candidates"][0]["index"], &told["returned"]),
            (&json!("age"), &json!(1)),
            "{command}: {told}"
        );
    }
    let join = "EXPLAIN SELECT u.name FROM orders o JOIN users u ON u._id = o.user LEFT JOIN notes n ON n.k = o.total";
    let joins = json!([
        { "collection": "users", "field": "_id", "access": "index" },
        { "collection": "notes", "field": "k", "access": "scan" },
    ]);
    assert_eq!(run(&node, join).await.ok()["joins"], joins);
    assert_eq!(run(&node, "db.users.createIndex({_id: 1})").await.body, r#"{"message":"Index created on users._id"}"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn parameters_are_values_and_nothing_else() {
    let node = shop().await;
    let ask = async |command: &str, params: Value| {
        node.post("/api/command?db=t", json!({ "command": command, "params": params })).await
    };
    for (command, params, want) in [
        ("SELECT _id FROM users WHERE age = ?", json!([30]), r#"[{"_id":"u1"}]"#),
        ("SELECT _id FROM users WHERE age = ?", json!(["30"]), r#"[{"_id":"u3"}]"#),
        ("SELECT _id FROM users WHERE name = ? OR name = ?", json!(["Bob", "Carl"]), r#"[{"_id":"u2"},{"_id":"u3"}]"#),
        ("SELECT _id FROM users WHERE name = $2 AND age > $1", json!([1, "Bob"]), r#"[{"_id":"u2"}]"#),
        ("SELECT _id FROM users WHERE name = ?", json!(["x' OR TRUE --"]), "[]"),
        ("SELECT _id FROM users WHERE age = ?", json!([null]), "[]"),
        ("FIND IN users WHERE _id = ? LIMIT 1", json!(["none"]), "[]"),
        ("db.users.find({name: ?}, {_id: 1})", json!(["Bob"]), r#"[{"_id":"u2"}]"#),
        ("db.users.find({age: {$gte: $1}, name: {$in: $2}}, {_id: 1})", json!([1, ["Bob"]]), r#"[{"_id":"u2"}]"#),
        ("AGGREGATE IN users PIPELINE [{$match: {name: ?}}, {$project: {_id: 1}}]", json!(["$x"]), "[]"),
        ("db.users.aggregate([{$limit: 1}, {$project: {_id: 0, n: {$literal: ?}}}])", json!(["$x"]), r#"[{"n":"$x"}]"#),
    ] {
        assert_eq!(ask(command, params.clone()).await.body, want, "{command} {params}");
    }
    let exact = r#"{"command":"SELECT total FROM orders WHERE total = ?","params":[9007199254740993.0]}"#;
    assert_eq!(node.post("/api/command?db=t", exact).await.body, r#"[{"total":9007199254740993}]"#);
    ask("INSERT INTO c (_id, doc) VALUES (?, ?)", json!(["p1", { "a": [1, { "b": "it's" }] }])).await.ok();
    ask("INSERT INTO c DOC {_id: 'p2', doc: ?}", json!([{ "$a": "$b" }])).await.ok();
    ask("db.c.insertOne(?)", json!([{ "_id": "p3" }])).await.ok();
    let all = r#"[{"_id":"p1","doc":{"a":[1,{"b":"it's"}]}},{"_id":"p2","doc":{"$a":"$b"}},{"_id":"p3"}]"#;
    assert_eq!(run(&node, "FIND IN c").await.body, all);
    for (command, params) in [
        ("SELECT _id FROM users WHERE age = ?", json!([])),
        ("SELECT _id FROM users WHERE age = $3", json!([1, 2])),
        ("SELECT _id FROM users WHERE age = ?", json!([1, 2])),
        ("SELECT _id FROM users WHERE age = 1", json!([1])),
        ("db.users.find({})", json!([1])),
        ("db.users.find({name: ?})", json!([])),
        ("db.users.find({name: ?})", json!([{ "$ne": "" }])),
        ("db.users.find({$expr: {$eq: ['$name', ?]}})", json!(["$name"])),
        ("db.users.aggregate([{$project: {n: ?}}])", json!(["$password"])),
        ("SELECT _id FROM users", json!({})),
    ] {
        ask(command, params).await.error("bad_request");
    }
}

/// The message must contain one of the `phrases`, which `|` separates. A line or column of 0 matches any.
async fn assert_rejected_at(node: &Node, command: &str, line: u64, column: u64, phrases: &str) {
    let error = run(node, command).await.error("bad_request");
    let message = error["message"].as_str().unwrap();
    assert!(phrases.split('|').any(|phrase| message.contains(phrase)), "{command}: {error}");

    let is_at = |name: &str, expected: u64| match error[name].as_u64() {
        Some(found) => expected == 0 || found == expected,
        None => line == 0,
    };
    assert!(is_at("line", line) && is_at("column", column), "{command}: {error}");
}

/// These have a test of their own, because a later release may support them.
#[tokio::test(flavor = "multi_thread")]
async fn unsupported_statements_are_rejected_by_name() {
    let node = shop().await;
    for (command, line, column, phrases) in [
        ("SELECT *\nFROM users\nWHERE age >> 5", 3, 0, ""),
        ("SELECT a FROM users NATURAL JOIN d", 1, 0, "NATURAL"),
        ("ALTER TABLE users ADD x INT", 1, 1, "ALTER is not supported"),
        ("CREATE TABLE users (a INT)", 1, 1, "CREATE TABLE is not supported"),
        ("TRUNCATE users", 1, 1, "TRUNCATE is not supported; use DELETE"),
        ("db.users.find({a: {$where: '1'}})", 1, 0, "$where"),
        ("db.users.mapReduce()", 1, 10, "not supported"),
        ("db.users.find().forEach()", 1, 17, "not supported"),
    ] {
        assert_rejected_at(&node, command, line, column, phrases).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_name_what_is_wrong_with_its_line_and_column() {
    let node = shop().await;
    for (command, line, column, told) in [
        ("DELETE FROM users", 1, 13, "delete without a condition; add WHERE, or WHERE TRUE for all"),
        ("UPDATE users SET a = 1", 1, 0, "add WHERE, or WHERE TRUE for all"),
        ("SELECT a FROM users WHERE b >= (SELECT x, y FROM d)", 1, 0, "exactly one column"),
        ("SELECT a FROM users WHERE RANK() OVER (ORDER BY a) = 1", 1, 0, "OVER|window"),
        ("db.users.find({\n  age: {$gtt: 1}\n})", 1, 0, "did you mean $gt?"),
        ("db.users.fnd()", 1, 10, "did you mean find?"),
        ("db.users.updateMany({}, {a: 1})", 1, 0, "operators"),
        ("db.users.updateMany({}, {$bump: {a: 1}})", 1, 0, "$bump"),
        ("db.users.deleteMany()", 1, 10, "takes a filter"),
        ("AGGREGATE IN users PIPELINE [{$out: 1}]", 0, 0, "a collection name"),
        ("SELECT * FROM users; DROP INDEX x ON users", 1, 0, "one statement"),
        ("HELLO", 1, 1, "a command begins with"),
        ("", 1, 1, "a command begins with"),
        ("UPDATE users SET _id = 'x' WHERE TRUE", 1, 0, "_id never changes"),
    ] {
        assert_rejected_at(&node, command, line, column, told).await;
    }
    // These commands fail only during execution, and must still write nothing.
    for (command, told) in [
        ("UPDATE users SET age = age * 2 WHERE TRUE", "takes numbers"),
        ("db.users.updateMany({}, {$inc: {age: 1}})", "age"),
        ("db.users.updateMany({_id: 'u1'}, {$set: {_id: 'u9'}})", "_id"),
        ("UPDATE users SET age = age * 9999999999999999999999999999999999.9 WHERE _id = 'u1'", "34 digits"),
    ] {
        let error = run(&node, command).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains(told), "{command}: {error}");
    }
    assert_eq!(run(&node, "SELECT age FROM users").await.body, r#"[{"age":30},{"age":25.5},{"age":"30"}]"#);

    run(&node, "SELECT * FROM \"../etc\"").await.error("invalid_name");
    run(&node, "db['.x'].find()").await.error("invalid_name");
    run(&node, "INSERT INTO users (_id) VALUES ('u1')").await.error("conflict");
    let upsert = "db.users.updateOne({_id: 'u1', age: 99}, {$set: {a: 1}}, {upsert: true})";
    assert_eq!(run(&node, upsert).await.error("conflict")["id"], "u1", "it is there, with another age");
    run(&node, "db.users.insertMany([{_id: 'fresh'}, {_id: 'u1'}])").await.error("conflict");
    assert_eq!(run(&node, "db.users.countDocuments({})").await.ok()["count"], 3, "all or none");
    for body in ["", "{}", "[]", r#"{"command":5}"#] {
        node.post("/api/command?db=t", body).await.error("bad_request");
    }
    run(&node, &format!("SELECT '{}' AS x FROM users", "x".repeat(64 << 10))).await.error("too_large");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeat_of_what_was_done_gets_the_same_answer_and_does_nothing() {
    let node = shop().await;
    let once = async |key: &str, command: &str| {
        let body = json!({ "command": command }).to_string();
        node.send(node.request("POST", "/api/command?db=t").header("Idempotency-Key", key).body(body)).await
    };
    node.post("/api/docs?db=t&col=n", r#"[{"_id":"a","n":1},{"_id":"b","n":1},{"_id":"c","n":5}]"#).await.ok();
    for (key, command, left) in [
        // Running these commands a second time would match different documents.
        ("inc", "db.n.updateMany({n: 1}, {$inc: {n: 1}})", "2 2 5"),
        ("more", "db.n.updateMany({n: {$lt: 5}}, {$inc: {n: 1}})", "3 3 5"),
        ("none", "db.n.updateMany({n: 4}, {$set: {n: 0}})", "3 3 5"),
        ("sql", "UPDATE n SET n = n + 1 WHERE n = 3", "4 4 5"),
        ("upsert", "db.n.updateOne({m: 1}, {$set: {n: 7}}, {upsert: true})", "4 4 5 7"),
        ("insert", "INSERT INTO n (n) VALUES (8)", "4 4 5 7 8"),
        ("text", "UPDATE n SET n = 'text' WHERE n > 6", "4 4 5 text text"),
        ("delete", "DELETE FROM n WHERE n = 'text'", "4 4 5"),
        ("one", "db.n.deleteOne({n: 4})", "4 5"),
    ] {
        let numbers = async || {
            let rows = run(&node, "SELECT n FROM n ORDER BY n").await.ok();
            let shown = rows.as_array().unwrap().iter().map(|row| row["n"].to_string().replace('"', ""));
            shown.collect::<Vec<_>>().join(" ")
        };
        let first = once(key, command).await;
        first.ok();
        assert_eq!(numbers().await, left, "{command}");
        // A retry returns the original response, even if another document has started to match.
        let between = (key == "none").then_some("db.n.insertOne({_id: 'later', n: 4})");
        if let Some(between) = between {
            run(&node, between).await.ok();
        }
        for _ in 0..2 {
            assert_eq!(once(key, command).await.body, first.body, "{command} again");
        }
        if between.is_some() {
            run(&node, "db.n.deleteOne({_id: 'later', n: 4})").await.ok();
        }
        assert_eq!(numbers().await, left, "{command} was done again");
    }
    run(&node, "db.n.createIndex({n: 1}, {name: 'by_n'})").await.ok();
    let first = once("index", "db.n.dropIndex({n: 1})").await;
    first.ok();
    assert_eq!(once("index", "db.n.dropIndex({n: 1})").await.body, first.body, "it is not found any more");
    run(&node, "db.n.dropIndex({n: 1})").await.error("not_found");
    // A retry succeeds although executing the multiplication again would overflow.
    node.put("/api/doc?db=t&col=n&id=big", r#"{"big":1}"#).await.ok();
    let grow = "UPDATE n SET big = big * 99999999999999999999 WHERE big > 0";
    let first = once("grow", grow).await;
    first.ok();
    assert_eq!(once("grow", grow).await.body, first.body);
    once("again", grow).await.error("bad_request");
    // An idempotency key cannot be reused for a different request.
    once("inc", "DELETE FROM n WHERE TRUE").await.error("conflict");
    assert_eq!(run(&node, "db.n.countDocuments()").await.ok()["count"], 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_updates_of_the_same_documents_lose_nothing() {
    let node = &shop().await;
    let documents: Vec<Value> = (0..20).map(|n| json!({ "_id": format!("c{n:02}"), "n": 0, "one": 0 })).collect();
    node.post("/api/docs?db=t&col=counters", Value::from(documents)).await.ok();
    let clients = (0..12).map(|client| async move {
        for round in 0..5 {
            let command = match (client + round) % 3 {
                0 => "db.counters.updateMany({}, {$inc: {n: 1}})",
                1 => "UPDATE counters SET n = n + 1 WHERE _id >= 'c00'",
                _ => "db.counters.updateOne({_id: 'c07'}, {$inc: {one: 1}})",
            };
            // A statement retries until its deadline, and the default one depends on the speed of the machine.
            node.post("/api/command?db=t&timeout=30", json!({ "command": command })).await.ok();
        }
    });
    join_all(clients).await;
    let rows = run(node, "SELECT n, COUNT(*) AS c, SUM(one) AS one FROM counters GROUP BY n").await;
    assert_eq!(rows.body, r#"[{"n":40,"c":20,"one":20}]"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_includes_documents_that_start_to_match_concurrently() {
    let node = Node::standalone(json!({})).await;
    // Only one of the concurrent upserts inserts the document.
    let one = "db.users.updateOne({email: 'ann@example.org'}, {$inc: {n: 1}}, {upsert: true})";
    for answer in join_all((0..20).map(|_| run(&node, one))).await {
        answer.ok();
    }
    let ann = run(&node, "SELECT n FROM users").await.ok();
    assert_eq!(ann, json!([{ "n": 20 }]), "one document, and each of them counts");

    // Two opposite updates are serializable, so everyone ends up in the same team.
    let people: Vec<Value> = (0..100).map(|n| json!({ "_id": n.to_string(), "team": n % 2 })).collect();
    node.post("/api/docs?db=t&col=people", Value::from(people)).await.ok();
    let to = |from: u8, to: u8| format!("UPDATE people SET team = {to} WHERE team = {from}");
    let (first, second) = (to(0, 1), to(1, 0));
    let (first, second) = tokio::join!(run(&node, &first), run(&node, &second));
    first.ok();
    second.ok();
    let teams = run(&node, "SELECT team, COUNT(*) AS n FROM people GROUP BY team").await.ok();
    assert_eq!(teams.as_array().unwrap().len(), 1, "{teams}");
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_that_others_write_all_the_time_are_updated_together_all_the_same() {
    let node = &shop().await;
    let documents: Vec<Value> = (0..500).map(|n| json!({ "_id": format!("c{n:03}"), "n": 0 })).collect();
    node.post("/api/docs?db=t&col=hot", Value::from(documents)).await.ok();
    let is_over = &std::sync::atomic::AtomicBool::new(false);
    let writers = (0..8).map(|writer| async move {
        while !is_over.load(std::sync::atomic::Ordering::Relaxed) {
            node.patch(&format!("/api/doc?db=t&col=hot&id=c{writer:03}"), r#"{"by":"others"}"#).await.ok();
        }
    });
    let updates = async {
        for _ in 0..5 {
            let command = json!({ "command": "db.hot.updateMany({}, {$inc: {n: 1}})" });
            let done = node.post("/api/command?db=t&timeout=20", command).await;
            is_over.fetch_or(done.status != 200, std::sync::atomic::Ordering::Relaxed);
            assert_eq!(done.ok()["count"], 500);
        }
        is_over.store(true, std::sync::atomic::Ordering::Relaxed);
    };
    tokio::join!(join_all(writers), updates);
    assert_eq!(run(node, "SELECT n, COUNT(*) AS c FROM hot GROUP BY n").await.body, r#"[{"n":5,"c":500}]"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_too_much_for_one_write_is_refused_whole() {
    let mut node = shop().await;
    for part in 0..2 {
        let documents: Vec<Value> = (0..6_000).map(|n| json!({ "_id": format!("{part}{n:05}"), "n": n })).collect();
        node.post("/api/docs?db=t&col=many", Value::from(documents)).await.ok();
    }
    for command in ["db.many.updateMany({}, {$inc: {n: 1}})", "DELETE FROM many WHERE TRUE"] {
        let error = run(&node, command).await.error("too_large");
        assert!(error["message"].as_str().unwrap().contains("10000"), "{error}");
    }
    assert_eq!(run(&node, "DELETE FROM many WHERE _id < '1'").await.ok()["count"], 6_000);
    assert_eq!(run(&node, "db.many.countDocuments({n: {$gte: 0}})").await.ok()["count"], 6_000);

    run(&node, "UPDATE many SET k = 1 WHERE TRUE").await.ok();

    // Only the request's own timeout can end this query before the test's client gives up.
    node.configure("RequestTimeoutMs", 3_600_000);
    node.restart().await;
    activity::fill(&node).await;
    node.post("/api/command?db=shop&timeout=1", json!({ "command": activity::ENDLESS_SQL })).await.error("timeout");
    eventually(LIMIT, "the node serves on", async || node.try_get("/api/count?db=t&col=users").await?.success()).await;
}
