//! Records each election and its cause in the event log. Only the winner knows the cause.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::EventKind;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::cluster::status::events::EVENT_TIMEOUT;
use crate::raft::{Cause, Consensus, ServerState};
use crate::state::NewEvent;

/// The maximum interval between checks for a new term.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The interval between two checks while the cluster's first entry is being committed.
const FORMATION_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Records each election that this node wins in the cluster event log.
#[derive(Default)]
pub(super) struct Elections {
    has_looked: bool,
    awaits_formation: bool,
    /// The last term whose election is in the cluster event log.
    told: Option<u64>,
    /// The term that was logged. A new leader accepts no write until a majority has answered, so the event may need retries.
    logged: Option<u64>,
}

impl PeriodicTask for Elections {
    const NAME: &'static str = "the task that records elections";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        if !self.has_looked {
            return Due::After(Duration::ZERO);
        }
        Due::Change(if self.awaits_formation { FORMATION_POLL_INTERVAL } else { POLL_INTERVAL })
    }

    fn reset(&mut self) {
        self.has_looked = true;
        self.awaits_formation = false;
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        self.has_looked = true;
        let raft_status = consensus.raft_status();
        if raft_status.state != ServerState::Leader || self.told == Some(raft_status.term) {
            return;
        }

        // The event log begins with the creation of the cluster, which another task proposes.
        self.awaits_formation = consensus.state().cluster_id().is_none();
        if self.awaits_formation {
            return;
        }

        let name = |id: u64| raft_status.member(id).map_or_else(|| format!("raft id {id}"), |m| m.name.clone());
        let event = elected(&cx.local.name(), raft_status.term, consensus.contact().cause(), name);
        if self.logged.replace(raft_status.term) != Some(raft_status.term) {
            tracing::info!(term = raft_status.term, why = event.message, "elected");
        }
        // A deposed leader does not forward the event, because its successor records its own election.
        let call = Call { forward: false, ..Call::internal(EVENT_TIMEOUT) };
        let written = cx.events.write(&call, format!("elected-{}", raft_status.term), &event).await;
        match cx.local.failures.track(&Task::EVENT_LOG, written) {
            Ok(()) => self.told = Some(raft_status.term),
            Err(e) => tracing::debug!(error = %e, "failed to record the election in the cluster event log; retrying"),
        }
    }
}

/// Builds the event for the election of `node`, with its cause.
fn elected(node: &str, term: u64, cause: Cause, name: impl Fn(u64) -> String) -> NewEvent {
    let event = |why: &str, reason: &str| {
        let message = format!("{node} is the leader in term {term}: {why}");
        NewEvent::new(EventKind::Elected, message).node(node).with("term", term).with("reason", reason)
    };
    match cause {
        Cause::HandedOver(from) => {
            let former = name(from);
            event(&format!("{former} transferred leadership"), "handed_over").with("former", former)
        }
        Cause::Silent(from, silence) => {
            let (former, ms) = (name(from), u64::try_from(silence.as_millis()).unwrap_or(u64::MAX));
            let why = format!("the previous leader, {former}, was unreachable for {ms} ms");
            event(&why, "leader_silent").with("former", former).with("silentMs", ms)
        }
        Cause::NoneHeard if term <= 1 => event("it created the cluster", "first_start"),
        Cause::NoneHeard => event("it has had no contact with a leader since it started", "restart"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_election_says_why() {
        let name = |id: u64| format!("node{id}");
        for (cause, term, reason, said) in [
            (Cause::NoneHeard, 1, "first_start", "it created the cluster"),
            (Cause::NoneHeard, 9, "restart", "no contact with a leader since it started"),
            (Cause::HandedOver(2), 9, "handed_over", "node2 transferred leadership"),
            (Cause::Silent(3, Duration::from_millis(412)), 9, "leader_silent", "node3, was unreachable for 412 ms"),
        ] {
            let event = elected("node1", term, cause, name);
            assert_eq!(event.details["reason"], reason);
            assert!(event.message.contains(said), "{}", event.message);
        }
    }
}
