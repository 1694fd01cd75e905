//! A node starts while the members that could contradict it are down. It must not take their silence for consent.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::sleep;

use super::directories::split_members;
use super::{REQUEST_TIMEOUT, collection, read_ids, write};
use crate::faults::injection::{Injection, names};
use crate::liveness::{self, MAX_RECOVERY};
use crate::operator;
use crate::world::{Machine, password_authorization};

const ACKNOWLEDGED: &str = "acknowledged";
const CHECK: &str = "silence loses no write";
const POLL_INTERVAL: Duration = Duration::from_millis(700);

/// A bare majority acknowledges a write and fails. Older copies of some of them start at new URLs, and would be a majority
/// with the members that have missed the write.
pub async fn stale_copy(cx: &Injection) -> Option<()> {
    let world = &cx.world;
    operator::disable_autopilot(world).await;
    let (holders, others) = split_members(cx).await?;
    let missing_votes = 2 * holders.len() - operator::voters(world).await?.len();
    let copies: Vec<Machine> = holders[..missing_votes].iter().map(|holder| world.add_copy(holder)).collect();

    stop(cx, &others).await;
    write(cx, &holders[0], ACKNOWLEDGED).await;
    stop(cx, &holders).await;
    cx.announce(format!("{} as {}", names(&holders[..missing_votes]), names(&copies)));

    // A copy may keep the configuration of its original, or list itself too.
    let mut peers: Vec<String> = world.members().iter().map(Machine::url).collect();
    if cx.rng.percent(50) {
        peers.extend(copies.iter().map(Machine::url));
    }
    copies.iter().for_each(|copy| copy.set("Peers", peers.clone()));
    join_all(others.iter().chain(&copies).map(Machine::start_outside)).await;
    forbid_service(cx, &[others, copies.clone()].concat(), cx.rng.millis(25_000..=35_000)).await;

    // The originals must get their places back, whether or not the copies still run.
    if cx.rng.percent(50) {
        stop(cx, &copies).await;
    }
    check_return(cx).await;
    Some(())
}

/// A member that still has `Bootstrap` loses its disk, and starts while all of its `Peers` are down.
pub async fn emptied_bootstrapper(cx: &Injection) -> Option<()> {
    let world = &cx.world;
    operator::disable_autopilot(world).await;
    let (voters, _) = split_members(cx).await?;
    let victim = voters.into_iter().find(|machine| machine.config().voter)?;
    write(cx, &victim, ACKNOWLEDGED).await;
    stop(cx, &world.members()).await;
    cx.announce(victim.name());

    operator::update_peers(world);
    victim.set("Bootstrap", true);
    victim.unset("BootstrapExpect");
    victim.disk().wipe();
    victim.start().await;
    forbid_service(cx, std::slice::from_ref(&victim), cx.rng.millis(5_000..=30_000)).await;

    check_return(cx).await;
    Some(())
}

/// The ports of a killed node refuse connections, and a machine without power does not respond.
async fn stop(cx: &Injection, machines: &[Machine]) {
    let stop =
        async |machine: &Machine| if cx.rng.percent(50) { machine.kill().await } else { machine.power_off().await };
    join_all(machines.iter().map(stop)).await;
}

/// None of the `machines` has the acknowledged write, so none may acknowledge another one.
async fn forbid_service(cx: &Injection, machines: &[Machine], duration: Duration) {
    let world = &cx.world;
    let end = world.now() + duration;
    while world.now() < end {
        let machine = cx.rng.pick(machines);
        // A new cluster would not know the token. The password costs real time, so it is sent only to a node that serves.
        if liveness::readiness(world, machine).await.is_ok() {
            let http = world.http().with_header("authorization", password_authorization());
            let request = http.request("POST", format!("{}/api/doc?{}", machine.url(), collection(cx)));
            let response = request.json(&json!({ "_id": "usurped" })).timeout(REQUEST_TIMEOUT).send().await;
            if response.is_ok_and(|response| response.status < 300) {
                world.fail(
                    CHECK,
                    format!("{} lacks an acknowledged write, but has acknowledged another", machine.name()),
                );
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Starts all members, and checks that each has the write.
async fn check_return(cx: &Injection) {
    let world = &cx.world;
    operator::settle(world).await;
    for member in world.members() {
        let ids = world.until("the member serves", MAX_RECOVERY, async || read_ids(cx, &member).await).await;
        if !ids.contains(ACKNOWLEDGED) || ids.len() > 1 {
            world.fail(CHECK, format!("{} has the documents {ids:?}", member.name()));
        }
    }
}
