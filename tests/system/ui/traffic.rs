//! The plots of reads and connections.

use crate::browser::Browser;
use crate::common::{Cluster, LIMIT, eventually};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_reads_and_connections_of_one_follower_are_plotted_on_another() {
    let cluster = Cluster::start(3).await;
    let followers = cluster.followers().await;
    let reader = &cluster.nodes[followers[0]];
    reader.post("/api/doc?db=shop&col=c", r#"{"_id":"a"}"#).await.ok();
    let browser = Browser::open(&cluster.nodes[followers[1]].url()).await;

    eventually(LIMIT, "only the reading node has a latency", async || {
        reader.get("/api/doc?db=shop&col=c&id=a").await.success()?;
        let text = browser.text("[aria-labelledby=reads-title] .plot-reading").await?;
        let is_plotted = text.contains(&format!("{} p99", reader.id)) && text.matches("p99").count() == 1;
        if is_plotted { Ok(()) } else { Err(text) }
    })
    .await;

    let connections = browser.shows("[aria-labelledby=connections-title] .plot-reading", &reader.id).await;
    assert!(!connections.contains(&format!("{} 0 ", reader.id)), "{connections}");
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_card_shows_the_memory_of_the_node_instead_of_its_machine() {
    let cluster = Cluster::start_with(3, serde_json::json!({ "MemoryBytes": 600 << 20 })).await;
    let browser = Browser::open(&cluster.nodes[0].url()).await;

    eventually(LIMIT, "each card has the node's own figures", async || {
        let titles =
            browser.run("return [...document.querySelectorAll('.cluster-meter-value')].map((e) => e.title)").await;
        let titles = titles.to_string();
        let counts = ["of the node's total of 600 MiB", " core"].map(|text| titles.matches(text).count());
        if counts == [3, 3] { Ok(()) } else { Err(titles) }
    })
    .await;
}
