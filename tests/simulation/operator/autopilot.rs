//! Turns autopilot on, with periods so short that it acts during transient faults.

use std::time::Duration;

use serde_json::{Value, json};

use super::api::change;
use super::formation::update_peers;
use super::settling::settle;
use crate::world::World;

const LIMIT: Duration = Duration::from_secs(30);
const ZONES: [&str; 3] = ["a", "b", "c"];

/// Draws the placement of each member, and the periods. The cluster must be healthy.
pub async fn enable_autopilot(world: &World) {
    let rng = world.rng("autopilot");
    let voters = world.members().len();
    if (3..5).contains(&voters) && rng.percent(70) {
        add_spare(world).await;
    }

    // Zones are usually spread evenly, and then any one of them may fail.
    let is_spread = rng.percent(70);
    for (position, machine) in world.members().iter().enumerate() {
        let zone = if is_spread { ZONES[position % ZONES.len()] } else { rng.pick(&ZONES) };
        machine.set_zone(zone);
        set(world, "placement", json!({ "node": machine.node_id(), "zone": zone, "priority": rng.below(3) })).await;
    }

    let wanted_voters = if voters < 3 { 0 } else { *rng.pick(&[3, voters, voters]) };
    let policy = json!({
        "voters": wanted_voters,
        "stableMs": rng.range(1_000..=5_000),
        "replaceAfterMs": rng.range(1_000..=4_000),
        "removeAfterMs": rng.pick(&[2_000, 5_000, 3_600_000]),
    });
    set(world, "autopilot", policy).await;
}

/// Ends the replacement of voters, if it was enabled.
pub async fn disable_autopilot(world: &World) {
    if world.settings().autopilot {
        set(world, "autopilot", json!({ "voters": 0 })).await;
    }
}

pub async fn enable_rebalancing(world: &World) {
    let url = format!("{}/api/cluster/settings", world.members()[0].url());
    let attempt = async || {
        let request = world.http().request("PUT", &url).json(&json!({ "autopilotRebalance": 1 })).timeout(LIMIT / 10);
        request.send().await.ok().filter(|response| response.status == 200)
    };
    world.until("rebalancing is enabled", LIMIT, attempt).await;
}

async fn add_spare(world: &World) {
    let spare = world.add_machine();
    spare.set("Voter", false);
    update_peers(world);
    settle(world).await;

    set(world, "placement", json!({ "node": spare.node_id(), "spare": true })).await;
}

/// Repeats `call` until it succeeds.
pub async fn set(world: &World, call: &str, body: Value) {
    let via = &world.members()[0];
    world.until(call, LIMIT, async || change(world, via, call, body.clone()).await.then_some(())).await;
}
