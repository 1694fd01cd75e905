//! A number of a `Jettra-Session` belongs to one request.

use serde_json::json;

use crate::common::{Answer, Cluster, Node};
use crate::compatibility::levels::{old_node, upgrade};

/// Sends `METHOD path body` as the first request of a session.
async fn send(node: &Node, session: &str, request: &str) -> Answer {
    let [method, path, body] = request.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{request}") };
    node.send(node.request(method, path).header("Jettra-Session", format!("{session};1;0")).body(body.to_owned())).await
}

fn command(db: &str, statement: &str) -> String {
    format!("POST /api/command?db={db} {}", json!({ "command": statement }))
}

fn assert_rejected(response: &Answer) {
    let error = response.error("conflict").to_string();
    assert!(error.contains("Jettra-Session number came with another request"), "{error}");
}

const BULK: &str = "db.c.bulkWrite([{insertOne: {document: {}}}, {updateMany: {filter: {}, update: {$inc: {n: 1}}}}], {ordered: false})";

#[tokio::test(flavor = "multi_thread")]
async fn a_session_number_serves_only_retries_of_its_request() {
    let cluster = Cluster::start(3).await;
    let nodes = &cluster.nodes;
    for db in ["json", "bson"] {
        nodes[0].post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        let contents = async || nodes[0].get(&format!("/api/query?db={db}&col=c")).await.ok();
        let requests = [
            format!(r#"POST /api/doc?db={db}&col=c {{"_id":"a","n":0}}"#),
            format!(r#"POST /api/doc?db={db}&col=c {{"_id":"b","n":0}}"#),
            format!(r#"PUT /api/doc?db={db}&col=c&id=x {{"n":0}}"#),
            format!(r#"PUT /api/doc?db={db}&col=c&id=y {{"n":0}}"#),
            command(db, "UPDATE c SET n = n + 1 WHERE TRUE"),
            command(db, BULK),
            command(db, "db.c.aggregate([{$set: {n: {$add: ['$n', 1]}}}, {$merge: 'c'}])"),
            command(db, "db.c.createIndex({n: 1})"),
        ];

        for (n, request) in requests.iter().enumerate() {
            let session = format!("{db}{n}");
            send(&nodes[n % 3], &session, request).await.ok();
            let before = contents().await;

            for (other, node) in requests.iter().filter(|other| *other != request).zip(nodes.iter().cycle()) {
                assert_rejected(&send(node, &session, other).await);
            }
            for node in nodes {
                send(node, &session, &request.replacen('?', "?timeout=25s&", 1)).await.ok();
            }
            assert_eq!(contents().await, before, "{request}");
        }
    }

    let tx = nodes[0].post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    let insert = |n: u32| format!(r#"POST /api/doc?db=json&col=c&tx={tx} {{"n":{n}}}"#);
    let first = send(&nodes[1], "tx", &insert(1)).await.ok();
    for node in nodes {
        assert_rejected(&send(node, "tx", &insert(2)).await);
        assert_eq!(send(node, "tx", &insert(1)).await.ok(), first);
    }

    // Of 32 clients that race for one number with two requests, those with the winning request succeed.
    let race = async |n: usize| {
        send(&nodes[n % 3], "race", &format!(r#"POST /api/doc?db=json&col=race {{"n":{}}}"#, n % 2)).await
    };
    let responses = futures_util::future::join_all((0..32).map(&race)).await;
    assert_eq!(responses.iter().filter(|response| response.status == 200).count(), 16);
    assert_eq!(nodes[0].get("/api/count?db=json&col=race").await.ok()["count"], 1);
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_numbered_request_without_a_stored_hash_can_be_retried() {
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 10).await;
    let insert = "POST /api/doc?db=d&col=c {}";
    let bulk = command("d", BULK);
    let first = [send(&node, "one", insert).await.ok(), send(&node, "bulk", &bulk).await.ok()];

    upgrade(&mut node).await;
    assert_eq!([send(&node, "one", insert).await.ok(), send(&node, "bulk", &bulk).await.ok()], first);
    assert_eq!(node.get("/api/count?db=d&col=c").await.ok()["count"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_of_returning_reports_that_it_was_applied() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=d&col=c", json!({ "_id": "a", "n": 0 })).await.ok();
    let update = command("d", "UPDATE c SET n = n + 1 WHERE _id = 'a' RETURNING n");

    assert_eq!(send(&node, "s", &update).await.ok(), json!([{ "n": 1 }]));
    let error = send(&node, "s", &update).await.error("conflict").to_string();
    assert!(error.contains(r#""applied":true"#), "{error}");
    assert_eq!(node.get("/api/doc?db=d&col=c&id=a").await.ok()["n"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_may_have_another_cache_buster() {
    let node = Node::standalone(json!({})).await;
    for (col, header, value) in [("a", "Jettra-Session", "s;1;0"), ("b", "Idempotency-Key", "k")] {
        let mut responses = Vec::new();
        for buster in ["&_=1", "&_=2", ""] {
            let request = node.request("POST", &format!("/api/doc?db=d&col={col}{buster}")).header(header, value);
            responses.push(node.send(request.body("{}")).await.ok());
        }

        assert!(responses.iter().all(|response| *response == responses[0]), "{header}: {responses:?}");
        assert_eq!(node.get(&format!("/api/query?db=d&col={col}")).await.ok().as_array().unwrap().len(), 1);
    }
}
