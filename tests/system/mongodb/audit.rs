//! The audit log of both ports.

use bson::doc;
use jettra_client::{AuditQuery, JettraClient};
use serde_json::{Value, json};

use super::{PASSWORD, add_user, connect, connect_as, insert, node_with_password};
use crate::common::{Cluster, LIMIT, Node, eventually};

async fn entries(node: &Node, conditions: &str) -> Vec<Value> {
    let page = node.get(&format!("/api/audit?order=asc&limit=1000&{conditions}")).await.ok();
    page["entries"].as_array().unwrap().clone()
}

async fn latest(node: &Node, action: &str) -> Value {
    entries(node, &format!("action={action}")).await.pop().unwrap_or_else(|| panic!("no entry for {action}"))
}

fn revision(entry: &Value) -> u64 {
    u64::from_str_radix(&entry["id"].as_str().unwrap()[..16], 16).unwrap()
}

fn summary(entry: &Value) -> String {
    ["kind", "protocol", "user", "action", "target", "outcome"].map(|name| entry[name].as_str().unwrap_or("")).join("|")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_and_its_audit_entry_share_a_revision_on_every_node() {
    let cluster = Cluster::start(3).await;
    let follower = &cluster.nodes[cluster.followers().await[0]];
    follower.post("/api/doc?db=shop&col=items", "{}").await.ok();

    let drop = || follower.request("DELETE", "/api/cols?database=shop&collection=items").header("idempotency-key", "k");
    let index = follower.send(drop()).await.number("x-jettra-index");
    follower.send(drop()).await.ok();
    let rules = follower.post("/api/doc?db=shop&col=_rules", json!({ "_id": "r", "items": [] })).await.ok();
    follower.post("/api/undo", json!({ "db": "shop", "col": "items", "at": index - 1, "as": "back" })).await.ok();

    for node in &cluster.nodes {
        let [dropped, changed, undone] = &entries(node, "kind=change&target=shop").await[..] else {
            panic!("{:?}", entries(node, "").await)
        };
        assert_eq!(revision(dropped), index);
        assert_eq!(dropped["changes"], json!([{ "field": "documents", "from": "1" }]));
        assert_eq!(revision(changed), rules["rev"]);
        assert_eq!(changed["changes"][0]["field"], "rules shop/r");
        assert_eq!(undone["changes"], json!([{ "field": "documents", "to": "1" }]));
        assert_eq!(entries(node, "action=register&outcome=started").await.len(), 2);
    }
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_entry_says_what_changed_and_contains_no_secret() {
    let node = node_with_password().await;
    let mut admin = connect_as(&node, "admin").await;

    add_user(&node, "eva", "reader", "shop").await;
    let created = json!([{ "field": "password", "to": "(hidden)" }, { "field": "roles", "to": "reader@shop" }]);
    assert_eq!(latest(&node, "set_user").await["changes"], created);
    node.put("/api/users?id=eva", json!({ "role": "owner" })).await.ok();
    let promoted = json!([{ "field": "roles", "from": "reader@shop", "to": "owner@shop" }]);
    assert_eq!(latest(&node, "set_user").await["changes"], promoted);
    admin.run("admin", doc! { "updateUser": "eva", "pwd": "another secret" }).await.ok();
    let rotated = json!([{ "field": "password", "from": "(hidden)", "to": "(hidden)" }]);
    assert_eq!(latest(&node, "set_user").await["changes"], rotated);

    admin.run("shop", doc! { "create": "items", "validator": { "n": 1 } }).await.ok();
    admin.run("shop", doc! { "collMod": "items", "validator": { "n": 2 } }).await.ok();
    let altered = json!({ "field": "validator", "from": r#"{"n":1}"#, "to": r#"{"n":2}"# });
    assert!(latest(&node, "alter_collection").await["changes"].as_array().unwrap().contains(&altered));
    admin.run("shop", doc! { "createIndexes": "items", "indexes": [{ "key": { "n": 1 }, "name": "n" }] }).await.ok();
    assert_eq!(latest(&node, "create_index").await["changes"][0]["field"], "index n");
    node.put("/api/cluster/settings", json!({ "maxVersions": 7 })).await.ok();
    assert_eq!(latest(&node, "set_settings").await["changes"][0]["to"], "7");

    node.delete("/api/users?id=admin").await.error("conflict");
    assert_eq!(summary(&latest(&node, "delete_user").await), "change||admin|delete_user|admin|conflict");
    let everything = node.get("/api/audit").await.body + node.log().as_str();
    assert!(![PASSWORD, "another secret", "$argon2"].iter().any(|secret| everything.contains(secret)));
}

#[tokio::test(flavor = "multi_thread")]
async fn denials_logins_exports_and_backups_are_audited_on_both_ports() {
    let node = node_with_password().await;
    node.post("/api/doc?db=shop&col=items", "{}").await.ok();
    add_user(&node, "eva", "reader", "shop").await;
    let changes = node.get("/api/query?db=_system&col=_audit").await.ok();

    let as_eva = |method, path| node.anonymous(method, path).basic_auth("eva", Some(PASSWORD));
    node.send(as_eva("DELETE", "/api/cols?database=shop&collection=items")).await.error("forbidden");
    node.send(as_eva("POST", "/api/users").body("{}")).await.error("forbidden");
    node.send(as_eva("GET", "/api/audit")).await.error("forbidden");
    node.send(as_eva("GET", "/api/export?db=shop&col=items")).await.ok();
    node.send(node.anonymous("GET", "/api/dbs")).await.error("unauthorized");
    node.post("/api/login", json!({ "username": "eva", "password": "a wrong guess" })).await.error("unauthorized");
    let backup = node.post("/api/backup", "").await.ok();
    let file = backup["file"].as_str().unwrap();
    assert_eq!(node.request("GET", &format!("/api/backup/download?file={file}")).send().await.unwrap().status(), 200);

    let mut driver = connect(&node).await;
    driver.run("admin", doc! { "hello": 1, "client": { "application": { "name": "mongodump" } } }).await.ok();
    driver.login("eva", "a wrong guess").await.unwrap().error(18);
    driver.login("eva", PASSWORD).await.unwrap().ok();
    driver.run("shop", doc! { "drop": "items" }).await.error(13);
    driver.run("shop", insert(doc! {})).await.error(13);
    driver.run("shop", doc! { "find": "items" }).await.ok();

    let download = format!("export|http|admin|download_backup|{file}|ok");
    let expected = [
        "denial|http|eva|access_denied|DELETE /api/cols shop/items|forbidden",
        "denial|http|eva|access_denied|POST /api/users|forbidden",
        "denial|http||access_denied|GET /api/dbs|unauthorized",
        "denial|http|eva|login||unauthorized",
        "denial|mongodb|eva|login||unauthorized",
        "denial|mongodb|eva|access_denied|drop shop/items|forbidden",
        "denial|mongodb|eva|access_denied|insert shop/items|forbidden",
        "login|http|admin|login||ok",
        "login|http|eva|login||ok",
        "login|mongodb|eva|login||ok",
        "export|http|eva|export|shop/items|ok",
        "export|mongodb|eva|export|shop/items|ok",
        "export|http|admin|create_backup|all databases|ok",
        &download,
    ];
    eventually(LIMIT, "every event has an entry", async || {
        let found: Vec<String> = entries(&node, "").await.iter().map(summary).collect();
        let missing = expected.iter().find(|wanted| !found.iter().any(|entry| entry == **wanted));
        missing.map_or(Ok(()), |missing| Err(format!("{missing} is not in {found:#?}")))
    })
    .await;

    assert!(entries(&node, "").await.iter().all(|entry| entry["address"] == "127.0.0.1"));
    assert!(!(node.get("/api/audit").await.body + node.log().as_str()).contains("a wrong guess"));
    assert_eq!(node.get("/api/query?db=_system&col=_audit").await.ok(), changes);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_denials_are_folded_and_counted_exactly_across_a_restart() {
    let mut node = node_with_password().await;
    let client = async |_| {
        let mut connection = connect(&node).await;
        for _ in 0..20 {
            connection.run("shop", doc! { "drop": "items" }).await.error(13);
        }
    };
    futures_util::future::join_all((0..32).map(client)).await;
    node.stop_gracefully().await;
    node.start().await;
    node.catch_up().await;

    let denials = entries(&node, "outcome=failed&target=shop/items").await;
    assert_eq!(denials.iter().map(|entry| entry["count"].as_u64().unwrap()).sum::<u64>(), 640);
    assert!(denials.len() < 10, "{denials:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_log_is_filtered_and_paged_across_kinds() {
    let node = Node::standalone(json!({})).await;
    for (count, name) in (1..).zip(["a", "b"]) {
        node.post("/api/cols", json!({ "database": "shop", "collection": name })).await.ok();
        node.get(&format!("/api/export?db=shop&col={name}")).await.ok();
        eventually(LIMIT, "the export has an entry", async || {
            let exports = entries(&node, "kind=export").await;
            if exports.len() == count { Ok(()) } else { Err(format!("{exports:?}")) }
        })
        .await;
    }

    let client = JettraClient::builder().url(node.url()).build().unwrap();
    let all_pages = async |mut query: AuditQuery| {
        let mut found = Vec::new();
        loop {
            let page = client.get_audit_log(&query.clone().limit(1)).await.unwrap();
            found.extend(page.entries.iter().map(|entry| format!("{} {}", entry.kind, entry.target)));
            let Some(next) = page.next else { return found };
            query = query.after(next);
        }
    };
    let everything = ["change shop/a", "export shop/a", "change shop/b", "export shop/b"];
    assert_eq!(all_pages(AuditQuery::new().since("1h").user("admin").oldest_first()).await, everything);
    assert_eq!(all_pages(AuditQuery::new().target("/a")).await, ["export shop/a", "change shop/a"]);
    for nothing in ["until=1h", "since=2999-01-01T00:00:00Z", "user=adm", "outcome=failed"] {
        assert!(entries(&node, nothing).await.is_empty(), "{nothing}");
    }
    for invalid in ["kind=x", "after=1", "limit=0", "limit=1001", "since=yesterday", "order=up"] {
        node.get(&format!("/api/audit?{invalid}")).await.error("bad_request");
    }
}
