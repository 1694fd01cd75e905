//! Carries out a plan: chooses the victim of each fault when it is due, and injects it.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::injection::{Injection, Resource, Shared};
use super::kinds::{Effect, Phase};
use super::plan::{Fault, Target};
use super::{amnesia, clocks, disks, failovers, finale, floods, links, loads, names, processes};
use crate::liveness::{Condition, MAX_RECOVERY};
use crate::network::LinkFault;
use crate::operator;
use crate::world::{Machine, MachineId, Rng, World};

/// How long a fault waits for its moment before it takes any victim.
const MAX_AMBUSH: Duration = Duration::from_secs(5);

/// The faults of one phase.
#[derive(Default)]
pub struct ActiveFaults {
    end: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
}

impl ActiveFaults {
    pub fn count(&self) -> usize {
        self.tasks.len()
    }

    /// Heals all faults, and waits for the operator's last action.
    pub async fn heal(self) {
        self.end.cancel();
        self.finish().await;
    }

    /// Waits until each fault has run its course.
    pub async fn finish(self) {
        for task in self.tasks {
            task.await.unwrap();
        }
    }
}

#[derive(Clone)]
pub struct Injector {
    world: World,
    plan: Rc<[Fault]>,
    shared: Rc<Shared>,
}

impl Injector {
    /// Call this before the cluster forms: it saves the first node's disk at the first election.
    pub fn new(world: &World, plan: Vec<Fault>) -> Self {
        let injector = Injector { world: world.clone(), plan: plan.into(), shared: Rc::default() };

        let Injector { world, shared, .. } = injector.clone();
        spawn_local(async move {
            world.trace().next("election").await;
            shared.founder_image.replace(Some(world.machine(0).disk().image()));
        });
        injector
    }

    /// Schedules the faults of a phase in which they may overlap, other than the lasting one.
    pub fn start(&self, phase: Phase) -> ActiveFaults {
        let mut active = ActiveFaults::default();
        for fault in self.plan.iter().copied().filter(|fault| fault.kind.phase == phase) {
            let injector = self.clone();
            let end = active.end.clone();
            active.tasks.push(spawn_local(async move {
                let rng = injector.rng(fault);
                if let Some(victim) = end.run_until_cancelled(injector.wait_for_victim(fault, &rng)).await {
                    inject(injector.injection(fault, rng, victim, end)).await;
                }
            }));
        }
        active
    }

    /// Runs the finales one after the other.
    pub async fn run_finales(&self) {
        for fault in self.plan.iter().copied().filter(|fault| fault.kind.phase == Phase::Finale) {
            let rng = self.rng(fault);
            let victim = self.choose(fault.target, &rng);
            inject(self.injection(fault, rng, victim, CancellationToken::new())).await;
        }
    }

    /// Injects the lasting faults that leave a sound majority of the voters. Returns the condition of each member.
    pub async fn start_lasting(&self) -> (ActiveFaults, Vec<(Machine, Condition)>) {
        let world = &self.world;
        let voters = world.until("the voters are known", MAX_RECOVERY, async || operator::voters(world).await).await;
        let mut tolerance = (voters.len() - 1) / 2;
        let mut conditions = BTreeMap::<MachineId, Condition>::new();
        let mut active = ActiveFaults::default();

        for fault in self.plan.iter().copied() {
            let Phase::Lasting(condition) = fault.kind.phase else { continue };
            let rng = self.rng(fault);
            let victim = match fault.kind.effect {
                Effect::RolledBackFounder => world.machine(0),
                _ => self.choose(fault.target, &rng),
            };

            let lost_votes = voters.iter().filter(|voter| voter.id() == victim.id()).count();
            if lost_votes > tolerance || conditions.contains_key(&victim.id()) {
                continue;
            }
            tolerance -= lost_votes;
            conditions.insert(victim.id(), condition);

            // If one end of a broken link leads, the other end cannot serve.
            let injection = self.injection(fault, rng, victim, active.end.clone());
            if let (Effect::BrokenLink, Some(peer)) = (fault.kind.effect, &injection.peer) {
                conditions.entry(peer.id()).or_insert(condition);
            }
            active.tasks.push(spawn_local(inject(injection)));
        }

        let with_condition = |machine: Machine| {
            let condition = conditions.get(&machine.id()).copied().unwrap_or(Condition::Sound);
            (machine, condition)
        };
        (active, world.members().into_iter().map(with_condition).collect())
    }

    fn rng(&self, fault: Fault) -> Rng {
        self.world.rng(&format!("fault {}", fault.number))
    }

    async fn wait_for_victim(&self, fault: Fault, rng: &Rng) -> Machine {
        sleep(fault.delay).await;

        if let Target::After(moment) | Target::LeaderAfter(moment) = fault.target
            && let Ok(Some(id)) = timeout(MAX_AMBUSH, self.world.trace().next(moment)).await
        {
            // The step that follows the event takes about an fsync.
            self.world.trace().count("aimed-fault");
            if rng.percent(60) {
                sleep(rng.millis(1..=2 * self.world.settings().sync_latency.end())).await;
            }

            let machine = self.world.machine(id);
            if fault.target == Target::After(moment) && !machine.is_retired() {
                return machine;
            }
        }

        // Most faults do harm only to requests that are in flight.
        let victim = self.choose(fault.target, rng);
        if fault.kind.phase == Phase::Transient && fault.target.is_role() && rng.percent(70) {
            self.world.trace().signal(Some(victim.id()), "fault-due");
            sleep(rng.millis(1..=2 * self.world.settings().commit_ms())).await;

            if victim.is_retired() {
                return self.choose(fault.target, rng);
            }
        }
        victim
    }

