//! Emptied, corrupt, rolled-back and copied data directories.
//!
//! Raft assumes that a node remembers its votes and the entries that it has acknowledged. These faults break that
//! assumption, so each keeps to the conditions under which the cluster can still be correct.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::injection::{Injection, Resource, names};
use super::links::partition;
use crate::liveness;
use crate::world::{Machine, password_authorization};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a rollback waits for its preconditions. Other faults often delay them.
const MAX_WAIT: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A node loses its disk and joins under a new Raft id. Its old id is a dead voter until then, so the others must be
/// a majority.
pub async fn emptied(cx: &Injection) -> Option<()> {
    let _membership = cx.claim_minority().await?;
    let process = cx.claim_process(&cx.victim)?;

    cx.victim.power_off().await;
    cx.hold("").await;
    start_empty(cx).await;
    drop(process);

    // No other node may be emptied or removed before this one has been replaced.
    wait_until_caught_up(cx).await;
    Some(())
}

/// A node's state is corrupt. It keeps its log and its vote, and rebuilds the state or fetches it from another member.
pub async fn corrupt_state(cx: &Injection) -> Option<()> {
    let _membership = cx.claim_minority().await?;
    timeout(MAX_WAIT, wait_until_serving(cx, &cx.victim)).await.ok()?;
    let process = cx.claim_process(&cx.victim)?;

    // In its first second, a founder knows no source of a state. It then exits instead of leaving the marker and restarting.
    if !cx.victim.disk().knows_other_members() {
        return None;
    }

    cx.victim.kill().await;
    let marked = cx.victim.disk().mark_state_corrupt();
    if marked.is_ok() {
        cx.hold("").await;
    }
    cx.victim.start().await;
    drop(process);

    wait_until_caught_up(cx).await;
    marked.ok()
}

/// A node returns to an earlier state of its disk, in the same membership.
pub async fn rolled_back(cx: &Injection) -> Option<()> {
    let _membership = cx.claim_minority().await?;
    timeout(MAX_WAIT, wait_until_serving(cx, &cx.victim)).await.ok()?;
    let process = cx.claim_process(&cx.victim)?;
    let image = cx.victim.disk().image();
    let taken_at = cx.world.now();
    cx.pause(cx.fault.duration?).await;

    let others = cx.others()?;
    cx.victim.power_off().await;

    // Once all other members have a later write, no quorum depends on the votes and entries that the victim forgets.
    let writes = join_all(others.iter().map(|other| wait_until_serving(cx, other)));
    let is_safe = timeout(MAX_WAIT, writes).await.is_ok();
    if is_safe {
        cx.victim.disk().restore(&image);
        cx.announce(format!("to {taken_at:.3?}"));
    }
    cx.victim.start().await;
    drop(process);

    wait_until_caught_up(cx).await;
    is_safe.then_some(())
}

/// The first node returns to a state from the formation of the cluster, in which it may be the only voter. Its own
/// responses are then worthless, but the others must not be harmed.
pub async fn rolled_back_founder(cx: &Injection) -> Option<()> {
    let _membership = cx.claim(Resource::Membership)?;
    let _process = cx.claim_process(&cx.victim)?;
    let others = cx.others()?;
    let image = cx.shared.founder_image.take()?;

    cx.victim.power_off().await;
    cx.victim.disk().restore(&image);
    cx.world.trace().set_diverged(cx.victim.id(), true);
    cx.victim.start().await;

    // Clients may reach it before the other members do.
    let delay = cx.rng.millis(0..=5000);
    let isolation = async {
        let _cut = partition(cx, &cx.victim, &others);
        cx.pause(delay).await;
    };
    cx.announce(format!("alone for {delay:?}"));
    tokio::join!(isolation, write_until_phase_end(cx, std::slice::from_ref(&cx.victim)));

    cx.victim.power_off().await;
    cx.world.trace().set_diverged(cx.victim.id(), false);
    start_empty(cx).await;
    Some(())
}

/// Copies of `originals` start on new machines, with only each other as `Peers`, and receive writes.
pub async fn copied(cx: &Injection, originals: &[Machine]) -> Option<()> {
    let _membership = cx.claim(Resource::Membership)?;
    let copies: Vec<Machine> = originals.iter().map(|original| cx.world.add_copy(original)).collect();
    let urls: Vec<String> = copies.iter().map(Machine::url).collect();

    let starts = copies.iter().zip(originals).map(async |(copy, original)| {
        // Another fault may take the original down. Its copy is then a moved member, unless it finds copies in its `Peers`.
        sleep(POLL_INTERVAL).await;
        if !responds_with(cx, original, "/livez", "").await {
            sleep(REQUEST_TIMEOUT).await;
        }

        copy.set("Peers", urls.clone());
        copy.start_outside().await;
    });
    join_all(starts).await;
    cx.announce(format!("{} as {}", names(originals), names(&copies)));

    write_until_phase_end(cx, &copies).await;
    for copy in &copies {
        if !responds_with(cx, copy, "/readyz", "is fenced").await {
            cx.world.fail("copies", format!("the copy {} has not fenced itself", copy.name()));
        }
    }
    join_all(copies.iter().map(Machine::power_off)).await;

    for member in cx.world.members() {
        let url = format!("{}/api/doc?db=copy&col=copy&id=copy&consistency=local", member.url());
        let response = cx.world.http().request("GET", &url).timeout(REQUEST_TIMEOUT).send().await;
        if response.is_ok_and(|response| response.status == 200) {
            cx.world.fail("copies", format!("{} has a document that was written to a copy", member.name()));
        }
    }
    Some(())
}

async fn responds_with(cx: &Injection, machine: &Machine, path: &str, text: &str) -> bool {
    let request = cx.world.http().request("GET", format!("{}{path}", machine.url())).timeout(REQUEST_TIMEOUT);
    request.send().await.is_ok_and(|response| response.text().contains(text))
}

/// Makes the history of `machines` diverge. It uses the password, because an old state may not know the token.
async fn write_until_phase_end(cx: &Injection, machines: &[Machine]) {
    let http = cx.world.http().with_header("authorization", password_authorization());
    while !cx.phase_end.is_cancelled() {
        let url = format!("{}/api/doc?db=copy&col=copy", cx.rng.pick(machines).url());
        http.request("POST", &url).json(&json!({ "_id": "copy" })).timeout(REQUEST_TIMEOUT).send().await.ok();
        sleep(cx.rng.millis(10..=150)).await;
    }
}

/// Replaces the victim's disk and starts it as the manual says: with `Peers`, which make `Bootstrap` harmless.
async fn start_empty(cx: &Injection) {
    cx.victim.disk().wipe();
    let bootstraps = cx.victim.config().voter && cx.rng.percent(50);
    cx.victim.set("Bootstrap", bootstraps);
    if bootstraps {
        cx.victim.unset("BootstrapExpect");
    }
    cx.victim.start().await;
}

/// Waits until the victim serves. After the end of the phase, the check of the recovery takes over.
async fn wait_until_caught_up(cx: &Injection) {
    cx.phase_end.run_until_cancelled(wait_until_serving(cx, &cx.victim)).await;
}

async fn wait_until_serving(cx: &Injection, machine: &Machine) {
    while liveness::probe(&cx.world, machine, REQUEST_TIMEOUT).await.is_err() {
        sleep(POLL_INTERVAL).await;
    }
}
