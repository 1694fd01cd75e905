//! The commands behind `rs.status()`, `rs.conf()` and `rs.stepDown()`, and a replica set's part of `hello`.

use serde_json::{Value, json};

use crate::cluster::ClusterCall;
use crate::error::Result;
use crate::mongo::cluster_time::ClusterTime;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::request::{Reply, Request, long};
use crate::mongo::topology::{Member, MemberState, ReplicaSet, Topology};
use crate::service::access::MANAGE_CLUSTER;
use crate::service::admin;
use crate::sys::clock::now_ms;

/// Drivers recognize a stale primary by its `electionId`, so the version of the configuration need not change.
const SET_VERSION: u32 = 1;

fn current<'a>(request: &Request<'a>) -> Result<(&'a ReplicaSet, Topology)> {
    let message = "this node is a router: set MongoReplicaSet on all nodes to present a replica set";
    let set = request.server.replica_set.as_ref().ok_or_else(|| fail(Cause::COMMAND_NOT_FOUND, message))?;
    Ok((set, set.refresh()?.1))
}

fn optime(time: ClusterTime, topology: &Topology) -> Value {
    json!({ "ts": { "$timestamp": { "t": time.seconds, "i": time.increment } }, "t": long(topology.term) })
}

fn host(member: &Member) -> &str {
    member.address.as_deref().unwrap_or(&member.node)
}

/// The fields that `hello` and `serverStatus` share.
pub fn describe(request: &Request<'_>, set: &ReplicaSet, topology: &Topology) -> Result<Value> {
    let addresses = |is_wanted: &dyn Fn(&Member) -> bool| -> Vec<String> {
        topology.members.iter().filter(|member| is_wanted(member)).filter_map(|member| member.address.clone()).collect()
    };
    let consensus = request.service.cluster.consensus()?;
    let state = consensus.state();
    let time = optime(ClusterTime::recent(&state, consensus.applied_index()), topology);
    let date = json!({ "$date": state.time_ms() });
    let mut fields = json!({
        "setName": set.name,
        "setVersion": SET_VERSION,
        "isWritablePrimary": topology.state == MemberState::Primary,
        "secondary": topology.state == MemberState::Secondary,
        "hosts": addresses(&|member| member.is_voter),
        "me": set.me,
        "lastWrite": { "opTime": time, "lastWriteDate": date, "majorityOpTime": time, "majorityWriteDate": date },
    });
    if let Some(primary) = addresses(&|member| Some(member.raft_id) == topology.primary).pop() {
        fields["primary"] = primary.into();
    }
    let passives = addresses(&|member| !member.is_voter);
    if !passives.is_empty() {
        fields["passive"] = passives.contains(&set.me).into();
        fields["passives"] = passives.into();
    }
    if topology.state == MemberState::Primary {
        fields["electionId"] = json!({ "$oid": format!("7fffffff{:016x}", topology.term) });
    }
    Ok(fields)
}

pub async fn status(request: &Request<'_>) -> Result<Reply> {
    Reply::of(&status_fields(request).await?)
}

pub async fn status_fields(request: &Request<'_>) -> Result<Value> {
    let ((set, topology), consensus) = (current(request)?, request.service.cluster.consensus()?);
    let (reports, mut members) = (request.service.cluster.reports(&consensus).await, Vec::new());
    for member in &topology.members {
        let (report, is_self) = (reports.get(&member.raft_id), member.raft_id == consensus.id());
        let state = match report {
            _ if is_self => topology.state,
            None => MemberState::Down,
            Some(_) if topology.primary == Some(member.raft_id) => MemberState::Primary,
            Some(_) => MemberState::Secondary,
        };
        let time = match report {
            Some(report) => ClusterTime::of_entry(request.service, report.applied).await?,
            None => ClusterTime::default(),
        };
        let mut entry = json!({
            "_id": member.raft_id,
            "name": host(member),
            "health": f64::from(report.is_some()),
            "state": state as u8,
            "stateStr": state.name(),
            "uptime": report.map_or(0, |report| report.uptime_ms / 1000),
            "optime": optime(time, &topology),
            "optimeDate": { "$date": u64::from(time.seconds) * 1000 },
            "configVersion": SET_VERSION,
        });
        if is_self {
            entry["self"] = true.into();
        }
        members.push(entry);
    }
    let voters = topology.members.iter().filter(|member| member.is_voter).count();
    Ok(json!({
        "set": set.name,
        "date": { "$date": now_ms() },
        "myState": topology.state as u8,
        "term": long(topology.term),
        "heartbeatIntervalMillis": long(request.service.config.heartbeat.as_millis() as u64),
        "majorityVoteCount": voters / 2 + 1,
        "writeMajorityCount": voters / 2 + 1,
        "votingMembersCount": voters,
        "members": members,
    }))
}

pub async fn configuration(request: &Request<'_>) -> Result<Reply> {
    let ((set, topology), config) = (current(request)?, &request.service.config);
    let entry = |member: &Member| {
        json!({
            "_id": member.raft_id, "host": host(member), "arbiterOnly": false, "buildIndexes": true, "hidden": false,
            "priority": f64::from(member.is_voter), "tags": {}, "votes": u8::from(member.is_voter),
        })
    };
    let id = blake3::hash(request.service.cluster.consensus()?.cluster().as_bytes()).to_hex();
    Reply::of(&json!({ "config": {
        "_id": set.name,
        "version": SET_VERSION,
        "term": topology.term,
        "members": topology.members.iter().map(entry).collect::<Vec<_>>(),
        "protocolVersion": long(1),
        "settings": {
            "heartbeatIntervalMillis": config.heartbeat.as_millis() as u64,
            "electionTimeoutMillis": config.election_min.as_millis() as u64,
            "replicaSetId": { "$oid": &id[..24] },
        },
    } }))
}

/// Setup scripts continue after this error code.
pub async fn initiate(request: &Request<'_>) -> Result<Reply> {
    current(request)?;
    Err(fail(Cause::ALREADY_INITIALIZED, "already initialized"))
}

pub async fn step_down(request: &Request<'_>) -> Result<Reply> {
    request.context.principal.require(MANAGE_CLUSTER)?;
    let ((_, topology), consensus) = (current(request)?, request.service.cluster.consensus()?);
    if topology.state != MemberState::Primary {
        return Err(fail(Cause::NOT_PRIMARY, "this node is not the primary, so it cannot step down"));
    }
    let reports = request.service.cluster.reports(&consensus).await;
    let others = topology.members.iter().filter(|member| member.is_voter && member.raft_id != consensus.id());
    let successor =
        others.filter_map(|member| Some((reports.get(&member.raft_id)?.applied, member.node.clone()))).max();
    let (_, node) = successor.ok_or_else(|| fail(Cause::TIMEOUT, "no electable secondary is reachable"))?;
    admin::run(request.service, &request.context, ClusterCall::Transfer { node }, false).await?;
    Ok(Reply::empty())
}
