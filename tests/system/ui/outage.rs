//! The pages while nodes are down.

use serde_json::json;

use crate::browser::Browser;
use crate::common::Cluster;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_dead_node_can_be_paused_resumed_and_marked_as_stopped() {
    let mut cluster = Cluster::start(3).await;
    let followers = cluster.followers().await;
    let id = cluster.nodes[followers[0]].id.clone();
    let browser = Browser::open(&cluster.nodes[followers[1]].url()).await;
    cluster.nodes[followers[0]].kill();
    browser.shows(&format!("#peers tr[data-node={id}]"), "INACTIVE").await;
    browser.save_screenshots("dead-node", true).await;

    for (action, outcome) in [("Pause", "is paused"), ("Resume", "can be elected"), ("Stop", "marked as stopped")] {
        browser.click(&format!("button[aria-label='{action} {id}']")).await;
        browser.shows("dialog .cluster-plan", "Allowed").await;
        browser.press("dialog", &format!("{action} {id}")).await;
        browser.shows("dialog .cluster-outcome", outcome).await;
        browser.press("dialog", "Close").await;
    }
    browser.shows(&format!(".cluster-card[data-node={id}] .cluster-card-about"), "stopped").await;
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn without_a_majority_the_data_page_reads_this_nodes_copy_on_request() {
    let mut cluster = Cluster::start_with(3, json!({ "RequestTimeoutMs": 5_000 })).await;
    cluster.nodes[0].put("/api/doc?db=shop&col=orders&id=a7", json!({ "status": "paid" })).await.ok();
    cluster.digests_agree().await;
    for node in &mut cluster.nodes[1..] {
        node.kill();
    }

    let browser = Browser::open(&format!("{}/#/data/shop/orders", cluster.nodes[0].url())).await;
    browser.shows(".data-outcome", "Read from this node").await;
    browser.press(".data-outcome", "Read from this node").await;
    browser.shows("#documents", "paid").await;
    browser.shows("#stale-reads", "may be stale").await;
    browser.save_screenshots("stale-reads", true).await;
    browser.click("#documents a").await;
    browser.shows("#document", "paid").await;

    cluster.nodes[1].start().await;
    cluster.leader().await;
    browser.press("#stale-reads", "Read the latest data").await;
    browser.shows("#document", "paid").await;
    assert_eq!(browser.run("return document.getElementById('stale-reads').hidden").await, true);
}
