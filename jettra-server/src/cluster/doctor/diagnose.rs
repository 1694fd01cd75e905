//! Computes the findings from a [`HealthInput`]. It uses no clock and no network, so a table can test it.

use super::finding::Found;
use super::input::{HealthInput, NodePhase};
use super::{copies, data, faults, machines, non_member, passwords, replication, split_brain, timing, votes};

/// One kind of finding.
type Finding = fn(&HealthInput, &mut Vec<Found>);

/// The checks that a member runs, most severe first. To add one, write a function in the file of its topic and list it here.
const FINDINGS: &[Finding] = &[
    votes::incompatible,
    split_brain::foreign_peers,
    copies::running,
    copies::moves,
    votes::leaderless,
    replication::digest_alarms,
    faults::stalls,
    faults::links,
    machines::disks,
    machines::unmerged_runs,
    votes::silent,
    votes::absent,
    votes::tolerance,
    replication::reverted,
    replication::failed_snapshots,
    replication::lagging,
    replication::learners,
    replication::oversized_logs,
    timing::round_trips,
    timing::connections,
    timing::votes,
    machines::fsyncs,
    machines::clocks,
    machines::versions,
    machines::held_level,
    machines::certificates,
    machines::backups,
    data::missing_backups,
    data::unreadable_backups,
    data::interrupted_archive,
    data::archive,
    data::unenforced_rules,
    votes::paused,
    passwords::wrong_passwords,
];

/// Returns the findings, most severe first. A healthy cluster has none.
pub fn diagnose(input: &HealthInput) -> Vec<Found> {
    match &input.standing {
        NodePhase::Waits { url } => {
            let claimed = input.claim.as_ref().map(|claim| split_brain::lost(input, claim));
            return vec![claimed.unwrap_or_else(|| non_member::waits(input, url))];
        }
        NodePhase::Removed { index, data_dir } => return vec![non_member::removed(input, *index, data_dir)],
        NodePhase::Founds { reason } => return vec![non_member::founds(input, reason)],
        NodePhase::Fenced { reason } => return vec![copies::fenced(input, reason)],
        NodePhase::Repairs => return vec![non_member::repairs(input)],
        NodePhase::SkipsEntry => return vec![non_member::skips_entry(input)],
        NodePhase::Refetches => return vec![non_member::refetches(input)],
        NodePhase::Upgrades { status } => return vec![non_member::upgrades(input, status)],
        NodePhase::Starts => return vec![non_member::starts(input)],
        NodePhase::Member | NodePhase::Alone => {}
    }

    // A node that the members do not accept knows nothing current about them.
    if let Some(waiting) = input.moves.iter().find(|waiting| waiting.name == input.asked) {
        return vec![copies::waiting_move(input, waiting)];
    }

    let mut found = Vec::from_iter(input.claim.as_ref().map(|claim| split_brain::second(input, claim)));
    FINDINGS.iter().for_each(|finding| finding(input, &mut found));
    found
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
