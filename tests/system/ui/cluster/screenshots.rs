//! Writes the screenshots of the manual.

use std::time::{Duration, Instant};

use super::*;

/// Saves light and dark screenshots of each page in `target/screenshots`, at widths of 1280 and 375 pixels.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes screenshots to target/screenshots"]
async fn manual_screenshots() {
    let mut cluster = three_and(1).await;
    let follower = cluster.followers().await[0];
    let browser = Browser::open(&cluster.nodes[follower].url()).await;
    let dir = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap().join("screenshots");
    let pictures = async |name: &str, whole: bool| browser.save_screenshots(name, whole).await;
    browser.shows("#verdict", "Healthy").await;
    pictures("protected-mode", false).await;
    browser.press("#protected", "Set a password").await;
    pictures("set-password", false).await;
    browser.fill("#new-password", "a secret").await;
    browser.fill("#new-password-again", "a secret").await;
    browser.press("dialog", "Set password").await;
    browser.is_gone("dialog").await;
    for node in &mut cluster.nodes {
        node.authorize("Basic YWRtaW46YSBzZWNyZXQ=");
    }

    // Generate 95 s of varying load to fill the charts.
    let began = Instant::now();
    let mut number = 0.0f64;
    while began.elapsed() < 95 * SECOND {
        let wave = (began.elapsed().as_secs_f64() / 9.0).sin() + (number / 40.0).cos() / 3.0;
        let order = json!({ "customer": number, "paid": true });
        let writes = (0..2).map(|_| cluster.nodes[0].post("/api/doc?db=shop&col=orders", &order));
        futures_util::future::join_all(writes).await;
        for node in &cluster.nodes[..=number as usize % 3] {
            node.get("/api/query?db=shop&col=orders&limit=5").await.ok();
        }
        tokio::time::sleep(Duration::from_millis((70.0 + 50.0 * wave) as u64)).await;
        number += 1.0;
    }
    browser.shows("#journal", "node3").await;
    pictures("cluster", true).await;
    browser.view(1280, 1230, "light").await;
    tokio::time::sleep(Duration::from_millis(900)).await;
    browser.screenshot(&dir.join("readme.png"), false).await;

    browser.press("main", "Add a node").await;
    browser.fill("#add-url", &cluster.nodes[3].url()).await;
    browser.fill("#add-description", "rack 4").await;
    browser.press("dialog", "Check").await;
    browser.shows("dialog .cluster-plan", "Allowed").await;
    pictures("add-node", false).await;
    browser.press("dialog", "Cancel").await;

    let silent = (0..3).find(|place| *place != follower).unwrap();
    cluster.nodes[silent].kill();
    browser.shows("#findings", &cluster.nodes[silent].id).await;
    browser.shows(&format!(".cluster-card[data-node={}]", cluster.nodes[silent].id), "unreachable").await;
    pictures("silent", true).await;
    browser.click(&format!("button[aria-label='Stop {}']", cluster.nodes[follower].id)).await;
    browser.shows("dialog .cluster-plan", "Rejected").await;
    pictures("stop-refused", false).await;
    browser.press("dialog", "Cancel").await;

    cluster.nodes[follower].kill();
    browser.shows("#lost", "is not responding").await;
    pictures("lost", false).await;
    cluster.nodes[follower].restart().await;
    browser.is_gone("#lost").await;
    browser.press("header", "Sign out").await;
    browser.shows("main", "Password").await;
    pictures("sign-in", false).await;

    // Capture an unregistered node and a standalone node.
    browser.goto(&cluster.nodes[3].url()).await;
    browser.shows("#verdict", "is waiting to be registered").await;
    pictures("waiting", true).await;
    let alone = Node::standalone(json!({ "NodeID": "alone" })).await;
    browser.goto(&alone.url()).await;
    browser.shows("#verdict", "Standalone").await;
    pictures("standalone", true).await;
    println!("the pictures are in {}", dir.display());
}
