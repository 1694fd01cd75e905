//! Raft's rules for votes. Clients would notice a violation only in a window of a few milliseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::world::{Event, World};

pub fn check(world: &World) {
    let events = world.trace().recording().events;
    if let Err(evidence) = one_leader_per_term(&events) {
        world.fail("each term has at most one leader", evidence);
    }
    if let Err(evidence) = leases_outlast_restarts(&events, world.machine(0).config().election_min) {
        world.fail("a restarted voter honours its lease", evidence);
    }
}

fn one_leader_per_term(events: &[Event]) -> Result<(), String> {
    let mut elections = BTreeMap::new();
    for event in events.iter().filter(|event| event.kind == "election") {
        let first = *elections.entry(logged_term(event)).or_insert(event);
        if first.machine != event.machine {
            return Err(format!("\n{first}\n{event}"));
        }
    }
    Ok(())
}

/// A follower forgets when it last renewed its leader's lease, so after a start it must not vote for another candidate
/// within `election_timeout`, unless the leader has begun a transfer.
fn leases_outlast_restarts(events: &[Event], election_timeout: Duration) -> Result<(), String> {
    let mut released_terms = BTreeSet::new();
    let mut led_terms = BTreeSet::new();
    let mut recovered = BTreeMap::new();

    for event in events {
        match event.kind {
            "start" => {
                recovered.remove(&event.machine);
            }
            "vote-recovered" => {
                recovered.insert(event.machine, event);
            }
            "vote" => {
                // A vote in a term that has its leader elects nobody. A node stores one when it fetches a state of that term.
                let new = Vote::of(event);
                if new.is_committed {
                    led_terms.insert(new.term);
                }
                let Some(start) = recovered.remove(&event.machine) else { continue };
                let old = Vote::of(start);

                // The first node to store a committed vote is the leader itself, which has promised nothing.
                let leader = events.iter().find(|other| other.kind == "vote" && other.detail == start.detail);
                let was_follower = old.is_committed && leader.is_some_and(|leader| leader.machine != event.machine);
                let is_bound =
                    was_follower && event.at < start.at + election_timeout && !released_terms.contains(&old.term);
                if is_bound && !led_terms.contains(&new.term) && new.term == old.term + 1 && new.node != old.node {
                    return Err(format!("\n{start}\n{event}"));
                }
            }
            _ if event.detail.starts_with("transferring leadership term=") => {
                released_terms.insert(logged_term(event));
            }
            _ => {}
        }
    }
    Ok(())
}

fn logged_term(event: &Event) -> u64 {
    event.detail.split(' ').find_map(|field| field.strip_prefix("term=")).unwrap().parse().unwrap()
}

struct Vote {
    term: u64,
    node: u64,
    /// Whether `node` has won the term.
    is_committed: bool,
}

impl Vote {
    /// Parses the form `<T3-N2:Q>`.
    fn of(event: &Event) -> Vote {
        let mut numbers = event.detail.split(|c: char| !c.is_ascii_digit()).flat_map(str::parse::<u64>);
        Vote { term: numbers.next().unwrap(), node: numbers.next().unwrap(), is_committed: event.detail.contains('Q') }
    }
}
