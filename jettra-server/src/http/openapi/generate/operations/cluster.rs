//! Cluster status and membership, and their routes in JettraDBVM's federated mode.

use jettra_client::wire::{
    AutopilotChange, AutopilotPolicy, AutopilotStatus, ChangePlan, ClusterEvent, FederatedNode, FederatedView,
    HealthReport, PlacementChange, Quorum, TransferAnswer, UpgradePlan,
};
use serde_json::{Value, json};

use super::{node, users};
use crate::http::openapi::generate::operation::{Content, Operation, operation};
use crate::http::openapi::generate::parameters::{choice, flag, integer, text};
use crate::http::openapi::generate::requests::ClusterSettings;
use crate::http::openapi::generate::responses::{ClusterView, FederatedConfig};
use crate::http::openapi::generate::responses::{FederatedStatus, MembershipResponse, SafeToStop, UpgradeResult};
use crate::http::openapi::generate::schemas::Either;
use crate::http::request_bodies::{MemberRequest, RegisterRequest, UpgradeRequest};

const URL: &str = "http://node1:8080";

/// A change to one member, which returns `status`.
fn member_change(route: &'static str, id: &'static str, summary: &'static str, status: &str) -> Operation {
    operation(route, id, summary)
        .body::<MemberRequest>(json!({"node": "node3"}))
        .returns::<Either<MembershipResponse, ChangePlan>>(json!({"status": status}))
}

fn register() -> Operation {
    operation("POST /api/cluster/register", "registerNode", "Add a node to the cluster")
        .describe("The leader contacts the node, which votes once it has caught up.")
        .body::<RegisterRequest>(json!({"url": "http://node3:8080"}))
        .returns::<Either<MembershipResponse, ChangePlan>>(json!({"status": "registered"}))
}

fn deregister() -> Operation {
    member_change("POST /api/cluster/deregister", "deregisterNode", "Remove a member", "deregistered")
}

fn autopilot_status() -> Value {
    json!({
        "policy": AutopilotPolicy::default(), "leader": "node1",
        "members": [{
            "id": "node1", "zone": "east", "priority": 10, "voter": true, "spare": false, "healthy": true, "stopped": false,
            "replaced": false,
        }],
        "zones": [{"name": "east", "voters": 1, "active": 1, "lossEndsMajority": true}], "steps": [],
    })
}

pub fn operations() -> Vec<Operation> {
    vec![
        operation("GET /api/cluster", "getCluster", "Get this node's view of the cluster").returns::<ClusterView>(json!({
            "enabled": true, "nodeId": "node1", "state": "LEADER", "leaderId": "node1", "term": 2,
            "nodes": [{"_id": "node1", "id": "node1", "url": URL, "status": "ACTIVE", "role": "LEADER", "voter": true}],
        })),
        operation("GET /api/cluster/doctor", "diagnoseCluster", "Check the cluster's health")
            .describe("Each finding says what is wrong and what to do next. The status is 200 even if there are findings.")
            .returns::<HealthReport>(json!({"healthy": true, "findings": []})),
        operation("GET /api/cluster/events", "listClusterEvents", "Read the cluster event log")
            .describe("Reads this node's copy unless `consistency` or `min_index` is given, so it works without a leader.")
            .parameter(integer("limit", 20, "The maximum number of events, up to 10,000, which 0 selects. The default is 100."))
            .parameter(choice("order", &["asc", "desc"], "Oldest first (`asc`, default) or newest first."))
            .parameter(integer("after", 0, "Return only events with a higher revision."))
            .returns::<Vec<ClusterEvent>>(json!([{
                "rev": 9, "time": 1_767_225_600_000_u64, "kind": "promoted", "node": "node2", "message": "node2 is a voter",
            }])),
        operation("GET /api/cluster/stream", "streamCluster", "Stream the cluster's status for the web UI")
            .describe(
                "Sends Server-Sent Events: `cluster` (`ClusterView`), `faults` (that field of it), `autopilot` \
                 (`AutopilotStatus`), `doctor` (`Diagnosis`) and `events` (an array of \
                 `ClusterEvent`) when they change, `samples` with 15 minutes of metrics at the start, and `sample` every 2 s.",
            )
            .produces(Content::text("text/event-stream", "event: doctor\ndata: {\"healthy\":true,\"findings\":[]}\n\n")),
        operation("GET /api/cluster/settings", "getClusterSettings", "Get the replicated settings")
            .returns::<ClusterSettings>(json!({"maxDocumentBytes": 16_777_216, "maxVersions": 100})),
        operation("PUT /api/cluster/settings", "updateClusterSettings", "Change replicated settings")
            .body::<ClusterSettings>(json!({"maxVersions": 10}))
            .returns::<ClusterSettings>(json!({"maxDocumentBytes": 16_777_216, "maxVersions": 10})),
        register(),
        deregister(),
        member_change("POST /api/cluster/promote", "promoteNode", "Make a read replica a voter", "promoted"),
        member_change("POST /api/cluster/demote", "demoteNode", "Make a voter a read replica", "demoted"),
        member_change("POST /api/cluster/pause", "pauseNode", "Exclude a voter from leadership", "paused"),
        member_change("POST /api/cluster/resume", "resumeNode", "Allow a paused voter to lead again", "resumed"),
        member_change("POST /api/cluster/stop", "stopNode", "Shut down a member's process", "stop_sent"),
        operation("GET /api/cluster/safe-to-stop", "checkSafeToStop", "Check that a member can be stopped")
            .describe("Fails with `quorum_at_risk` if the cluster would lose its majority.")
            .parameter(text("node", "node3", "The member's `NodeID`, URL or `host:port`."))
            .returns::<SafeToStop>(json!({"safe": true, "allowed": true, "after": Quorum::new(3, 2)}))
            .statuses(&[404, 409]),
        operation("POST /api/cluster/transfer", "transferLeadership", "Transfer leadership to a voter")
            .body::<MemberRequest>(json!({"node": "node2"}))
            .returns::<Either<TransferAnswer, ChangePlan>>(json!({"status": "transferred", "leaderId": "node2"})),
        operation("GET /api/cluster/autopilot", "getAutopilot", "Get the autopilot's policy, the zones and the planned steps")
            .returns::<AutopilotStatus>(autopilot_status()),
        operation("POST /api/cluster/autopilot", "updateAutopilot", "Change the autopilot's policy")
            .body::<AutopilotChange>(json!({"stableMs": 30_000}))
            .returns::<AutopilotStatus>(autopilot_status()),
        operation("POST /api/cluster/placement", "updatePlacement", "Set a member's zone, leader priority or spare mark")
            .body::<PlacementChange>(json!({"node": "node1", "zone": "east", "priority": 10}))
            .returns::<AutopilotStatus>(autopilot_status()),
        operation("POST /api/cluster/upgrade", "upgradeCluster", "Raise the feature level")
            .describe("Afterwards, versions that do not support the new level can no longer run in the cluster.")
            .optional_body::<UpgradeRequest>(json!({}))
            .returns::<Either<UpgradeResult, UpgradePlan>>(json!({
                "status": "upgraded", "featureLevel": 14, "nodes": [{"id": "node1", "version": "0.8.0", "featureLevel": 14}],
            })),
    ]
}

