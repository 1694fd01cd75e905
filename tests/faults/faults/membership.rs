//! Changes the members and their roles while other faults are active.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::{Aim, Fault, FaultTask, Which, millis, seconds, start};
use crate::machines::Machine;
use crate::timeline::Entry;
use crate::workload::seed::Seed;
use crate::world::{Claim, World};

/// How long a membership request may take to succeed while other faults come and go.
const PATIENCE: Duration = seconds(60);

pub fn patience(world: &World) -> Duration {
    PATIENCE.mul_f64(world.starvation.factor()) + world.environment.fetch_time()
}

pub fn all() -> Vec<Box<dyn Fault>> {
    vec![Box::new(Replace), Box::new(Pause), Box::new(Transfer), Box::new(Demote)]
}

/// Retries a cluster request on random nodes until `done` accepts the status of a response.
pub async fn told(
    world: &World,
    seed: &mut Seed,
    call: &str,
    body: Value,
    done: impl Fn(u16) -> bool,
) -> Result<(), String> {
    let end = Instant::now() + patience(world);
    loop {
        let machine = seed.pick(&world.machines.all);
        let seen = match machine.post(&format!("/api/cluster/{call}"), body.clone(), seconds(35)).await {
            Ok(answer) if done(answer.status) => return Ok(()),
            Ok(answer) => format!("{}: {}", machine.name, answer.summary()),
            Err(error) => error,
        };
        if Instant::now() > end {
            return Err(format!("{call} {body} was not done in time: {seen}"));
        }
        tokio::time::sleep(millis(100)).await;
    }
}

/// Removes a member, wipes its data, and adds it as a new member.
struct Replace;

impl Fault for Replace {
    fn name(&self) -> &'static str {
        "remove and add"
    }

    fn weight(&self) -> usize {
        5
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Membership)?;
        let machine = aim.machine_by_chance()?;
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let (dead, as_replica) = (seed.chance(30), seed.chance(30));
        let apart = seed.between(Duration::ZERO, seconds(3));
        Some(Box::pin(async move {
            if dead {
                machine.node.lock().await.kill();
            }
            entry.note(format!("{}{} is removed", machine.name, if dead { ", which is dead," } else { "" }));
            remove(&world, &machine, &mut seed).await?;
            world.rest(apart).await;
            add(&world, &machine, as_replica, &mut seed, &entry).await
        }))
    }
}

/// Removes a member. After this succeeds, its data can be wiped safely.
pub async fn remove(world: &World, machine: &Machine, seed: &mut Seed) -> Result<(), String> {
    world.doubt(machine);
    // 404 means that an earlier attempt succeeded but its response was lost.
    told(world, seed, "deregister", json!({ "node": machine.name }), |status| matches!(status, 200 | 404)).await
}

/// Wipes the machine of a removed member and registers it again. A read replica is later promoted.
pub async fn add(
    world: &World,
    machine: &Machine,
    as_replica: bool,
    seed: &mut Seed,
    entry: &Entry,
) -> Result<(), String> {
    {
        let mut node = machine.node.lock().await;
        node.kill();
        // With `Peers` set, the node would register itself as a voter.
        node.configure("Peers", json!([]));
    }
    machine.wipe();
    start(machine, entry).await;
    register(world, machine, !as_replica, seed).await?;
    entry.note(format!("{} is added{}", machine.name, if as_replica { " as a read replica" } else { "" }));
    if as_replica {
        world.rest(seed.between(Duration::ZERO, seconds(2))).await;
        promote(world, &machine.name, seed, entry).await?;
    }
    Ok(())
}

/// Registers a node and waits until it has received the state.
///
/// The request returns after 30 s even if a large snapshot is still in transit. Until it arrives, the node knows no users
/// and cannot accept writes. It still serves local reads from its empty state, so the probe needs `min_index`.
pub async fn register(world: &World, machine: &Machine, voter: bool, seed: &mut Seed) -> Result<(), String> {
    told(world, seed, "register", json!({ "url": machine.peer_url(), "voter": voter }), |status| status == 200).await?;
    let began = Instant::now();
    while let Err(seen) =
        machine.get("/api/dbs?consistency=local&min_index=1", seconds(2)).await.and_then(|answer| answer.success())
    {
        if began.elapsed() > patience(world) {
            return Err(format!("{} is registered and gets no state: {seen}", machine.name));
        }
        tokio::time::sleep(millis(100)).await;
    }
    Ok(())
}

/// Makes a member a voter, if it is not one already.
async fn promote(world: &World, name: &str, seed: &mut Seed, entry: &Entry) -> Result<(), String> {
    told(world, seed, "promote", json!({ "node": name }), |status| status == 200).await?;
    entry.note(format!("{name} is promoted"));
    Ok(())
}

