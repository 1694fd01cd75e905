//! The calls of an operator, against in-memory nodes.

use jettra_client::testing::FakeCluster;
use jettra_client::wire::{AutopilotChange, PlacementChange};

#[tokio::test]
async fn a_plan_stores_nothing_and_a_change_keeps_the_other_fields() {
    let cluster = FakeCluster::start(3).unwrap();
    let client = cluster.client();
    let before = client.get_autopilot().await.unwrap();

    let mut policy = AutopilotChange::default();
    policy.voters = Some(3);
    let mut placement = PlacementChange::new("node2");
    placement.priority = Some(7);
    assert_eq!(client.plan_autopilot(&policy).await.unwrap().policy.voters, 3);
    assert!(client.plan_placement(&placement).await.unwrap().dry_run);
    assert_eq!(client.get_autopilot().await.unwrap(), before);

    client.change_autopilot(&policy).await.unwrap();
    let after = client.change_placement(&placement).await.unwrap();
    assert_eq!((after.policy.voters, after.members[1].priority), (3, 7));
    assert_eq!(after.policy.stable_ms, before.policy.stable_ms);
}

#[tokio::test]
async fn a_log_level_goes_to_the_connected_node_and_not_to_the_leader() {
    let cluster = FakeCluster::start(3).unwrap();
    let client = cluster.node(1).client();
    assert_eq!(client.get_node_leader().await.unwrap().unwrap().id, "node1");

    assert_eq!(client.set_log_level(None, "debug").await.unwrap().node, "node2");
    assert_eq!(client.get_log_level(None).await.unwrap().level, "debug");
    assert_eq!(client.get_log_level(Some("node1")).await.unwrap().level, "info");
    assert_eq!(client.reset_log_level(None).await.unwrap().level, "info");
}

#[tokio::test]
async fn one_url_leads_to_one_report_of_each_node() {
    let cluster = FakeCluster::start(3).unwrap();
    let reports = cluster.node(2).client().get_node_reports().await.unwrap();
    let reporters: Vec<_> = reports.iter().map(|report| report.sections["status"]["nodeId"].clone()).collect();
    assert_eq!(reporters, ["node1", "node2", "node3"]);
}
