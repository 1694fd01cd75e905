//! The context in which one fault is injected.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio_util::sync::CancellationToken;

use super::plan::Fault;
use crate::disk::Image;
use crate::operator;
use crate::world::{Machine, MachineId, Rng, World};

/// Something that only one fault at a time may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    Membership,
    /// The second cluster.
    Neighbour,
    Process(MachineId),
    Disk(MachineId),
    Clock(MachineId),
}

/// The state that the faults of a run share.
#[derive(Default)]
pub struct Shared {
    claims: RefCell<BTreeMap<Resource, Arc<Mutex<()>>>>,
    /// The disk of `n1` from before the cluster had formed completely.
    pub founder_image: RefCell<Option<Image>>,
    pub has_large_writes: Cell<bool>,
    pub has_flood: Cell<bool>,
}

pub struct Injection {
    pub world: World,
    pub fault: Fault,
    pub rng: Rng,
    pub victim: Machine,
    /// The other end, for a fault of one link.
    pub peer: Option<Machine>,
    pub phase_end: CancellationToken,
    pub shared: Rc<Shared>,
}

impl Injection {
    /// Reserves a resource until the guard is dropped. Returns `None` if another fault has it.
    pub fn claim(&self, resource: Resource) -> Option<OwnedMutexGuard<()>> {
        self.shared.claims.borrow_mut().entry(resource).or_default().clone().try_lock_owned().ok()
    }

    /// Reserves a running node. One that is down is restarted by the fault or the operator that stopped it.
    pub fn claim_process(&self, machine: &Machine) -> Option<OwnedMutexGuard<()>> {
        if machine.is_running() && !machine.is_retired() { self.claim(Resource::Process(machine.id())) } else { None }
    }

    /// Keeps the membership as it is, provided that it has a majority without any one voter.
    pub async fn claim_minority(&self) -> Option<OwnedMutexGuard<()>> {
        let membership = self.claim(Resource::Membership)?;
        let voters = operator::voters(&self.world).await?;
        (voters.len() >= 3 && voters.iter().all(|voter| !voter.is_retired())).then_some(membership)
    }

    /// The members other than the victim, unless there are none.
    pub fn others(&self) -> Option<Vec<Machine>> {
        let mut others = self.world.members();
        others.retain(|machine| machine.id() != self.victim.id());
        (!others.is_empty()).then_some(others)
    }

    /// Records that the fault takes effect. Only such faults are counted.
    pub fn announce(&self, detail: impl Display) {
        self.world.trace().record(Some(self.victim.id()), "fault", format!("{} {detail}", self.fault));
    }

    /// Announces the fault, and waits until it is to heal.
    pub async fn hold(&self, detail: impl Display) {
        self.announce(detail);
        match self.fault.duration {
            Some(duration) => self.pause(duration).await,
            None => self.phase_end.cancelled().await,
        }
        self.world.trace().record(Some(self.victim.id()), "heal", self.fault);
    }

    /// Sleeps, but not beyond the end of the phase.
    pub async fn pause(&self, duration: Duration) {
        self.phase_end.run_until_cancelled(tokio::time::sleep(duration)).await;
    }
}

/// Starts a node again, unless the operator has removed it in the meantime.
pub async fn restart(machine: &Machine) {
    if !machine.is_retired() {
        machine.start().await;
    }
}

pub fn names(machines: &[Machine]) -> String {
    machines.iter().map(Machine::name).collect::<Vec<_>>().join(",")
}
