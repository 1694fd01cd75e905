//! The programs of the Connect page run as they are shown.

use std::path::Path;

use serde_json::json;

use crate::browser::Browser;
use crate::common::{Cluster, Node, Tunnel, free_ports, process};

const PASSWORD: &str = "a $dollar: 'with' \"quotes\"";
const USER: &str = "eva@example.org";
const DATABASE: &str = "it's-a-shop";

async fn add_data_and_user(node: &Node) {
    node.post("/api/dbs", json!({ "name": DATABASE, "model": "bson" })).await.ok();
    node.post("/api/cols", json!({ "database": DATABASE, "collection": "invoices" })).await.ok();
    let user = json!({ "username": USER, "password": PASSWORD, "role": "reader", "allowed_dbs": [DATABASE] });
    node.post("/api/users", user).await.ok();
}

/// Runs the snippet of one client, and returns its text.
async fn run_snippet(browser: &Browser, client: &str) -> String {
    let snippet = browser.shows(&format!("#connect-{client} pre"), "shop").await;
    assert!(!snippet.contains("$dollar"), "{snippet}");

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("snippet");
    std::fs::write(&file, &snippet).unwrap();
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests");
    let mut command = match client {
        "rust" => process::toolchain_command(tests.join("outside/run")),
        "driver" => process::toolchain_command(tests.join("mongodb/run")),
        _ => process::command("sh"),
    };
    match client {
        "rust" => command.arg("program"),
        "driver" => command.arg("python"),
        _ => command.env("XDG_CONFIG_HOME", folder.path()),
    };

    if snippet.contains(USER) {
        command.env("JETTRA_PASSWORD", PASSWORD);
    }
    let output = tokio::process::Command::from(command).arg(file).output().await.unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && printed.contains("invoices"), "{snippet}\n{output:?}");
    snippet
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn every_snippet_reaches_the_cluster_as_the_signed_in_user() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    add_data_and_user(&cluster.nodes[0]).await;
    cluster.nodes[0].post("/api/change-password", json!({ "newPassword": "the admins" })).await.ok();

    let browser = Browser::open(&cluster.nodes[0].url()).await;
    browser.sign_in(USER, PASSWORD).await;
    browser.click("a[href='#/connect']").await;
    browser.shows("#connect-driver", &cluster.nodes[2].mongo_address().unwrap()).await;
    browser.save_screenshots("connect", true).await;
    for client in ["curl", "shell", "rust", "driver"] {
        run_snippet(&browser, client).await;
    }

    cluster.nodes[0].kill();
    for client in ["shell", "rust", "driver"] {
        run_snippet(&browser, client).await;
    }
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn snippets_keep_to_a_tunnel_and_name_the_replica_set() {
    let cluster = Cluster::start_with(1, json!({ "MongoPort": free_ports(1), "MongoReplicaSet": "rs0" })).await;
    let node = &cluster.nodes[0];
    add_data_and_user(node).await;
    node.post("/api/change-password", json!({ "newPassword": "the admins" })).await.ok();

    let tunnel = Tunnel::to(node.port).await;
    let browser = Browser::open(&tunnel.url()).await;
    browser.sign_in(USER, PASSWORD).await;
    browser.click("a[href='#/connect']").await;
    for client in ["curl", "shell", "rust"] {
        let snippet = run_snippet(&browser, client).await;
        assert!(snippet.contains(&tunnel.url()) && !snippet.contains(&node.url()), "{snippet}");
    }
    assert!(run_snippet(&browser, "driver").await.contains("replicaSet=rs0"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_standalone_node_in_protected_mode_has_snippets_without_a_user() {
    let node = Node::with_mongo_port().await;
    add_data_and_user(&node).await;

    let browser = Browser::open(&format!("{}/#/connect", node.url())).await;
    for client in ["curl", "shell", "driver"] {
        assert!(!run_snippet(&browser, client).await.contains("PASSWORD"));
    }
}
