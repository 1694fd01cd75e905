//! The table of fault kinds, and the selection of some of them by name.

use std::str::FromStr;

use crate::liveness::Condition;
use crate::operator::Action;

/// The mechanism of a fault. The function that injects it describes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Kill,
    PowerLoss,
    ClusterPowerLoss,
    ZoneOutage,
    RestartedVoters,
    InterruptedChange,
    InterruptedSwap,
    DivergentTail,
    LateLeader,
    LateConfirmations,
    FalseExit,
    StalledLeader,
    Freeze,
    Starvation,
    BusyHost,
    BusyThreads,
    ClockSkew,
    ClockJump,
    LeaderAhead,
    UnreachableOwner,
    SlowApply,
    SlowDisk,
    HungDisk,
    FullDisk,
    DiskError,
    Isolation,
    Split,
    BrokenLink,
    BlockedLink,
    OneWayLoss,
    HeldMessages,
    InboundFirewall,
    OutboundFirewall,
    SlowConnect,
    SlowLink,
    DistantNode,
    Reset,
    RepeatedResets,
    SwappedAddresses,
    NeighbourCluster,
    LargeWrites,
    FloodedResults,
    Emptied,
    CorruptState,
    RolledBack,
    RolledBackFounder,
    CopiedNode,
    CopiedCluster,
    RevertedMajority,
    RivalLeaders,
    DifferingData,
    ColdCopies,
    ReturnedMachines,
    StaleCopy,
    EmptiedBootstrapper,
    LostZone,
    UnfinishedSwap,
    UnreachedVoter,
    Operator(Action),
}

impl Effect {
    /// Whether the effect needs no members, and so can hit a cluster that is still forming.
    pub fn suits_formation(self) -> bool {
        !matches!(
            self,
            Effect::ClockJump
                | Effect::LeaderAhead
                | Effect::StalledLeader
                | Effect::LateConfirmations
                | Effect::UnreachableOwner
                | Effect::Emptied
                | Effect::CorruptState
                | Effect::InterruptedChange
                | Effect::InterruptedSwap
                | Effect::RolledBack
                | Effect::NeighbourCluster
                | Effect::LargeWrites
                | Effect::FloodedResults
                | Effect::Operator(_)
        )
    }

    /// Whether this finale leaves a healthy cluster, so that another one can follow it.
    pub fn leaves_cluster_healthy(self) -> bool {
        matches!(self, Effect::RivalLeaders | Effect::DifferingData | Effect::UnfinishedSwap)
    }

    /// Whether this finale relies on the drawn policy of the autopilot, which the others change.
    pub fn needs_autopilot(self) -> bool {
        matches!(self, Effect::LostZone | Effect::UnreachedVoter)
    }
}

/// The part of a run in which a kind occurs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// For a limited time, while the cluster forms. A plan moves transient kinds here.
    Formation,
    /// From the first client request to the last check.
    Background,
    /// For a limited time, on any machines, while clients run.
    Transient,
    /// On a minority, while liveness is checked. The victim is then in this condition.
    Lasting(Condition),
    /// One at a time, after the history was checked.
    Finale,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Kind {
    pub name: &'static str,
    pub effect: Effect,
    pub phase: Phase,
    /// The relative frequency within the phase.
    pub weight: usize,
}

const fn background(name: &'static str, effect: Effect) -> Kind {
    Kind { name, effect, phase: Phase::Background, weight: 1 }
}

const fn transient(name: &'static str, effect: Effect, weight: usize) -> Kind {
    Kind { name, effect, phase: Phase::Transient, weight }
}

const fn lasting(name: &'static str, effect: Effect, condition: Condition) -> Kind {
    Kind { name, effect, phase: Phase::Lasting(condition), weight: 1 }
}

const fn finale(name: &'static str, effect: Effect) -> Kind {
    Kind { name, effect, phase: Phase::Finale, weight: 1 }
}

