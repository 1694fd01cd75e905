//! Failovers in which the old leader keeps running.

use std::slice::from_ref;
use std::time::Duration;

use tokio::task::spawn_local;
use tokio::time::timeout;

use super::injection::{Injection, Resource, names};
use super::links::{LinkGuard, impair};
use crate::network::{HttpRequest, LinkFault};
use crate::world::Machine;

/// How long a fault waits for the next leader. Other faults may prevent the election.
const MAX_ELECTION: Duration = Duration::from_secs(4);
/// With an election, this stays below the timeout of a request.
const MAX_PURGE_WAIT: Duration = Duration::from_millis(1_500);
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// A node takes 4 s to notice a stall, and then hands over.
const STALL_MS: u64 = 6_500;

/// The leader is cut off while clients write to it, and returns soon after another one has committed. Up to two
/// successors in between are cut off at their first entries, as in figure 8 of the Raft paper.
pub async fn divergent_tail(cx: &Injection) -> Option<()> {
    let leader = replaceable_leader(cx)?;
    let commit_ms = cx.world.settings().commit_ms();

    // Some of the writes reach the followers before the cut.
    cx.world.trace().record(Some(leader.id()), "leader-cut", "");
    cx.pause(cx.rng.millis(0..=2 * commit_ms)).await;
    let mut cut = cut_off(cx, &leader);
    cx.announce(leader.name());

    for _ in 0..*cx.rng.pick(&[0, 0, 1, 2]) {
        let Some(successor) = wait_for(cx, "term-begun").await else { break };
        cx.world.trace().record(Some(successor.id()), "leader-cut", "");
        if cx.rng.percent(50) {
            cx.pause(cx.rng.millis(1..=commit_ms)).await;
        }

        // The previous leader returns, and competes with its own tail.
        cut = cut_off(cx, &successor);
    }

    wait_for(cx, "term-committed").await;
    if cx.rng.percent(30) {
        // After a purge, a snapshot may replace the tail whose requests still wait.
        timeout(MAX_PURGE_WAIT, wait_for(cx, "purge")).await.ok();
    }
    cx.pause(cx.rng.millis(0..=4 * commit_ms)).await;
    drop(cut);
    Some(())
}

/// The messages of the leader are held while clients write to it, and arrive at a step of the next election.
pub async fn late_leader(cx: &Injection) -> Option<()> {
    let leader = replaceable_leader(cx)?;
    let others = members_except(cx, &leader);
    let commit_ms = cx.world.settings().commit_ms();

    cx.world.trace().record(Some(leader.id()), "leader-cut", "");
    cx.pause(cx.rng.millis(0..=commit_ms)).await;
    let outbound = impair(cx, from_ref(&leader), &others, LinkFault::Held);
    let _inbound = impair(cx, &others, from_ref(&leader), LinkFault::Held);
    let moment = *cx.rng.pick(&["vote", "term-begun", "term-committed", "term-committed"]);
    cx.announce(format!("{} until {moment}", leader.name()));

    wait_for(cx, moment).await;
    drop(outbound);
    cx.pause(cx.rng.millis(0..=2 * commit_ms)).await;
    Some(())
}

/// The followers confirm the leader for a read, but their responses are held. They arrive after the next term has begun,
/// when further reads wait, and before any message of the successor.
pub async fn late_confirmations(cx: &Injection) -> Option<()> {
    let leader = replaceable_leader(cx)?;
    let others = members_except(cx, &leader);
    let commit_ms = cx.world.settings().commit_ms();

    // The first read opens the streams of confirmations.
    read(cx, &leader).send().await.ok()?;
    cx.pause(cx.rng.millis(2 * commit_ms..=3 * commit_ms)).await;
    let responses = impair(cx, &others, from_ref(&leader), LinkFault::Held);
    spawn_local(read(cx, &leader).send());

    cx.pause(cx.rng.millis(commit_ms..=2 * commit_ms)).await;
    let _requests = impair(cx, from_ref(&leader), &others, LinkFault::Held);
    cx.announce(leader.name());

    let successor = wait_for(cx, "term-begun").await?;
    let _successor = impair(cx, from_ref(&successor), from_ref(&leader), LinkFault::Held);
    cx.pause(cx.rng.millis(commit_ms..=4 * commit_ms)).await;
    drop(responses);
    cx.pause(cx.rng.millis(commit_ms..=2 * commit_ms)).await;
    Some(())
}