    /// A member in the target's role, or any member if none has it.
    fn choose(&self, target: Target, rng: &Rng) -> Machine {
        let leader = self.world.trace().last("election");
        let mut members = self.world.members();
        rng.shuffle(&mut members);

        let has_role = |machine: &&Machine| match target {
            Target::Leader | Target::LeaderAfter(_) => Some(machine.id()) == leader,
            Target::Follower => Some(machine.id()) != leader,
            Target::Any | Target::After(_) => true,
        };
        members.iter().find(has_role).unwrap_or(&members[0]).clone()
    }

    fn injection(&self, fault: Fault, rng: Rng, victim: Machine, phase_end: CancellationToken) -> Injection {
        let mut members = self.world.members();
        rng.shuffle(&mut members);
        let peer = members.into_iter().find(|machine| machine.id() != victim.id());

        Injection { world: self.world.clone(), fault, rng, victim, peer, phase_end, shared: self.shared.clone() }
    }
}

async fn inject(injection: Injection) {
    let cx = &injection;
    let applied = match cx.fault.kind.effect {
        Effect::Kill => processes::kill(cx).await,
        Effect::PowerLoss => processes::power_loss(cx).await,
        Effect::ClusterPowerLoss => processes::cluster_power_loss(cx).await,
        Effect::RestartedVoters => processes::restarted_voters(cx).await,
        Effect::Freeze => processes::freeze(cx).await,
        Effect::Starvation => processes::starvation(cx).await,
        Effect::BusyHost => processes::busy_host(cx).await,
        Effect::BusyThreads => processes::busy_threads(cx).await,
        Effect::ClockSkew => clocks::skew(cx).await,
        Effect::ClockJump => clocks::jump(cx).await,
        Effect::LeaderAhead => clocks::leader_ahead(cx).await,
        Effect::UnreachableOwner => links::unreachable_owner(cx).await,
        Effect::SlowApply => disks::slow_apply(cx).await,
        Effect::SlowDisk => disks::slow(cx).await,
        Effect::HungDisk => disks::hung(cx).await,
        Effect::FullDisk => disks::full(cx).await,
        Effect::DiskError => disks::error(cx).await,
        Effect::Isolation => links::isolation(cx).await,
        Effect::Split => links::split(cx).await,
        Effect::BrokenLink => links::broken_link(cx).await,
        Effect::OneWayLoss => links::one_direction(cx, LinkFault::OneWay).await,
        Effect::HeldMessages => links::one_direction(cx, LinkFault::Held).await,
        Effect::InboundFirewall => links::inbound_firewall(cx).await,
        Effect::OutboundFirewall => links::outbound_firewall(cx).await,
        Effect::SlowConnect => links::slow_connect(cx).await,
        Effect::SlowLink => links::slow_link(cx).await,
        Effect::DistantNode => links::distant_node(cx).await,
        Effect::Reset => links::reset(cx),
        Effect::RepeatedResets => links::repeated_resets(cx).await,
        Effect::Emptied => amnesia::emptied(cx).await,
        Effect::CorruptState => amnesia::corrupt_state(cx).await,
        Effect::RolledBack => amnesia::rolled_back(cx).await,
        Effect::RolledBackFounder => amnesia::rolled_back_founder(cx).await,
        Effect::CopiedNode => amnesia::copied(cx, std::slice::from_ref(&cx.victim)).await,
        Effect::CopiedCluster => amnesia::copied(cx, &cx.world.members()).await,
        Effect::ZoneOutage => processes::zone_outage(cx).await,
        Effect::BlockedLink => links::blocked_link(cx).await,
        Effect::SwappedAddresses => names::swapped_addresses(cx).await,
        Effect::NeighbourCluster => names::neighbour_cluster(cx).await,
        Effect::LargeWrites => loads::large_writes(cx).await,
        Effect::FloodedResults => floods::flooded_results(cx).await,
        Effect::StaleCopy => finale::silence::stale_copy(cx).await,
        Effect::EmptiedBootstrapper => finale::silence::emptied_bootstrapper(cx).await,
        Effect::RevertedMajority => finale::directories::reverted_majority(cx).await,
        Effect::RivalLeaders => finale::directories::rival_leaders(cx).await,
        Effect::DifferingData => finale::quarantine::differing_data(cx).await,
        Effect::ColdCopies => finale::directories::cold_copies(cx).await,
        Effect::ReturnedMachines => finale::directories::returned_machines(cx).await,
        Effect::LostZone => finale::autopilot::lost_zone(cx).await,
        Effect::UnfinishedSwap => finale::autopilot::unfinished_swap(cx).await,
        Effect::UnreachedVoter => finale::autopilot::unreached_voter(cx).await,
        Effect::InterruptedChange => processes::interrupted_change(cx).await,
        Effect::InterruptedSwap => processes::interrupted_swap(cx).await,
        Effect::DivergentTail => failovers::divergent_tail(cx).await,
        Effect::LateLeader => failovers::late_leader(cx).await,
        Effect::LateConfirmations => failovers::late_confirmations(cx).await,
        Effect::StalledLeader => failovers::stalled_leader(cx).await,
        Effect::FalseExit => failovers::false_exit(cx).await,
        Effect::Operator(action) => operate(cx, action).await,
    };

    if applied.is_none() {
        cx.world.trace().count("skipped-fault");
    }
}

async fn operate(cx: &Injection, action: operator::Action) -> Option<()> {
    let _membership = cx.claim(Resource::Membership)?;
    cx.world.trace().record(None, "action", cx.fault);
    operator::perform(&cx.world, action, cx.rng.clone()).await;
    Some(())
}
