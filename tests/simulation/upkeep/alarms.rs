//! A sound cluster raises no alarm, and an alarm ends with its cause.
//!
//! Every finding of the doctor and every error in a log is a failure, unless a table here names a cause that the run has.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;
use tokio::time::sleep;

use crate::faults::{Effect, Fault};
use crate::liveness::{self, MAX_RECOVERY};
use crate::world::{Machine, World};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The readiness of a cluster at rest is probed this many times.
const READINESS_PROBES: usize = 4;
const CHECK: &str = "every alarm has a cause";

/// A class of faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// A directory was emptied, rolled back or copied, or belongs to another cluster.
    Amnesia,
    Corruption,
    DifferingData,
    FailingDisk,
    FullDisk,
    /// A disk or a process is slow.
    Stall,
    /// Messages are lost or late, or a node is down.
    Network,
    WrongClock,
    Flood,
}

use Cause::{Amnesia, Corruption, DifferingData, FailingDisk, Flood, FullDisk, Network, Stall, WrongClock};

/// Parts of the warnings and errors that accuse a member, each with its possible causes. The first match counts.
const LOG_LINES: &[(&str, &[Cause])] = &[
    ("a member's data differs", &[DifferingData]),
    ("state is corrupt", &[Corruption]),
    ("repaired corruption", &[Corruption]),
    ("must fetch its state", &[Corruption]),
    ("has no usable state", &[Corruption]),
    ("Raft log is corrupt", &[]),
    ("watermark is corrupt", &[]),
    ("raising an alarm", &[Amnesia]),
    ("on a copied or rolled-back directory", &[Amnesia]),
    ("lost log entries", &[Amnesia]),
    ("has had two leaders", &[Amnesia]),
    ("entries of another history", &[Amnesia]),
    ("another cluster counts this node", &[Amnesia]),
    ("free disk space crossed the reserve", &[FullDisk]),
    ("shortening the recovery window", &[FullDisk]),
    ("is full", &[FullDisk]),
    ("writes are slowed", &[]),
    ("clock differs from the majority", &[WrongClock]),
    ("has not completed an fsync", &[Stall, FailingDisk]),
    ("unable to apply the log", &[Stall, FailingDisk, FullDisk]),
    ("has been unable to call", &[Network, Stall, Amnesia]),
];
/// The possible causes of all other errors.
const OTHER_ERRORS: &[Cause] = &[FailingDisk, FullDisk, Amnesia];

/// Parts of the findings and notices that report the past, and so outlast their causes.
const LINGERING_FINDINGS: &[(&str, &[Cause])] = &[
    ("lost log entries", &[Amnesia]),
    ("on a copy or a rolled-back state", &[Amnesia]),
    ("percentile fsync latency", &[Stall]),
    ("ms to vote", &[Stall, Network]),
    ("the round trip between", &[Stall, Network]),
    ("to open a connection", &[Stall, Network]),
    ("to resolve the host name", &[Stall, Network]),
    ("cluster time", &[WrongClock]),
    ("the size of the stored results", &[Flood]),
    ("the number of client sessions", &[Flood]),
];

/// The classes of the faults in a plan.
pub struct Causes(Vec<Cause>);

