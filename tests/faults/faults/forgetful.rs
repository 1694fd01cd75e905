//! Restarts voters just as they are partitioned from their leader, while a node that lost the leader earlier campaigns.
//!
//! A voter's promise to honour the leader's lease exists only in memory, so a node must not vote for a while after it
//! starts. Otherwise a new leader could be elected while the old one still serves lease reads.

use super::{Aim, Fault, FaultTask, seconds, start};
use crate::world::Claim;

pub struct Forgetful;

impl Fault for Forgetful {
    fn name(&self) -> &'static str {
        "forgetful voters"
    }

    fn weight(&self) -> usize {
        2
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Cuts)?;
        let leader = aim.leader.as_ref()?.place;
        let mut others: Vec<usize> = (0..aim.world.size()).filter(|place| *place != leader).collect();
        let asks = others.remove(aim.seed.below(others.len()));
        let mut voters = Vec::new();
        for place in others {
            aim.take(Claim::Machine(place))?;
            voters.push(aim.world.machine(place).clone());
        }
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        let both = move |place: usize| [(leader, place), (place, leader)];
        Some(Box::pin(async move {
            let links = world.links();
            let apart = links.cut(&both(asks));
            entry.note(format!("{} does not hear its leader {}", world.machine(asks).name, world.machine(leader).name));
            world.rest(world.election * 2).await;
            let alone: Vec<_> = voters.iter().map(|voter| links.cut(&both(voter.place))).collect();
            for voter in &voters {
                voter.node.lock().await.kill();
            }
            entry.note("all others do not hear it either, and start anew");
            futures_util::future::join_all(voters.iter().map(|voter| start(voter, &entry))).await;
            world.rest(world.election.max(seconds(1)) * 2).await;
            drop((apart, alone));
            entry.note("whole again");
            Ok(())
        }))
    }
}
