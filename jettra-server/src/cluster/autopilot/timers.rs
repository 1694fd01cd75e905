//! Measures how long the leader has observed each condition. Nothing here is replicated, so no wall clock is involved.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::input::{Condition, Input};

/// After a longer pause between observations, as in a suspended process, a member may have returned unnoticed.
const MAX_GAP: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default)]
pub struct Timers {
    term: u64,
    observed_at: Option<Instant>,
    /// By Raft id.
    phases: BTreeMap<u64, (Phase, Instant)>,
    short_since: Option<Instant>,
}

/// A change of any field restarts a member's timer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Phase {
    condition: Condition,
    is_voter: bool,
    is_exempt: bool,
    may_lead: bool,
    /// The period before a removal counts only while nobody has contact.
    is_gone: bool,
}

impl Timers {
    /// Records an observation, and fills in its durations.
    pub fn advance(&mut self, input: &mut Input, term: u64, now: Instant) {
        let has_gap = self.observed_at.replace(now).is_some_and(|previous| now - previous > MAX_GAP);
        if term != self.term || has_gap {
            self.term = term;
            self.restart();
        }

        let previous = std::mem::take(&mut self.phases);
        for member in &mut input.members {
            let phase = Phase {
                condition: member.condition,
                is_voter: member.is_voter,
                is_exempt: member.is_exempt(),
                may_lead: member.may_lead,
                is_gone: member.placement.replaced && !member.is_running,
            };
            let since = match previous.get(&member.raft_id) {
                Some((known, since)) if *known == phase => *since,
                _ => now,
            };
            self.phases.insert(member.raft_id, (phase, since));
            member.unchanged_for = now - since;
        }

        self.short_since = input.is_short().then(|| self.short_since.unwrap_or(now));
        input.short_for = self.short_since.map_or(Duration::ZERO, |since| now - since);
    }

    pub fn restart(&mut self) {
        self.phases.clear();
        self.short_since = None;
    }
}
