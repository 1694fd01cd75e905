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
    assert_eq!(browser.complaints().await, Vec::<String>::new());
}
