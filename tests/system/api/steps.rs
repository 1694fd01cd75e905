//! Updates and deletes that the client runs in steps. `tests/shell/scripting/steps.rs` has those across leader kills.

use jettra_client::{ErrorCode, JettraClient};
use serde_json::{Value, json};

use crate::common::{Answer, Node};
use crate::requests::{begin, client_of, run, run_ok};

const DOCUMENTS: u64 = 600;
const INCREMENT: &str = "UPDATE c SET n = n + 1 WHERE TRUE";

/// A node on which a step has about 100 documents, with the databases `json` and `bson`.
async fn node_with_small_steps() -> Node {
    let node = Node::standalone(json!({"MaxBodyBytes": 32 << 10})).await;
    for model in ["json", "bson"] {
        node.post("/api/dbs", json!({"name": model, "model": model})).await.ok();
        fill(&node, model, "c").await;
    }
    node
}

/// The ids are in the opposite order of the inserts.
async fn fill(node: &Node, db: &str, col: &str) {
    let document = |n| json!({"_id": format!("{:04}", DOCUMENTS - n), "n": 0, "serial": n, "pad": "x".repeat(120)});
    let documents: Vec<Value> = (0..DOCUMENTS).map(document).collect();
    for batch in documents.chunks(100) {
        node.post(&format!("/api/docs?db={db}&col={col}"), json!(batch)).await.ok();
    }
}

async fn step(node: &Node, db: &str, statement: &str, token: &Value) -> Answer {
    run(node, &format!("{db}&timeout=60&steps={}", token.as_str().unwrap()), statement).await
}

async fn start(node: &Node, db: &str, statement: &str) -> Value {
    let started = step(node, db, statement, &json!("start")).await.ok();
    assert_eq!(started["count"], 0);
    started["next"].clone()
}

/// Sends tokens until a response has none or is an error. Returns that response with its token.
async fn follow(node: &Node, db: &str, statement: &str, mut token: Value) -> (Answer, Value) {
    loop {
        let response = step(node, db, statement, &token).await;
        match response.success().ok().and_then(|body| body.get("next").cloned()) {
            Some(next) => token = next,
            None => return (response, token),
        }
    }
}

async fn run_in_steps(node: &Node, db: &str, statement: &str) -> Value {
    follow(node, db, statement, start(node, db, statement).await).await.0.ok()
}

async fn count_where(node: &Node, db: &str, from_where: &str) -> Value {
    run_ok(node, db, &format!("SELECT COUNT(*) AS n FROM {from_where}")).await[0]["n"].clone()
}

