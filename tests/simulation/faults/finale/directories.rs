//! Reverted, copied and abandoned data directories of several nodes.

use std::time::Duration;

use futures_util::future::join_all;
use jettra_server::probes::Probe;
use tokio::time::{sleep, timeout};

use super::{read_ids, try_write, write};
use crate::faults::injection::{Injection, names};
use crate::faults::links::{impair, partition};
use crate::liveness::{self, MAX_RECOVERY};
use crate::network::LinkFault;
use crate::operator;
use crate::world::Machine;

/// How long two histories are observed after they can reach each other.
const CONTACT: Duration = Duration::from_secs(6);

/// A majority of the voters, if there is also a minority, and the other members.
pub(super) async fn split_members(cx: &Injection) -> Option<(Vec<Machine>, Vec<Machine>)> {
    let mut majority = operator::voters(&cx.world).await.filter(|voters| voters.len() >= 3)?;
    cx.rng.shuffle(&mut majority);
    majority.truncate(majority.len() / 2 + 1);

    let mut others = cx.world.members();
    others.retain(|other| majority.iter().all(|machine| machine.id() != other.id()));
    Some((majority, others))
}

/// A majority returns to snapshots of its disks. It loses writes, but no node may combine the two histories.
pub async fn reverted_majority(cx: &Injection) -> Option<()> {
    let (majority, others) = split_members(cx).await?;
    let members = cx.world.members();
    operator::disable_autopilot(&cx.world).await;

    // Both histories start from stopped nodes, so they usually elect the same term.
    join_all(members.iter().map(Machine::kill)).await;
    let images: Vec<_> = majority.iter().map(|machine| machine.disk().image()).collect();
    join_all(members.iter().map(Machine::start)).await;
    for number in 0..*cx.rng.pick(&[1, 5, 30]) {
        write(cx, &others[0], &format!("lost-{number}")).await;
    }
    sleep(cx.rng.millis(0..=*cx.rng.pick(&[0, 1_500]))).await;
    join_all(members.iter().map(Machine::power_off)).await;

    majority.iter().zip(&images).for_each(|(machine, image)| machine.disk().restore(image));
    others.iter().for_each(|machine| cx.world.trace().set_diverged(machine.id(), true));
    cx.announce(names(&majority));

    // The others return before the election, or while the majority writes.
    let count = cx.rng.range(1..=20);
    let returns_at = cx.rng.range(0..=count);
    join_all(majority.iter().map(Machine::start)).await;
    for number in 0..=count {
        if number == returns_at {
            sleep(cx.rng.millis(0..=3_000)).await;
            join_all(others.iter().map(Machine::start)).await;
        }
        write(cx, &majority[0], &format!("kept-{number}")).await;
    }
    check_one_history(cx, &majority, count + 1).await;

    // A diverged node must not spread its history by winning an election.
    for machine in &majority {
        machine.kill().await;
        sleep(cx.rng.millis(0..=2_000)).await;
        machine.start().await;
    }
    check_one_history(cx, &majority, count + 1).await;
    Some(())
}

/// A leader is cut off at its first entry. Its voters return to snapshots from before their votes, and elect the same
/// term again. The first leader has committed nothing, so it must replace its entries and serve.
pub async fn rival_leaders(cx: &Injection) -> Option<()> {
    let world = &cx.world;
    split_members(cx).await?;
    operator::disable_autopilot(world).await;
    let members = world.members();

    join_all(members.iter().map(Machine::kill)).await;
    let mut images: Vec<_> = members.iter().map(|machine| (machine, machine.disk().image())).collect();
    join_all(members.iter().map(Machine::start)).await;
    let elected = timeout(MAX_RECOVERY, world.trace().next(Probe::LeadershipIdentified.name()));
    let first = world.machine(elected.await.ok()??);

    images.retain(|(machine, _)| machine.id() != first.id());
    let others: Vec<Machine> = images.iter().map(|(machine, _)| (*machine).clone()).collect();
    let cut = partition(cx, &first, &others);
    join_all(others.iter().map(Machine::kill)).await;
    try_write(cx, &first, "lost").await;
    first.kill().await;
    drop(cut);
    cx.announce(first.name());

    images.iter().for_each(|(machine, image)| machine.disk().restore(image));
    join_all(others.iter().map(Machine::start)).await;
    let count = cx.rng.range(1..=5);
    for number in 0..count {
        write(cx, &others[0], &format!("kept-{number}")).await;
    }

    // The first leader returns in its own term, or after a further election.
    if cx.rng.percent(30) {
        join_all(others.iter().map(Machine::kill)).await;
    }
    join_all(members.iter().map(Machine::start)).await;
    check_one_history(cx, &others, count).await;
    liveness::check_recovery(world, world.now()).await;
    Some(())
}

