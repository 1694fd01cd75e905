//! This node's knowledge of one other member: its vitals, and whether calls to it work.
//!
//! A link fails only while its target is known to run. A member that is dead, suspended or has just returned therefore has
//! no failing links.

use super::vitals::{FailingLink, Vitals};

/// Vitals and signs of life count for this long, which is four probes.
const FRESH_MS: u64 = 2_000;
/// A member is reached if it has responded within this time.
const REACHED_MS: u64 = 1_000;
/// A link is reported as failing after this long. It is not a fault yet, but no handover relies on it.
const FAILING_MS: u64 = 1_500;

/// The reaction of a member's port to a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortState {
    /// The connection was refused or closed.
    Refusing,
    /// The TCP handshake got no response.
    Silent,
    /// The connection was accepted, or connections to this member are known to be slow.
    Slow,
}

/// The traffic with one member, at one tick.
pub struct PeerSample {
    pub id: u64,
    /// Whether this node sends probes to it.
    pub is_probed: bool,
    /// Whether it has responded to any call since the previous tick.
    pub has_responded: bool,
    /// Whether it has sent entries or a heartbeat since then.
    pub has_called: bool,
}

/// All times are those of the observer's clock.
#[derive(Default)]
pub struct PeerRecord {
    vitals: Option<(Vitals, u64)>,
    seen_ms: Option<u64>,
    responded_ms: Option<u64>,
    /// `None` unless the member runs and is probed.
    link: Option<Link>,
}

struct Link {
    /// The last response, or else the time from which one was expected.
    since_ms: u64,
    is_blocked: bool,
}

impl PeerRecord {
    /// Records a call or a response from the member.
    pub fn receive(&mut self, now_ms: u64, vitals: Option<Vitals>) {
        self.seen_ms = Some(now_ms);
        if let Some(vitals) = vitals {
            self.vitals = Some((vitals, now_ms));
        }
    }

    pub fn vitals(&self, now_ms: u64) -> Option<&Vitals> {
        self.vitals.as_ref().filter(|(_, at_ms)| now_ms - at_ms < FRESH_MS).map(|(vitals, _)| vitals)
    }

    pub fn observe(&mut self, now_ms: u64, sample: &PeerSample, is_reached_by_others: bool) {
        if sample.has_responded {
            self.responded_ms = Some(now_ms);
        }
        if sample.has_responded || sample.has_called {
            self.seen_ms = Some(now_ms);
        }

        let is_running = is_reached_by_others || self.seen_ms.is_some_and(|at_ms| now_ms - at_ms < FRESH_MS);
        if !is_running || !sample.is_probed {
            self.link = None;
        } else if sample.has_responded || self.link.is_none() {
            self.link = Some(Link { since_ms: now_ms, is_blocked: false });
        }
    }

    pub fn note_port(&mut self, port: PortState) {
        let Some(link) = &mut self.link else { return };

        // Until a connection to this process has worked, a dropped handshake looks like a slow one.
        let started_ms = self.vitals.as_ref().map_or(0, |(vitals, at_ms)| at_ms.saturating_sub(vitals.uptime_ms));
        let has_worked = self.responded_ms.is_some_and(|at_ms| at_ms >= started_ms.min(link.since_ms));
        link.is_blocked |= port == PortState::Refusing || (port == PortState::Silent && has_worked);
    }

    pub fn is_reached(&self, now_ms: u64) -> bool {
        self.responded_ms.is_some_and(|at_ms| now_ms - at_ms < REACHED_MS)
    }

    /// The link to this member, whose Raft id is `to`, if it fails.
    pub fn failing_link(&self, now_ms: u64, to: u64) -> Option<FailingLink> {
        let link = self.link.as_ref()?;
        let for_ms = now_ms - link.since_ms;
        (for_ms >= FAILING_MS).then_some(FailingLink { to, for_ms, is_blocked: link.is_blocked })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUIET: PeerSample = PeerSample { id: 2, is_probed: true, has_responded: false, has_called: false };

    #[test]
    fn the_time_for_which_a_member_was_down_does_not_count() {
        let mut peer = PeerRecord::default();
        peer.observe(0, &PeerSample { has_responded: true, ..QUIET }, false);
        peer.observe(60_000, &QUIET, false);
        assert_eq!(peer.failing_link(60_000, 2), None);

        peer.receive(61_000, Some(Vitals { uptime_ms: 500, ..Vitals::default() }));
        peer.observe(61_000, &QUIET, false);
        peer.observe(66_000, &QUIET, true);
        peer.note_port(PortState::Silent);
        assert_eq!(peer.failing_link(66_000, 2), Some(FailingLink { to: 2, for_ms: 5_000, is_blocked: false }));
    }

    #[test]
    fn a_silent_port_is_blocked_if_the_same_process_has_responded_before() {
        let mut peer = PeerRecord::default();
        peer.observe(5_000, &PeerSample { has_responded: true, ..QUIET }, false);
        peer.observe(8_000, &QUIET, false);

        peer.receive(9_000, Some(Vitals { uptime_ms: 6_000, ..Vitals::default() }));
        peer.observe(9_000, &QUIET, false);
        peer.note_port(PortState::Silent);
        assert_eq!(peer.failing_link(11_000, 2), Some(FailingLink { to: 2, for_ms: 2_000, is_blocked: true }));
    }
}