#[track_caller]
fn assert_error(response: &Answer, code: &str, part: &str) -> Value {
    let error = response.error(code);
    assert!(error["message"].as_str().unwrap().contains(part), "{error}");
    error
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_is_applied_once_however_often_its_token_is_sent() {
    let node = node_with_small_steps().await;
    for db in ["json", "bson"] {
        run_ok(&node, db, "db.createCollection('ordered', {insertionOrder: true})").await;
        fill(&node, db, "ordered").await;

        for col in ["c", "ordered"] {
            // The update moves each document ahead in the index that finds it.
            run_ok(&node, db, &format!("CREATE INDEX by_n ON {col} (n)")).await;
            let statement = format!("UPDATE {col} SET n = n + 1 WHERE n >= 0");
            let first = start(&node, db, &statement).await;
            assert_eq!(count_where(&node, db, &format!("{col} WHERE n = 0")).await, DOCUMENTS);

            let mut token = first.clone();
            let mut steps = 0;
            let totals = loop {
                let (one, other) =
                    tokio::join!(step(&node, db, &statement, &token), step(&node, db, &statement, &token));
                let totals = one.ok();
                assert_eq!(other.ok(), totals);
                assert_eq!(step(&node, db, &statement, &token).await.ok(), totals);
                steps += 1;
                let Some(next) = totals.get("next") else { break totals };
                token = next.clone();
            };

            assert!(steps > 3, "{steps}");
            assert_eq!([&totals["count"], &totals["modified"]], [DOCUMENTS; 2]);
            assert_error(&step(&node, db, &statement, &first).await, "conflict", "outdated");
            assert_eq!(count_where(&node, db, &format!("{col} WHERE n = 1")).await, DOCUMENTS);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_default_stays_atomic_and_its_error_names_the_option() {
    let node = node_with_small_steps().await;
    for statement in [INCREMENT, "DELETE FROM c WHERE TRUE", "db.c.updateMany({}, {$inc: {n: 1}})"] {
        let error = assert_error(&run(&node, "json", statement).await, "too_large", "steps=start");
        assert_eq!(error["steps"], true);
    }
    let returning = run(&node, "json", &format!("{INCREMENT} RETURNING n")).await;
    assert_eq!(returning.error("too_large").get("steps"), None);
    assert_eq!(count_where(&node, "json", "c WHERE n = 0").await, DOCUMENTS);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_form_has_the_effect_of_the_atomic_statement() {
    let node = node_with_small_steps().await;
    for db in ["json", "bson"] {
        // All steps have the time of the start.
        for statement in [
            "UPDATE c SET at = NOW() WHERE TRUE",
            "db.c.updateMany({}, {$set: {at: new Date()}})",
            "db.c.updateMany({}, [{$set: {at: '$$NOW'}}])",
            "db.c.updateMany({}, [{$set: {at: '$$time'}}], {let: {time: '$$NOW'}})",
        ] {
            assert_eq!(run_in_steps(&node, db, statement).await["modified"], DOCUMENTS, "{statement}");
            let times = run_ok(&node, db, "db.c.distinct('at')").await;
            assert_eq!(times.as_array().unwrap().len(), 1, "{statement}: {times}");
        }

        let upsert = "db.c.updateMany({serial: -1}, {$set: {_id: 'new'}}, {upsert: true})";
        assert_eq!(run_in_steps(&node, db, upsert).await["upserted"], "new");
        let by_id = run_in_steps(&node, db, "DELETE FROM c WHERE _id = 'new'").await;
        assert_eq!(by_id["message"], "1 document deleted");
        assert_eq!(run_in_steps(&node, db, "db.missing.deleteMany({})").await["count"], 0);

        let unchanged = run_in_steps(&node, db, "UPDATE c SET n = 0 WHERE TRUE").await;
        assert_eq!([&unchanged["count"], &unchanged["modified"]], [DOCUMENTS, 0]);
        assert_eq!(run_in_steps(&node, db, "db.c.remove({serial: {$gte: 10}})").await["count"], DOCUMENTS - 10);
        assert_eq!(count_where(&node, db, "c").await, 10);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_that_cannot_be_split_is_rejected_before_any_write() {
    let node = node_with_small_steps().await;
    for db in ["json", "bson"] {
        let in_steps = format!("{db}&steps=start");
        for (statement, reason) in [
            ("UPDATE c SET n = 1 WHERE serial > (SELECT AVG(serial) FROM c)", "subquery"),
            ("DELETE FROM c WHERE TRUE RETURNING n", "RETURNING"),
            ("db.c.updateMany({}, {$set: {n: ObjectId()}})", "generated value"),
            ("db.c.updateMany({}, [{$set: {n: '$$r'}}], {let: {r: {$rand: {}}}})", "generated value"),
            ("db.c.updateOne({}, {$set: {n: 1}})", "can be split"),
            ("db.c.bulkWrite([{deleteMany: {filter: {}}}])", "can be split"),
            ("db.runCommand({delete: 'c', deletes: [{q: {}, limit: 0}]})", "can be split"),
            ("INSERT INTO c SELECT n FROM c", "can be split"),
            ("db.c.drop()", "can be split"),
            ("SELECT * FROM c", "can be split"),
        ] {
            assert_error(&run(&node, &in_steps, statement).await, "bad_request", reason);
        }

        let in_transaction = format!("{in_steps}&tx={}", begin(&node).await);
        assert_error(&run(&node, &in_transaction, INCREMENT).await, "bad_request", "a transaction is atomic");
        assert_error(&run(&node, &format!("{in_steps}&format=csv"), INCREMENT).await, "bad_request", "no rows");
        assert_eq!(count_where(&node, db, "c WHERE n = 0").await, DOCUMENTS);
        assert_eq!(count_where(&node, db, "c").await, DOCUMENTS);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn names_and_types_are_checked_in_all_matches_and_only_at_the_start() {
    let node = node_with_small_steps().await;
    for db in ["json", "bson"] {
        // No sample has this document, and only a later step would meet it.
        run_ok(&node, db, "db.c.insertOne({_id: '0300x', n: 0, Paid: true, zip: 10115})").await;
        for (statement, reason) in [
            ("UPDATE c SET n = 1 WHERE paid IS NULL", "did you mean \"Paid\""),
            ("UPDATE c SET n = 1 WHERE zip IS NULL OR zip <> TRUE", "zip with boolean"),
            ("UPDATE c SET n = 1 WHERE serial <> TRUE", "serial with boolean"),
        ] {
            assert_error(&run(&node, &format!("{db}&steps=start"), statement).await, "bad_request", reason);
            run(&node, &format!("{db}&steps=start&strict=false"), statement).await.ok();
        }
        assert_eq!(count_where(&node, db, "c WHERE n = 0").await, DOCUMENTS + 1);

        // The first step deletes the only document that has the field.
        run_ok(&node, db, "db.c.insertOne({_id: '0', paid: null})").await;
        assert_eq!(run_in_steps(&node, db, "DELETE FROM c WHERE paid IS NULL").await["count"], DOCUMENTS + 2);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_of_a_failed_step_continues_once_the_cause_is_gone() {
    let node = node_with_small_steps().await;
    let statement = "UPDATE c SET n = n + 1, u = serial WHERE serial + 1 > 0";
    run_ok(&node, "json", "db.c.createIndex({u: 1}, {unique: true, sparse: true})").await;
    run_ok(&node, "json", "db.c.insertOne({_id: 'duplicate', u: 300})").await;
    run_ok(&node, "json", "db.c.updateOne({serial: 50}, {$set: {n: 'text'}})").await;

    // `apply` stores this error, and the node raises the next one itself.
    let (failure, token) = follow(&node, "json", statement, start(&node, "json", statement).await).await;
    assert_error(&failure, "conflict", "unique");
    let done = count_where(&node, "json", "c WHERE n = 1").await.as_u64().unwrap();
    assert!((1..300).contains(&done), "{done}");

    run_ok(&node, "json", "db.c.deleteOne({_id: 'duplicate'})").await;
    let (failure, token) = follow(&node, "json", statement, token).await;
    failure.error("bad_request");

    run_ok(&node, "json", "db.c.updateOne({serial: 50}, {$set: {n: 0}})").await;
    assert_eq!(follow(&node, "json", statement, token).await.0.ok()["count"], DOCUMENTS);
    assert_eq!(count_where(&node, "json", "c WHERE n = 1").await, DOCUMENTS);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_step_names_its_document() {
    let node = node_with_small_steps().await;
    node.put("/api/cluster/settings", json!({"maxDocumentBytes": 4096})).await.ok();
    let assert_fails_at = async |db, statement, code, id: &str| {
        let (failure, _) = follow(&node, db, statement, json!("start")).await;
        let error = assert_error(&failure, code, &format!("the document with the _id \"{id}\""));
        assert_eq!(error["document"], id, "{db}: {statement}");
    };

    for db in ["json", "bson"] {
        run_ok(&node, db, "db.c.updateMany({serial: {$lt: 20}}, {$set: {sum: 5}})").await;
        let odd = json!({"n": "text", "pad": "x".repeat(3000), "sum": 0, "limited": 99});
        run_ok(&node, db, &format!("db.c.updateOne({{_id: '0450'}}, {{$set: {odd}}})")).await;
        run_ok(&node, db, "db.c.createIndex({u: 1}, {unique: true, sparse: true})").await;
        run_ok(&node, db, "db.c.insertOne({_id: 'holder', n: 0, u: 150, pad: ''})").await;
        run_ok(&node, db, "db.runCommand({collMod: 'c', validator: {limited: {$not: {$gte: 100}}}})").await;

        for (statement, code) in [
            (INCREMENT, "bad_request"),
            ("db.c.updateMany({}, {$inc: {n: 1}})", "bad_request"),
            ("db.c.updateMany({}, [{$set: {n: {$add: ['$n', 1]}}}])", "bad_request"),
            ("DELETE FROM c WHERE CAST(n AS INTEGER) = -1", "bad_request"),
            ("db.c.updateMany({$expr: {$gte: [{$toInt: '$n'}, 0]}}, {$inc: {other: 1}})", "bad_request"),
            ("db.c.updateMany({}, {$inc: {limited: 1}})", "validation_failed"),
            ("db.c.updateMany({limited: 99}, {$inc: {limited: 1}})", "validation_failed"),
            ("UPDATE c SET u = serial WHERE serial >= 0", "conflict"),
            ("UPDATE c SET pad = pad || pad WHERE TRUE", "too_large"),
        ] {
            assert_fails_at(db, statement, code, "0450").await;
        }

        // Steps would fail on the same document.
        let atomic = run(&node, db, "UPDATE c SET pad = pad || pad WHERE _id IN ('0449', '0450')").await;
        assert_eq!(atomic.error("too_large").get("steps"), None);
    }

    run_ok(&node, "json", "db._rules.insertOne({_id: 'r', c: [{sum: {type: 'non_negative'}}]})").await;
    assert_fails_at("json", "db.c.updateMany({sum: {$gte: 0}}, {$inc: {sum: -1}})", "validation_failed", "0450").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_filter_names_its_document_also_in_searches_and_index_scans() {
    let node = node_with_small_steps().await;
    let place = json!({"type": "Point", "coordinates": [1, 1]});
    let document = |id, n, code| json!({"_id": id, "n": n, "code": code, "text": "green tea", "place": place});
    let documents = json!([document("a", 1, "b".into()), document("b", 0, "a".repeat(200) + "!b")]);

    for db in ["json", "bson"] {
        run_ok(&node, db, &format!("db.shops.insertMany({documents})")).await;
        for keys in ["{text: 'text'}", "{place: '2dsphere'}", "{code: 1}", "{'$**': 1}"] {
            run_ok(&node, db, &format!("db.shops.createIndex({keys})")).await;
        }

        for search in [
            "$text: {$search: 'tea'}".to_owned(),
            r#"$text: {$search: '"green tea"'}"#.to_owned(),
            format!("place: {{$near: {{$geometry: {place}}}}}"),
            format!("place: {{$geoIntersects: {{$geometry: {place}}}}}"),
            "code: {$gte: 'a'}".to_owned(),
            "n: {$lt: 5}".to_owned(),
        ] {
            let statement = format!("db.shops.deleteMany({{{search}, $expr: {{$divide: [1, '$n']}}}})");
            let (failure, _) = follow(&node, db, &statement, json!("start")).await;
            assert_eq!(assert_error(&failure, "bad_request", r#"the _id "b")"#)["document"], "b", "{db}: {search}");
        }
    }

    // The pattern is tried on the key of the index, without the document.
    let statement = r"db.shops.deleteMany({code: /^(a+)+\1b$/}, {hint: {code: 1}})";
    let (failure, _) = follow(&node, "bson", statement, json!("start")).await;
    assert_eq!(failure.error("too_large")["document"], "b");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_message_of_a_failed_step_has_the_id_as_a_filter_would() {
    let node = node_with_small_steps().await;
    let object_id = r#"{"$oid":"65a000000000000000000001"}"#;

    for (db, id, id_text) in [
        ("json", r#""7""#, "7"),
        ("bson", "7", "7"),
        ("bson", r#""7""#, r#""7""#),
        ("bson", r#""ada""#, "ada"),
        ("bson", object_id, object_id),
        ("json", r#""é\"\u200b""#, "é\"\u{200b}"),
        ("bson", r#""a\u0001\n\u007f\udb40\udc01""#, "a\u{1}\n\u{7f}\u{e0001}"),
    ] {
        node.post(&format!("/api/doc?db={db}&col=ids"), json!({"_id": id.parse::<Value>().unwrap(), "n": "text"}))
            .await
            .ok();

        let (failure, _) = follow(&node, db, "UPDATE ids SET n = n + 1 WHERE TRUE", json!("start")).await;
        let error = assert_error(&failure, "bad_request", &format!("(in the document with the _id {id})"));
        assert_eq!(error["document"], id_text);

        assert_eq!(run_in_steps(&node, db, "DELETE FROM ids WHERE TRUE").await["count"], 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_cannot_continue_safely_changes_nothing() {
    let node = node_with_small_steps().await;
    let token = start(&node, "json", INCREMENT).await;
    let assert_final =
        |response: Answer, code, part| assert_eq!(assert_error(&response, code, part)["resumable"], false);

    let damaged = json!(token.as_str().unwrap().replacen(".2.", ".3.", 1));
    for (db, statement, token) in [
        ("json", INCREMENT, &damaged),
        ("json", INCREMENT, &json!("true")),
        ("json", "UPDATE c SET n = n + 2 WHERE TRUE", &token),
        ("bson", INCREMENT, &token),
    ] {
        assert_final(step(&node, db, statement, token).await, "bad_request", "not a token of this statement");
    }

    let numbering = "UPDATE numbered SET n = 1 WHERE TRUE";
    for batch in 0..4 {
        let documents = Vec::from_iter((1..=100).map(|n| json!({"_id": 100 * batch + n, "pad": "x".repeat(150)})));
        node.post("/api/docs?db=bson&col=numbered", json!(documents)).await.ok();
    }
    let numbered = step(&node, "bson", numbering, &start(&node, "bson", numbering).await).await.ok();

    // Its response is lost, and other clients then displace the session of the run.
    let first = step(&node, "json", &format!("/* again */ {INCREMENT}\n"), &token).await.ok();
    node.put("/api/cluster/settings", json!({"maxSessions": 100})).await.ok();
    for session in 0..300 {
        let request = node.request("POST", "/api/doc?db=json&col=other").body("{}");
        node.send(request.header("Jettra-Session", format!("s{session};1;0"))).await.ok();
    }
    assert_final(step(&node, "json", INCREMENT, &token).await, "conflict", "expired");
    assert_final(step(&node, "json", INCREMENT, &first["next"]).await, "conflict", "the last with the _id");
    assert_eq!(count_where(&node, "json", "c WHERE n = 1").await, first["count"]);
    assert_eq!(count_where(&node, "json", "c WHERE n > 1").await, 0);

    let position = format!("the last with the _id {},", numbered["count"]);
    assert_error(&step(&node, "bson", numbering, &numbered["next"]).await, "conflict", &position);

    let token = start(&node, "bson", INCREMENT).await;
    run_ok(&node, "bson", "db.c.drop()").await;
    fill(&node, "bson", "c").await;
    assert_final(step(&node, "bson", INCREMENT, &token).await, "conflict", "replaced");
    assert_eq!(count_where(&node, "bson", "c WHERE n = 0").await, DOCUMENTS);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_client_resumes_the_steps_of_a_collection() {
    let node = node_with_small_steps().await;
    let update = |client: JettraClient| {
        let documents =
            client.database("bson").collection::<Value>("c").collation(json!({"locale": "en", "strength": 1}));
        documents.update_many_in_steps(json!({"pad": "X".repeat(120)}), json!({"$inc": {"n": 1}}))
    };

    let mut steps = update(client_of(&node));
    assert!(steps.step().await.unwrap());
    let token = steps.token().unwrap().to_owned();
    assert!(steps.step().await.unwrap());
    assert_eq!(count_where(&node, "bson", "c WHERE n = 1").await, steps.matched());

    let mut resumed = update(client_of(&node)).resume(token);
    assert_eq!(resumed.run().await.unwrap().modified, Some(DOCUMENTS));
    assert_eq!((resumed.step().await.unwrap(), resumed.token()), (false, None));
    assert_eq!(count_where(&node, "bson", "c WHERE n = 1").await, DOCUMENTS);

    let client = client_of(&node);
    let transaction = client.begin().await.unwrap();
    let rejected = transaction.client().database("bson").command_in_steps(INCREMENT).run().await.unwrap_err();
    assert_eq!(rejected.code(), Some(ErrorCode::BadRequest));

    let documents = client.database("bson").collection::<Value>("c");
    assert!(matches!(documents.delete_many_in_steps("{").run().await, Err(jettra_client::Error::InvalidInput { .. })));
    assert_eq!(documents.delete_many_in_steps("{}").run().await.unwrap().count, Some(DOCUMENTS));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_that_ended_at_an_erased_document_is_not_applied_again() {
    let node = node_with_small_steps().await;
    let token = start(&node, "json", INCREMENT).await;
    let count = step(&node, "json", INCREMENT, &token).await.ok()["count"].as_u64().unwrap();
    let last = run_ok(&node, "json", "SELECT MAX(_id) AS id FROM c WHERE n = 1").await[0]["id"].take();
    node.post("/api/history/erase?db=json&col=c", json!({ "ids": [last] })).await.ok();

    assert_eq!(step(&node, "json", INCREMENT, &token).await.error("conflict")["resumable"], false);
    assert_eq!(count_where(&node, "json", "c WHERE n = 1").await, count - 1);
}
