//! Changes of the log level, by request and by SIGHUP.

use nix::sys::signal::Signal;
use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, eventually};

const ROUTE: &str = "/api/log-level";

async fn wait_for_line(node: &Node, part: &str) -> String {
    eventually(LIMIT, &format!("the log has {part:?}"), async || {
        node.log().lines().find(|line| line.contains(part)).map(str::to_owned).ok_or_else(|| node.log_tail(5))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_changes_which_lines_are_logged() {
    for format in ["human", "json"] {
        let node = Node::standalone(json!({"NodeID": "n", "LogLevel": "error", "LogFormat": format})).await;
        // Each change is logged as a warning, under the level before it.
        for level in ["warn,first=off", "error,second=off", "warn,third=off", "info,fourth=off"] {
            let changed = node.put(ROUTE, json!({"level": level})).await.ok();
            assert_eq!(changed, json!({"node": "n", "level": level, "configured": "error"}));
        }
        wait_for_line(&node, "fourth=off").await;
        assert_eq!(["first=", "second=", "third="].map(|part| node.log().contains(part)), [false, true, false]);

        for level in ["", " ,", "loud", "raft=loud", &"a=off,".repeat(1000)] {
            node.put(ROUTE, json!({"level": level})).await.error("bad_request");
        }
        assert_eq!(node.get("/api/config").await.ok()["LogLevel"], "info,fourth=off");
        assert_eq!(node.delete(ROUTE).await.ok()["level"], "error");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_level_can_be_changed_without_a_leader() {
    let mut cluster = Cluster::start(2).await;
    cluster.nodes[1].catch_up().await;
    cluster.nodes[0].kill();
    cluster.nodes[1].wait_for_readiness(503).await;
    assert_eq!(cluster.nodes[1].put(ROUTE, json!({"level": "debug"})).await.ok()["level"], "debug");
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_reloads_the_level_and_survives_an_invalid_file() {
    let mut node = Node::standalone(json!({"ReloadOnSighup": true, "LogLevel": "error"})).await;
    node.configure("LogLevel", "info");
    node.configure("SlowQueryMs", 7);
    node.signal(Signal::SIGHUP);
    wait_for_line(&node, "reloaded the configuration").await;
    assert!(wait_for_line(&node, "at the next start").await.ends_with("keys=\"SlowQueryMs\""));

    node.configure("LogLevel", "loud");
    node.signal(Signal::SIGHUP);
    assert!(wait_for_line(&node, "failed to reload").await.contains("loud"));
    assert_eq!(node.get(ROUTE).await.ok()["configured"], "info");
    assert!(node.stop_gracefully().await.0.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_stops_a_node_by_default() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::new(root.path(), "n", json!({}));
    // The tests may run under `nohup`.
    node.run_at("localhost", vec!["env".to_owned(), "--default-signal=HUP".to_owned()]);
    node.start().await;
    node.signal(Signal::SIGHUP);
    assert!(node.wait_for_exit(LIMIT).await.success());
}
