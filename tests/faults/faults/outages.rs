//! Situations in which a majority exists but has trouble electing a leader or catching up. Each lasts until a write
//! succeeds, so the whole outage is measured.

use std::time::{Duration, Instant};

use super::aimed::{Step, answers, begins, metric, write_until_purged};
use super::{Aim, Fault, FaultTask, Which, seconds, start};
use crate::environment::throttle;
use crate::network::Pair;
use crate::world::{Claim, Need};

pub fn all() -> Vec<Box<dyn Fault>> {
    vec![Box::new(KillLeader), Box::new(PartialPartition), Box::new(SilentSender)]
}

/// Both directions between `place` and each of `others`.
fn links_of(place: usize, others: impl IntoIterator<Item = usize>) -> Vec<Pair> {
    others.into_iter().filter(|other| *other != place).flat_map(|other| [(place, other), (other, place)]).collect()
}

/// The leader crashes and stays down until another node has written.
struct KillLeader;

impl Fault for KillLeader {
    fn name(&self) -> &'static str {
        "kill leader"
    }

    fn weight(&self) -> usize {
        3
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let leader = aim.machine(Which::Leader)?;
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        Some(Box::pin(async move {
            leader.node.lock().await.kill();
            entry.note(leader.name.as_str());
            world.failover(Instant::now(), &entry).await;
            start(&leader, &entry).await;
            Ok(())
        }))
    }
}

/// One voter is down, and the leader reaches only one of the remaining three. Those three are a majority, but the one
/// that still receives heartbeats grants no vote until the leader gives up.
struct PartialPartition;

impl Fault for PartialPartition {
    fn name(&self) -> &'static str {
        "partial partition"
    }

    fn weight(&self) -> usize {
        5
    }

    fn needs(&self) -> &'static [Need] {
        &[Need::FiveVoters]
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Cuts)?;
        let leader = aim.leader.as_ref()?.place;
        let down = aim.machine(Which::Follower)?;
        let mut others: Vec<usize> = (0..aim.world.size()).filter(|at| ![leader, down.place].contains(at)).collect();
        let reached = others.remove(aim.seed.below(others.len()));
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        Some(Box::pin(async move {
            down.node.lock().await.kill();
            let cut = world.links().cut(&links_of(leader, others));
            let (leader, reached) = (&world.machine(leader).name, &world.machine(reached).name);
            entry.note(format!("{} is down; the leader, {leader}, reaches only {reached}", down.name));
            world.failover(Instant::now(), &entry).await;
            drop(cut);
            start(&down, &entry).await;
            Ok(())
        }))
    }
}

/// The leader is cut off while it sends a snapshot. With three nodes, the next leader needs the receiver for its majority.
struct SilentSender;

/// Slow enough, in bytes per second, that the snapshot is still in flight when the harness notices it.
const SNAPSHOT_RATE: u32 = 200_000;

impl Fault for SilentSender {
    fn name(&self) -> &'static str {
        "silent sender"
    }

    fn weight(&self) -> usize {
        3
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Cuts)?;
        let leader = aim.machine(Which::Leader)?;
        let follower = aim.machine(Which::Follower)?;
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        let later = aim.seed.between(Duration::ZERO, seconds(1) / 4);
        Some(Box::pin(async move {
            let last = metric(&leader, "jettra_raft_last_index").await.unwrap_or(0.0);
            follower.node.lock().await.kill();
            entry.note(format!("{} is down until {} has purged its log", follower.name, leader.name));
            let purged = write_until_purged(&world, &leader, last).await;
            let slow = throttle(world.links(), follower.place, world.size(), SNAPSHOT_RATE);
            let throttled = world.availability.exclude(follower.place);
            let from = follower.log_length();
            follower.node.lock().await.launch();
            if purged && begins(&follower, from, Step::Receiving).await {
                tokio::time::sleep(later).await;
                let _cut = world.links().cut(&links_of(leader.place, 0..world.size()));
                drop((slow, throttled));
                entry.note(format!("{} is cut off while {} receives a snapshot", leader.name, follower.name));
                answers(&follower, &world).await?;
                world.failover(Instant::now(), &entry).await;
                return Ok(());
            }
            entry.note("no snapshot was sent in time");
            answers(&follower, &world).await
        }))
    }
}