/// Sends a cluster request once and notes the result, which may be a rejection. The timeout is longer than the node's own,
/// because otherwise the request could take effect after the one that is meant to undo it.
async fn asked(machine: &Machine, call: &str, body: Value, entry: &Entry) {
    match machine.post(&format!("/api/cluster/{call}"), body.clone(), PATIENCE).await {
        Ok(answer) if answer.status == 200 => entry.note(format!("{call} {body}, asked of {}", machine.name)),
        Ok(answer) => entry.note(format!("{call} {body}, asked of {}: {}", machine.name, answer.error_code())),
        Err(_) => entry.note(format!("{call} {body}, asked of {}: no answer", machine.name)),
    }
}

/// Picks two members, possibly the same one, without claiming them. Other faults may therefore affect them meanwhile.
fn two(aim: &mut Aim) -> (Arc<Machine>, Arc<Machine>) {
    let (one, other) = (aim.seed.below(aim.world.size()), aim.seed.below(aim.world.size()));
    (aim.world.machine(one).clone(), aim.world.machine(other).clone())
}

struct Pause;

impl Fault for Pause {
    fn name(&self) -> &'static str {
        "pause"
    }

    fn weight(&self) -> usize {
        4
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Membership)?;
        let (machine, asked_of) = two(aim);
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let time = seed.between(millis(500), seconds(8));
        Some(Box::pin(async move {
            let body = json!({ "node": machine.name });
            world.doubt(&machine);
            asked(&asked_of, "pause", body.clone(), &entry).await;
            world.rest(time).await;
            told(&world, &mut seed, "resume", body, |status| status == 200).await?;
            entry.note(format!("{} is resumed", machine.name));
            Ok(())
        }))
    }
}

struct Transfer;

impl Fault for Transfer {
    fn name(&self) -> &'static str {
        "transfer"
    }

    fn weight(&self) -> usize {
        5
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let (machine, asked_of) = two(aim);
        let entry = aim.entry.clone();
        Some(Box::pin(async move {
            asked(&asked_of, "transfer", json!({ "node": machine.name }), &entry).await;
            Ok(())
        }))
    }
}

/// Demotes a voter to a read replica, and promotes it again later.
struct Demote;

impl Fault for Demote {
    fn name(&self) -> &'static str {
        "demote"
    }

    fn weight(&self) -> usize {
        4
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Membership)?;
        let (machine, asked_of) = two(aim);
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let time = seed.between(Duration::ZERO, seconds(6));
        Some(Box::pin(async move {
            world.doubt(&machine);
            asked(&asked_of, "demote", json!({ "node": machine.name }), &entry).await;
            world.rest(time).await;
            promote(&world, &machine.name, &mut seed, &entry).await
        }))
    }
}

/// Kills the joining node or the leader during a registration.
pub struct KilledWhilePromoting;

impl Fault for KilledWhilePromoting {
    fn name(&self) -> &'static str {
        "killed promoting"
    }

    fn weight(&self) -> usize {
        4
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Membership)?;
        let leader = aim.machine(Which::Leader)?;
        let joiner = aim.machine(Which::Follower)?;
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let victim = if seed.chance(50) { leader.clone() } else { joiner.clone() };
        let later = seed.between(Duration::ZERO, millis(400));
        Some(Box::pin(async move {
            remove(&world, &joiner, &mut seed).await?;
            joiner.node.lock().await.kill();
            joiner.wipe();
            start(&joiner, &entry).await;
            let (asked_of, body) = (leader.clone(), json!({ "url": joiner.peer_url() }));
            let registers =
                tokio::spawn(async move { asked_of.post("/api/cluster/register", body, seconds(35)).await.map(drop) });
            // Wait until the leader lists the joining node, or the registration has finished.
            let limit = Instant::now() + seconds(10);
            while Instant::now() < limit && !registers.is_finished() && !is_named(&leader, &joiner.name).await {
                tokio::time::sleep(millis(10)).await;
            }
            tokio::time::sleep(later).await;
            victim.node.lock().await.kill();
            entry.note(format!("{} joins by {}; {} is killed", joiner.name, leader.name, victim.name));
            registers.abort();
            world.rest(seed.between(Duration::ZERO, seconds(2))).await;
            start(&victim, &entry).await;
            register(&world, &joiner, true, &mut seed).await
        }))
    }
}

async fn is_named(at: &Machine, name: &str) -> bool {
    let path = "/api/query?db=_system&col=_clusternodes&consistency=local";
    let Ok(Ok(docs)) = at.get(path, millis(500)).await.map(|answer| answer.success()) else { return false };
    docs.as_array().is_some_and(|docs| docs.iter().any(|doc| doc["_id"] == name))
}
