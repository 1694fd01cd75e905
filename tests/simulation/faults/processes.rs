//! Crashes and starvation.

use std::time::Duration;

use futures_util::future::{join, join_all};
use tokio::time::{sleep, timeout};

use super::injection::{Injection, Resource, names, restart};
use super::links::partition;
use crate::operator::{self, Action};
use crate::world::Machine;

/// How long a fault waits for a change of the membership. It covers the periods of the autopilot.
const MAX_CHANGE_WAIT: Duration = Duration::from_secs(8);

pub async fn kill(cx: &Injection) -> Option<()> {
    let _process = cx.claim_process(&cx.victim)?;
    cx.victim.kill().await;
    cx.hold("").await;
    restart(&cx.victim).await;
    Some(())
}

pub async fn power_loss(cx: &Injection) -> Option<()> {
    let _process = cx.claim_process(&cx.victim)?;
    cx.victim.power_off().await;
    cx.hold("").await;
    restart(&cx.victim).await;
    Some(())
}

/// All machines lose power in the same tick. They return one by one, so any majority may elect the next leader.
pub async fn cluster_power_loss(cx: &Injection) -> Option<()> {
    lose_power_together(cx, cx.world.members()).await
}

/// The machines in the victim's zone lose power.
pub async fn zone_outage(cx: &Injection) -> Option<()> {
    lose_power_together(cx, members_in(cx, &cx.victim.zone()?)).await
}

pub fn members_in(cx: &Injection, zone: &str) -> Vec<Machine> {
    cx.world.members().into_iter().filter(|machine| machine.zone().as_deref() == Some(zone)).collect()
}

async fn lose_power_together(cx: &Injection, machines: Vec<Machine>) -> Option<()> {
    let claim = |machine: Machine| Some((cx.claim_process(&machine)?, machine));
    let (_processes, mut machines): (Vec<_>, Vec<_>) = machines.into_iter().filter_map(claim).unzip();
    if machines.is_empty() {
        return None;
    }

    join_all(machines.iter().map(Machine::power_off)).await;
    cx.hold(names(&machines)).await;

    cx.rng.shuffle(&mut machines);
    for machine in &machines {
        restart(machine).await;
        cx.pause(cx.rng.millis(0..=500)).await;
    }
    Some(())
}

/// One node loses the victim and campaigns. Then the rest lose the victim too and restart, which erases the lease that
/// they had granted it.
pub async fn restarted_voters(cx: &Injection) -> Option<()> {
    let candidate = cx.peer.clone()?;
    let mut voters = cx.others().filter(|others| others.len() > 1)?;
    voters.retain(|machine| machine.id() != candidate.id());
    let election_timeout = cx.victim.config().election_max;

    cx.announce(format!("{} campaigns", candidate.name()));
    let _first_cut = partition(cx, &cx.victim, &[candidate]);
    cx.pause(2 * election_timeout + cx.rng.millis(0..=500)).await;

    let _second_cut = partition(cx, &cx.victim, &voters);
    let restarts = voters.iter().map(async |machine| {
        let Some(_process) = cx.claim_process(machine) else { return };
        machine.kill().await;
        restart(machine).await;
    });
    join_all(restarts).await;
    cx.pause(election_timeout).await;
    Some(())
}

/// The operator changes the members, and the leader loses power soon after it has appended the new configuration.
pub async fn interrupted_change(cx: &Injection) -> Option<()> {
    let _membership = cx.claim(Resource::Membership)?;
    let action = *cx.rng.pick(&[Action::Demote, Action::Promote, Action::Register, Action::Deregister]);

    let interruption = async {
        let leader = next_to_append(cx, "configuration").await?;
        sleep(cx.rng.millis(1..=cx.world.settings().commit_ms())).await;
        interrupt(cx, &leader, action.name()).await
    };
    join(interruption, operator::perform(&cx.world, action, cx.rng.clone())).await.0
}

/// A voter is down until the autopilot replaces it. The leader then loses power in the joint configuration, which only a
/// swap of voters has.
pub async fn interrupted_swap(cx: &Injection) -> Option<()> {
    let members = cx.world.members().len();
    if !cx.world.settings().autopilot || members < 4 {
        return None;
    }
    let voters = operator::voters(&cx.world).await.filter(|voters| (3..members).contains(&voters.len()))?;
    let voter = cx.rng.pick(&voters);
    let process = cx.claim_process(voter)?;
    voter.power_off().await;
    cx.announce(voter.name());

    let leader = next_to_append(cx, "joint-configuration").await;
    restart(voter).await;
    drop(process);
    if let Some(leader) = leader {
        // If the leader fails as it appends the final configuration, its successor has only the joint one.
        let max_delay_ms = *cx.rng.pick(&[1, 10]) * cx.world.settings().commit_ms();
        timeout(cx.rng.millis(1..=max_delay_ms), cx.world.trace().next("configuration")).await.ok();
        interrupt(cx, &leader, "a swap").await;
    }
    Some(())
}

async fn next_to_append(cx: &Injection, configuration: &'static str) -> Option<Machine> {
    let appended = timeout(MAX_CHANGE_WAIT, cx.world.trace().next(configuration));
    Some(cx.world.machine(cx.phase_end.run_until_cancelled(appended).await?.ok()??))
}

async fn interrupt(cx: &Injection, leader: &Machine, change: &str) -> Option<()> {
    let _process = cx.claim_process(leader)?;
    leader.power_off().await;
    cx.hold(format!("{} during {change}", leader.name())).await;
    restart(leader).await;
    Some(())
}

/// The process is not scheduled at all.
pub async fn freeze(cx: &Injection) -> Option<()> {
    let _frozen = cx.victim.freeze();
    cx.hold("").await;
    Some(())
}

/// The process runs only in short slices.
pub async fn starvation(cx: &Injection) -> Option<()> {
    starve(cx, std::slice::from_ref(&cx.victim), cx.rng.range(20..=1000)).await
}

/// All nodes share an overloaded host, but their delays stay below the heartbeat interval.
pub async fn busy_host(cx: &Injection) -> Option<()> {
    let heartbeat_ms = cx.victim.config().heartbeat.as_millis() as u64;
    starve(cx, &cx.world.members(), heartbeat_ms / 2).await
}

/// The blocking work of all nodes often waits for a thread, so that whole commits overtake it.
pub async fn busy_threads(cx: &Injection) -> Option<()> {
    let max_wait = cx.victim.config().heartbeat / 2;
    let machines = cx.world.members();

    machines.iter().for_each(|machine| machine.disk().set_thread_wait(Some(max_wait)));
    cx.hold(format!("waits of up to {max_wait:?}")).await;
    machines.iter().for_each(|machine| machine.disk().set_thread_wait(None));
    Some(())
}

async fn starve(cx: &Injection, machines: &[Machine], max_wait_ms: u64) -> Option<()> {
    let schedules = machines.iter().map(async |machine| {
        while !cx.phase_end.is_cancelled() {
            let frozen = machine.freeze();
            sleep(cx.rng.millis(1..=max_wait_ms)).await;
            drop(frozen);
            sleep(cx.rng.millis(1..=10)).await;
        }
    });

    tokio::select! {
        biased;
        () = cx.hold(format!("waits of up to {max_wait_ms} ms")) => {}
        _ = join_all(schedules) => {}
    }
    Some(())
}
