//! The OpenAPI document against real nodes: its examples work, and every response matches its schema.

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, declared_routes, eventually};

/// The document that a node serves, and the operations that have succeeded so far.
struct Api {
    document: Value,
    /// The components, changed so that their schemas reject undocumented fields.
    strict_components: Value,
    succeeded: BTreeSet<String>,
}

/// Values that replace those of an operation's example.
#[derive(Default)]
struct Changes {
    parameters: BTreeMap<&'static str, String>,
    body: Option<Bytes>,
}

fn with(name: &'static str, value: &str) -> Changes {
    Changes::default().and(name, value)
}

fn body(json: Value) -> Changes {
    Changes::default().body(json.to_string())
}

impl Changes {
    fn and(mut self, name: &'static str, value: &str) -> Self {
        self.parameters.insert(name, value.to_owned());
        self
    }

    fn body(self, body: impl Into<Bytes>) -> Self {
        Changes { body: Some(body.into()), ..self }
    }
}

struct Response {
    status: u16,
    bytes: Bytes,
    json: Value,
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Api {
    async fn of(node: &Node) -> Api {
        let document = node.get("/api/openapi.json").await.ok();
        let mut strict_components = document["components"].clone();
        for schema in strict_components["schemas"].as_object_mut().unwrap().values_mut() {
            if schema.get("properties").is_some() && schema.get("additionalProperties").is_none() {
                schema["additionalProperties"] = false.into();
            }
        }
        Api { document, strict_components, succeeded: BTreeSet::new() }
    }

    fn operations(&self) -> impl Iterator<Item = (&String, &String, &Value)> {
        members(&self.document["paths"])
            .flat_map(|(path, methods)| members(methods).map(move |(method, operation)| (method, path, operation)))
    }

    fn resolve<'a>(&'a self, value: &'a Value) -> &'a Value {
        value["$ref"].as_str().map_or(value, |target| self.document.pointer(&target[1..]).unwrap())
    }

    fn assert_valid(&self, schema: &Value, value: &Value, context: &str) {
        let root = json!({"allOf": [schema], "components": self.strict_components});
        let validator = jsonschema::draft202012::new(&root).unwrap_or_else(|error| panic!("{context}: {error}"));
        let errors: Vec<String> = validator.iter_errors(value).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{context}: {value}: {errors:#?}");
    }

    /// Sends an operation's example with its required parameters, and checks the response against the document.
    async fn send(&mut self, node: &Node, id: &str, changes: Changes) -> Response {
        let (method, path, operation) = self.operations().find(|(.., found)| found["operationId"] == id).expect(id);
        let (mut path, mut query, mut headers) = (path.clone(), Vec::new(), Vec::new());
        let Changes { mut parameters, body } = changes;
        for parameter in operation["parameters"].as_array().unwrap() {
            let name = parameter["name"].as_str().unwrap();
            let example = (parameter["required"] == true).then(|| text(&parameter["example"]));
            let Some(value) = parameters.remove(name).or(example) else { continue };
            match parameter["in"].as_str().unwrap() {
                "path" => path = path.replace(&format!("{{{name}}}"), &value),
                "query" => query.push((name, value)),
                _ => headers.push((name, value)),
            }
        }
        assert!(parameters.is_empty(), "{id} does not document {parameters:?}");
        let mut request = node.request(&method.to_uppercase(), &path).query(&query);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        if let Some((media_type, content)) = members(&operation["requestBody"]["content"]).next() {
            let body = body.unwrap_or_else(|| text(&content["example"]).into());
            if media_type == "application/json" {
                self.assert_valid(&content["schema"], &serde_json::from_slice(&body).unwrap(), id);
            }
            request = request.body(body);
        }
        let response = self.check(id, operation, request.send().await.unwrap()).await;
        if response.status == 200 {
            self.succeeded.insert(id.to_owned());
        }
        response
    }

    async fn check(&self, id: &str, operation: &Value, mut response: reqwest::Response) -> Response {
        let status = response.status().as_u16();
        let described = self.resolve(&operation["responses"][status.to_string()]);
        assert!(described.is_object(), "{id}: undocumented status {status}: {:?}", response.text().await);
        for name in response.headers().keys().map(|name| name.as_str()) {
            let is_described = members(&described["headers"]).any(|(known, _)| known.eq_ignore_ascii_case(name));
            let is_ours = name.starts_with("x-jettra-") || name == "etag";
            assert!(status != 200 || !is_ours || is_described, "{id}: undocumented header {name}");
        }
        let media_type = response.headers()["content-type"].to_str().unwrap().split(';').next().unwrap().to_owned();
        let content = &described["content"][&media_type];
        assert!(content.is_object(), "{id}: undocumented media type {media_type}");
        let bytes = match media_type.as_str() {
            "text/event-stream" => response.chunk().await.unwrap().unwrap(),
            _ => response.bytes().await.unwrap(),
        };
        let mut json = Value::Null;
        if media_type == "application/json" {
            json = serde_json::from_slice(&bytes).unwrap();
            self.assert_valid(&content["schema"], &json, id);
        }
        Response { status, bytes, json }
    }

    async fn call(&mut self, node: &Node, id: &str, changes: Changes) -> Value {
        let response = self.send(node, id, changes).await;
        assert_eq!(response.status, 200, "{id}: {}", response.json);
        response.json
    }

    /// Runs the unchanged examples of the operations, whose ids are separated by spaces.
    async fn examples(&mut self, node: &Node, ids: &str) {
        for id in ids.split_whitespace() {
            self.call(node, id, Changes::default()).await;
        }
    }

    /// Retries a membership change until the cluster accepts it.
    async fn change_members(&mut self, node: &Node, id: &str, request: Value) {
        let plan = with("dry_run", "true").body(request.to_string());
        assert!(self.call(node, id, plan).await["allowed"].is_boolean(), "{id}");
        eventually(LIMIT, id, async || {
            let response = self.send(node, id, body(request.clone())).await;
            if response.status == 200 { Ok(()) } else { Err(response.json.to_string()) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_parameter_and_body_has_an_example_that_matches_its_schema() {
    let node = Node::standalone(json!({})).await;
    let api = Api::of(&node).await;
    assert!(api.operations().count() >= 91);
    let mut checked = BTreeSet::new();
    for (method, path, operation) in api.operations() {
        let context = format!("{method} {path}");
        let responses = members(&operation["responses"]).map(|(_, response)| api.resolve(response));
        let bodies = responses.chain([&operation["requestBody"]]).flat_map(|body| members(&body["content"]));
        for part in bodies.map(|(_, content)| content).chain(operation["parameters"].as_array().unwrap()) {
            assert!(part["schema"].is_object(), "{context}: {part}");
            if part["schema"]["format"] != "binary" && checked.insert(part.to_string()) {
                api.assert_valid(&part["schema"], part.get("example").expect(&context), &context);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_operation_responds_as_documented() {
    let mut cluster = Cluster::start(3).await;
    let node = &cluster.nodes[0];
    let mut api = Api::of(node).await;
    documents(&mut api, node).await;
    queries(&mut api, node).await;
    files(&mut api, node).await;
    api.examples(
        node,
        "createDatabase listDatabases renameDatabase dropDatabase createCollection renameCollection listCollections
         createCollectionWithOptions alterCollection listCollectionOptions tailCollection describeCollection
         setDatabaseOptions getDatabaseOptions
         dropCollection checkRules checkLiveness checkReadiness getPrometheusMetrics getHostMetrics getConfig getOpenApi
         getWebUi getWebUiFile getCluster diagnoseCluster listClusterEvents streamCluster getClusterSettings
         updateClusterSettings getFederatedNodes getFederatedStatus getFederatedLeader federatedNodeLeader
         getFederatedConfig getNodeReport",
    )
    .await;
    api.examples(node, "setLogLevel getLogLevel resetLogLevel").await;
    api.examples(&cluster.nodes[cluster.leader().await], "checkLeadership").await;
    membership(&mut api, &cluster).await;
    users(&mut api, &mut cluster.nodes[0]).await;

    let ids = declared_routes().into_iter().map(|route| route.operation_id);
    let untested: Vec<String> = ids.filter(|id| !api.succeeded.contains(id)).collect();
    assert!(untested.is_empty(), "call these operations in this test: {untested:?}");
}

async fn documents(api: &mut Api, node: &Node) {
    api.examples(node, "saveDocument getDocument replaceDocument patchDocument saveDocuments deleteDocument").await;
    assert_eq!(api.send(node, "getDocument", Changes::default()).await.status, 404);
    let version = text(&api.call(node, "listVersions", Changes::default()).await[0]);
    api.call(node, "getVersion", with("version", &version)).await;
    api.call(node, "restoreVersion", body(json!({"db": "shop", "col": "users", "id": "ada", "version": version})))
        .await;
    assert_eq!(api.send(node, "saveDocument", with("If-None-Match", "*")).await.status, 409);
    assert_eq!(api.send(node, "saveDocument", with("db", ".")).await.status, 400);
    api.call(node, "writeBatch", with("Idempotency-Key", "order-4711")).await;
    api.call(node, "patchDocument", with("Jettra-Session", "worker-1;1;0")).await;
    for end in ["commitTransaction", "rollBackTransaction"] {
        let id = text(&api.call(node, "beginTransaction", Changes::default()).await["txID"]);
        api.call(node, "patchDocument", with("tx", &id)).await;
        api.call(node, end, with("txID", &id)).await;
    }
}

async fn queries(api: &mut Api, node: &Node) {
    api.examples(
        node,
        "createIndex findDocuments queryDocuments explainQuery countDocuments aggregate runCommand parseValue",
    )
    .await;
    api.examples(node, "watchChanges closeCursor").await;
    // A client that was generated for 0.6.0 sends a boolean.
    let parameters = api.document["paths"]["/api/command"]["post"]["parameters"].as_array().unwrap();
    let strict = parameters.iter().find(|parameter| parameter["name"] == "strict").unwrap()["schema"].clone();
    for level in [json!(true), json!(false), json!("all")] {
        api.assert_valid(&strict, &level, "strict");
        let response = api.send(node, "runCommand", with("strict", &text(&level))).await;
        assert_eq!(response.status, 200, "{level}");
    }
    let update = json!({"command": "DELETE FROM users WHERE _id = 'nobody'"}).to_string();
    let started = api.call(node, "runCommand", with("steps", "start").body(update.clone())).await;
    api.call(node, "runCommand", with("steps", started["next"].as_str().unwrap()).body(update)).await;
    let two_rows = json!({"command": "db.aggregate([{$documents: [{}, {}]}])"});
    let first = node.post("/api/command?db=shop&batch_rows=1", two_rows).await;
    api.call(node, "readCursor", with("cursor", &first.header("x-jettra-cursor").unwrap())).await;
    api.call(node, "findDocuments", with("limit", "1").and("at", "newest")).await;
    api.call(node, "countDocuments", with("filter", r#"{"city":"London"}"#)).await;
    api.call(node, "findDocuments", with("explain", "true").and("filter", r#"{"city":"London","born":1}"#)).await;
    let ttl = json!({
        "database": "shop", "collection": "users", "field": "left", "name": "ttl",
        "filter": {"city": "Paris"}, "expireAfterSeconds": 60,
    });
    api.call(node, "createIndex", body(ttl)).await;
    api.examples(node, "listIndexes listIndexUsage listSlowQueries listContention listOperations killOperation").await;
    api.examples(node, "listJobs").await;
    api.examples(node, "setRetention eraseDocuments getHistory getResumePoint").await;
    api.call(node, "purgeHistory", with("db", "shop").and("col", "_rules")).await;
    let purged = node.post("/api/history/purge?db=shop&col=_rules&clean=true", "").await.ok();
    api.call(node, "getCleanup", with("rev", &purged["rev"].to_string())).await;
    api.call(node, "dropIndex", with("name", "city")).await;
    for command in [
        "db.users.findOne({_id: 'ada'})",
        "db.users.findOne({_id: 'nobody'})",
        "db.users.distinct('city')",
        "db.users.dataSize()",
        "db.users.isCapped()",
        "db.version()",
        "db.users.insertOne({city: 'Paris'})",
    ] {
        api.call(node, "runCommand", body(json!({"command": command}))).await;
    }
    // `Document` accepts any object, so these results are also checked against the schema that is meant for them.
    for (command, schema) in [
        ("db.users.updateOne({_id: 'new'}, {$set: {n: 1}}, {upsert: true})", "CommandSummary"),
        ("db.users.createIndex({seen: 1}, {expireAfterSeconds: 60})", "CommandSummary"),
        ("EXPLAIN SELECT * FROM users", "Explanation"),
    ] {
        let result = api.call(node, "runCommand", body(json!({"command": command}))).await;
        api.assert_valid(&json!({"$ref": format!("#/components/schemas/{schema}")}), &result, command);
    }
}

async fn files(api: &mut Api, node: &Node) {
    api.examples(node, "importFile exportCollection getBackupSchedule listRestores").await;
    for format in ["ndjson", "csv"] {
        api.call(node, "exportCollection", with("format", format)).await;
    }
    let csv = || with("format", "csv").and("on_error", "skip").and("dry_run", "true");
    api.call(node, "importFile", csv().and("types", "n:number").body("_id,n\na,1.5\nb,x\n")).await;
    api.call(node, "importFile", csv().and("header", "none").body("a,b\n")).await;

    let file = text(&api.call(node, "createBackup", with("db", "shop")).await["file"]);
    api.examples(node, "listBackups").await;
    api.call(node, "listBackups", with("detail", "true")).await;
    api.call(node, "undo", body(json!({"db": "shop", "at": "0s", "as": "undone"}))).await;
    api.call(node, "verifyBackup", with("file", &file)).await;
    api.call(node, "restoreBackup", body(json!({"file": file, "db": "copy", "from": "shop", "ttl": false}))).await;
    let backup = api.send(node, "downloadBackup", with("file", &file)).await.bytes;
    for (range, status) in [("bytes=1-", 206), ("bytes=999999999-", 416)] {
        assert_eq!(api.send(node, "downloadBackup", with("file", &file).and("Range", range)).await.status, status);
    }
    api.call(node, "uploadAndRestoreBackup", Changes::default().body(backup)).await;
    api.call(node, "deleteBackup", with("file", &file)).await;
    api.examples(node, "setBackupSchedule alterBackupSchedule").await;
}

/// Runs the membership changes, and leaves node1 as the only member.
async fn membership(api: &mut Api, cluster: &Cluster) {
    let node = &cluster.nodes[0];
    let (node3, url3) = (json!({"node": "node3"}), json!({"url": cluster.nodes[2].peer_url()}));
    api.change_members(node, "upgradeCluster", json!({})).await;
    api.change_members(node, "transferLeadership", json!({"node": "node2"})).await;
    for id in ["pauseNode", "resumeNode", "demoteNode", "promoteNode", "registerNode"] {
        api.change_members(node, id, if id == "registerNode" { url3.clone() } else { node3.clone() }).await;
    }
    cluster.settled().await;
    api.examples(node, "checkSafeToStop").await;
    for id in ["federatedAddPeer", "federatedRaftAddPeer", "apiFederatedRaftAddPeer"] {
        api.call(node, id, with("dry_run", "true").body(url3.to_string())).await;
    }
    for id in ["federatedRemovePeer", "federatedRaftRemovePeer", "apiFederatedRaftRemovePeer", "federatedStop"] {
        api.call(node, id, with("dry_run", "true")).await;
    }
    api.change_members(node, "stopNode", node3.clone()).await;
    assert_eq!(api.send(node, "checkSafeToStop", with("node", "node2")).await.status, 409);
    api.call(node, "upgradeCluster", with("dry_run", "true")).await;
    api.examples(node, "diagnoseCluster getCluster getFederatedStatus").await;
    api.change_members(node, "deregisterNode", node3).await;
    api.change_members(node, "deregisterNode", json!({"node": "node2"})).await;
    api.examples(node, "updateAutopilot updatePlacement getAutopilot").await;
}

async fn users(api: &mut Api, node: &mut Node) {
    api.examples(node, "changePassword").await;
    assert_eq!(api.send(node, "listUsers", Changes::default()).await.status, 401);
    node.authorize(format!("Basic {}", BASE64_STANDARD.encode("admin:correct horse")));
    api.examples(node, "createUser updateUser listUsers deleteUser getAuditLog federatedLogin").await;
    let login = text(&api.call(node, "listTokens", Changes::default()).await[0]["id"]);
    api.call(node, "revokeToken", with("id", &login)).await;
    let token = text(&api.call(node, "login", Changes::default()).await["token"]);
    node.authorize(token);
    api.examples(node, "whoAmI listTokens logout").await;
}
