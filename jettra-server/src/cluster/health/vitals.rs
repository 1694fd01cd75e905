//! The measurements that nodes exchange.

use serde::{Deserialize, Serialize};

/// The request and the response of the call `nodes`, if it is a probe.
#[derive(Debug, Serialize, Deserialize)]
pub struct Probe {
    pub vitals: Option<Vitals>,
}

/// A node's measurements of itself. The default shows no problem.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Vitals {
    /// The time for which the process has observed itself.
    pub uptime_ms: u64,
    /// The wait for a sync of the log.
    pub sync: Wait,
    /// The wait for `apply`.
    pub apply: Wait,
    /// The part of that wait in which the process used almost no CPU time.
    pub apply_idle_ms: u64,
    /// The last log index that is applied.
    pub applied: u64,
    /// The last log index that was passed to `apply`.
    pub applying: u64,
    pub space: Space,
    /// The term in which the node leads a majority.
    pub leads_in: Option<u64>,
    /// The members that have just responded to it, by Raft id.
    pub reaches: Vec<u64>,
    /// The members that run, but do not respond to it.
    pub failing: Vec<FailingLink>,
}

/// Time in which pending work has made no progress.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Wait {
    pub current_ms: u64,
    /// The longest recent wait, including the current one.
    pub peak_ms: u64,
}

/// The free space of a disk. A lower value is better.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Space {
    #[default]
    Ample,
    /// Just above the reserve. This margin keeps leadership from circling among disks that fill up together.
    Marginal,
    Full,
}

impl Space {
    pub fn of(free_bytes: u64, reserve_bytes: u64) -> Self {
        match free_bytes.checked_sub(reserve_bytes) {
            None => Space::Full,
            Some(spare) if spare < reserve_bytes / 8 => Space::Marginal,
            Some(_) => Space::Ample,
        }
    }
}

/// Calls to a running member that get no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailingLink {
    pub to: u64,
    pub for_ms: u64,
    /// Whether a slow connection setup is ruled out as the cause.
    pub is_blocked: bool,
}
