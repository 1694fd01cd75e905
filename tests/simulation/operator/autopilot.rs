//! Turns autopilot on, with periods so short that it acts during transient faults.

use std::time::Duration;

use serde_json::{Value, json};

use super::api::change;
use super::formation::update_peers;
use super::settling::settle;
use crate::world::World;

const LIMIT: Duration = Duration::from_secs(30);

/// Draws the placement of each member, and the periods. The cluster must be healthy.
pub async fn enable_autopilot(world: &World) {
    let rng = world.rng("autopilot");
    let voters = world.members().len();
    if (3..5).contains(&voters) && rng.percent(70) {
        add_spare(world).await;
    }

    for machine in world.members() {
        let zone = rng.pick(&["a", "b", "c"]);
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

async fn add_spare(world: &World) {
    let spare = world.add_machine();
    spare.set("Voter", false);
    update_peers(world);
    settle(world).await;

    set(world, "placement", json!({ "node": spare.node_id(), "spare": true })).await;
}

async fn set(world: &World, call: &str, body: Value) {
    let via = &world.members()[0];
    world.until(call, LIMIT, async || change(world, via, call, body.clone()).await.then_some(())).await;
}
