//! A node catches up by snapshot while clients write.

use super::*;

/// Returns the number of writes acknowledged between `from` and `to`, and their median and p99 latency in milliseconds.
fn window(writes: &[(Instant, Duration)], from: Instant, to: Instant) -> (usize, f64, f64) {
    let mut seen: Vec<Duration> =
        writes.iter().filter(|(at, _)| (from..to).contains(at)).map(|(_, took)| *took).collect();
    seen.sort_unstable();
    let quantile = |share: f64| {
        let at = ((seen.len() as f64 * share) as usize).min(seen.len().saturating_sub(1));
        seen.get(at).map_or(0.0, |took| took.as_secs_f64() * 1000.0)
    };
    (seen.len(), quantile(0.5), quantile(0.99))
}

/// A follower misses this many writes and returns while 16 clients write. One snapshot must give it the leader's
/// documents, in bounded memory.
///
/// Returns the factor by which the snapshot raised the p99 of the writes.
async fn comes_back_beside_writers(missed: usize, settled: Duration, settings: Value) -> f64 {
    let mut cluster = Cluster::start_with(3, settings).await;
    let leader = cluster.leader().await;
    let away = cluster.followers().await[0];
    cluster.nodes[leader].post("/api/dbs", r#"{"name":"shop"}"#).await.ok();
    cluster.nodes[away].kill();
    let before: u64 = cluster.nodes[leader].metric("jettra_raft_last_index").await.unwrap();
    write_small(&cluster.nodes[leader], missed).await;
    eventually(180 * SECOND, "the log does not reach back any more", async || {
        let first: u64 = cluster.nodes[leader].metric("jettra_log_first_index").await?;
        if first > before + 1 { Ok(()) } else { Err(format!("it begins at {first}, wanted {before}")) }
    })
    .await;

    let memory = async |node: &Node| node.metric::<f64>("process_resident_memory_bytes").await.unwrap() / 1048576.0;
    let load = Load::start(&cluster.nodes[leader], 16);
    tokio::time::sleep(SECOND).await;
    let (calm, calm_memory) = (Instant::now(), memory(&cluster.nodes[leader]).await);
    tokio::time::sleep(settled).await;
    let (began, began_memory) = (Instant::now(), memory(&cluster.nodes[leader]).await);
    cluster.nodes[away].start().await;
    let mut peak = began_memory;
    eventually(600 * SECOND, "the snapshot is installed", async || {
        peak = peak.max(memory(&cluster.nodes[leader]).await);
        let done = cluster.nodes[leader].log().matches("the snapshot is installed").count() > 0;
        tokio::time::sleep(100 * SECOND / 1000).await;
        if done { Ok(()) } else { Err("not yet".to_owned()) }
    })
    .await;
    let installed = Instant::now();
    eventually(120 * SECOND, "it has caught up", async || {
        peak = peak.max(memory(&cluster.nodes[leader]).await);
        let applied: u64 = cluster.nodes[leader].metric("jettra_raft_applied_index").await?;
        let there: u64 = cluster.nodes[away].metric("jettra_raft_applied_index").await?;
        if there + 1_000 > applied { Ok(()) } else { Err(format!("{there} of {applied}")) }
    })
    .await;
    let caught_up = Instant::now();
    tokio::time::sleep(settled).await;
    let ended = Instant::now();
    let writes = load.stop().await;
    assert_eq!(snapshots(&cluster.nodes[away]), 1, "one snapshot was enough");

    let row = |what: &str, from: Instant, to: Instant| {
        let (count, half, p99) = window(&writes, from, to);
        let seconds = (to - from).as_secs_f64();
        println!(
            "{what:<28} {seconds:>6.1} s {:>8.0} writes/s   p50 {half:>6.1} ms   p99 {p99:>6.1} ms",
            count as f64 / seconds
        );
        p99
    };
    let p99_before = row("two nodes, before", calm, began);
    let p99_during = row("snapshot sent and installed", began, installed);
    row("log sent after it", installed, caught_up);
    row("three nodes, after", caught_up, ended);
    let by_writes = (began_memory - calm_memory).max(0.0) / settled.as_secs_f64() * (caught_up - began).as_secs_f64();
    println!(
        "leader's memory: {began_memory:.0} MiB at its beginning, {peak:.0} MiB at most; the writes alone add about {by_writes:.0} MiB in that time"
    );
    let marked = cluster.nodes[leader].put("/api/doc?db=shop&col=marks&id=now", "{}").await;
    let index = marked.number("x-jettra-index");
    let expected = digest(&cluster.nodes[leader], index).await;
    println!(
        "digests of {:?} documents: {:?}",
        expected.iter().map(|d| d.0).collect::<Vec<_>>(),
        expected.iter().map(|d| d.1).collect::<Vec<_>>()
    );
    assert_eq!(digest(&cluster.nodes[away], index).await, expected);
    assert!(expected[0].0 >= missed / 2 && expected[1].0 >= 16, "{expected:?}");
    assert!(peak - began_memory < 64.0, "the leader's memory rose from {began_memory} to {peak} MiB");

    let replaced = cluster.nodes[away].dir().join("data/state/1");
    eventually(LIMIT, "the replaced store is removed", async || {
        if replaced.exists() { Err("it still exists".to_owned()) } else { Ok(()) }
    })
    .await;

    p99_during / p99_before
}

/// Returns the document count and a hash of `orders` and of `large`, read from the node's local state.
async fn digest(node: &Node, at_least: u64) -> [(usize, u64); 2] {
    let mut digests = [(0, 0); 2];
    for (digest, collection) in digests.iter_mut().zip(["orders", "large"]) {
        let path = format!("/api/query?db=shop&col={collection}&limit=0&consistency=local&min_index={at_least}");
        let answer = eventually(2 * LIMIT, "a node shows all", async || node.try_get(&path).await?.success()).await;
        let documents = answer.as_array().unwrap();
        let mut hasher = DefaultHasher::new();
        documents.iter().for_each(|document| document.to_string().hash(&mut hasher));
        *digest = (documents.len(), hasher.finish());
    }
    digests
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_comes_back_by_snapshot_beside_writers() {
    let settings = json!({ "LogRetainEntries": 500, "LogRetainBytes": 1 << 20 });
    comes_back_beside_writers(5_000, 2 * SECOND, settings).await;
}

/// The full-size run, which prints measurements. Run it with `.ci/long system-soak` on an idle machine.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "it measures, for minutes, and wants the machine to itself"]
async fn soak_two_hundred_thousand_missed_writes() {
    let slowdown = comes_back_beside_writers(200_000, 15 * SECOND, json!({ "LogRetainEntries": 90_000 })).await;

    // On two cores the factor is about 2: the receiver shares them, and the sender's budget does not measure that.
    // A factor of zero means that no write was recorded.
    assert!(slowdown > 0.0 && slowdown < 3.0, "the snapshot multiplied the p99 of writes by {slowdown:.2}");
}
