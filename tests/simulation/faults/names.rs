//! Machines that take each other's addresses while their names still resolve to the old ones, as pods do.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::injection::{Injection, Resource, names, restart};
use super::links::impair;
use crate::network::LinkFault;
use crate::world::Machine;

/// The lead of the neighbour's creation. An older cluster's claims count against a younger one.
const NEIGHBOUR_AGE_MS: i64 = 24 * 60 * 60 * 1000;
const NEIGHBOUR_FORMATION: Duration = Duration::from_secs(4);

/// Some members restart with each other's addresses.
pub async fn swapped_addresses(cx: &Injection) -> Option<()> {
    let mut members = cx.world.members();
    cx.rng.shuffle(&mut members);
    members.truncate(2 + cx.rng.below(members.len()));

    let claim = |machine: Machine| Some((cx.claim_process(&machine)?, machine));
    let (_processes, movers): (Vec<_>, Vec<_>) = members.into_iter().filter_map(claim).unzip();
    if movers.len() < 2 {
        return None;
    }

    let restarts = async {
        join_all(movers.iter().map(restart)).await;
    };
    rotate(cx, &movers, &cx.world.members(), restarts).await;
    Some(())
}

/// The victim and a member of an older cluster with the same secret restart with each other's addresses.
pub async fn neighbour_cluster(cx: &Injection) -> Option<()> {
    let _neighbour = cx.claim(Resource::Neighbour)?;
    let neighbours = [cx.world.add_outsider(), cx.world.add_outsider()];
    for machine in &neighbours {
        machine.set("distributed", true);
        machine.set("Peers", neighbours.iter().map(Machine::url).collect::<Vec<_>>());
        machine.set("BootstrapExpect", neighbours.len());
        machine.shift_clock(-NEIGHBOUR_AGE_MS);
        machine.start_outside().await;
    }
    cx.pause(NEIGHBOUR_FORMATION).await;

    let process = cx.claim_process(&cx.victim);
    if process.is_some() {
        let everyone = [cx.world.members(), neighbours.to_vec()].concat();
        let restarts = async {
            tokio::join!(restart(&cx.victim), neighbours[0].start_outside());
        };
        rotate(cx, &[cx.victim.clone(), neighbours[0].clone()], &everyone, restarts).await;
    }
    let was_applied = process.map(drop);

    // A connection to the wrong node lasts only while that node runs.
    cx.phase_end.cancelled().await;
    join_all(neighbours.iter().map(Machine::kill)).await;
    was_applied
}

/// Kills the `movers` and gives each the address of the next. The `resolvers` learn that when the fault heals.
async fn rotate(cx: &Injection, movers: &[Machine], resolvers: &[Machine], restarts: impl Future<Output = ()>) {
    join_all(movers.iter().map(Machine::kill)).await;
    // The connections close before the addresses change.
    sleep(Duration::from_millis(2 * cx.world.settings().latency.end())).await;

    let network = cx.world.network();
    let stale = |mover: &Machine| {
        impair(cx, resolvers, std::slice::from_ref(mover), LinkFault::StaleName(network.address(mover.name())))
    };
    let _stale: Vec<_> = movers.iter().map(stale).collect();
    network.rotate_addresses(&movers.iter().map(Machine::name).collect::<Vec<_>>());

    restarts.await;
    cx.hold(names(movers)).await;
}
