//! The targets of faults, and the claims that active faults hold on them.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::archive::Archive;
use crate::availability::{Availability, Exemption};
use crate::common::SlowDisk;
use crate::environment::Environment;
use crate::machines::{self, Leader, Machine, Machines};
use crate::network::{LinkGuard, Links, Network};
use crate::places::Places;
use crate::starvation::Starvation;
use crate::timeline::Entry;

/// A resource that only one fault may hold at a time, so that faults do not undo each other and the cluster can recover. A
/// fault must release a machine with its node running, and the membership in its original state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Claim {
    Machine(usize),
    /// Which links are cut.
    Cuts,
    /// The impairments of links.
    Weather,
    /// The set of members and their roles.
    Membership,
    /// The wall clock of the node that runs with libfaketime.
    Clock,
    /// The free space of all disks.
    Space,
    /// The links to the bucket, and the size of the backlog.
    Bucket,
    /// The backup schedule.
    Schedule,
}

/// What a run must have for a fault to be possible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// A node that runs with libfaketime, so that its clock can jump.
    Clock,
    /// A program to upgrade to.
    Upgrade,
    FiveVoters,
    /// At least three nodes of a release that has `BootstrapExpect`.
    Founders,
    /// At least three nodes of a release that repairs corruption.
    SelfRepair,
    /// A leader that can commit megabytes per second and has the space for them.
    BulkWrites,
    TightDisks,
    /// Continuous backup to a bucket.
    Archive,
}

pub struct World {
    pub environment: Environment,
    pub machines: Machines,
    pub network: Network,
    pub places: Places,
    /// Present in the environment `bucket`.
    pub archive: Option<Archive>,
    pub starvation: Arc<Starvation>,
    pub availability: Arc<Availability>,
    /// The nodes' maximum election timeout.
    pub election: Duration,
    /// The server binary to upgrade to, from `FAULTS_NEXT_PROGRAM`.
    pub next_version: Option<PathBuf>,
    /// Whether the rolling upgrade has started.
    pub upgraded: AtomicBool,
    /// Whether faults outlast the outages that they cause in this round.
    pub is_patient: AtomicBool,
    /// The largest Raft log that any node has had, in bytes.
    pub largest_log: AtomicU64,
    /// The environment's latencies and rates.
    shaping: Mutex<Vec<LinkGuard>>,
    /// Members that may not be voters, or may not lead, until the cluster is seen complete again.
    doubted: Mutex<Vec<Exemption>>,
    claims: Mutex<BTreeSet<Claim>>,
    healing: watch::Sender<bool>,
    /// The measured times from the loss of a leader to the next acknowledged write.
    pub failovers: Mutex<Vec<Duration>>,
}

impl World {
    /// Puts a running cluster into its environment. Outages are noted in `entry`.
    pub fn new(environment: Environment, machines: Machines, network: Network, places: Places, entry: Entry) -> Self {
        let (starvation, election) = (Arc::new(Starvation::watch()), machines.election_timeout());
        let bound = environment.write_bound().max(6 * election);
        let links = network.links();
        World {
            availability: Availability::new(
                machines.all.clone(),
                links.clone(),
                environment,
                bound,
                starvation.clone(),
                entry,
            ),
            shaping: Mutex::new(environment.shape(links, machines.all.len())),
            environment,
            machines,
            network,
            places,
            archive: None,
            starvation,
            election,
            next_version: machines::program_from("FAULTS_NEXT_PROGRAM"),
            upgraded: AtomicBool::new(false),
            is_patient: AtomicBool::new(false),
            largest_log: AtomicU64::new(0),
            doubted: Mutex::default(),
            claims: Mutex::default(),
            healing: watch::Sender::new(false),
            failovers: Mutex::default(),
        }
    }

    /// The program of the newest version that a node may have run.
    pub fn newest_program(&self) -> PathBuf {
        match &self.next_version {
            Some(next) if self.upgraded.load(Ordering::Relaxed) => next.clone(),
            _ => machines::program(),
        }
    }

