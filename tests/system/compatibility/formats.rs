//! Data directories at feature levels 1 and 3. Those of later releases are tested in `fixtures/`.
//!
//! A fixture is one file: a line of JSON for each file of a data directory (path and content in base64), then a line
//! for each recorded response.

use std::path::{Path, PathBuf};

use crate::common::Node;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};

pub const PASSWORD: &str = "a password of the fixture";

/// The requests whose responses a fixture records. Append new ones at the end, because older fixtures have responses
/// only for a prefix of this list.
const RECORDED_REQUESTS: [&str; 10] = [
    "/api/dbs",
    "/api/dbs/shop/cols",
    "/api/doc?db=shop&col=users&id=ann",
    "/api/versions?db=shop&col=users&id=ann",
    "/api/query?db=shop&col=users&limit=0",
    "/api/query?db=shop&col=many&limit=0",
    "/api/count?db=shop&col=many",
    "/api/cluster/settings",
    "/api/index?db=shop&col=many",
    "/api/query?db=shop&col=many&hint=n&filter=%7B%22n%22:%7B%22$gte%22:195%7D%7D",
];

pub(super) fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures")
}

pub(super) fn node(root: &Path) -> Node {
    let config = json!({ "Host": "127.0.0.1", "distributed": true, "Bootstrap": true, "NodeID": "node1" });
    let mut node = Node::new(root, "node1", config);
    node.set_env("JETTRA_ADMIN_PASSWORD", PASSWORD);
    node.authorize(format!("Basic {}", BASE64.encode(format!("admin:{PASSWORD}"))));
    node
}

/// A cluster of one node with a password, which has upgraded the directory of the first level.
pub async fn upgraded_node(root: &Path) -> Node {
    let mut node = node(root);
    unpack(&fixtures().join("data-0.1.0-level-1.ndjson"), &node);
    node.start().await;
    node.wait_for_readiness(200).await;
    node
}

/// Returns the body and `ETag` of the response to each request.
async fn answers(node: &Node, questions: &[&str]) -> Vec<Value> {
    let mut all = Vec::new();
    for path in questions {
        let answer = node.get(path).await;
        answer.ok();
        all.push(json!({ "ask": path, "body": answer.body, "etag": answer.header("etag") }));
    }
    all
}

/// Extracts a fixture into the node's data directory, and returns the recorded responses.
pub(super) fn unpack(fixture: &Path, node: &Node) -> Vec<Value> {
    let mut noted = Vec::new();
    for line in std::fs::read_to_string(fixture).unwrap().lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        let Some(path) = line["path"].as_str() else {
            noted.push(line);
            continue;
        };
        let path = node.dir().join("data").join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, BASE64.decode(line["content"].as_str().unwrap()).unwrap()).unwrap();
    }
    noted
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kept_data_directory_opens_as_it_was_left() {
    for level in [1, 3] {
        let fixture = fixtures().join(format!("data-0.1.0-level-{level}.ndjson"));
        let root = tempfile::tempdir().unwrap();
        let mut node = node(root.path());
        let noted = unpack(&fixture, &node);
        node.start().await;
        node.wait_for_readiness(200).await;
        for (now, then) in answers(&node, &RECORDED_REQUESTS[..noted.len()]).await.iter().zip(&noted) {
            if then["ask"] == "/api/cluster/settings" {
                // Later versions may add settings.
                let body = |answer: &Value| serde_json::from_str::<Value>(answer["body"].as_str().unwrap()).unwrap();
                let (now, then) = (body(now), body(then));
                assert!(then.as_object().unwrap().iter().all(|(name, value)| now[name] == *value), "{then} {now}");
                continue;
            }
            assert_eq!(now, then, "{}", fixture.display());
        }
        let last = noted.iter().filter_map(|line| line["etag"].as_str()?.trim_matches('"').parse::<u64>().ok()).max();
        let saved = node.post("/api/doc?db=shop&col=users", json!({ "_id": "new" })).await.ok();
        assert!(saved["rev"].as_u64() > last, "revisions go on");
        node.restart().await;
        node.get("/api/doc?db=shop&col=users&id=new").await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standalone_node_of_the_first_level_raises_itself() {
    let root = tempfile::tempdir().unwrap();
    let mut node = node(root.path());
    node.configure("distributed", false);
    unpack(&fixtures().join("data-0.1.0-level-1.ndjson"), &node);
    node.start().await;
    node.wait_for_readiness(200).await;
    assert_eq!(node.get("/api/cluster").await.ok()["featureLevel"], crate::common::supported_level());

    let index = json!({ "database": "shop", "collection": "many", "field": "n", "unique": true });
    assert_eq!(node.post("/api/index", &index).await.ok()["status"], "created");
    node.post("/api/users", json!({ "username": "rita", "password": PASSWORD })).await.ok();
    let rules = json!({ "many": [{ "n": { "type": "non_negative" } }] });
    node.post("/api/doc?db=shop&col=_rules", rules).await.ok();
    node.post("/api/doc?db=shop&col=many", json!({ "n": -1 })).await.error("validation_failed");
    // Membership calls still need a distributed node.
    node.post("/api/cluster/pause", json!({ "node": "node1" })).await.error("conflict");
}

/// Lists the files in `dir` recursively, as relative paths.
pub(super) fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![dir.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() { folders.push(path) } else { found.push(path.strip_prefix(dir).unwrap().to_owned()) }
        }
    }
    found.sort();
    found
}
