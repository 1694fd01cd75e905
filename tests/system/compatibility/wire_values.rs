//! Existing routes send only enum values that the client of a7c10c3 can decode. The lists are frozen.

use jettra_client::wire::{ChangeOp, EventKind, Role, Status};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, eventually, member_config};

const ROLES: [&str; 5] = ["LEADER", "FOLLOWER", "CANDIDATE", "LEARNER", "REPLICA"];
const STATUSES: [&str; 3] = ["ACTIVE", "INACTIVE", "PAUSED"];
const CHANGE_OPS: [&str; 4] = ["save", "delete", "delete_collection", "rename_collection"];
const EVENT_KINDS: [&str; 19] = [
    "created",
    "registered",
    "joined",
    "promoted",
    "demoted",
    "removed",
    "moved",
    "elected",
    "silent",
    "returned",
    "stopped",
    "paused",
    "resumed",
    "settings",
    "upgraded",
    "asked",
    "alarm",
    "alarm_over",
    "backup",
];

/// The server builds its responses from these enums, and the client's `released_api` test rules out new variants.
#[test]
fn the_enums_keep_their_names_on_the_wire() {
    fn assert_names<T: Serialize + DeserializeOwned>(names: &[&str]) {
        for name in names {
            let value: T = serde_json::from_value(json!(name)).unwrap();
            assert_eq!(json!(value), json!(name));
        }
    }
    assert_names::<Role>(&ROLES);
    assert_names::<Status>(&STATUSES);
    assert_names::<ChangeOp>(&CHANGE_OPS);
    assert_names::<EventKind>(&EVENT_KINDS);
    assert_eq!(EventKind::ALL.map(EventKind::as_str), EVENT_KINDS);
}

#[track_caller]
fn assert_among<'a>(values: impl IntoIterator<Item = &'a Value>, known: &[&str]) {
    for value in values {
        assert!(value.as_str().is_some_and(|value| known.contains(&value)), "a7c10c3 cannot decode {value}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_members_in_every_state_sends_only_known_values() {
    let mut cluster = Cluster::start(2).await;
    for id in ["replica", "lost"] {
        let node = cluster.add(id, member_config(id, false));
        node.start().await;
        let body = json!({ "url": node.url(), "voter": false });
        assert_among([&cluster.nodes[0].post("/api/cluster/register", body).await.ok()["node"]["role"]], &ROLES);
    }
    cluster.named("lost").kill();
    let follower = cluster.nodes[1 - cluster.leader().await].id.clone();
    cluster.nodes[0].post("/api/cluster/pause", json!({ "node": follower })).await.ok();
    cluster.nodes[0].put("/api/cluster/settings", json!({ "maxVersions": 5 })).await.ok();

    for node in &cluster.nodes[..3] {
        let get = async |path: &str| {
            node.send(node.request("GET", path).header("User-Agent", "jettra-client/0.1.0")).await.success()
        };
        let view = eventually(LIMIT, "members are shown with every status", async || {
            let view = get("/api/cluster").await?;
            let has = |status: &&str| view["nodes"].as_array().unwrap().iter().any(|node| node["status"] == *status);
            if STATUSES.iter().all(has) { Ok(view) } else { Err(view.to_string()) }
        })
        .await;
        let (federated, events) = (get("/api/federated").await.unwrap(), get("/api/cluster/events").await.unwrap());
        let members = || [&view, &federated].into_iter().flat_map(|view| view["nodes"].as_array().unwrap());
        assert_among(members().map(|node| &node["role"]).chain([&view["state"], &federated["raftState"]]), &ROLES);
        assert_among(members().map(|node| &node["status"]), &STATUSES);
        assert_among(federated["raftPeerStates"].as_object().unwrap().values(), &STATUSES);
        assert_among(events.as_array().unwrap().iter().map(|event| &event["kind"]), &EVENT_KINDS);
    }
}
