//! Patterns and schemas for which the libraries of 0.7.0 have other results.

use serde_json::{Value, json};

use super::{make_leader, released_nodes, replace, start};
use crate::common::{Answer, Cluster, LIMIT, Node};
use crate::compatibility::released::V0_7;

const RULES: &str = "/api/doc?db=d&col=_rules";
const DOCUMENTS: &str = "/api/doc?db=d&col=c";

/// Only this release finds a word boundary in `éb`.
fn changed_rule() -> Value {
    let schema = json!({ "properties": { "s": { "pattern": r"\bb" } } });
    json!({ "_id": "words", "c": [{ ".": { "type": "schema", "value": schema } }] })
}

async fn run(node: &Node, command: &str) -> Answer {
    node.post("/api/command?db=typed", json!({ "command": command })).await
}

/// Three members with the `bson` database `typed`, of which the last one runs this release.
async fn mixed_cluster() -> Cluster {
    let mut cluster = released_nodes(&V0_7).await;
    start(&mut cluster).await;
    cluster.nodes[0].post("/api/dbs", json!({ "name": "typed", "model": "bson" })).await.ok();
    replace(&mut cluster, 2, None).await;
    cluster
}

async fn assert_refuses_to_run(node: &mut Node, definition: &str) {
    assert_eq!(node.wait_for_exit(LIMIT).await.code(), Some(2), "{}", node.log_tail(10));
    let log = node.log_tail(5);
    assert!(log.contains(definition) && log.contains("stop all members"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_updates_with_changed_libraries_have_one_result() {
    let cluster = mixed_cluster().await;
    run(&cluster.nodes[0], "db.c.insertOne({_id: 1, s: 'aaa'})").await.ok();
    let names = json!({ "_id": "names", "c": [{ ".": { "type": "schema", "value": { "propertyNames": false } } }] });
    cluster.nodes[0].post(RULES, names).await.ok();

    for leader in [0, 2] {
        make_leader(&cluster, leader).await;
        for (proposer, expected) in [(1, "a"), (2, "aaa")] {
            let node = &cluster.nodes[proposer];
            let found = "{$regexFind: {input: '$s', regex: '(?=a)(a+?)*'}}";
            run(node, &format!("db.c.updateOne({{_id: 1}}, [{{$set: {{found: {found}}}}}])")).await.ok();
            let hour = "{$toString: {$hour: {date: ISODate('2024-07-01T00:00:00Z'), timezone: 'Europe/Berlin'}}}";
            run(node, &format!("db.c.updateOne({{_id: 1}}, [{{$set: {{hour: {hour}}}}}])")).await.ok();

            for reader in &cluster.nodes {
                let stored = run(reader, "db.c.find({_id: 1})").await.ok();
                assert_eq!([&stored[0]["found"]["match"], &stored[0]["hour"]], [expected, "2"], "{}", reader.id);
            }

            // Every member stores this error.
            let request = node.request("POST", DOCUMENTS).header("Idempotency-Key", format!("{leader}-{proposer}"));
            node.send(request.body(r#"{"_id":"x"}"#)).await.error("validation_failed");
        }
    }

    // The new leader rejects changed definitions, whichever member receives them.
    for node in &cluster.nodes[1..] {
        let validator = "db.createCollection('v', {validator: {s: {$regex: '(?=a)'}}})";
        for answer in [node.post(RULES, changed_rule()).await, run(node, validator).await] {
            assert!(answer.status == 409 && answer.body.contains("needs feature level 14"), "{}", answer.summary());
        }
    }
    cluster.digests_agree().await;
    assert!(!cluster.nodes[2].log().contains("fetched the state"), "{}", cluster.nodes[2].log_tail(20));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_a_changed_definition_needs_a_full_stop() {
    let mut cluster = mixed_cluster().await;
    make_leader(&cluster, 0).await;
    let word = json!({ "_id": "x", "s": "éb" });

    // The new member takes the entry from an old member, and then finds the rule in its state.
    cluster.nodes[0].post(RULES, changed_rule()).await.ok();
    cluster.nodes[0].post(DOCUMENTS, &word).await.error("validation_failed");
    assert_refuses_to_run(&mut cluster.nodes[2], "d/_rules").await;

    // The old release still opens its directory.
    cluster.nodes[2].run_program(Some(V0_7.server().await));
    cluster.nodes[2].start().await;
    cluster.settled().await;
    run(&cluster.nodes[0], "db.createCollection('v', {validator: {s: {$regex: '(?=a)'}}})").await.ok();
    cluster.digests_agree().await;

    let node = &mut cluster.nodes[2];
    node.stop_gracefully().await;
    node.run_program(None);
    node.launch();
    assert_refuses_to_run(node, "the validator of typed/v").await;

    for node in &mut cluster.nodes[..2] {
        node.stop_gracefully().await;
        node.run_program(None);
    }
    for node in &mut cluster.nodes {
        node.start().await;
    }
    cluster.settled().await;
    cluster.nodes[0].post(DOCUMENTS, &word).await.ok();
    run(&cluster.nodes[0], "db.v.insertOne({s: 'b'})").await.error("validation_failed");
    cluster.digests_agree().await;
}
