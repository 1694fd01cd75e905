//! Round trips, connections and fsyncs that are too slow for the configured timeouts.

use super::finding::Found;
use super::input::{HealthInput, MemberHealth};
use crate::cluster::status::report::{RaftReport, Report};

/// A time is too close to its timeout above this percentage.
const MAX_PERCENT: u64 = 80;
/// The fewest fsyncs whose mean is meaningful.
const MIN_FSYNCS: u64 = 3;
/// Name lookups and connections are reported from this duration on.
const SLOW_SETUP_MS: u64 = 2_000;

fn reports(input: &HealthInput) -> impl Iterator<Item = (&MemberHealth, &Report, &RaftReport)> {
    input.members.iter().filter_map(|member| {
        let report = member.report.as_ref()?;
        Some((member, report, report.raft.as_ref()?))
    })
}

/// Twice `ms`, rounded up to 50.
fn suggestion(ms: u64) -> u64 {
    (2 * ms).next_multiple_of(50)
}

/// Heartbeats are sent one at a time, and count only if they are answered within two intervals.
pub(super) fn round_trips(input: &HealthInput, found: &mut Vec<Found>) {
    let links = reports(input).filter_map(|(member, _, raft)| Some((member, raft, raft.slowest_link.as_ref()?)));
    let too_slow = links.filter(|(_, raft, link)| link.round_trip_ms * 100 > raft.heartbeat_ms * MAX_PERCENT);
    let Some((member, raft, link)) = too_slow.max_by_key(|(_, _, link)| link.round_trip_ms) else { return };
    found.push(Found {
        key: "round trip".to_owned(),
        since: None,
        what: format!(
            "the round trip between {} and {} takes {} ms, and HeartbeatMs is {}",
            member.id, link.peer, link.round_trip_ms, raft.heartbeat_ms
        ),
        works: "everything, while a majority responds to heartbeats within twice HeartbeatMs".to_owned(),
        at_risk: "late heartbeats do not count: linearizable reads can fail and elections can repeat".to_owned(),
        next: format!(
            "set HeartbeatMs to {} on every node and restart them one at a time; if ElectionMinMs and \
             ElectionMaxMs are set, remove them or raise them first",
            suggestion(link.round_trip_ms)
        ),
    });
}

/// Slow name lookups and slow connection setup.
pub(super) fn connections(input: &HealthInput, found: &mut Vec<Found>) {
    for (member, _, raft) in reports(input) {
        let Some(setup) = &raft.slowest_setup else { continue };
        let (what, next) = if setup.lookup_ms >= SLOW_SETUP_MS {
            (
                format!("{} needs {} ms to resolve the host name of {}", member.id, setup.lookup_ms, setup.url),
                format!(
                    "check the DNS servers in /etc/resolv.conf on {}, or list the members in /etc/hosts",
                    member.id
                ),
            )
        } else if setup.connect_ms >= SLOW_SETUP_MS {
            (
                format!("{} needs {} ms to open a connection to {}", member.id, setup.connect_ms, setup.url),
                "check the proxies, load balancers and firewalls between the two nodes".to_owned(),
            )
        } else {
            continue;
        };

        found.push(Found {
            key: format!("connection setup {}", member.id),
            since: None,
            what,
            works: "everything, once the connections are open".to_owned(),
            at_risk: "a node that starts, moves or loses its connections is out of contact for that long".to_owned(),
            next,
        });
    }
}

/// A vote counts only if it is saved and answered within the shortest election timeout.
pub(super) fn votes(input: &HealthInput, found: &mut Vec<Found>) {
    if input.members.iter().filter(|member| member.voter).count() < 2 {
        return;
    }
    for (member, report, raft) in
        reports(input).filter(|(member, report, _)| member.voter && report.fsyncs >= MIN_FSYNCS)
    {
        let fsync_ms = report.fsync_all_us / report.fsyncs / 1000;
        let vote_ms = fsync_ms + raft.slowest_link.as_ref().map_or(0, |link| link.round_trip_ms);
        if vote_ms * 100 <= raft.election_min_ms * MAX_PERCENT {
            continue;
        }
        found.push(Found {
            key: format!("vote {}", member.id),
            since: None,
            what: format!(
                "{} needs {vote_ms} ms to vote, of which {fsync_ms} ms is an fsync, and ElectionMinMs is {}",
                member.id, raft.election_min_ms
            ),
            works: "everything, while the current leader lasts".to_owned(),
            at_risk: "late votes do not count: if the leader fails, a new one may never be elected".to_owned(),
            next: format!(
                "set ElectionMinMs to {} on every node, remove or raise ElectionMaxMs, and restart them one at a \
                 time; or move {} to a faster disk",
                suggestion(vote_ms),
                report.data_dir
            ),
        });
    }
}
