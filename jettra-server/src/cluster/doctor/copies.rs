//! The findings about copied and rolled-back data directories, and about moves, which look like copies.

use std::collections::BTreeSet;

use super::finding::Found;
use super::input::{HealthInput, is_headless, move_of};
use crate::cluster::local::moves::WaitingMove;
use crate::cluster::local::split_brain::copy_remedies;

/// The only finding of a node that has fenced itself for `reason`.
pub(super) fn fenced(input: &HealthInput, reason: &str) -> Found {
    Found {
        key: "fenced".to_owned(),
        since: None,
        what: format!("{} is fenced: {reason}", input.asked),
        works: "health probes and cluster status; reads and writes are rejected".to_owned(),
        at_risk: "writes that only this node's history contains are not in the cluster".to_owned(),
        next: copy_remedies(&input.data_dir),
    }
}

/// One finding for each copy that a member has rejected.
pub(super) fn running(input: &HealthInput, found: &mut Vec<Found>) {
    let reports = input.members.iter().filter_map(|member| member.report.as_ref());
    let copies: BTreeSet<_> = reports.flat_map(|report| &report.copies).collect();
    found.extend(copies.into_iter().map(|copy| Found {
        key: format!("copy of {} at {}", copy.name, copy.url),
        since: None,
        what: copy.to_string(),
        works: "the members reject that node, and continue if they are a majority".to_owned(),
        at_risk: "clients of that node may have read old data, and their writes are not in this cluster".to_owned(),
        next: format!(
            "stop that node; to keep its data as an independent cluster, run jettra-server clone on its data \
             directory; for the other options, first run curl {}/api/cluster/doctor",
            copy.url
        ),
    }));
}

/// One finding for each node that waits to be accepted at its URL.
pub(super) fn moves(input: &HealthInput, found: &mut Vec<Found>) {
    found.extend(input.moves.iter().map(|waiting| waiting_move(input, waiting)));
}

pub(super) fn waiting_move(input: &HealthInput, waiting: &WaitingMove) -> Found {
    let works = if waiting.name == input.asked {
        "health probes and reads with consistency=local; at least one member responds, but does not count this node yet"
    } else if is_headless(input) {
        "reads with consistency=local, from each node's own state"
    } else {
        "writes and reads on the other nodes"
    };
    Found {
        key: format!("move of {} to {}", waiting.name, waiting.url),
        since: None,
        what: waiting.to_string(),
        works: works.to_owned(),
        at_risk: format!(
            "{} neither votes nor replicates; if that node is a copy, accepting it fences the original and can \
             lose acknowledged writes",
            waiting.name
        ),
        next: move_advice(input, waiting),
    }
}

/// The confirmation must go to a node that makes the mover wait.
pub(super) fn move_advice(input: &HealthInput, waiting: &WaitingMove) -> String {
    let others = input.members.iter().filter(|member| member.heard && member.id != waiting.name);
    let Some(via) = others.min_by_key(|member| member.id != input.asked) else {
        return waiting.advice("<another member>");
    };

    // That member may have left its registered URL too.
    let moved_to = move_of(input, via).map(|other| &other.url);
    waiting.advice(if via.id == input.asked { &input.own_url } else { moved_to.unwrap_or(&via.url) })
}
