//! A field of a request body that names a parameter of the route takes effect, and an unknown one is rejected.

use serde_json::json;

use crate::common::{Cluster, Node, Route, declared_routes};

#[tokio::test(flavor = "multi_thread")]
async fn parameters_in_the_body_take_effect() {
    let cluster = Cluster::start(2).await;
    let place = cluster.leader().await;
    let (leader, follower) = (&cluster.nodes[place], &cluster.nodes[1 - place]);
    for path in ["/api/cluster/deregister", "/api/cluster/stop", "/federated/removePeer"] {
        leader.post(path, json!({ "node": follower.id, "force": true, "dry_run": true })).await.ok();
    }
    follower.post("/federated/stop", json!({ "dry_run": true })).await.ok();
    assert_eq!(follower.get("/api/cluster").await.ok()["nodes"].as_array().unwrap().len(), 2);
    // JettraDBVM's web UI sends these fields.
    let peer = json!({ "url": follower.url(), "name": "second", "token": "" });
    leader.post("/api/federated/raft/addPeer?dry_run=true", &peer).await.ok();
    leader.post("/api/cluster/register?dry_run=true", &peer).await.error("bad_request");
    follower.post("/api/dbs", json!({ "name": "d", "forward": false })).await.error("not_leader");

    leader.post("/api/docs?db=d&col=c", json!([{ "_id": "a" }, { "_id": "b" }, { "_id": "c" }])).await.ok();
    let tx = leader.post("/api/tx/begin", "").await.ok()["txID"].take();
    let command = json!({ "command": "DELETE FROM c WHERE _id = 'a'", "db": "d", "tx": tx, "timeout": null });
    follower.post("/api/command", command).await.ok();
    let batch = json!({ "tx": tx, "operations": [{ "op": "delete", "db": "d", "col": "c", "id": "b" }] });
    leader.post("/api/batch", batch).await.ok();
    leader.send(leader.request("DELETE", "/api/doc?db=d&col=c&id=c").body(json!({ "tx": tx }).to_string())).await.ok();
    assert_eq!(leader.post("/api/query", json!({ "db": "d", "col": "c", "tx": tx })).await.ok(), json!([]));
    leader.post("/api/tx/rollback", json!({ "txID": tx })).await.ok();
    assert_eq!(leader.get("/api/count?db=d&col=c").await.ok()["count"], 3);

    for path in ["/api/index", "/api/index?dry_run=true"] {
        leader.post(path, json!({ "db": "d", "col": "c", "field": "price", "dry_run": true })).await.ok();
    }
    assert!(!leader.get("/api/index?db=d&col=c").await.ok().to_string().contains("price"));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_rejects_an_unknown_field_unless_its_body_is_data() {
    const DATA: [&str; 7] = [
        "/api/cols/options",
        "/api/doc",
        "/api/docs",
        "/api/aggregate",
        "/api/rules/check",
        "/api/import",
        "/api/restore/upload",
    ];
    let node = Node::standalone(json!({})).await;
    let description = node.get("/api/openapi.json").await.ok();
    for Route { method, path, .. } in declared_routes() {
        let operation = &description["paths"][&path][method.to_lowercase()];
        let parameters = operation["parameters"].as_array().map_or(&[][..], Vec::as_slice);
        let is_page = parameters.iter().all(|parameter| parameter["name"] != "timeout");
        let is_data = DATA.contains(&path.as_str()) && !matches!(method.as_str(), "GET" | "DELETE");
        if is_page || is_data {
            continue;
        }

        let required = parameters.iter().filter(|one| one["in"] == "query" && one["required"] == true);
        let query: Vec<String> = required.map(|one| format!("{}=x", one["name"].as_str().unwrap())).collect();
        let url = format!("{}?{}", path.replace("{db}", "x"), query.join("&"));
        let body = if path == "/api/index" { r#"{"surplus":null,"db":"x","col":"x"}"# } else { r#"{"surplus":null}"# };
        let error = node.send(node.request(&method, &url).body(body)).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains("surplus"), "{method} {path}: {error}");
    }

    let document = json!({ "_id": "a", "tx": "t", "db": "other", "surplus": 1 });
    node.post("/api/doc?db=d&col=c", &document).await.ok();
    assert_eq!(node.get("/api/doc?db=d&col=c&id=a").await.ok(), document);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ignored_body_or_an_empty_value_changes_nothing() {
    const DOCUMENT: &str = "/api/doc?db=d&col=c&id=a";
    let node = Node::standalone(json!({})).await;
    node.put(DOCUMENT, "{}").await.ok();

    for (method, path, body, named) in [
        ("POST", "/api/command?db=d", r#"{"command":"DELETE FROM c WHERE TRUE","dry_run":true}"#, "dry_run"),
        ("POST", "/api/command?db=d", r#"{"command":"DELETE FROM c WHERE TRUE","tx":""}"#, "tx is empty"),
        ("POST", "/api/command?db=d", r#"{"command":"DELETE FROM c WHERE TRUE","tx":{}}"#, "must be a string"),
        ("DELETE", "/api/cols?database=d&collection=c", r#"{"dry_run":true}"#, "dry_run"),
        ("DELETE", DOCUMENT, r#"{"if_rev":1}"#, "if_rev"),
        ("DELETE", DOCUMENT, "if_rev=1", "reads no body"),
        ("DELETE", DOCUMENT, r#"["b"]"#, "reads no body"),
        ("DELETE", DOCUMENT, "{ not JSON", "the body"),
        ("DELETE", DOCUMENT, r#"{"id":""}"#, "send it once"),
        ("POST", "/api/cols", r#"{"database":"d","collection":"new","validator":{}}"#, "validator"),
        ("GET", "/api/export?db=d&col=c", r#"{"filter":{"n":1}}"#, "filter"),
        ("GET", "/api/export?db=d&col=c&filter=", "", "filter is empty"),
        ("GET", "/api/count?db=d&col=c&filter=", "", "filter is empty"),
        ("POST", "/api/query?db=other", r#"{"db":"d","col":"c"}"#, "send it once"),
        ("POST", "/api/cluster/upgrade?dry_run=false", r#"{"dry_run":true}"#, "send it once"),
        ("POST", "/api/cluster/upgrade", r#"{"dry_run":true,"dry\u005frun":false}"#, "send it once"),
        ("POST", "/api/cluster/upgrade", r#"{"dry_run":"yes"}"#, "true or false"),
    ] {
        let error = node.send(node.request(method, path).body(body)).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains(named), "{method} {path} {body}: {error}");
    }
    node.post("/api/backup?db=", "").await.error("invalid_name");
    node.put("/api/log-level?node=", json!({ "level": "debug" })).await.error("not_found");
    node.get(DOCUMENT).await.ok();

    for nothing in ["", " \n", "{}", "{ }", "null"] {
        node.send(node.request("GET", DOCUMENT).body(nothing)).await.ok();
        node.send(node.request("DELETE", "/api/doc?db=d&col=c&id=b").body(nothing)).await.ok();
    }
    node.post("/api/command?db=d", json!({ "command": "DELETE FROM c WHERE TRUE", "tx": null })).await.ok();
    node.get(DOCUMENT).await.error("not_found");
}
