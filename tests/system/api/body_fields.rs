//! A field of a request body that names a parameter of the route takes effect, and a near miss is rejected.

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
async fn near_misses_in_the_body_are_rejected_and_other_fields_are_accepted() {
    let node = Node::standalone(json!({})).await;
    for (path, body, hint) in [
        ("/api/dbs", r#"{"name":"x","modle":"bson"}"#, "did you mean model?"),
        ("/api/dbs", r#"{"name":"x","Model":"bson"}"#, "did you mean model?"),
        ("/api/cluster/stop", r#"{"node":"n","dryRun":true}"#, "did you mean dry_run?"),
        ("/api/cluster/stop", r#"{"node":"n","froce":true}"#, "did you mean force?"),
        ("/api/cluster/upgrade", r#"{"feature_level":1}"#, "did you mean featureLevel?"),
        ("/api/command?db=x", r#"{"command":"SELECT 1","txID":"t"}"#, "did you mean tx?"),
        ("/api/backup", r#"{"database":"x"}"#, "did you mean db?"),
        ("/api/logout", r#"{"everywere":true}"#, "did you mean everywhere?"),
        ("/api/cluster/upgrade?dry_run=false", r#"{"dry_run":true}"#, "send it once"),
        ("/api/cluster/upgrade", r#"{"dry_run":true,"dry\u005frun":false}"#, "send it once"),
        ("/api/cluster/upgrade", r#"{"dry_run":[true]}"#, "must be a string"),
        ("/api/cluster/upgrade", r#"{"dry_run":"yes"}"#, "true or false"),
    ] {
        let error = node.post(path, body).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains(hint), "{path} {body}: {error}");
    }
    node.post("/api/dbs", json!({ "name": "x", "names": 1, "owner": { "timeout": "never" } })).await.ok();
    let command = json!({ "command": "SELECT 1", "comment": "", "db": "x", "id": 1, "ts": 1, "ctx": 1 });
    node.post("/api/command?db=x", command).await.ok();
    node.post("/api/tx/begin", "{ not JSON").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn every_body_is_inspected_unless_it_is_data() {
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
    for Route { method, path, .. } in declared_routes().into_iter().filter(|route| route.method != "GET") {
        let response = node.send(node.request(&method, &path).body(r#"{"timeout":"soon"}"#)).await;
        let is_data = DATA.contains(&path.as_str()) && method != "DELETE";
        assert_eq!(response.body.contains("is not a duration"), !is_data, "{method} {path}: {}", response.body);
    }
    let document = json!({ "_id": "a", "tx": "t", "db": "other", "timeuot": 1 });
    node.post("/api/doc?db=d&col=c", &document).await.ok();
    assert_eq!(node.get("/api/doc?db=d&col=c&id=a").await.ok(), document);
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_optional_body_fields_are_ignored() {
    let node = Node::standalone(json!({})).await;
    for name in ["txID", "parameters", "transaction", "tx", "timeout", "minIndex", "consistency"] {
        for empty in ["null", "false", "\"\"", "[ ]", "{}"] {
            let body = format!(r#"{{"command":"SELECT 1 AS n","{name}": {empty} }}"#);
            assert_eq!(node.post("/api/command?db=d", body).await.ok(), json!([{ "n": 1 }]));
        }
    }

    // Ignoring these could change the request.
    for (path, body) in [
        ("/api/command?db=d", r#"{"command":"SELECT 1","txID":null,"txID":"t"}"#),
        ("/api/command?db=d", r#"{"command":"SELECT 1","txID":null,"parameters":[0]}"#),
        ("/api/dbs", r#"{"name":"d","foward":false}"#),
    ] {
        assert!(node.post(path, body).await.error("bad_request").to_string().contains("did you mean"));
    }
}
