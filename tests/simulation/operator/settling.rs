//! Brings the machines and the membership into agreement once no fault is active.
//!
//! The operator never repeats a change that the cluster has begun: the leader must finish it.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;

use super::api::{Member, change, leader, members, readiness};
use super::formation::update_peers;
use crate::network::HttpResponse;
use crate::world::{Machine, World};

const LIMIT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(250);
/// The time in which members that have all moved must find each other, before the operator confirms their URLs.
const MOVE_PATIENCE: Duration = Duration::from_secs(8);

/// Waits until the machines in service are exactly the members, and each is ready, active and in its intended role.
pub async fn settle(world: &World) {
    let began = world.now();
    while let Err(obstacle) = reconcile(world, world.now() - began).await {
        if world.now() >= began + LIMIT {
            world.fail("settling", format!("after {LIMIT:?} without faults, {obstacle}"));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Takes one step. The error describes what is still wrong.
async fn reconcile(world: &World, elapsed: Duration) -> Result<(), String> {
    let machines = world.members();
    for machine in &machines {
        machine.start().await;
    }

    // The probes come first: a node that had a Raft id then, and is not a member afterwards, was removed.
    let probes = join_all(machines.iter().map(|machine| readiness(world, machine))).await;
    let reports: Vec<String> =
        probes.iter().map(|probe| probe.as_ref().map(HttpResponse::text).unwrap_or_default()).collect();
    if elapsed >= MOVE_PATIENCE {
        confirm_moves(world, &machines, &reports).await;
    }
    let leader = leader(world).await.ok_or_else(|| format!("there is no leader: {reports:#?}"))?;
    let members = members(world, &leader).await.ok_or_else(|| format!("the leader serves no read: {reports:#?}"))?;

    for (machine, report) in machines.iter().zip(&reports) {
        if members.iter().all(|member| member.id != machine.node_id()) {
            resolve_non_member(world, &leader, machine, report).await;
            return Err(format!("{} is not a member: {report}", machine.name()));
        }

        // The leader replaces an emptied member only at its registered URL.
        let has_moved = members.iter().any(|member| member.id == machine.node_id() && member.url != machine.url());
        if has_moved && report.contains("waiting to be registered") {
            change(world, &leader, "deregister", json!({ "node": machine.node_id() })).await;
            return Err(format!("{} is empty and has another URL", machine.name()));
        }
    }
    for member in &members {
        check_member(world, &leader, member).await?;
    }

    match probes.iter().position(|probe| probe.as_ref().is_none_or(|probe| probe.status != 200)) {
        Some(unready) => Err(format!("{} is not ready: {}", machines[unready].name(), reports[unready])),
        None => Ok(()),
    }
}

/// Confirms the URLs for which a node asks, because no majority can. The operator knows that each has its current directory.
async fn confirm_moves(world: &World, machines: &[Machine], reports: &[String]) {
    let mut calls = Vec::new();
    for moved in machines {
        let command = format!("cluster register {}", moved.url());
        if reports.iter().any(|report| report.contains(&command) && report.contains("with each running member")) {
            let others = machines.iter().filter(|via| via.id() != moved.id());
            let body = json!({ "url": moved.url(), "voter": moved.config().voter });
            calls.extend(others.map(|via| change(world, via, "register", body.clone())));
        }
    }
    join_all(calls).await;
}

/// Registers a machine that waits for it, and retires one whose removal has succeeded without a response.
async fn resolve_non_member(world: &World, leader: &Machine, machine: &Machine, report: &str) {
    if report.contains("waiting to be registered") {
        change(world, leader, "register", json!({ "url": machine.url(), "voter": machine.config().voter })).await;
    } else if report.contains("was removed") || report.contains("raft id") {
        machine.retire();
        machine.kill().await;
        update_peers(world);
    }
}

async fn check_member(world: &World, leader: &Machine, member: &Member) -> Result<(), String> {
    let machine = member.machine(world);
    if machine.is_retired() {
        // It was still empty at its removal, and has registered itself again.
        machine.start().await;
        return Err(format!("{} is a member again", member.id));
    }
    if member.paused {
        change(world, leader, "resume", json!({ "node": member.id })).await;
    }

    let has_role = member.voter == Some(!member.replica);
    if has_role && member.status == "ACTIVE" && member.url == machine.url() {
        return Ok(());
    }
    Err(format!("the node at {} is still {member:?}", machine.url()))
}
