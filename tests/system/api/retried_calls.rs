//! Calls that change indexes, users, passwords or members honour their idempotency key.

use serde_json::{Value, json};

use crate::common::{Answer, Cluster, Node};
use crate::requests::{basic, run_ok};

async fn send(node: &Node, key: &str, method: &str, path: &str, body: &Value) -> Answer {
    node.send(node.request(method, path).header("Idempotency-Key", key).body(body.to_string())).await
}

/// The indexes, collections, documents and users.
async fn contents(node: &Node) -> Vec<Value> {
    let mut all = Vec::new();
    for path in ["/api/index?db=d&col=c", "/api/cols/options?db=d", "/api/query?db=d&col=c", "/api/users"] {
        all.push(node.get(path).await.ok());
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_call_does_not_undo_later_changes() {
    const CREATE_USER: &str = "db.createUser({user: 'eva', pwd: 'long enough', roles: ['read']})";
    const BULK: &str = "db.c.bulkWrite([{deleteMany: {filter: {$expr: {$divide: [1, '$n']}}}}, \
                        {insertOne: {document: {_id: 'b', n: 1}}}], {ordered: false})";
    let node = Node::standalone(json!({})).await;
    run_ok(&node, "d", "db.c.insertOne({_id: 'a', n: 0})").await;

    // Each call is followed by another client's change, and then by its retry.
    let cases = [
        ("db.c.dropIndexes()", "db.c.createIndex({a: 1})"),
        ("db.c.dropIndexes()", "db.c.createIndex({a: 1}, {unique: true})"),
        ("db.c.createIndexes([{b: 1}, {c: 1}])", "db.c.dropIndexes()"),
        ("db.runCommand({createIndexes: 'c', indexes: [{key: {d: 1}, name: 'd'}]})", "db.c.dropIndexes()"),
        ("db.runCommand({createIndexes: 'c', indexes: [{key: {e: 1}, name: 'e'}]})", "db.c.createIndex({f: 1})"),
        ("db.c.dropIndexes(['e'])", "db.c.createIndex({g: 1})"),
        ("db.runCommand({create: 'other'})", "db.other.drop()"),
        (CREATE_USER, "db.grantRolesToUser('eva', ['dbAdmin'])"),
        ("db.grantRolesToUser('eva', ['readWrite'])", "db.revokeRolesFromUser('eva', ['readWrite'])"),
        ("db.dropUser('eva')", CREATE_USER),
        ("db.dropAllUsers()", CREATE_USER),
        (BULK, "db.c.updateOne({_id: 'a'}, {$set: {n: 1}})"),
    ];
    for (n, (call, later)) in cases.into_iter().enumerate() {
        let body = json!({ "command": call });
        let attempt = async || {
            let response = send(&node, &n.to_string(), "POST", "/api/command?db=d", &body).await;
            (response.status, response.header("x-jettra-effect"), response.body)
        };
        let first = attempt().await;
        assert_eq!(first.0 == 200, call != BULK, "{call}: {first:?}");

        run_ok(&node, "d", later).await;
        let before = contents(&node).await;
        assert_eq!(attempt().await, first, "{call}");
        assert_eq!(contents(&node).await, before, "{call}");
    }

    let other = json!({ "command": "db.c.dropIndexes('*')" });
    send(&node, "0", "POST", "/api/command?db=d", &other).await.error("conflict");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_leaves_later_pauses_passwords_and_logins_alone() {
    let mut cluster = Cluster::start(2).await;
    let place = cluster.leader().await;
    let member = json!({ "node": cluster.nodes[1 - place].id });
    let node = &mut cluster.nodes[place];

    let first = send(node, "resume", "POST", "/api/cluster/resume", &member).await.ok();
    node.post("/api/cluster/pause", &member).await.ok();
    assert_eq!(send(node, "resume", "POST", "/api/cluster/resume", &member).await.ok(), first);
    assert!(node.get("/api/cluster").await.body.contains("PAUSED"));

    node.post("/api/change-password", json!({ "newPassword": "the first one" })).await.ok();
    node.authorize(basic("admin", "the first one"));
    let change = json!({ "oldPassword": "the first one", "newPassword": "the second one" });
    send(node, "password", "POST", "/api/change-password", &change).await.ok();
    node.authorize(basic("admin", "the second one"));
    send(node, "password", "POST", "/api/change-password", &change).await.ok();

    for (method, path, body) in
        [("DELETE", "/api/tokens?id=all", Value::Null), ("POST", "/api/logout", json!({ "everywhere": true }))]
    {
        send(node, path, method, path, &body).await.ok();
        let login = node.post("/api/login", json!({ "username": "admin", "password": "the second one" })).await.ok();
        send(node, path, method, path, &body).await.ok();

        let token = login["token"].as_str().unwrap();
        node.send(node.anonymous("GET", "/api/dbs").header("Authorization", token)).await.ok();
    }
}
