//! Replays the HTTP requests and command lines of the last release. `tests/fixtures/README.md` describes the recordings.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::common::{Cluster, Node, run_to_end};
use crate::recorded::{self, RELEASE, Variables};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Exchange {
    /// The method and the path.
    request: String,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default)]
    body: String,
    /// Variables to set from the response, each with a JSON pointer.
    #[serde(default)]
    save: BTreeMap<String, String>,
    status: u16,
    /// Headers that the response must have.
    #[serde(default)]
    response_headers: Vec<String>,
    response: Value,
}

/// Follows the upgrade step for the removed setting `manualMoves` in `CHANGELOG.md`, after checking that a request
/// which still names it is rejected.
async fn omit_manual_moves(node: &Node, exchange: &mut Exchange) {
    const NAME: &str = "manualMoves";
    if exchange.request != "PUT /api/cluster/settings" {
        return;
    }
    if let Some(settings) = exchange.response.as_object_mut() {
        settings.shift_remove(NAME);
    }

    if exchange.body.contains(NAME) {
        let error = node.put("/api/cluster/settings", &exchange.body).await.error("bad_request");
        assert!(error.to_string().contains("manualMoves was removed"), "{error}");

        let mut changes: Map<String, Value> = serde_json::from_str(&exchange.body).unwrap();
        changes.shift_remove(NAME);
        exchange.body = Value::Object(changes).to_string();
    }
}

/// Follows the upgrade step for SQL that the data contradicts: a statement that had a warning is rejected until it has the
/// comments of its error. The findings have new texts.
async fn confirm_findings(node: &Node, exchange: &mut Exchange) {
    const WARNING: &str = "x-jettra-warning";
    let Some(path) = exchange.request.strip_prefix("POST ").filter(|path| path.starts_with("/api/command")) else {
        return;
    };
    if let Some(Value::Array(findings)) = exchange.response.pointer_mut("/error/warnings") {
        findings.fill(json!("<string>"));
    }
    if !exchange.response_headers.iter().any(|name| name == WARNING) {
        return;
    }

    let command = serde_json::from_str::<Value>(&exchange.body).unwrap()["command"].take();
    let sql = command.as_str().unwrap();
    let error = node.post(path, &exchange.body).await.error("bad_request");
    exchange.body = json!({ "command": format!("{sql} {}", error["confirm"][0].as_str().unwrap()) }).to_string();
    exchange.response_headers.retain(|name| name != WARNING);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_requests_of_0_7_0_get_compatible_responses() {
    let cluster = Cluster::start(1).await;
    let node = &cluster.nodes[0];
    let mut variables = Variables::new(&node.url());
    let mut differences = Vec::new();
    for line in recorded::lines("requests.ndjson") {
        let mut exchange: Exchange = serde_json::from_str(&variables.expand(&line)).unwrap();
        omit_manual_moves(node, &mut exchange).await;
        confirm_findings(node, &mut exchange).await;
        recorded::omit_removed_keys(&mut exchange.response);
        let (method, path) = exchange.request.split_once(' ').unwrap();
        let request = node.request(method, path).body(exchange.body);
        let response = node.send(exchange.headers.iter().fold(request, |request, (k, v)| request.header(k, v))).await;
        let body = serde_json::from_str(&response.body).unwrap_or_else(|_| json!(response.body));
        variables.save(&exchange.save, &body);

        let missing = exchange.response_headers.iter().find(|name| response.header(name).is_none());
        let difference = match missing {
            _ if response.status != exchange.status => Err(format!("the status was {}", exchange.status)),
            Some(name) => Err(format!("the header {name} is missing")),
            None => recorded::compare(&exchange.response, &body),
        };
        differences
            .extend(difference.err().map(|why| format!("{}: {why}; now {}", exchange.request, response.summary())));
    }
    assert!(differences.is_empty(), "programs written against {RELEASE} break:\n{}", differences.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_released_route_parameter_and_flag_still_exists() {
    let node = Node::standalone(json!({})).await;
    let openapi = node.get("/api/openapi.json").await.ok();
    for line in recorded::lines("routes.txt") {
        let words: Vec<&str> = line.split(' ').collect();
        let operation = &openapi["paths"][words[1]][words[0].to_lowercase()];
        assert!(operation.is_object(), "{line}: the route is gone");
        let parameters = operation["parameters"].as_array().map_or(&[][..], Vec::as_slice);
        let now = parameters.iter().filter(|parameter| parameter["in"] == "query");
        for name in words[2..].iter().map(|name| name.trim_end_matches('?')) {
            assert!(now.clone().any(|parameter| parameter["name"] == name), "{line}: {name} is gone");
        }
        for required in now.filter(|parameter| parameter["required"] == true) {
            assert!(words.contains(&required["name"].as_str().unwrap()), "{line}: {required} is now required");
        }
    }
    for line in recorded::lines("server-flags.txt") {
        let (mut command, mut flags) = recorded::command_and_flags(&line);
        flags.retain(|flag| recorded::REMOVED_KEYS.iter().all(|(_, removed)| flag != removed));
        command.push("--help");
        recorded::assert_lists_flags(&run_to_end(node.dir(), &command).await, &flags);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_can_start_beyond_offset_100000() {
    let node = Node::standalone(json!({})).await;
    let file: String = (0..100_004).map(|n| format!("{{\"_id\":\"{n:06}\"}}\n")).collect();
    let import = node.request("POST", "/api/import?db=shop&col=many&format=ndjson").body(file);
    node.send(import.timeout(10 * crate::common::LIMIT)).await.ok();
    let page = node.get("/api/query?db=shop&col=many&limit=2&offset=100001").await;
    assert_eq!(page.ok(), json!([{ "_id": "100001" }, { "_id": "100002" }]));
}
