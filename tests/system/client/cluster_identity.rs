//! A client acts only on the cluster at its configured URLs.

use std::path::PathBuf;

use futures_util::future::join_all;
use jettra_client::{ErrorCode, JettraClient, WatchOptions};
use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, SECOND, Tunnel, eventually, member_config};
use crate::compatibility::released::V0_7;

const PASSWORD: &str = "the same password";
const WRITERS: u64 = 32;

fn client_of(nodes: &[&Node]) -> JettraClient {
    let builder = JettraClient::builder().urls(nodes.iter().map(|node| node.url()));
    builder.credentials("admin", PASSWORD).connect_timeout(LIMIT).deadline(LIMIT).build().unwrap()
}

async fn write_concurrently(client: &JettraClient) {
    for saved in join_all((0..WRITERS).map(|_| client.save_document("d", "c", "{}"))).await {
        saved.unwrap();
    }
}

async fn count(node: &Node) -> u64 {
    client_of(&[node]).count("d", "c").await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_confirms_its_cluster_and_rejects_requests_for_another() {
    let node = Node::standalone(json!({})).await;
    let id = node.get("/api/dbs").await.header("x-jettra-cluster").unwrap();
    let write = node.request("POST", "/api/doc?db=d&col=c").header("Jettra-Cluster", "other").body("{}");
    assert_eq!(node.send(write).await.error("unavailable")["otherCluster"], true);
    assert_eq!(count(&node).await, 0);

    node.post("/api/change-password", json!({"newPassword": PASSWORD})).await.ok();
    assert_eq!(node.get("/livez").await.header("x-jettra-cluster"), None);
    for (named, confirmed) in [("other", None), (id.as_str(), Some(id.as_str()))] {
        let response = node.send(node.request("GET", "/livez").header("Jettra-Cluster", named)).await;
        assert_eq!(response.header("x-jettra-cluster").as_deref(), confirmed);
    }
}

/// An unrelated node with the same name and password takes a member's address. The configured node then fails, so that
/// the client has to choose between that address and the last member.
async fn take_over_an_address(program: Option<PathBuf>, has_password: bool) {
    let config = |number: usize| (number <= 3).then(|| member_config(&format!("node{number}"), number == 1));
    let mut cluster = Cluster::unregistered(config).await;
    for node in &mut cluster.nodes {
        node.run_program(program.clone());
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;
    if has_password {
        cluster.nodes[0].post("/api/change-password", json!({"newPassword": PASSWORD})).await.ok();
    }

    let entrance = &cluster.nodes[2];
    let client = client_of(&[entrance]);
    eventually(LIMIT, "the client can use the other members", async || {
        client.count("d", "c").await.map_err(|error| error.to_string())?;
        for node in &cluster.nodes {
            if !client.urls().contains(&node.url()) || !client.is_member(&node.url()).await.unwrap_or(false) {
                return Err(node.url());
            }
        }
        Ok(())
    })
    .await;
    write_concurrently(&client).await;

    let dir = tempfile::tempdir().unwrap();
    let mut unrelated = Node::new(dir.path(), "node1", member_config("node1", true));
    if has_password {
        unrelated.configure("AdminPassword", PASSWORD);
    }
    unrelated.run_program(program);
    cluster.nodes[0].kill();
    unrelated.start().await;
    let taken = Tunnel::at(cluster.nodes[0].port, unrelated.port).await;
    write_concurrently(&client).await;
    assert_eq!(client.count("d", "c").await.unwrap(), 2 * WRITERS);

    // A follower renews its last contact with every member that is listed as active, including the dead one. It reports
    // that time once it has lost its leader.
    eventually(LIMIT, "node3 leads", async || client.transfer("node3").await.map_err(|error| error.to_string())).await;
    tokio::time::sleep(SECOND).await;

    cluster.nodes[2].kill();
    assert_eq!(client.get_cluster().await.unwrap().node_id.as_deref(), Some("node2"));
    assert!(!client.is_member(&taken.url()).await.unwrap());
    assert!(taken.has_carried("get /livez"));
    assert!(!taken.has_carried("authorization"));
    assert_eq!(count(&unrelated).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_that_changes_its_cluster_gets_no_request() {
    take_over_an_address(None, true).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_addresses_are_checked() {
    for has_password in [false, true] {
        take_over_an_address(Some(V0_7.server().await), has_password).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recreated_cluster_is_usable_but_continues_nothing() {
    let mut node = Node::standalone(json!({"AdminPassword": PASSWORD})).await;
    let client = client_of(&[&node]);
    client.login().await.unwrap();
    client.save_document("d", "c", "{}").await.unwrap();
    let mut watch = client.watch_with("d", &WatchOptions::new().collection("c")).await.unwrap();
    let transaction = client.begin().await.unwrap();
    transaction.client().save_document("d", "c", "{}").await.unwrap();

    node.kill();
    node.wipe();
    node.start().await;
    write_concurrently(&client).await;

    assert!(transaction.commit().await.is_err());
    assert_eq!(watch.next().await.unwrap_err().code(), Some(ErrorCode::Compacted));
    assert_eq!(count(&node).await, WRITERS);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_replaced_url_does_not_move_the_client() {
    let mut cluster = Cluster::start(3).await;
    let unrelated = Node::standalone(json!({})).await;
    let client = client_of(&[&cluster.nodes[2], &cluster.nodes[1]]);
    write_concurrently(&client).await;

    cluster.nodes[2].kill();
    let _taken = Tunnel::at(cluster.nodes[2].port, unrelated.port).await;
    assert_eq!(client.count("d", "c").await.unwrap(), WRITERS);
    write_concurrently(&client).await;
    assert_eq!(count(&unrelated).await, 0);
}
