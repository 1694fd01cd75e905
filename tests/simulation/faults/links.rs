//! Faults of the links between nodes. Clients reach every node throughout, so they see what a cut-off node serves.

use std::slice::from_ref;

use super::injection::{Injection, names};
use crate::clients;
use crate::network::{FaultId, LinkFault, SimNetwork};
use crate::world::Machine;

/// Heals its links when it is dropped.
#[must_use]
pub struct LinkGuard {
    network: SimNetwork,
    faults: Vec<FaultId>,
}

impl Drop for LinkGuard {
    fn drop(&mut self) {
        for fault in self.faults.drain(..) {
            self.network.heal(fault);
        }
    }
}

pub fn impair(cx: &Injection, sources: &[Machine], targets: &[Machine], fault: LinkFault) -> LinkGuard {
    let network = cx.world.network().clone();
    let mut faults = Vec::new();
    for source in sources {
        faults.extend(targets.iter().map(|target| network.inject(source.name(), target.name(), fault)));
    }
    LinkGuard { network, faults }
}

async fn hold(cx: &Injection, sources: &[Machine], targets: &[Machine], fault: LinkFault) -> Option<()> {
    let _links = impair(cx, sources, targets, fault);
    cx.hold(format!("{fault:?} from {} to {}", names(sources), names(targets))).await;
    Some(())
}

/// Cuts `machine` off from `others`, as a step of another fault.
pub fn partition(cx: &Injection, machine: &Machine, others: &[Machine]) -> LinkGuard {
    impair(cx, from_ref(machine), others, LinkFault::Partition)
}

pub async fn isolation(cx: &Injection) -> Option<()> {
    hold(cx, from_ref(&cx.victim), &cx.others()?, LinkFault::Partition).await
}

/// Two groups of any size lose each other.
pub async fn split(cx: &Injection) -> Option<()> {
    let mut far_side = cx.others()?;
    cx.rng.shuffle(&mut far_side);
    let mut near_side = far_side.split_off(1 + cx.rng.below(far_side.len()));
    near_side.push(cx.victim.clone());

    hold(cx, &near_side, &far_side, LinkFault::Partition).await
}

/// Two nodes lose each other, and both still reach the rest.
pub async fn broken_link(cx: &Injection) -> Option<()> {
    hold(cx, from_ref(&cx.victim), from_ref(cx.peer.as_ref()?), LinkFault::Partition).await
}

/// All packets from the victim are lost or held, or all packets to it. Held requests and responses arrive together, often
/// after their senders have given up.
pub async fn one_direction(cx: &Injection, fault: LinkFault) -> Option<()> {
    let mut ends = [vec![cx.victim.clone()], cx.others()?];
    cx.rng.shuffle(&mut ends);
    hold(cx, &ends[0], &ends[1], fault).await
}

/// Only the connections that the victim opens work.
pub async fn inbound_firewall(cx: &Injection) -> Option<()> {
    hold(cx, &cx.others()?, from_ref(&cx.victim), draw_firewall_rule(cx)).await
}

/// Only the connections that the victim accepts work.
pub async fn outbound_firewall(cx: &Injection) -> Option<()> {
    hold(cx, from_ref(&cx.victim), &cx.others()?, draw_firewall_rule(cx)).await
}

/// The victim cannot open connections to one other node.
pub async fn blocked_link(cx: &Injection) -> Option<()> {
    hold(cx, from_ref(&cx.victim), from_ref(cx.peer.as_ref()?), draw_firewall_rule(cx)).await
}

/// A follower refuses the connections of the other followers, and sometimes of the leader, while it commits transactions.
/// Asked to end one of them, those nodes must decide through the log.
pub async fn unreachable_owner(cx: &Injection) -> Option<()> {
    let leader = cx.world.trace().last("election")?;
    let owner = if cx.victim.id() == leader { cx.peer.as_ref()? } else { &cx.victim };
    let includes_leader = cx.rng.percent(20);
    let mut callers = cx.world.members();
    callers.retain(|caller| caller.id() != owner.id() && (includes_leader || caller.id() != leader));
    if callers.is_empty() {
        return None;
    }

    // A transaction begins with a read barrier, and then has one statement.
    let commit_ms = cx.world.settings().commit_ms();
    cx.world.trace().record(Some(owner.id()), "owner-cut", "");
    cx.pause(cx.rng.millis(0..=2 * commit_ms)).await;
    let _links = impair(cx, &callers, from_ref(owner), LinkFault::RejectOpened);
    cx.announce(format!("{} from {}", owner.name(), names(&callers)));
    cx.pause(cx.rng.millis(8 * commit_ms..=12 * commit_ms)).await;
    Some(())
}

pub fn draw_firewall_rule(cx: &Injection) -> LinkFault {
    *cx.rng.pick(&[LinkFault::DropOpened, LinkFault::RejectOpened])
}

/// A slow proxy or resolver delays new connections in both directions.
pub async fn slow_connect(cx: &Injection) -> Option<()> {
    let others = cx.others()?;
    let delay = cx.rng.millis(100..=*cx.rng.pick(&[1000, 10_000]));
    let fault = *cx.rng.pick(&[LinkFault::SlowSetup(delay), LinkFault::SlowLookup(delay)]);

    let _inbound = impair(cx, &others, from_ref(&cx.victim), fault);
    hold(cx, from_ref(&cx.victim), &others, fault).await
}

/// One link is slow, so messages on the others overtake its own.
pub async fn slow_link(cx: &Injection) -> Option<()> {
    let delay = cx.rng.millis(10..=*cx.rng.pick(&[100, 500, 3000]));
    hold(cx, from_ref(&cx.victim), from_ref(cx.peer.as_ref()?), LinkFault::Latency(delay)).await
}

/// The victim is far from the other nodes but not from the clients, whose requests overtake its messages.
pub async fn distant_node(cx: &Injection) -> Option<()> {
    let delay = cx.victim.config().heartbeat / 4;
    hold(cx, from_ref(&cx.victim), &cx.others()?, LinkFault::Latency(delay)).await
}

/// All connections between the victim and other nodes break, with the messages that are in flight.
pub fn reset(cx: &Injection) -> Option<()> {
    for other in cx.others()? {
        cx.world.network().reset(cx.victim.name(), other.name());
    }
    cx.announce("");
    Some(())
}

/// The victim's connections break several times during a burst of requests. A client or a forwarding node then retries while
/// its first attempt may still be running.
pub async fn repeated_resets(cx: &Injection) -> Option<()> {
    let others = cx.others().unwrap_or_default();
    let mut hosts = vec![clients::HOST];
    hosts.extend(others.iter().map(Machine::name));
    let hosts = *cx.rng.pick(&[&hosts[..1], &hosts[1..], &hosts[..]]);
    if hosts.is_empty() {
        return None;
    }

    cx.announce(hosts.join(","));
    for _ in 0..cx.rng.range(3..=10) {
        cx.pause(cx.rng.millis(1..=3 * cx.world.settings().commit_ms())).await;
        hosts.iter().for_each(|host| cx.world.network().reset(cx.victim.name(), host));
    }
    Some(())
}
