//! Databases with the `bson` value model, over HTTP.

use serde_json::{Value, json};

use crate::common::{Answer, Cluster, Node, run_to_end};

const OID: &str = r#"{"$oid":"65a000000000000000000001"}"#;

/// Every type in its stored form, in `_id` order.
const DOCUMENTS: &str = r#"{"_id":null,"min":{"$minKey":1},"max":{"$maxKey":1},"gone":{"$undefined":true}}
{"_id":2,"n":1,"double":1.0,"long":{"$numberLong":"1"},"decimal":{"$numberDecimal":"1.10"},"nan":{"$numberDouble":"NaN"}}
{"_id":10,"n":2.5,"at":{"$date":"2024-05-01T10:00:00.000Z"},"early":{"$date":{"$numberLong":"-1"}}}
{"_id":"2","n":3,"symbol":{"$symbol":"s"},"regex":{"$regularExpression":{"pattern":"^a","options":"i"}}}
{"_id":{"b":1,"a":2},"n":4,"nested":[{"ts":{"$timestamp":{"t":1,"i":2}}}],"code":{"$code":"f()"}}
{"_id":{"$oid":"65a000000000000000000001"},"n":5,"bytes":{"$binary":{"base64":"AQI=","subType":"00"}}}
"#;

async fn create(node: &Node) {
    node.post("/api/dbs", json!({"name": "b", "model": "bson"})).await.ok();
}

async fn start() -> Node {
    let node = Node::standalone(json!({})).await;
    create(&node).await;
    node
}

/// Sends a request about a document of `b/c`. `path` ends with `?` or `&`.
async fn by_id(node: &Node, method: &str, path: &str, id: &str, body: &str) -> Answer {
    let id: String = id.bytes().map(|byte| format!("%{byte:02X}")).collect();
    node.send(node.request(method, &format!("{path}db=b&col=c&id={id}")).body(body.to_owned())).await
}

async fn get(node: &Node, id: &str) -> Answer {
    by_id(node, "GET", "/api/doc?", id, "").await
}

async fn export(node: &Node, db: &str, col: &str) -> String {
    node.get(&format!("/api/export?db={db}&col={col}&format=ndjson")).await.body
}

async fn model(node: &Node, db: &str) -> Option<Value> {
    let listed = node.get("/api/dbs").await.ok();
    listed.as_array().unwrap().iter().find(|info| info["name"] == db).unwrap().get("model").cloned()
}

