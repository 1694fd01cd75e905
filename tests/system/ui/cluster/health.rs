//! Zones, faults and the autopilot on the Cluster page.

use serde_json::json;

use crate::browser::{Browser, no_complaints};
use crate::common::{
    Cluster, LIMIT, Node, SlowDisk, Tunnel, eventually, free_ports, member_config, process, shell_program,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_page_shows_zones_the_autopilot_a_broken_link_and_a_stalled_disk() {
    let mut cluster = Cluster::start(2).await;
    let secret = cluster.nodes[0].secret();
    let faulty = cluster.add("node3", member_config("node3", false));
    let port = free_ports(1);
    let inbound = Tunnel::at(port, faulty.port).await;
    faulty.configure("AdvertiseUrl", inbound.url());
    faulty.configure("ClusterSecret", secret);
    let disk = SlowDisk::install(faulty);
    faulty.start().await;
    cluster.register(2).await;
    cluster.settled().await;

    let node = &cluster.nodes[1];
    let browser = Browser::open(&node.url()).await;
    browser.shows("#autopilot .chip", "off").await;
    browser.shows(".cluster-map-top", "leader").await;

    node.post("/api/cluster/placement", json!({"node": "node1", "zone": "east", "priority": 5})).await.ok();
    node.post("/api/cluster/placement", json!({"node": "node2", "zone": "east"})).await.ok();
    node.post("/api/cluster/autopilot", json!({"voters": 3})).await.ok();
    browser.shows("[data-zone=east] [data-node=node1]", "priority 5").await;
    browser.shows("[data-zone=east]", "would end the majority").await;
    browser.shows("[data-zone='']", "node3").await;
    browser.shows("#autopilot", "3 voters").await;
    browser.is_gone("#links").await;

    disk.hang();
    node.post("/api/doc?db=d&col=c", "{}").await.ok();
    browser.shows(".cluster-card[data-node=node3]", "disk stalled").await;

    // No member can call node3 any more, but its own calls work.
    drop(inbound);
    browser.shows(".cluster-card[data-node=node1]", "cannot call node3").await;
    let targets =
        "return [...new Set([...document.querySelectorAll('.cluster-link')].map((arrow) => arrow.dataset.to))]";
    assert_eq!(browser.run(targets).await, json!(["node3"]));
    browser.save_screenshots("faults", false).await;

    // The findings of the two links differ only in a digit, and neither may stay behind.
    browser.shows("#findings", "unable to call").await;
    let _reopened = Tunnel::at(port, cluster.nodes[2].port).await;
    browser.is_gone("#links").await;
    eventually(LIMIT, "no finding names a link", async || {
        let text = browser.text("#findings").await?;
        if text.contains("unable to call") { Err(text) } else { Ok(()) }
    })
    .await;
    no_complaints(&browser).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_fenced_copy_says_so_on_its_page_and_in_the_shell() {
    let cluster = Cluster::start(3).await;
    let original = &cluster.nodes[2];
    let dir = tempfile::tempdir().unwrap();
    original.pause();
    let copied = process::command("cp").arg("-a").args([original.dir(), dir.path()]).status();
    original.resume();
    assert!(copied.unwrap().success());

    let mut copy = Node::new(dir.path(), "node3", member_config("node3", false));
    copy.start().await;
    let browser = Browser::open(&copy.url()).await;
    browser.shows("#verdict", "node3 is fenced").await;
    no_complaints(&browser).await;

    let mut shell = process::async_command(shell_program());
    shell.current_dir(&dir).args([&copy.url(), "--format", "table", "-c", "cluster report; cluster health"]);
    let output = shell.output().await.unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("Wrote ") && text.contains("Fault: ") && text.contains("fenced"), "{output:?}");
}
