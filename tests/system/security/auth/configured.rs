//! An `AdminPassword` that differs from the stored password is reported.

use serde_json::{Value, json};

use super::{PASSWORD, set_password};
use crate::common::Cluster;
use crate::requests::{basic, until};

const CONFIGURED: &str = "the configured secret 7";

fn has_notice(report: &Value) -> bool {
    report["notices"].to_string().contains("the AdminPassword of node2 differs")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_differing_admin_password_is_reported_until_it_is_the_stored_one() {
    let mut cluster = Cluster::start(3).await;
    set_password(&mut cluster.nodes).await;
    for (place, password) in [(1, CONFIGURED), (2, PASSWORD)] {
        cluster.nodes[place].configure("AdminPassword", password);
        cluster.nodes[place].restart().await;
        cluster.settled().await;
    }

    let node = &mut cluster.nodes[0];
    let report = until(node, "/api/cluster/doctor", "the doctor has a notice", has_notice).await;
    assert!(report["notices"].to_string().contains("change password"), "{report}");
    assert!(!report["findings"].to_string().contains("AdminPassword"), "{report}");
    assert!(!report.to_string().contains(CONFIGURED) && !report.to_string().contains("of node3 differs"), "{report}");

    let log = cluster.nodes[1].log();
    assert_eq!(log.matches("AdminPassword differs").count(), 1, "{log}");
    assert!(!log.contains(CONFIGURED) && !log.contains("wrong passwords"), "{log}");
    assert!(!cluster.nodes[2].log().contains("AdminPassword differs"));

    let node = &mut cluster.nodes[0];
    node.post("/api/change-password", json!({ "oldPassword": PASSWORD, "newPassword": CONFIGURED })).await.ok();
    node.authorize(basic("admin", CONFIGURED));
    until(node, "/api/cluster/doctor", "the notice names the other node", |report| {
        !has_notice(report) && report["notices"].to_string().contains("of node3 differs")
    })
    .await;
}
