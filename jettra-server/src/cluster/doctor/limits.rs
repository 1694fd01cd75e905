//! Notices about limits that weaken a promise: the size of the recovery window, and the memory of this node.

use jettra_client::wire::Finding;

use crate::cluster::local::node::LocalNode;
use crate::state::State;

pub(super) fn shortened_window(state: &State) -> Option<Finding> {
    let window = state.shortened_window()?;
    let minutes = state.time_ms().saturating_sub(window.start_ms) / 60_000;

    let collection = window.collection.map(|(db, col)| format!("{db}/{col}"));
    let (subject, works) = match &collection {
        Some(path) => (
            format!("the recovery window of {path}, whose large documents change often,"),
            "everything; collections without such documents keep their whole window",
        ),
        None => ("the recovery window".to_owned(), "everything"),
    };
    Some(Finding {
        since: window.start_ms,
        what: format!("{subject} covers only {minutes} min, because the history has reached recoveryWindowBytes"),
        works: works.to_owned(),
        at_risk: "an undo or a restore by time cannot go back further, except from a backup".to_owned(),
        next: "raise recoveryWindowBytes, or lower maxVersions for collections that need no undo".to_owned(),
        collection,
    })
}

pub(super) fn memory(local: &LocalNode, now_ms: u64) -> Option<Finding> {
    let total = local.memory.limits().total;
    let available = local.environment.host.memory_limit().filter(|available| *available < total)?;

    Some(Finding {
        since: now_ms,
        what: format!(
            "the node at {} plans with {} MiB of memory, but its container or machine has {} MiB",
            local.url(),
            total >> 20,
            available >> 20
        ),
        works: "everything".to_owned(),
        at_risk: "the system may end the node under a heavy load".to_owned(),
        next: "give the node that much memory, or lower MemoryBytes and the other memory settings".to_owned(),
        collection: None,
    })
}