    pub fn has(&self, need: Need) -> bool {
        match need {
            Need::Clock => self.places.clock.is_some(),
            Need::Upgrade => self.next_version.is_some(),
            Need::FiveVoters => self.size() == 5,
            Need::Founders => self.size() >= 3 && machines::has_flag("--bootstrap-expect"),
            Need::SelfRepair => self.size() >= 3 && machines::has_flag("--probe-port"),
            Need::BulkWrites => matches!(self.environment, Environment::Zones | Environment::SlowReplica),
            Need::TightDisks => self.environment == Environment::TightDisks,
            Need::Archive => self.archive.is_some(),
        }
    }

    pub fn archive(&self) -> &Archive {
        self.archive.as_ref().expect("the environment has a bucket")
    }

    pub fn links(&self) -> &Links {
        self.network.links()
    }

    /// Sets each node's fsync delay, in milliseconds. Has an effect only in `slow-disks`.
    pub fn delay_fsync(&self, delays: &[u64]) {
        for (machine, delay) in self.machines.all.iter().zip(delays) {
            SlowDisk::in_dir(machine.dir()).set_delay_ms(*delay);
        }
    }

    /// Makes links and disks fast, so that the history of a cluster that failed in its environment can still be checked.
    pub fn lift_environment(&self) {
        self.shaping.lock().unwrap().clear();
        self.delay_fsync(&vec![0; self.size()]);
    }

    /// Counts a member towards no majority for the rest of the round: a membership call may take effect late.
    pub fn doubt(&self, machine: &Machine) {
        self.doubted.lock().unwrap().push(self.availability.exclude(machine.place));
    }

    /// Ends all doubts, once every member is known to be a voter.
    pub fn trust_all(&self) {
        self.doubted.lock().unwrap().clear();
    }

    pub fn size(&self) -> usize {
        self.machines.all.len()
    }

    pub fn machine(&self, place: usize) -> &Arc<Machine> {
        &self.machines.all[place]
    }

    /// Whether no fault holds this claim.
    pub fn is_free(&self, claim: Claim) -> bool {
        !self.claims.lock().unwrap().contains(&claim)
    }

    /// Takes all the claims, or none if any is already held. Returns whether it took them.
    pub fn claim(&self, wanted: &[Claim]) -> bool {
        let mut claims = self.claims.lock().unwrap();
        let free = wanted.iter().all(|claim| !claims.contains(claim));
        if free {
            claims.extend(wanted);
        }
        free
    }

    pub fn give_back(&self, claimed: &[Claim]) {
        let mut claims = self.claims.lock().unwrap();
        claims.retain(|claim| !claimed.contains(claim));
    }

    /// Starts or ends the healing phase, in which faults undo themselves as soon as they can.
    pub fn heal(&self, healing: bool) {
        self.healing.send_replace(healing);
    }

    pub fn is_healing(&self) -> bool {
        *self.healing.borrow()
    }

    /// Waits for this time, or until it is time to heal. In a patient round it then waits until a majority, if there is
    /// one, has acknowledged a write: otherwise most faults would end before an outage could reach its bound.
    pub async fn rest(&self, time: Duration) {
        let mut healing = self.healing.subscribe();
        drop(tokio::time::timeout(time, healing.wait_for(|healing| *healing)).await);
        if self.is_patient.load(Ordering::Relaxed) {
            self.availability.writes_resume().await;
        }
    }

    /// Waits until writes resume after the leader was lost at `lost`, unless no majority is left. The time is recorded
    /// if no other fault began or ended meanwhile.
    pub async fn failover(&self, lost: Instant, entry: &Entry) {
        let changed = self.availability.changed();
        self.availability.writes_resume().await;
        let Some(written) = self.availability.written() else { return };
        let took = written.saturating_duration_since(lost);
        entry.note(format!("written again after {} ms", took.as_millis()));
        if self.availability.changed() == changed {
            self.failovers.lock().unwrap().push(took);
        }
    }

    pub async fn leader(&self) -> Option<Leader> {
        self.machines.leader().await
    }
}