fn federated_view() -> Value {
    json!({
        "leaderId": "node1", "nodes": [], "raftState": "LEADER", "raftTerm": 2, "raftLeaderId": "node1", "raftLeaderUrl": URL,
        "raftSelfId": "node1", "raftSelfUrl": URL, "raftPeers": [], "raftPeerIds": {}, "raftPeerStates": {},
        "raftPeerLastSeen": {}, "raftQuorum": 1, "raftActivePeers": 1, "isFederatedLeader": true,
    })
}

pub fn federated() -> Vec<Operation> {
    let leader = operation("GET /api/federated/node-leader", "getFederatedLeader", "Get the leader")
        .returns::<FederatedNode>(json!({
            "id": "node1", "url": URL, "status": "ACTIVE", "role": "LEADER", "lastSeen": 0, "metrics": node::host_metrics(),
        }))
        .statuses(&[404]);
    vec![
        operation("GET /api/federated", "getFederatedNodes", "List the members with their status and role")
            .describe(
                "The shell's `federated nodes` shows this list. If the `User-Agent` starts with `Java`, the response is that \
                 of `GET /federated/status`; a generated Java client must send another `User-Agent`.",
            )
            .returns::<FederatedView>(federated_view()),
        operation("GET /federated/status", "getFederatedStatus", "List the members with their Raft states")
            .returns::<FederatedStatus>(federated_view()),
        leader.clone(),
        operation("GET /api/federated/config", "getFederatedConfig", "List the members' URLs")
            .parameter(flag("drivers", false, "Also return the addresses for MongoDB's drivers."))
            .returns::<FederatedConfig>(json!({"federatedServers": [URL]}))
            .headers(&["X-Jettra-Feature-Level"]),
        operation("POST /federated/stop", "federatedStop", "Shut down a member's process")
            .describe("The same as `POST /api/cluster/stop`, but without a body it stops the node that receives the request.")
            .optional_body::<MemberRequest>(json!({"node": "node3"}))
            .returns::<Either<MembershipResponse, ChangePlan>>(json!({"status": "stop_sent"})),
        leader.alias("GET /federated/node-leader", "federatedNodeLeader"),
        users::login().alias("POST /federated/login", "federatedLogin"),
        register().alias("POST /federated/addPeer", "federatedAddPeer"),
        register().alias("POST /federated/raft/addPeer", "federatedRaftAddPeer"),
        register().alias("POST /api/federated/raft/addPeer", "apiFederatedRaftAddPeer"),
        deregister().alias("POST /federated/removePeer", "federatedRemovePeer"),
        deregister().alias("POST /federated/raft/removePeer", "federatedRaftRemovePeer"),
        deregister().alias("POST /api/federated/raft/removePeer", "apiFederatedRaftRemovePeer"),
    ]
}
