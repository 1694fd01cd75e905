//! An absent member catches up from the log, and a new one from a compressed snapshot.

use super::*;

async fn figure_exceeds(node: &Node, name: &str, value: u64) {
    eventually(4 * LIMIT, name, async || {
        let found: u64 = node.metric(name).await?;
        if found > value { Ok(()) } else { Err(format!("{found} on {}, expected more than {value}", node.id)) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_absent_member_catches_up_from_the_log_of_a_new_leader() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let [away, successor] = cluster.followers().await[..] else { panic!("there are two followers") };
    let path = "/api/doc?db=shop&col=large&id=a";
    let mut index = cluster.nodes[leader].put(path, "{}").await.number("x-jettra-index");
    let missed = index + 1;
    cluster.nodes[away].catch_up().await;
    cluster.nodes[away].kill();

    // Rejected writes take the log beyond its default size, and leave the store small.
    let body = json!({ "text": "x".repeat(2_000_000) }).to_string();
    for _ in 0..145 {
        let request = cluster.nodes[leader].request("PUT", path).header("if-none-match", "*").body(body.clone());
        assert!(matches!(cluster.nodes[leader].send(request).await.status, 409 | 412));
        index += 1;
    }
    // Each node purges what all members have, and nothing else.
    for node in [&cluster.nodes[leader], &cluster.nodes[successor]] {
        figure_exceeds(node, "jettra_log_disk_bytes", 272 << 20).await;
        figure_exceeds(node, "jettra_log_first_index", 0).await;
    }

    cluster.nodes[leader].kill();
    cluster.nodes[away].start().await;
    figure_exceeds(&cluster.nodes[away], "jettra_raft_applied_index", index).await;
    assert_eq!(snapshots(&cluster.nodes[away]), 0);

    cluster.nodes[leader].start().await;
    for node in &cluster.nodes {
        figure_exceeds(node, "jettra_log_first_index", missed).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_is_compressed() {
    let mut cluster = all_but_one_of(2).await;
    for id in 0..4 {
        let path = format!("/api/doc?db=shop&col=large&id={id}");
        cluster.nodes[0].put(&path, json!({ "text": "x".repeat(1 << 20) })).await.ok();
    }
    figure_exceeds(&cluster.nodes[0], "jettra_log_first_index", 0).await;

    cluster.nodes[1].start().await;
    cluster.register(1).await;
    cluster.settled().await;
    cluster.digests_agree().await;
    let sent: u64 = cluster.nodes[0].metric("jettra_snapshot_sent_bytes_total").await.unwrap();
    assert!((1..1 << 20).contains(&sent), "{sent}");
}
