//! Checks of leadership, reachability and failure tolerance.

use super::finding::Found;
use super::input::{HealthInput, MemberHealth, is_headless, move_of, quorum};
use super::text::{format_elapsed, said, shell};
use super::{copies, split_brain};
use crate::cluster::membership::upgrade::INCOMPATIBLE_REMEDY;
use crate::peers::Other;

/// Members that run, but with another RPC version. They must not be mistaken for lost ones, which calls for a recovery.
pub(super) fn incompatible(input: &HealthInput, found: &mut Vec<Found>) {
    let members = input.members.iter().filter(|m| m.incompatible);
    let names: Vec<String> = members.map(|m| format!("{} at {}", m.id, m.url)).collect();
    if names.is_empty() {
        return;
    }
    let (works, at_risk) = if is_headless(input) {
        ("reads with consistency=local", "writes and linearizable reads on this node are rejected")
    } else {
        ("writes and reads on the nodes of this version", "the other version receives no writes and does not vote")
    };
    found.push(Found {
        key: "incompatible".to_owned(),
        since: None,
        what: format!("{} cannot communicate with the version on {}", input.asked, said(&names)),
        works: works.to_owned(),
        at_risk: at_risk.to_owned(),
        next: INCOMPATIBLE_REMEDY.to_owned(),
    });
}

pub(super) fn leaderless(input: &HealthInput, found: &mut Vec<Found>) {
    let quorum = quorum(input);
    if !is_headless(input) || input.members.iter().any(|m| m.incompatible) {
        return;
    }

    // Voters that wait at new URLs respond, and have their own finding. They must not be mistaken for lost ones.
    let missing = input.members.iter().filter(|m| m.voter && !m.heard);
    let (moving, silent): (Vec<&MemberHealth>, Vec<_>) = missing.partition(|m| move_of(input, m).is_some());
    if !quorum.holds() && quorum.active + moving.len() as u64 >= quorum.majority {
        return;
    }

    let who: Vec<String> =
        silent.iter().map(|m| format!("{} at {}{}", m.id, m.url, format_elapsed(input, m.silent_since))).collect();
    let since = input.leaderless_since.or_else(|| silent.iter().filter_map(|m| m.silent_since).max());
    let lasts = format_elapsed(input, since);
    let reads = "reads with consistency=local, from each node's own state".to_owned();
    found.push(if quorum.holds() {
        Found {
            key: "leader".to_owned(),
            since,
            what: format!(
                "there has been no leader{lasts}, although {} of {} voters are reachable from {}",
                quorum.active, quorum.voters, input.asked
            ),
            works: reads,
            at_risk: "writes and linearizable reads wait; an election normally takes a few seconds".to_owned(),
            next: "wait a few seconds and check again: jettra-shell -c \"cluster doctor\"; if this persists, check \
                 that the voters can reach each other"
                .to_owned(),
        }
    } else {
        Found {
            key: "majority".to_owned(),
            since,
            what: format!(
                "there has been no majority{lasts}: {} can reach {} of {} voters and needs {}; unreachable: {}",
                input.asked,
                quorum.active,
                quorum.voters,
                quorum.majority,
                said(&who)
            ),
            works: reads,
            at_risk: "writes and linearizable reads are rejected; acknowledged writes are safe as long as the disks \
                 of the unreachable nodes are intact"
                .to_owned(),
            next: format!(
                "{}; if the disks of most voters are permanently lost, run jettra-server recover --plan DIR with the \
                 remaining data directories",
                how_to_start(silent.first().map_or("a voter", |m| m.id.as_str()))
            ),
        }
    });
}

/// The members may be installed in different ways, and one that cannot be reached does not say how.
fn how_to_start(node: &str) -> String {
    format!(
        "start {node} on its machine: with the package, sudo systemctl start jettra; with the image, start its container \
         or check its pod; otherwise jettra-server --config config.json; if it is already running, read its log"
    )
}