/// Reads a change stream until it has reported `count` documents, and returns their ids.
async fn changed_ids(mut events: reqwest::Response, count: usize) -> Vec<Value> {
    let mut text = String::new();
    loop {
        text += std::str::from_utf8(&events.chunk().await.unwrap().unwrap()).unwrap();
        let data = text.lines().filter_map(|line| serde_json::from_str::<Value>(line.strip_prefix("data: ")?).ok());
        let ids: Vec<Value> = data.filter_map(|data| data.get("id").cloned()).collect();
        if ids.len() >= count {
            return ids;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_are_addressed_by_ids_of_any_type() {
    let node = start().await;
    assert_eq!([model(&node, "b").await, model(&node, "_system").await], [Some(json!("bson")), None]);
    let date = r#"{"$date":"2024-05-01T00:00:00.000Z"}"#;
    let ids = [OID, "5", r#""5""#, r#"{"$numberLong":"6"}"#, "true", date, r#"{"a":1}"#];
    for (id, json) in ids.map(|id| (id, id)).into_iter().chain([("ada", r#""ada""#)]) {
        by_id(&node, "PUT", "/api/doc?", id, r#"{"n":1.0}"#).await.ok();
        let first = format!(r#"{{"_id":{json},"n":1.0}}"#);
        assert_eq!(get(&node, id).await.body, first);
        assert_eq!(node.post("/api/doc?db=b&col=c", format!(r#"{{"n":{OID},"_id":{json}}}"#)).await.ok()["id"], id);
        by_id(&node, "PATCH", "/api/doc?", id, r#"{"n":{"$date":0}}"#).await.ok();
        assert_eq!(get(&node, id).await.ok()["n"], json!({"$date": "1970-01-01T00:00:00.000Z"}));

        by_id(&node, "DELETE", "/api/doc?", id, "").await.ok();
        get(&node, id).await.error("not_found");
        let version = by_id(&node, "GET", "/api/versions?", id, "").await.ok()[2].as_str().unwrap().to_owned();
        assert_eq!(by_id(&node, "GET", &format!("/api/version?version={version}&"), id, "").await.body, first);
        node.post("/api/restore-version", json!({"db": "b", "col": "c", "id": id, "version": version})).await.ok();
        assert_eq!(get(&node, id).await.body, first);
    }
    assert_eq!(get(&node, "5.0").await.ok()["_id"], 5);
    get(&node, r#"{"$oid":"short"}"#).await.error("bad_request");
    by_id(&node, "PUT", "/api/doc?", "5", r#"{"_id":"5"}"#).await.error("bad_request");
    by_id(&node, "PATCH", "/api/doc?", r#"{"a":null}"#, r#"{"_id":{"a":null}}"#).await.error("bad_request");

    let saved = node.post("/api/docs?db=b&col=c", r#"[{"_id":7},{"id":"x"},{"_id":7,"last":true}]"#).await.ok();
    assert_eq!([&saved["ids"][0], &saved["ids"][2]], ["7", "7"]);
    assert!(get(&node, saved["ids"][1].as_str().unwrap()).await.ok()["_id"]["$oid"].is_string());

    let batch = json!({"operations": [
        {"op": "replace", "db": "b", "col": "c", "id": "8", "doc": {}},
        {"op": "replace", "db": "plain", "col": "c", "id": "8", "doc": {}},
        {"op": "delete", "db": "b", "col": "c", "id": OID},
    ]});
    assert_eq!(node.post("/api/batch", batch).await.ok()["results"][2]["id"], OID);
    assert_eq!([get(&node, "8").await.body, export(&node, "plain", "c").await], [r#"{"_id":8}"#, "{\"_id\":\"8\"}\n"]);
    get(&node, OID).await.error("not_found");

    let rules = json!({"c": [{"n": {"type": "unique"}}]});
    node.post("/api/doc?db=b&col=_rules", &rules).await.error("bad_request");
    node.post("/api/rules/check?db=b", &rules).await.error("bad_request");
    assert_eq!(node.get("/api/index?db=b&col=c").await.ok(), json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_on_another_node_finds_typed_ids() {
    let cluster = Cluster::start(2).await;
    let (owner, other) = (&cluster.nodes[0], &cluster.nodes[1]);
    create(owner).await;
    let tx = owner.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    let path = format!("/api/doc?tx={tx}&");
    by_id(other, "PUT", &path, OID, r#"{"n":1}"#).await.ok();
    by_id(other, "PATCH", &path, OID, r#"{"n":2.0}"#).await.ok();
    let document = format!(r#"{{"_id":{OID},"n":2.0}}"#);
    assert_eq!(by_id(other, "GET", &path, OID, "").await.body, document);
    other.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();
    assert_eq!(get(owner, OID).await.body, document);
}

#[tokio::test(flavor = "multi_thread")]
async fn exports_and_imports_preserve_every_type() {
    let node = start().await;
    let imported = node.post("/api/import?db=b&col=c&format=ndjson", DOCUMENTS).await.ok();
    assert_eq!((&imported["inserted"], &imported["warnings"]), (&json!(6), &json!([])));
    assert_eq!(export(&node, "b", "c").await, DOCUMENTS);
    for (col, format) in [("json", "format=json"), ("csv", "format=csv&typed=true")] {
        let file = node.get(&format!("/api/export?db=b&col=c&{format}")).await.body;
        node.post(&format!("/api/import?db=b&col={col}&{format}"), file).await.ok();
        assert_eq!(export(&node, "b", col).await, DOCUMENTS, "{format}");
    }
    let merged = node
        .post("/api/import?db=b&col=json&mode=merge&on_error=skip", r#"{"_id":null}{"_id":2.0,"long":{"$date":0}}"#)
        .await
        .ok();
    assert_eq!([&merged["skipped"], &merged["replaced"]], [1, 1]);

    let plain =
        node.get(r#"/api/export?db=b&col=c&format=csv&fields=_id,at,decimal&filter={"n":{"$in":[1,2.5,5]}}"#).await;
    assert_eq!(plain.body, "_id,at,decimal\n2,,1.10\n10,2024-05-01T10:00:00.000Z,\n65a000000000000000000001,,\n");
    assert!(plain.header("x-jettra-warning").unwrap().contains(r#"of "_id", "decimal";"#));

    let table = "_id,iso,local,text\n7,2024-05-01,31.01.2024,2024-05-01\n";
    node.post("/api/import?db=b&col=table&format=csv&types=local:dmy,text:string", table).await.ok();
    let date = |day: &str| json!({"$date": format!("{day}T00:00:00.000Z")});
    let row = json!({"_id": 7, "iso": date("2024-05-01"), "local": date("2024-01-31"), "text": "2024-05-01"});
    assert_eq!(export(&node, "b", "table").await, format!("{row}\n"));
    node.post("/api/import?db=b&col=keyed&format=csv&key=sku", "sku\n12\n").await.ok();
    assert_eq!(export(&node, "b", "keyed").await, "{\"_id\":12,\"sku\":12}\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn indexes_and_watch_filters_use_bson_types() {
    let node = start().await;
    node.post("/api/docs?db=b&col=c", DOCUMENTS).await.ok();
    let oid: Value = serde_json::from_str(OID).unwrap();
    let partial = json!({"db": "b", "col": "c", "field": "n", "unique": true, "filter": {"owner": oid}});
    for _ in 0..2 {
        node.post("/api/index", &partial).await.ok();
    }
    assert_eq!(node.get("/api/index?db=b&col=c").await.ok()[0]["filter"], json!({"owner": {"$eq": oid}}));
    node.post("/api/doc?db=b&col=c", json!({"_id": 20, "n": 1, "owner": oid})).await.ok();
    let duplicate = node.post("/api/doc?db=b&col=c", json!({"n": {"$numberLong": "1"}, "owner": oid})).await;
    assert_eq!(duplicate.error("conflict")["id"], "20");

    node.post("/api/doc?db=b&col=c", json!({"at": "2020-01-01T00:00:00Z"})).await.ok();
    let ttl = json!({"db": "b", "col": "c", "field": "at", "expireAfterSeconds": 0});
    let report = node.post("/api/index?dry_run=true", ttl).await.ok();
    assert_eq!([&report["ttl"]["expireNow"], &report["ttl"]["withoutDate"]], [1, 7]);

    let watch = async |db: &str, filter: Value| {
        node.request("GET", &format!("/api/watch?db={db}&filter={filter}")).send().await.unwrap()
    };
    let (existing, early) = (watch("b", json!({"owner": oid})).await, watch("later", json!({"n": {"$gt": 1}})).await);
    node.post("/api/docs?db=b&col=d", json!([{"_id": 1, "owner": oid["$oid"]}, {"_id": "1", "owner": oid}])).await.ok();
    by_id(&node, "DELETE", "/api/doc?", r#"{"b":1.0,"a":2}"#, "").await.ok();
    node.post("/api/dbs", json!({"name": "later", "model": "bson"})).await.ok();
    node.post("/api/docs?db=later&col=c", json!([{"n": 1}, {"_id": oid, "n": {"$numberDecimal": "1.5"}}])).await.ok();
    assert_eq!(changed_ids(existing, 2).await, [r#""1""#, r#"{"b":1,"a":2}"#]);
    assert_eq!(changed_ids(early, 1).await, [OID]);
}

#[tokio::test(flavor = "multi_thread")]
async fn restores_preserve_the_model_values_and_indexes() {
    let node = start().await;
    node.post("/api/docs?db=b&col=c", DOCUMENTS).await.ok();
    let filter = json!({"n": {"$gt": {"$numberDecimal": "0.5"}}});
    node.post("/api/index", json!({"db": "b", "col": "c", "field": "n", "unique": true, "filter": filter})).await.ok();
    node.post("/api/doc?db=plain&col=p", "{}").await.ok();
    let indexes = node.get("/api/index?db=b&col=c").await.ok();
    let assert_restored = async |node: &Node, db: &str, col: &str| {
        assert_eq!((model(node, db).await, export(node, db, col).await), (Some(json!("bson")), DOCUMENTS.to_owned()));
        assert_eq!(node.get(&format!("/api/index?db={db}&col={col}")).await.ok(), indexes);
        node.post(&format!("/api/doc?db={db}&col={col}"), r#"{"n":{"$numberLong":"3"}}"#).await.error("conflict");
    };

    let one = node.post("/api/backup?db=b", "").await.ok()["file"].take();
    let all = node.post("/api/backup", "").await.ok()["file"].take();
    let restore = async |options: Value| node.post("/api/restore", options).await;
    let error = restore(json!({"file": one, "db": "plain", "col": "c"})).await.error("conflict");
    assert!(
        error["message"].as_str().unwrap().contains("from a bson database, but plain is a json database"),
        "{error}"
    );
    restore(json!({"file": all, "from": "plain", "db": "b", "col": "p"})).await.error("conflict");
    for (options, db, col) in [
        (json!({"file": one, "db": "copy"}), "copy", "c"),
        (json!({"file": one, "db": "b", "col": "c", "as": "again"}), "b", "again"),
        (json!({"file": one, "db": "new", "col": "c"}), "new", "c"),
        (json!({"file": all, "from": "b", "db": "plain"}), "plain", "c"),
    ] {
        restore(options).await.ok();
        assert_restored(&node, db, col).await;
    }

    let dir = tempfile::tempdir().unwrap();
    let mut restored = Node::new(dir.path(), "restored", json!({}));
    let (file, data) = (node.dir().join("data/backups").join(all.as_str().unwrap()), restored.dir().join("data"));
    let output =
        run_to_end(dir.path(), &["restore", file.to_str().unwrap(), "--data-dir", data.to_str().unwrap()]).await;
    assert!(output.status.success(), "{output:?}");
    restored.start().await;
    assert_restored(&restored, "b", "c").await;
    assert_eq!(model(&restored, "plain").await, None);
}
