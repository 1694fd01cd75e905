//! Nodes that take each other's addresses while their names still resolve to the old ones, as pods do.
//!
//! Each node has its own loopback address, and a mount namespace with the test's `/etc/hosts`.

use std::path::Path;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::sleep;

use super::copies::{is_unharmed, write};
use crate::common::{Node, SECOND, free_ports, member_config, require_root};

fn address(number: usize) -> String {
    format!("127.0.82.{}", number + 1)
}

/// Unstarted nodes of one cluster, named `NAME-0` and so on.
fn pods(root: &Path, name: &str, count: usize, port: u16) -> Vec<Node> {
    let ids: Vec<String> = (0..count).map(|number| format!("{name}-{number}")).collect();
    let urls: Vec<String> = ids.iter().map(|id| format!("http://{id}.test:{port}")).collect();

    let pod = |(id, url): (&String, &String)| {
        let mut node = Node::new(root, id, member_config(id, false));
        node.port = port;
        let settings = json!({
            "Port": port, "AdvertiseUrl": url, "Peers": urls, "BootstrapExpect": count, "ClusterSecret": "s".repeat(32),
        });
        settings.as_object().unwrap().iter().for_each(|(key, value)| node.configure(key, value.clone()));
        node
    };
    ids.iter().zip(&urls).map(pod).collect()
}

/// Starts `node` at the address with this `number`.
async fn start_at(root: &Path, node: &mut Node, number: usize) {
    let hosts = root.join("hosts").display().to_string();
    let runner = ["unshare", "--mount", "sh", "-c", r#"mount --bind "$0" /etc/hosts && exec "$@""#, &hosts];
    node.configure("Host", address(number));
    node.run_at(&address(number), runner.map(str::to_owned).to_vec());
    node.start().await;
}

/// Gives each of the `ids` the address with its position.
fn publish(root: &Path, ids: &[&str]) {
    let lines: Vec<String> =
        ids.iter().enumerate().map(|(number, id)| format!("{} {id}.test", address(number))).collect();
    std::fs::write(root.join("hosts"), lines.join("\n") + "\n").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount another /etc/hosts"]
async fn a_cluster_recovers_after_its_nodes_have_swapped_their_addresses() {
    require_root();
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path();
    let mut nodes = pods(root, "orders", 3, free_ports(1));
    publish(root, &["orders-0", "orders-1", "orders-2"]);
    join_all(nodes.iter_mut().enumerate().map(|(number, node)| start_at(root, node, number))).await;
    write(&nodes[0], "kept").await;
    is_unharmed(&nodes).await;

    nodes.iter_mut().for_each(Node::kill);
    nodes.rotate_left(1);
    join_all(nodes.iter_mut().enumerate().map(|(number, node)| start_at(root, node, number))).await;
    sleep(5 * SECOND).await;
    assert_eq!(nodes[0].get("/readyz").await.status, 503);

    publish(root, &["orders-1", "orders-2", "orders-0"]);
    is_unharmed(&nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount another /etc/hosts"]
async fn a_younger_cluster_at_a_members_former_address_is_not_fenced() {
    require_root();
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path();
    let port = free_ports(1);
    let mut orders = pods(root, "orders", 3, port);
    let mut billing = pods(root, "billing", 1, port);
    publish(root, &["orders-0", "orders-1", "orders-2", "billing-0"]);
    join_all(orders.iter_mut().enumerate().map(|(number, node)| start_at(root, node, number))).await;
    write(&orders[0], "kept").await;
    is_unharmed(&orders).await;
    start_at(root, &mut billing[0], 3).await;
    write(&billing[0], "kept").await;

    orders[2].kill();
    billing[0].kill();
    start_at(root, &mut billing[0], 2).await;
    start_at(root, &mut orders[2], 3).await;
    sleep(10 * SECOND).await;

    publish(root, &["orders-0", "orders-1", "billing-0", "orders-2"]);
    is_unharmed(&billing).await;
    is_unharmed(&orders).await;
}
