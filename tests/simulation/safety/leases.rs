//! No read lease overlaps the term of a later leader, and no deposed leader confirms a linearizable read.
//!
//! A client notices an overlap only if it writes through the new leader and reads from the old one within a few
//! milliseconds. This check instead reads from the recent leaders whenever a term begins, and again at its first commit.

use std::time::Duration;

use tokio::task::spawn_local;

use crate::world::{Machine, World};

/// The new leader may already be known as one, so this includes its predecessor.
const RECENT_LEADERS: usize = 2;
const TIMEOUT: Duration = Duration::from_secs(1);

/// Runs until the end of the run.
pub async fn forbid_overlapping_leases(world: World) {
    loop {
        let term = tokio::select! {
            biased;
            _ = world.trace().next("term-begun") => world.ledger().newest_term(),
            _ = world.trace().next("term-committed") => world.ledger().committed_term(),
        };
        let Some(term) = term else { return };

        for leader in world.trace().leaders().into_iter().take(RECENT_LEADERS) {
            for consistency in ["lease", "linearizable"] {
                spawn_local(check_read(world.clone(), world.machine(leader), consistency, term));
            }
        }
    }
}

/// A read that begins after the election of `term` must reflect an entry of that term, or of a later one.
async fn check_read(world: World, machine: Machine, consistency: &str, term: u64) -> Option<()> {
    let query = format!("db=_system&col=_clusternodes&limit=1&consistency={consistency}&timeout=1");
    let url = format!("{}/api/query?{query}", machine.url());
    let response = world.http().request("GET", url).timeout(TIMEOUT).send().await.ok()?;
    if response.status != 200 || world.trace().is_diverged(machine.id()) {
        return None;
    }

    let index = response.headers["x-jettra-index"].to_str().unwrap().parse().unwrap();
    let read_term = world.ledger().term_at(index)?;
    if read_term < term {
        let message = format!(
            "a {consistency} read on {} had index {index} of term {read_term} after term {term} began",
            machine.name()
        );
        world.fail("no lease overlaps a later leader", message);
    }
    world.trace().count("lease-checked");
    Some(())
}
