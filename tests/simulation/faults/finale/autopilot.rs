//! Faults that the autopilot must not make worse.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::write;
use crate::faults::injection::{Injection, names};
use crate::faults::links::{draw_firewall_rule, impair};
use crate::faults::processes::members_in;
use crate::liveness::{self, MAX_RECOVERY};
use crate::operator;
use crate::world::Machine;

/// Long enough for the autopilot to notice a dead voter, replace it and remove it.
const OUTAGE: Duration = Duration::from_secs(18);

/// A zone fails and returns. The cluster must then survive the loss of each zone that it would have survived before.
pub async fn lost_zone(cx: &Injection) -> Option<()> {
    let world = &cx.world;
    let tolerated = operator::tolerated_zones(world).await?;
    let lost = tolerated.iter().find(|zone| cx.victim.zone().as_ref() == Some(*zone)).or(tolerated.first())?;
    let machines = members_in(cx, lost);

    // A member that the policy removes cannot return, and another number of voters may not tolerate the same zones.
    let mut policy = json!({ "removeAfterMs": 3_600_000, "stableMs": 1_000 });
    let voters = operator::voters(world).await?.len();
    if world.settings().autopilot && voters >= 3 {
        policy["voters"] = voters.into();
    }
    operator::set(world, "autopilot", policy).await;
    operator::enable_rebalancing(world).await;
    cx.announce(format!("{lost}: {}", names(&machines)));

    join_all(machines.iter().map(Machine::power_off)).await;
    sleep(OUTAGE).await;
    operator::settle(world).await;

    let is_restored = async || {
        let now = operator::tolerated_zones(world).await?;
        tolerated.iter().all(|zone| now.contains(zone)).then_some(())
    };
    world.until(&format!("the cluster tolerates the loss of {tolerated:?} again"), MAX_RECOVERY, is_restored).await;

    let next = cx.rng.pick(&tolerated);
    let survivor = world.members().into_iter().find(|machine| machine.zone().as_ref() != Some(next))?;
    join_all(members_in(cx, next).iter().map(Machine::power_off)).await;
    write(cx, &survivor, "after the second outage").await;
    Some(())
}

/// The autopilot replaces a dead voter, and the leader loses power once a follower has the joint configuration. Its
/// successor must finish the swap.
pub async fn unfinished_swap(cx: &Injection) -> Option<()> {
    let world = &cx.world;
    let mut voters = operator::voters(world).await.filter(|voters| voters.len() >= 3 && world.settings().autopilot)?;

    // Among an even number of voters, a swap needs no joint configuration.
    if voters.len() % 2 == 0 {
        return None;
    }
    let spare = world.members().into_iter().find(|member| voters.iter().all(|voter| voter.id() != member.id()))?;
    let policy =
        json!({ "voters": voters.len(), "stableMs": 1_000, "replaceAfterMs": 1_000, "removeAfterMs": 3_600_000 });
    operator::set(world, "placement", json!({ "node": spare.node_id(), "spare": true })).await;
    operator::set(world, "autopilot", policy).await;

    let leader = operator::leader(world).await?;
    voters.retain(|voter| voter.id() != leader.id());
    let voter = cx.rng.pick(&voters);
    voter.power_off().await;
    cx.announce(voter.name());

    let is_replicated = async {
        world.trace().next("joint-configuration").await;
        world.trace().next("joint-configuration").await;
    };
    if timeout(OUTAGE, is_replicated).await.is_ok() {
        world.machine(world.trace().last("election")?).power_off().await;
    }
    voter.start().await;
    write(cx, voter, "during the swap").await;

    operator::settle(world).await;
    liveness::check_recovery(world, world.now()).await;
    Some(())
}

/// Only the leader cannot call one voter. That voter must stay a member, and leadership must move so that it serves.
pub async fn unreached_voter(cx: &Injection) -> Option<()> {
    let world = &cx.world;
    let mut voters = operator::voters(world).await.filter(|voters| voters.len() >= 3 && world.settings().autopilot)?;
    let policy = json!({ "voters": 3, "stableMs": 1_000, "replaceAfterMs": 1_000, "removeAfterMs": 1_000 });
    operator::set(world, "autopilot", policy).await;

    let leader = operator::leader(world).await?;
    voters.retain(|voter| voter.id() != leader.id());
    let voter = cx.rng.pick(&voters);
    let _link = impair(cx, std::slice::from_ref(&leader), std::slice::from_ref(voter), draw_firewall_rule(cx));
    cx.announce(format!("from {} to {}", leader.name(), voter.name()));
    sleep(OUTAGE).await;

    if operator::is_removed(world, voter).await {
        world.fail("autopilot", format!("{} was removed, although other members reach it", voter.name()));
    }
    liveness::check_recovery(world, world.now()).await;
    Some(())
}
