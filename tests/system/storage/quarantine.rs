//! The offline tools, on the directory of a member whose data differs from the majority's.

use std::path::Path;

use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, eventually, run_to_end};

const DOCUMENT: &str = "/api/doc?db=shop&col=prices&id=1";
/// These have the same CRC-32, so the log does not notice if one replaces the other.
const RIGHT: &str = "plumless";
const WRONG: &str = "buckeroo";

/// Makes a stopped node apply another value than the others did.
fn alter_log(node: &Node) {
    let data = node.dir().join("data");
    for entry in std::fs::read_dir(data.join("log")).unwrap() {
        let path = entry.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(at) = bytes.windows(RIGHT.len()).position(|window| window == RIGHT.as_bytes()) {
            bytes[at..at + WRONG.len()].copy_from_slice(WRONG.as_bytes());
            std::fs::write(path, bytes).unwrap();
        }
    }
    std::fs::remove_dir_all(data.join("state")).unwrap();
}

/// Runs the server with the words of `command`, checks its exit code, and returns its output.
async fn run(root: &Path, command: &str, code: i32) -> String {
    let output = run_to_end(root, &command.split(' ').collect::<Vec<_>>()).await;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{command}: {printed}");
    printed
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quarantined_directory_becomes_a_new_cluster_only_on_request() {
    let mut cluster = Cluster::start(3).await;
    let root = cluster.nodes[0].dir().parent().unwrap().to_owned();
    cluster.nodes[0].put(DOCUMENT, json!({ "value": RIGHT })).await.ok();
    cluster.nodes[2].catch_up().await;
    cluster.nodes[2].stop_gracefully().await;
    alter_log(&cluster.nodes[2]);
    cluster.nodes[2].start().await;
    eventually(LIMIT, "the third member is in quarantine", async || {
        let response = cluster.nodes[2].try_get(DOCUMENT).await?;
        if response.body.contains("differs") { Ok(()) } else { Err(response.body) }
    })
    .await;

    // Of the two directories that remain, only the quarantined one has the last write.
    cluster.nodes[1].stop_gracefully().await;
    eventually(LIMIT, "a write is acknowledged", async || {
        cluster.nodes[0].try_put("/api/doc?db=shop&col=orders&id=last", "{}").await?.success()
    })
    .await;
    cluster.nodes[2].stop_gracefully().await;
    cluster.nodes[0].kill();

    for command in ["recover --apply node3/data", "clone node3/data", "salvage node3/data --into alone"] {
        assert!(run(&root, command, 2).await.contains("--accept-quarantined"));
    }
    for command in ["recover node2/data node3/data", "recover --apply node2/data node3/data"] {
        assert!(run(&root, command, 2).await.contains("salvage node2/data node3/data"));
    }
    assert!(run(&root, "recover node3/data node1/data", 0).await.contains("the best candidate is node1/data"));

    run(&root, "salvage node2/data node3/data --into combined", 0).await;
    std::fs::remove_dir_all(root.join("node2/data")).unwrap();
    std::fs::rename(root.join("combined"), root.join("node2/data")).unwrap();
    run(&root, "recover --apply node3/data --accept-quarantined", 0).await;

    for (node, value) in cluster.nodes[1..].iter_mut().zip([RIGHT, WRONG]) {
        node.start().await;
        node.wait_for_readiness(200).await;
        assert_eq!(node.get(DOCUMENT).await.ok()["value"], value);
        node.get("/api/doc?db=shop&col=orders&id=last").await.ok();
    }
}