pub(super) fn silent(input: &HealthInput, found: &mut Vec<Found>) {
    // The finding about the missing leader already covers the unreachable members.
    if is_headless(input) {
        return;
    }
    let quorum = quorum(input);
    for member in
        input.members.iter().filter(|m| m.is_member && !m.heard && !m.incompatible && move_of(input, m).is_none())
    {
        let what = match (member.voter, member.replica) {
            (true, _) => "a voter",
            (false, true) => "a read replica",
            (false, false) => "a learner",
        };
        let answers = member.other.map_or("", Other::said);
        let next = match member.other {
            Some(_) => split_brain::of_other(input, &member.url),
            None => format!(
                "{}; if it is permanently lost, remove it: {}",
                how_to_start(member.id.as_str()),
                shell(input, &format!("cluster deregister {}", member.id))
            ),
        };
        found.push(Found {
            key: format!("silent {}", member.id),
            since: member.silent_since,
            what: format!(
                "{}, {what}, at {} has been unreachable{}{answers}",
                member.id,
                member.url,
                format_elapsed(input, member.silent_since)
            ),
            works: "writes and reads".to_owned(),
            at_risk: if member.voter && quorum.failure_tolerance == 0 {
                format!("writes stop if one more of the {} voters fails", quorum.voters)
            } else if member.voter {
                format!(
                    "{} more of the {} voters can fail without stopping writes",
                    quorum.failure_tolerance, quorum.voters
                )
            } else if member.replica {
                "the reads that this node would serve; no vote is lost".to_owned()
            } else {
                "this node falls behind; no vote is lost".to_owned()
            },
            next,
        });
    }
}

/// Reports unreachable nodes that were registered but never entered the Raft membership. The other checks skip them.
pub(super) fn absent(input: &HealthInput, found: &mut Vec<Found>) {
    for member in input.members.iter().filter(|m| !m.is_member && m.inactive && !m.heard) {
        found.push(Found {
            key: format!("absent {}", member.id),
            since: None,
            what: format!("{} at {} is registered but never joined", member.id, member.url),
            works: "everything; this node does not count toward a majority".to_owned(),
            at_risk: "this node adds no failure tolerance, and its name and URL cannot be reused".to_owned(),
            next: format!(
                "{}; check that the leader can reach {}; to cancel the registration: {}",
                how_to_start("it"),
                member.url,
                shell(input, &format!("cluster deregister {}", member.id))
            ),
        });
    }
}

pub(super) fn tolerance(input: &HealthInput, found: &mut Vec<Found>) {
    let quorum = quorum(input);
    // A single voter is deliberate. Two voters look redundant but tolerate no failure, so they are reported.
    if is_headless(input) || quorum.voters < 2 || quorum.failure_tolerance > 0 {
        return;
    }
    let silent: Vec<&MemberHealth> = input.members.iter().filter(|m| m.voter && !m.heard).collect();
    let since = silent.iter().filter_map(|m| m.silent_since).max();
    let next = match silent.first() {
        Some(member) if member.incompatible => INCOMPATIBLE_REMEDY.to_owned(),
        Some(member) => match move_of(input, member) {
            Some(waiting) => copies::move_advice(input, waiting),
            None => how_to_start(member.id.as_str()),
        },
        None => format!("register one more node: {}", shell(input, "cluster register http://<its host>:8080")),
    };
    found.push(Found {
        key: "tolerance".to_owned(),
        since,
        what: format!(
            "no failure tolerance left: {} of {} voters are reachable, and a majority is {}",
            quorum.active, quorum.voters, quorum.majority
        ),
        works: "writes and reads".to_owned(),
        at_risk: "writes stop if one more voter fails; do not stop or restart any reachable voter now".to_owned(),
        next,
    });
}

pub(super) fn paused(input: &HealthInput, found: &mut Vec<Found>) {
    for member in input.members.iter().filter(|m| m.paused) {
        found.push(Found {
            key: format!("paused {}", member.id),
            since: None,
            what: if member.voter {
                format!("{} is paused: it votes but cannot be elected", member.id)
            } else {
                format!("{} is paused", member.id)
            },
            works: "everything".to_owned(),
            at_risk: if member.voter {
                "one node fewer can take over leadership"
            } else {
                "nothing; this node does not vote"
            }
            .to_owned(),
            next: format!(
                "resume it when its maintenance is done: {}",
                shell(input, &format!("cluster resume {}", member.id))
            ),
        });
    }
}
