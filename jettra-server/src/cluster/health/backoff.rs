//! The pause between automatic handovers. Each attempt stops writes briefly, so repeated ones become rarer.

use std::time::Duration;

use tokio::time::Instant;

use super::verdicts::FaultKind;

const FIRST_FAULT_PAUSE: Duration = Duration::from_secs(1);
const FIRST_PRIORITY_PAUSE: Duration = Duration::from_secs(10);
/// A pause grows to this multiple of the first.
const MAX_FACTOR: u32 = 64;
/// An attempt this long after the end of a pause starts a new series.
const RESET_AFTER: Duration = Duration::from_secs(60);

/// Why a leader hands over without a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    Fault(FaultKind),
    /// The operator prefers another node.
    Priority,
    /// Another voter reaches a member that this one does not.
    Reach,
    /// This node's data differs from that of the majority.
    Quarantine,
}

impl Reason {
    pub fn as_str(self) -> &'static str {
        match self {
            Reason::Fault(kind) => kind.as_str(),
            Reason::Priority => "priority",
            Reason::Reach => "reach",
            Reason::Quarantine => "quarantine",
        }
    }

    /// Whether requests fail until another node leads.
    pub fn is_urgent(self) -> bool {
        matches!(self, Reason::Fault(_) | Reason::Quarantine)
    }
}

#[derive(Default)]
pub struct Backoff {
    fault: Option<Pause>,
    priority: Option<Pause>,
}

#[derive(Clone, Copy)]
struct Pause {
    length: Duration,
    end: Instant,
}

impl Backoff {
    pub fn allows(&self, reason: Reason, now: Instant) -> bool {
        let pause = if reason.is_urgent() { self.fault } else { self.priority };
        pause.is_none_or(|pause| now >= pause.end)
    }

    pub fn record(&mut self, reason: Reason, now: Instant) {
        self.priority = Some(next_pause(self.priority, FIRST_PRIORITY_PAUSE, now));

        // A preference must never prolong an outage.
        if reason.is_urgent() {
            self.fault = Some(next_pause(self.fault, FIRST_FAULT_PAUSE, now));
        }
    }
}

fn next_pause(previous: Option<Pause>, first: Duration, now: Instant) -> Pause {
    let length = match previous {
        Some(previous) if now < previous.end + RESET_AFTER => (2 * previous.length).min(MAX_FACTOR * first),
        _ => first,
    };
    Pause { length, end: now + length }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAULT: Reason = Reason::Fault(FaultKind::Disk);

    #[test]
    fn pauses_double_up_to_a_limit_and_start_again_after_a_quiet_minute() {
        let mut backoff = Backoff::default();
        let mut now = Instant::now();
        for seconds in [1, 2, 4, 8, 16, 32, 64, 64] {
            backoff.record(FAULT, now);
            now += Duration::from_secs(seconds);
            assert!(!backoff.allows(FAULT, now - Duration::from_millis(1)));
            assert!(backoff.allows(FAULT, now));
            assert!(!backoff.allows(Reason::Priority, now));
        }

        now += RESET_AFTER;
        backoff.record(FAULT, now);
        assert!(backoff.allows(FAULT, now + FIRST_FAULT_PAUSE));
    }

    #[test]
    fn a_preference_does_not_delay_the_reaction_to_a_fault() {
        let mut backoff = Backoff::default();
        let now = Instant::now();
        backoff.record(Reason::Priority, now);
        assert!(backoff.allows(FAULT, now));
    }
}