/// Checks that the `majority` serves, and that every node that serves has the same documents, of which `kept` are new.
async fn check_one_history(cx: &Injection, majority: &[Machine], kept: u64) {
    let world = &cx.world;
    let expected = world.until("the majority serves", MAX_RECOVERY, async || read_ids(cx, &majority[0]).await).await;
    if expected.iter().filter(|id| id.starts_with("kept-")).count() as u64 != kept {
        return world.fail("one history", format!("{} lacks acknowledged writes: {expected:?}", majority[0].name()));
    }

    let end = world.now() + CONTACT;
    let observe = async |machine: Machine| {
        while world.now() < end {
            if let Some(found) = read_ids(cx, &machine).await.filter(|found| *found != expected) {
                world.fail("one history", format!("{} serves {found:?}, and not {expected:?}", machine.name()));
            }
            sleep(Duration::from_millis(200)).await;
        }
    };
    join_all(world.members().into_iter().map(observe)).await;
}

/// All members are stopped and copied. The copies start with their own `Peers`, while the originals start one by one.
pub async fn cold_copies(cx: &Injection) -> Option<()> {
    let mut originals = cx.world.members();
    if cx.world.settings().standalone {
        return None;
    }
    operator::disable_autopilot(&cx.world).await;
    write(cx, &originals[0], "original").await;
    join_all(originals.iter().map(Machine::kill)).await;

    cx.rng.shuffle(&mut originals);
    let copies: Vec<Machine> = originals.iter().map(|original| cx.world.add_copy(original)).collect();
    copies.iter().for_each(|copy| copy.set("Peers", copies.iter().map(Machine::url).collect::<Vec<_>>()));
    cx.announce(format!("{} as {}", names(&originals), names(&copies)));

    let max_gap_ms = 12_000 / originals.len() as u64;
    let start_originals = async {
        for original in &originals {
            original.start().await;
            sleep(cx.rng.millis(0..=max_gap_ms)).await;
        }
        sleep(CONTACT).await;
    };
    let use_copies = async {
        sleep(cx.rng.millis(0..=500)).await;
        join_all(copies.iter().map(Machine::start_outside)).await;
        loop {
            try_write(cx, cx.rng.pick(&copies), "staged").await;
            sleep(cx.rng.millis(50..=300)).await;
        }
    };
    tokio::select! {
        biased;
        () = start_originals => {}
        () = use_copies => {}
    }

    join_all(copies.iter().map(Machine::power_off)).await;
    liveness::check_recovery(&cx.world, cx.world.now()).await;
    for original in &originals {
        if read_ids(cx, original).await.is_some_and(|ids| ids.contains("staged")) {
            cx.world.fail("copies", format!("{} has a document that was written to a copy", original.name()));
        }
    }
    Some(())
}

/// A majority moves to new machines. The old ones boot later, and elect a leader before they reach the others.
pub async fn returned_machines(cx: &Injection) -> Option<()> {
    let (old, _) = split_members(cx).await?;
    let world = &cx.world;
    operator::disable_autopilot(world).await;

    // An old machine must not know that another has moved, so they stop together.
    join_all(old.iter().map(Machine::power_off)).await;
    for machine in &old {
        let successor = world.add_copy(machine);
        world.trace().set_diverged(successor.id(), false);
        world.trace().set_diverged(machine.id(), true);
        machine.retire();
        successor.enlist();
    }
    operator::update_peers(world);
    operator::settle(world).await;
    cx.announce(names(&old));

    let cut = impair(cx, &old, &world.members(), LinkFault::Partition);
    join_all(old.iter().map(Machine::start_outside)).await;
    write(cx, &old[0], "stray").await;
    drop(cut);

    // Stalled connections resume only at their next retransmission.
    sleep(3 * CONTACT).await;
    for machine in &old {
        if try_write(cx, machine, "late").await {
            world.fail("copies", format!("the abandoned machine {} still acknowledges writes", machine.name()));
        }
    }
    liveness::check_recovery(world, world.now()).await;
    Some(())
}
