//! Zones, validation and the audit log.

use serde_json::json;
use tokio::time::sleep;

use super::steps::{AUTOPILOT, PLACEMENT};
use crate::scenarios::harness::{Cluster, SECOND, simulate};

#[test]
fn the_doctor_and_safe_to_stop_name_the_zones_that_the_majority_needs() {
    simulate(async |world| {
        let cluster = Cluster::start_with(&world, 3, json!({ "Zone": "a" })).await;
        let node = &cluster.nodes[1];
        sleep(2 * SECOND).await;

        node.post(PLACEMENT, json!({ "node": "node2", "zone": "b" })).await.ok();
        let doctor = node.get("/api/cluster/doctor").await.ok();
        assert_eq!(doctor["notices"][0]["what"], "the loss of zone a would end the majority", "{doctor}");
        assert_eq!(doctor["healthy"], true, "{doctor}");

        node.post(PLACEMENT, json!({ "node": "node3", "zone": "c" })).await.ok();
        assert!(node.get("/api/cluster/doctor").await.ok()["notices"].is_null());
        let stop = node.get("/api/cluster/safe-to-stop?node=node3").await.ok();
        assert_eq!(stop["safe"], true);
        assert!(stop["reason"].as_str().unwrap().ends_with("the loss of zone a or b would end the majority"), "{stop}");
        assert_eq!(stop["zones"][2], json!({ "name": "c", "voters": 1, "active": 0, "lossEndsMajority": false }));

        cluster.nodes[0].kill().await;
        cluster.nodes[2].kill().await;
        let alone = node.get(AUTOPILOT).await.ok();
        assert!(alone["leader"].is_null(), "{alone}");
        assert_eq!(alone["members"][2]["zone"], "c");
    });
}

#[test]
fn invalid_changes_are_rejected_and_valid_ones_are_audited() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 2).await;
        let node = &cluster.nodes[1];
        for (path, body, code) in [
            (AUTOPILOT, json!({ "voters": 2 }), "bad_request"),
            (AUTOPILOT, json!({ "voters": -3 }), "bad_request"),
            (AUTOPILOT, json!({ "voter": 3 }), "bad_request"),
            (AUTOPILOT, json!({ "stableMs": 5 }), "bad_request"),
            (PLACEMENT, json!({ "priority": 1 }), "bad_request"),
            (PLACEMENT, json!({ "node": "node1", "priority": 1_001 }), "bad_request"),
            (PLACEMENT, json!({ "node": "node1", "zone": "a b" }), "bad_request"),
            (PLACEMENT, json!({ "node": "node1", "spare": true }), "conflict"),
            (PLACEMENT, json!({ "node": "node9", "zone": "a" }), "not_found"),
        ] {
            node.post(path, &body).await.error(code);
            node.post(&format!("{path}?dry_run=true"), &body).await.error(code);
        }

        node.post(AUTOPILOT, json!({ "voters": 3 })).await.ok();
        node.post(PLACEMENT, json!({ "node": "node1", "priority": 7 })).await.ok();
        let audit = node.get("/api/query?db=_system&col=_audit").await.ok();
        for (action, target) in
            [("set_settings", r#"{"autopilotVoters":3}"#), ("set_placement", r#"node1 {"priority":7}"#)]
        {
            let mut entries = audit.as_array().unwrap().iter();
            assert!(entries.any(|entry| entry["action"] == action && entry["target"] == target), "{audit}");
        }
    });
}