/// The leader renews its lease, and then a firewall makes it look as if it had exited. The followers elect a successor
/// as early as their promises allow. Sometimes the leader reaches the voters again before the candidate does.
pub async fn false_exit(cx: &Injection) -> Option<()> {
    let leader = replaceable_leader(cx)?;
    let others = members_except(cx, &leader);
    read(cx, &leader).send().await.ok()?;

    let _inbound = impair(cx, &others, from_ref(&leader), LinkFault::RejectOpened);
    let mut outbound = impair(cx, from_ref(&leader), &others, LinkFault::RejectOpened);
    for other in &others {
        cx.world.network().reset(leader.name(), other.name());
    }
    cx.announce(format!("{} from {}", leader.name(), names(&others)));

    if cx.rng.percent(40)
        && let Some(candidate) = wait_for(cx, "vote").await.filter(|candidate| candidate.id() != leader.id())
    {
        let _vote_requests = impair(cx, from_ref(&candidate), &members_except(cx, &candidate), LinkFault::Held);
        outbound = impair(cx, from_ref(&leader), from_ref(&candidate), LinkFault::RejectOpened);
        cx.pause(leader.config().election_min * cx.rng.range(10..=90) as u32 / 100).await;
    }

    wait_for(cx, "term-committed").await;
    cx.pause(cx.rng.millis(10..=200)).await;
    drop(outbound);
    Some(())
}

/// The leader's disk or its `apply` stalls while clients write to it, until another node has taken over. It has replicated
/// their entries, but cannot tell their outcome.
pub async fn stalled_leader(cx: &Injection) -> Option<()> {
    let leader = replaceable_leader(cx)?;
    let _disk = cx.claim(Resource::Disk(leader.id()))?;
    let is_disk_hung = cx.rng.percent(30);

    leader.disk().set_hung(is_disk_hung);
    leader.disk().set_apply_delay((!is_disk_hung).then_some(STALL_MS..=STALL_MS));
    cx.world.trace().record(Some(leader.id()), "leader-cut", "");
    cx.announce(format!("the {} of {}", if is_disk_hung { "disk" } else { "apply" }, leader.name()));

    // A batch that has begun remains delayed.
    cx.pause(Duration::from_millis(if is_disk_hung { STALL_MS } else { STALL_MS / 10 })).await;
    leader.disk().set_hung(false);
    leader.disk().set_apply_delay(None);
    Some(())
}

/// A linearizable read.
fn read(cx: &Injection, machine: &Machine) -> HttpRequest {
    let url = format!("{}/api/query?db=_system&col=_clusternodes&limit=1", machine.url());
    cx.world.http().request("GET", url).timeout(READ_TIMEOUT)
}

/// The latest leader, if it runs and the other members can be a majority.
fn replaceable_leader(cx: &Injection) -> Option<Machine> {
    let leader = cx.world.machine(cx.world.trace().last("election")?);
    (leader.is_running() && !leader.is_retired() && cx.world.members().len() >= 3).then_some(leader)
}

fn members_except(cx: &Injection, machine: &Machine) -> Vec<Machine> {
    cx.world.members().into_iter().filter(|member| member.id() != machine.id()).collect()
}

/// Separates a leader from the majority. Among five members, it may keep a follower that shares its tail.
fn cut_off(cx: &Injection, leader: &Machine) -> LinkGuard {
    let mut majority = members_except(cx, leader);
    cx.rng.shuffle(&mut majority);
    let mut minority = vec![leader.clone()];
    if majority.len() >= 4 && cx.rng.percent(50) {
        minority.extend(majority.pop());
    }

    // If only the responses are lost, the next leader commits entries whose proposer never learns it.
    impair(cx, &majority, &minority, *cx.rng.pick(&[LinkFault::Partition, LinkFault::Partition, LinkFault::OneWay]))
}

/// The machine of the next `event`, unless it takes too long or the phase ends.
async fn wait_for(cx: &Injection, event: &'static str) -> Option<Machine> {
    let next = timeout(MAX_ELECTION, cx.world.trace().next(event));
    Some(cx.world.machine(cx.phase_end.run_until_cancelled(next).await?.ok()??))
}