impl Causes {
    pub fn of<'a>(faults: impl IntoIterator<Item = &'a Fault>) -> Self {
        Causes(faults.into_iter().flat_map(|fault| causes_of(fault.kind.effect)).copied().collect())
    }

    fn has_any(&self, causes: &[Cause]) -> bool {
        causes.iter().any(|cause| self.0.contains(cause))
    }

    /// Checks all that the nodes have logged so far. Every alarm, quarantine and fence has a line there.
    pub fn check_logs(&self, world: &World) {
        for event in world.trace().recording().events.iter().filter(|event| matches!(event.kind, "WARN" | "ERROR")) {
            let listed = LOG_LINES.iter().find(|(text, _)| event.detail.contains(text)).map(|(_, causes)| *causes);
            let Some(causes) = listed.or((event.kind == "ERROR").then_some(OTHER_ERRORS)) else { continue };
            if !self.has_any(causes) {
                return world.fail(CHECK, format!("{event}, without a fault of the classes {causes:?}"));
            }
        }
    }

    /// Checks that each member's doctor comes to report nothing, and that each member then stays ready.
    pub async fn check_doctors(&self, world: &World) {
        let members = world.members();
        join_all(members.iter().map(|machine| self.wait_for_clean_report(world, machine))).await;

        // The autopilot may still move the leadership or a vote.
        let changes = || world.trace().total("vote") + world.trace().total("configuration");
        let before = changes();
        let mut results = Vec::new();
        for _ in 0..READINESS_PROBES {
            results.extend(join_all(members.iter().map(|machine| liveness::readiness(world, machine))).await);
            sleep(POLL_INTERVAL / 2).await;
        }
        if let Some(Err(error)) = results.into_iter().find(Result::is_err).filter(|_| changes() == before) {
            world.fail(CHECK, format!("a sound member is not ready: {error}"));
        }
    }

    async fn wait_for_clean_report(&self, world: &World, machine: &Machine) {
        let deadline = world.now() + MAX_RECOVERY;
        loop {
            let report = liveness::get_json(world, machine, "/api/cluster/doctor").await;
            let alarms = report.map(|report| self.unexplained(world, &report));
            if alarms.as_ref().is_some_and(Vec::is_empty) {
                return world.trace().count("doctor-checked");
            }

            if world.now() > deadline {
                let name = machine.name();
                return world
                    .fail(CHECK, format!("long after the last fault, the doctor of {name} reports {alarms:?}"));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn unexplained(&self, world: &World, report: &Value) -> Vec<String> {
        let entries = ["findings", "notices"].into_iter().flat_map(|list| report[list].as_array()).flatten();
        let is_lingering =
            |what: &str| LINGERING_FINDINGS.iter().any(|(text, causes)| what.contains(text) && self.has_any(causes));

        let texts = entries.map(|entry| entry["what"].as_str().unwrap());
        texts.filter(|what| !is_lingering(what) && !describes_the_settings(world, what)).map(str::to_owned).collect()
    }
}

/// Whether a finding is true of the cluster that the seed and the operator have set up.
fn describes_the_settings(world: &World, what: &str) -> bool {
    let members = world.members();
    let has_mixed_versions = members.iter().any(|machine| machine.feature_level() != members[0].feature_level());

    what.contains("no failure tolerance left: 2 of 2 voters")
        || (what.contains("versions differ") && has_mixed_versions)
        || (what.contains("percentile fsync latency") && *world.settings().sync_latency.end() > 50)
        || (what.contains("the loss of zone") && world.settings().autopilot)
        || (what.contains("the number of stored results") && world.settings().limits.max_requests < u64::MAX)
}

fn causes_of(effect: Effect) -> &'static [Cause] {
    match effect {
        Effect::Emptied
        | Effect::RolledBack
        | Effect::RolledBackFounder
        | Effect::CopiedNode
        | Effect::CopiedCluster
        | Effect::NeighbourCluster
        | Effect::RevertedMajority
        | Effect::RivalLeaders
        | Effect::ColdCopies
        | Effect::ReturnedMachines
        | Effect::StaleCopy
        | Effect::EmptiedBootstrapper => &[Amnesia, Network],
        Effect::CorruptState => &[Corruption, Network],
        Effect::DifferingData => &[DifferingData, Corruption, Stall, Network],
        Effect::DiskError => &[FailingDisk, Network],
        Effect::FullDisk => &[FullDisk, Network],
        Effect::ClockSkew | Effect::ClockJump | Effect::LeaderAhead => &[WrongClock],
        Effect::Freeze
        | Effect::Starvation
        | Effect::BusyHost
        | Effect::BusyThreads
        | Effect::SlowApply
        | Effect::SlowDisk
        | Effect::HungDisk
        | Effect::StalledLeader
        | Effect::LateLeader
        | Effect::DivergentTail => &[Stall, Network],
        Effect::FloodedResults => &[Flood],
        Effect::LargeWrites => &[],
        _ => &[Network],
    }
}
