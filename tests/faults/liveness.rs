//! Liveness between faults: a healed cluster writes and reads on every node, and keeps its leader.

use std::time::{Duration, Instant};

use crate::environment::Environment;
use crate::machines::Leader;
use crate::timeline::Entry;
use crate::world::World;

/// The time within which each node must accept a write after healing, in the `local` environment on an idle machine.
const WRITE_RECOVERY_TIME: Duration = Duration::from_secs(3);

/// The time within which every node must again see all members as active voters.
const MEMBERSHIP_RECOVERY_TIME: Duration = Duration::from_secs(30);

const LINEARIZABLE_READ: &str = "/api/dbs";

/// Checks that the cluster recovers after all faults have ended. Returns the time until every node had accepted a write.
pub async fn check(world: &World, entry: &Entry) -> Result<Duration, String> {
    let (began, starvation) = (Instant::now(), &world.starvation);
    for machine in &world.machines.all {
        let mut node = machine.node.lock().await;
        if node.has_ended() {
            return Err(format!("{} has ended by itself\n{}", machine.name, node.log_tail(20)));
        }
    }
    let bound = match world.environment {
        Environment::Local => WRITE_RECOVERY_TIME,
        environment => world.availability.bound() + environment.transfer_time(),
    };
    // Keep waiting past the bound, so that a failure can report the actual time.
    let end = bound + 20 * WRITE_RECOVERY_TIME;
    let each = world.machines.all.iter().map(|machine| async move {
        let mut seen = String::new();
        while began.elapsed() < end {
            match machine.writes(bound.min(4 * WRITE_RECOVERY_TIME)).await {
                Ok(()) => {
                    entry.note(format!("{} has written, after {} ms", machine.name, began.elapsed().as_millis()));
                    return (machine, Ok(began.elapsed()));
                }
                Err(error) => {
                    if seen != error {
                        entry.note(format!("after {} ms: {error}", began.elapsed().as_millis()));
                    }
                    seen = error;
                }
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        (machine, Err(seen))
    });
    let mut longest = Duration::ZERO;
    for (machine, outcome) in futures_util::future::join_all(each).await {
        let took = outcome.map_err(|seen| {
            format!("{} takes no write {} s after everything was put right: {seen}", machine.name, end.as_secs())
        })?;
        let (factor, allowed) = (starvation.factor(), bound + 3 * starvation.allowance());
        if took > allowed {
            return Err(format!(
                "{} took its first write {} ms after everything was put right; allowed are {} ms on this machine, which is \
                 {factor:.1} times as slow as one with nothing else to do",
                machine.name,
                took.as_millis(),
                allowed.as_millis()
            ));
        }
        longest = longest.max(took);
    }
    let limit = MEMBERSHIP_RECOVERY_TIME.mul_f64(starvation.factor()) + world.environment.transfer_time();
    world.machines.are_whole(limit).await.map_err(|seen| {
        format!("after everything was put right, not all members are ACTIVE voters everywhere: {seen}")
    })?;
    world.trust_all();
    for machine in &world.machines.all {
        let served = machine.serves(LINEARIZABLE_READ, limit).await;
        served.map_err(|seen| format!("{} has not caught up {limit:.0?} after healing: {seen}", machine.name))?;
    }
    if world.environment != Environment::Local {
        settles(world).await?;
    }
    Ok(longest)
}

/// Waits for a period of two election timeouts, and at least 3 s, in which one leader serves all reads. An election that
/// a fault left behind may still come first.
async fn settles(world: &World) -> Result<(), String> {
    let (began, period) = (Instant::now(), (2 * world.election).max(WRITE_RECOVERY_TIME));
    let (mut leader, mut since, mut disturbances) = (world.leader().await, began, Vec::new());
    while since.elapsed() < period || leader.is_none() {
        if began.elapsed() > MEMBERSHIP_RECOVERY_TIME + 3 * world.starvation.allowance() {
            let last = &disturbances[disturbances.len().saturating_sub(5)..];
            return Err(format!(
                "a healed cluster was not stable for {period:?} in {:.0?}: {last:#?}",
                began.elapsed()
            ));
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
        for machine in &world.machines.all {
            let timeout = WRITE_RECOVERY_TIME + world.starvation.allowance();
            if let Err(error) = machine.get(LINEARIZABLE_READ, timeout).await.and_then(|answer| answer.success()) {
                disturbances.push(error);
                since = Instant::now();
            }
        }
        if let Some(now) = world.leader().await.filter(|now| Some(now) != leader.as_ref()) {
            disturbances.push(format!("{now} leads"));
            (leader, since) = (Some(now), Instant::now());
        }
    }
    Ok(())
}

/// Checks that the leader does not change during `time` without faults. A change on an overloaded machine is tolerated.
pub async fn leader_stays(world: &World, time: Duration) -> Result<(), String> {
    let mut before: Option<Leader> = None;
    let end = Instant::now() + time;
    while Instant::now() < end {
        tokio::time::sleep(Duration::from_millis(200)).await;
        // The leader may be too busy to respond. If it was really lost, a later poll finds its successor.
        let Some(now) = world.leader().await else { continue };
        if let Some(before) = &before
            && now != *before
        {
            let seen = format!("{before} led, then {now}, though nothing was done to the cluster");
            if world.starvation.is_calm(world.election) {
                return Err(seen);
            }
            println!("not held against the cluster, since the machine is busy: {seen}");
            return Ok(());
        }
        before = Some(now);
    }
    Ok(())
}
