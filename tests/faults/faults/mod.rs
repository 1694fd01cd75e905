//! The kinds of faults.
//!
//! A fault first claims its targets through an [`Aim`]. It then runs as a task that injects the failure, waits, and undoes
//! it. To add a kind, implement [`Fault`] and list it in [`all`].

mod aimed;
mod bit_flips;
mod bucket;
mod clock;
mod disk;
mod emptied;
mod forgetful;
mod freeze;
mod kill;
mod membership;
mod moves;
mod outages;
mod partition;
mod stop;
mod upgrade;
mod volume;
mod weather;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;

use crate::machines::{Leader, Machine};
use crate::timeline::Entry;
use crate::workload::seed::Seed;
use crate::world::{Claim, Need, World};

/// One kind of fault.
pub trait Fault: Send + Sync {
    fn name(&self) -> &'static str;

    /// The relative probability with which this kind is chosen.
    fn weight(&self) -> usize;

    /// The capabilities that a run needs for this kind.
    fn needs(&self) -> &'static [Need] {
        &[]
    }

    /// Whether a short run draws it without naming it.
    fn suits_short_runs(&self) -> bool {
        true
    }

    /// Chooses and claims the targets. Returns the task to run, or `None` if the fault is not possible at the moment.
    fn aim(&self, aim: &mut Aim) -> Option<FaultTask>;
}

/// A task that injects a fault and undoes it. An error fails the run.
pub type FaultTask = BoxFuture<'static, Result<(), String>>;

/// The context in which a fault chooses its targets. It tracks the fault's claims.
pub struct Aim {
    pub world: Arc<World>,
    /// The current leader, if one is known.
    pub leader: Option<Leader>,
    pub seed: Seed,
    pub entry: Entry,
    claimed: Vec<Claim>,
}

/// The role of the machine to choose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Which {
    Leader,
    Follower,
    Any,
}

impl Aim {
    pub fn new(world: Arc<World>, leader: Option<Leader>, seed: Seed, entry: Entry) -> Self {
        Aim { world, leader, seed, entry, claimed: Vec::new() }
    }

    /// Takes a claim for this fault, or returns `None` if it is already held.
    pub fn take(&mut self, claim: Claim) -> Option<()> {
        self.world.claim(&[claim]).then(|| self.claimed.push(claim))
    }

    /// Claims a random unclaimed machine with the given role.
    pub fn machine(&mut self, which: Which) -> Option<Arc<Machine>> {
        let leader = self.leader.as_ref().map(|leader| leader.place);
        let places: Vec<usize> = (0..self.world.size())
            .filter(|place| match which {
                Which::Leader => Some(*place) == leader,
                Which::Follower => leader.is_some() && Some(*place) != leader,
                Which::Any => true,
            })
            .filter(|place| self.world.is_free(Claim::Machine(*place)))
            .collect();
        if places.is_empty() {
            return None;
        }
        let place = *self.seed.pick(&places);
        self.take(Claim::Machine(place))?;
        Some(self.world.machine(place).clone())
    }

    /// Claims the leader with a probability of one half, and otherwise any unclaimed machine.
    pub fn machine_by_chance(&mut self) -> Option<Arc<Machine>> {
        let which = if self.seed.chance(50) { Which::Leader } else { Which::Any };
        self.machine(which).or_else(|| self.machine(Which::Any))
    }

    /// The claims taken so far. The caller releases them when the fault ends.
    pub fn claimed(&self) -> Vec<Claim> {
        self.claimed.clone()
    }
}

/// All kinds.
pub fn all() -> Vec<Box<dyn Fault>> {
    let mut all: Vec<Box<dyn Fault>> = vec![Box::new(kill::One), Box::new(kill::Two), Box::new(kill::All)];
    all.push(Box::new(freeze::Freeze));
    all.extend(partition::all());
    all.extend(weather::all());
    all.extend(membership::all());
    all.push(Box::new(forgetful::Forgetful));
    all.push(Box::new(emptied::Emptied));
    all.extend(aimed::all());
    let others: [Box<dyn Fault>; 7] = [
        Box::new(membership::KilledWhilePromoting),
        Box::new(stop::Stop { by_signal: false }),
        Box::new(stop::Stop { by_signal: true }),
        Box::new(moves::Moves),
        Box::new(disk::Full),
        Box::new(clock::Jumps),
        Box::new(upgrade::Upgrade),
    ];
    all.extend(others);
    all.extend(outages::all());
    all.extend(volume::all());
    all.extend(bucket::all());
    all.push(Box::new(bit_flips::BitFlips::default()));
    all
}

/// Restarts a stopped node and waits until it responds.
async fn start(machine: &Machine, entry: &Entry) {
    let began = Instant::now();
    machine.node.lock().await.start().await;
    entry.note(format!("{} runs again, after {} ms", machine.name, began.elapsed().as_millis()));
}

/// Waits for a node to exit after a stop request, and returns how long that took.
async fn ended(machine: &Machine, world: &World) -> Result<Duration, String> {
    let asked = Instant::now();
    let mut node = machine.node.lock().await;
    while !node.has_ended() {
        if asked.elapsed() > seconds(20).mul_f64(world.starvation.factor()) {
            return Err(format!("{} was told to stop and runs on\n{}", machine.name, node.log_tail(20)));
        }
        tokio::time::sleep(millis(20)).await;
    }
    Ok(asked.elapsed())
}

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}