/// All kinds except the operator's actions.
const FAULTS: &[Kind] = &[
    background("busy-host", Effect::BusyHost),
    background("busy-threads", Effect::BusyThreads),
    background("distant-node", Effect::DistantNode),
    transient("kill", Effect::Kill, 8),
    transient("power-loss", Effect::PowerLoss, 8),
    transient("cluster-power-loss", Effect::ClusterPowerLoss, 2),
    transient("zone-outage", Effect::ZoneOutage, 2),
    transient("restarted-voters", Effect::RestartedVoters, 2),
    transient("interrupted-change", Effect::InterruptedChange, 4),
    transient("interrupted-swap", Effect::InterruptedSwap, 8),
    transient("divergent-tail", Effect::DivergentTail, 12),
    transient("late-leader", Effect::LateLeader, 8),
    transient("late-confirmations", Effect::LateConfirmations, 8),
    transient("false-exit", Effect::FalseExit, 6),
    transient("stalled-leader", Effect::StalledLeader, 6),
    transient("freeze", Effect::Freeze, 5),
    transient("starvation", Effect::Starvation, 4),
    transient("clock-skew", Effect::ClockSkew, 3),
    transient("clock-jump", Effect::ClockJump, 2),
    transient("leader-ahead", Effect::LeaderAhead, 5),
    transient("unreachable-owner", Effect::UnreachableOwner, 8),
    transient("slow-apply", Effect::SlowApply, 8),
    transient("slow-disk", Effect::SlowDisk, 5),
    transient("hung-disk", Effect::HungDisk, 4),
    transient("full-disk", Effect::FullDisk, 3),
    transient("disk-error", Effect::DiskError, 3),
    transient("isolation", Effect::Isolation, 5),
    transient("split", Effect::Split, 3),
    transient("broken-link", Effect::BrokenLink, 4),
    transient("blocked-link", Effect::BlockedLink, 2),
    transient("one-way-loss", Effect::OneWayLoss, 4),
    transient("held-messages", Effect::HeldMessages, 5),
    transient("inbound-firewall", Effect::InboundFirewall, 3),
    transient("outbound-firewall", Effect::OutboundFirewall, 3),
    transient("slow-connect", Effect::SlowConnect, 3),
    transient("slow-link", Effect::SlowLink, 4),
    transient("reset", Effect::Reset, 5),
    transient("repeated-resets", Effect::RepeatedResets, 8),
    transient("swapped-addresses", Effect::SwappedAddresses, 3),
    transient("neighbour-cluster", Effect::NeighbourCluster, 1),
    transient("large-writes", Effect::LargeWrites, 4),
    transient("flooded-results", Effect::FloodedResults, 6),
    transient("emptied", Effect::Emptied, 3),
    transient("corrupt-state", Effect::CorruptState, 3),
    transient("rolled-back", Effect::RolledBack, 5),
    lasting("lasting-kill", Effect::Kill, Condition::Broken),
    lasting("lasting-power-loss", Effect::PowerLoss, Condition::Broken),
    lasting("lasting-freeze", Effect::Freeze, Condition::Broken),
    lasting("lasting-isolation", Effect::Isolation, Condition::Broken),
    lasting("lasting-one-way-loss", Effect::OneWayLoss, Condition::Broken),
    lasting("lasting-broken-link", Effect::BrokenLink, Condition::Impaired),
    lasting("lasting-slow-connect", Effect::SlowConnect, Condition::Impaired),
    lasting("lasting-slow-disk", Effect::SlowDisk, Condition::Impaired),
    lasting("lasting-full-disk", Effect::FullDisk, Condition::Impaired),
    lasting("lasting-clock-jump", Effect::ClockJump, Condition::Impaired),
    lasting("lasting-hung-disk", Effect::HungDisk, Condition::Broken),
    lasting("lasting-inbound-firewall", Effect::InboundFirewall, Condition::Impaired),
    lasting("lasting-outbound-firewall", Effect::OutboundFirewall, Condition::Impaired),
    lasting("rolled-back-founder", Effect::RolledBackFounder, Condition::Impaired),
    lasting("copied-node", Effect::CopiedNode, Condition::Sound),
    lasting("copied-cluster", Effect::CopiedCluster, Condition::Sound),
    finale("reverted-majority", Effect::RevertedMajority),
    finale("rival-leaders", Effect::RivalLeaders),
    finale("differing-data", Effect::DifferingData),
    finale("cold-copies", Effect::ColdCopies),
    finale("returned-machines", Effect::ReturnedMachines),
    finale("stale-copy", Effect::StaleCopy),
    finale("emptied-bootstrapper", Effect::EmptiedBootstrapper),
    finale("lost-zone", Effect::LostZone),
    finale("unfinished-swap", Effect::UnfinishedSwap),
    finale("unreached-voter", Effect::UnreachedVoter),
];

/// The kinds from which seeds may draw. Its text is a list of names and of `all`, `operator` and `none`.
#[derive(Debug, Clone)]
pub struct Selection {
    pub text: String,
    pub kinds: Vec<Kind>,
}

impl Default for Selection {
    fn default() -> Self {
        "all".parse().unwrap()
    }
}

impl FromStr for Selection {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let actions: Vec<Kind> =
            Action::ALL.iter().map(|action| transient(action.name(), Effect::Operator(*action), 2)).collect();
        let all = [FAULTS, &actions].concat();

        let mut kinds = Vec::new();
        for name in text.split(',') {
            match name {
                "none" => {}
                "all" => kinds.extend(&all),
                "operator" => kinds.extend(&actions),
                _ => {
                    let Some(kind) = all.iter().find(|kind| kind.name == name) else {
                        let names: Vec<&str> = all.iter().map(|kind| kind.name).collect();
                        return Err(format!("unknown kind {name:?}: choose from {}", names.join(", ")));
                    };
                    kinds.push(*kind);
                }
            }
        }
        Ok(Selection { text: text.to_owned(), kinds })
    }
}
