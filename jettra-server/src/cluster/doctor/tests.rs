//! Tests each finding on an input that has only the corresponding problem.

use std::time::Duration;

use jettra_client::wire::{ClusterEvent, EventKind};
use serde_json::json;

use super::*;
use crate::cluster::doctor::input::MemberHealth;
use crate::cluster::doctor::text::format_elapsed;
use crate::cluster::local::split_brain::Claim;
use crate::cluster::status::report::{Link, RaftReport, Report};
use crate::raft::Replication;

const NOW: u64 = 1_700_000_000_000;
const MIB: u64 = 1 << 20;

fn member(n: u64) -> MemberHealth {
    let report = Report {
        tls: None,
        raft: Some(RaftReport {
            heartbeat_ms: 250,
            election_min_ms: 1200,
            log_alarm_bytes: 100 * MIB,
            ..Default::default()
        }),
        version: "1.0.0".to_owned(),
        feature_level: 1,
        level_raise: None,
        driver_port: None,
        driver_address: None,
        clock_ms: NOW,
        disk_free: 100 << 30,
        disk_total: 200 << 30,
        disk_reserve: 256 * MIB,
        disk_deficit: 0,
        unmerged_runs: 3,
        slowdown: None,
        garbage: None,
        failing_tasks: Vec::new(),
        backlog_bytes: None,
        bucket_segments: None,
        fsyncs: 1000,
        fsync_p99_us: 2_000,
        fsync_all_us: 1_500_000,
        applied: 5_000,
        uptime_ms: 60_000,
        digest_index: Some(4_000),
        wrong_passwords: 0,
        admin_password_differs_since: None,
        foreign_peers: Vec::new(),
        copies: Vec::new(),
        data_dir: format!("/data/node{n}"),
    };
    MemberHealth {
        id: format!("node{n}"),
        url: format!("http://n{n}:8080"),
        voter: true,
        replica: false,
        is_member: true,
        inactive: false,
        heard: true,
        silent_since: None,
        paused: false,
        lag: Some(0),
        joined_at: Some(NOW - 3_600_000),
        report: Some(report),
        other: None,
        incompatible: false,
        clock_ahead_ms: 3,
        last: 5_000,
        replication: Replication::default(),
    }
}

fn healthy(voters: u64) -> HealthInput {
    HealthInput {
        now_ms: NOW,
        asked: "node1".to_owned(),
        own_url: "http://n1:8080".to_owned(),
        standing: NodePhase::Member,
        leads: true,
        leader: Some("node1".to_owned()),
        leaderless_since: None,
        members: (1..=voters).map(member).collect(),
        faults: Vec::new(),
        moves: Vec::new(),
        alarms: Vec::new(),
        archive_interruptions: 0,
        claim: None,
        data_dir: "/var/lib/jettra".to_owned(),
    }
}

fn claim() -> Claim {
    Claim { cluster: "c-1".to_owned(), raft_id: 1, url: "http://localhost:8080".to_owned() }
}

fn silence(member: &mut MemberHealth) {
    (member.heard, member.silent_since, member.report) = (false, Some(NOW - 12_000), None);
}

fn leaderless(input: &mut HealthInput) {
    (input.leads, input.leader, input.leaderless_since) = (false, None, Some(NOW - 30_000));
    input.members.iter_mut().for_each(|m| m.lag = None);
}

fn report(input: &mut HealthInput, n: usize) -> &mut Report {
    input.members[n].report.as_mut().unwrap()
}

fn raft(input: &mut HealthInput, n: usize) -> &mut RaftReport {
    report(input, n).raft.as_mut().unwrap()
}

#[test]
fn where_all_is_well_nothing_is_found() {
    for voters in [1, 3, 5] {
        assert_eq!(diagnose(&healthy(voters)), []);
    }
    assert_eq!(diagnose(&HealthInput { standing: NodePhase::Alone, ..healthy(1) }), []);
    // Deviations below the thresholds are not reported.
    let mut input = healthy(3);
    input.members[1].lag = Some(9_000);
    input.members[1].clock_ahead_ms = -490;
    input.members.push(MemberHealth { voter: false, lag: None, joined_at: Some(NOW - 59_000), ..member(4) });
    input.members.push(MemberHealth { voter: false, is_member: false, heard: false, ..member(5) });
    (report(&mut input, 1).fsyncs, report(&mut input, 1).fsync_p99_us) = (10, 900_000);
    assert_eq!(diagnose(&input), []);
}

#[test]
fn each_thing_that_is_wrong_is_found_and_told_with_the_next_step() {
    type Case = (&'static str, fn(&mut HealthInput), &'static [(&'static str, &'static str)]);
    let cases: &[Case] = &[
        (
            "a silent voter, and so no tolerance",
            |s| silence(&mut s.members[2]),
            &[
                ("node3, a voter, at http://n3:8080 has been unreachable for 12 s", "cluster deregister node3"),
                ("no failure tolerance left: 2 of 3 voters are reachable, and a majority is 2", "start node3"),
            ],
        ),
        (
            "a silent voter of five",
            |s| {
                *s = healthy(5);
                silence(&mut s.members[4]);
            },
            &[("node5, a voter", "jettra-server --config config.json")],
        ),
        (
            "a silent learner",
            |s| {
                s.members.push(MemberHealth { voter: false, ..member(4) });
                silence(&mut s.members[3]);
            },
            &[("node4, a learner", "cluster deregister node4")],
        ),
        (
            "a registration that nobody came for",
            |s| {
                s.members.push(MemberHealth { voter: false, is_member: false, inactive: true, lag: None, ..member(4) });
                silence(&mut s.members[3]);
            },
            &[("node4 at http://n4:8080 is registered but never joined", "cluster deregister node4")],
        ),
        ("two voters", |s| *s = healthy(2), &[("no failure tolerance left: 2 of 2", "cluster register")]),
        (
            "an election",
            leaderless,
            &[("there has been no leader for 30 s, although 3 of 3 voters are reachable from node1", "cluster doctor")],
        ),
        (
            "no majority",
            |s| {
                leaderless(s);
                s.members[1..].iter_mut().for_each(silence);
            },
            &[(
                "no majority for 30 s: node1 can reach 1 of 3 voters and needs 2; unreachable: node2 at http://n2:8080 for 12 s and node3",
                "start node2 on its machine",
            )],
        ),
        (
            "a leader that has lost its majority",
            |s| s.members[1..].iter_mut().for_each(silence),
            &[("no majority for 12 s: node1 can reach 1 of 3 voters and needs 2", "start node2 on its machine")],
        ),
        ("a paused member", |s| s.members[1].paused = true, &[("node2 is paused", "cluster resume node2")]),
        (
            "a learner that does not gain",
            |s| s.members.push(MemberHealth { voter: false, lag: Some(70_000), ..member(4) }),
            &[("node4 has been joining for 60 min and does not vote yet: 70000 entries are missing", "cluster status")],
        ),
        (
            "a lagging follower",
            |s| s.members[1].lag = Some(10_001),
            &[("node2 is 10001 log entries behind", "cluster status")],
        ),
        (
            "a follower that does not apply",
            |s| s.members.iter_mut().for_each(|m| m.last += if m.id == "node3" { 20_000 } else { 0 }),
            &[("node3 is 20000 log entries behind", "cluster status")],
        ),
        (
            "a slow fsync",
            |s| report(s, 1).fsync_p99_us = 180_000,
            &[("the disk of node2 is slow: its 99th percentile fsync latency is 180 ms", "/data/node2")],
        ),
        (
            "a disk so slow that it does little",
            |s| {
                let report = report(s, 1);
                (report.fsyncs, report.fsync_p99_us, report.fsync_all_us) = (25, 2_000_000, 50_000_000);
            },
            &[
                ("node2 needs 2000 ms to vote", "ElectionMinMs to 4000"),
                ("the disk of node2 is slow: its 99th percentile fsync latency is 2000 ms", "/data/node2"),
            ],
        ),
        (
            "a full disk of the leader",
            |s| report(s, 0).disk_free = 100 * MIB,
            &[("the disk of node1 is full: 100 MiB of 200 GiB are free", "df -h /data/node1")],
        ),
        (
            "an almost full disk",
            |s| report(s, 2).disk_free = 1000 * MIB,
            &[("the disk of node3 is almost full: 1000 MiB of 200 GiB are free", "df -h /data/node3")],
        ),
        (
            "runs that pile up",
            |s| report(s, 1).unmerged_runs = 40,
            &[("the store of node2 cannot be compacted: 40 sorted runs have accumulated", "df -h /data/node2")],
        ),
        (
            "clocks apart",
            |s| {
                s.members[1].clock_ahead_ms = 400;
                s.members[2].clock_ahead_ms = -300;
            },
            &[("node2 is 700 ms ahead of node3", "timedatectl set-ntp true")],
        ),
        (
            "a wrong clock",
            |s| s.members[1].clock_ahead_ms = -172_800_000,
            &[(
                "the clock of node2 is wrong: it is 172800 s behind the clocks of most members",
                "synchronize the clock of node2",
            )],
        ),
        (
            "a second cluster begun",
            |s| s.claim = Some(claim()),
            &[("node1 is in a second cluster", "mv /var/lib/jettra /var/lib/jettra.second")],
        ),
        (
            "a member's data lost",
            |s| {
                *s = healthy(5);
                silence(&mut s.members[4]);
                s.members[4].other = Some(crate::peers::Other::Empty);
            },
            &[(
                "the node at its address has no data",
                "curl -X POST http://n1:8080/api/cluster/deregister -d '{\"url\":\"http://n5:8080\"}'",
            )],
        ),
        (
            "mixed versions",
            |s| report(s, 1).version = "1.1.0".to_owned(),
            &[("versions differ: node1 1.0.0 (feature level 1), node2 1.1.0", "cluster upgrade")],
        ),
        (
            "a digest alarm",
            |s| {
                let details = json!({"alarm": "digest_mismatch", "collection": "db/c", "certain": true});
                s.alarms.push(ClusterEvent {
                    rev: 9,
                    time: NOW - 1000,
                    kind: EventKind::Alarm,
                    node: Some("node2".to_owned()),
                    by: None,
                    message: String::new(),
                    details: details.as_object().unwrap().clone(),
                });
            },
            &[("the data of node2 in db/c differs", "repair --data-dir /data/node2 --refetch")],
        ),
        (
            "a node that waits",
            |s| s.standing = NodePhase::Waits { url: "http://n9:8080".to_owned() },
            &[("is waiting to be registered", r#"api/cluster/register -d '{"url":"http://n9:8080"}'"#)],
        ),
        (
            "a removed node",
            |s| s.standing = NodePhase::Removed { index: 77, data_dir: "/data/node1".to_owned() },
            &[("was removed from the cluster at or before index 77", "mv /data/node1 /data/node1.removed")],
        ),
        (
            "many wrong passwords",
            |s| {
                s.members[0].report.as_mut().unwrap().wrong_passwords = 29;
                s.members[1].report.as_mut().unwrap().wrong_passwords = 450;
            },
            &[("450 wrong passwords were sent to node2", "node2's log")],
        ),
        (
            "certificates",
            |s| {
                let tls = |good_until, problem: Option<&str>| {
                    Some(crate::tls::CertificateStatus {
                        good_until,
                        warn_from: good_until - 30 * 86_400_000,
                        problem: problem.map(str::to_owned),
                        ..Default::default()
                    })
                };
                s.members.iter_mut().for_each(|m| m.url = m.url.replace("http:", "https:"));
                s.members[0].report.as_mut().unwrap().tls = tls(NOW + 12 * 86_400_000, None);
                s.members[1].report.as_mut().unwrap().tls = tls(NOW - 1, None);
                s.members[2].report.as_mut().unwrap().tls = tls(u64::MAX, Some("no certificate in it"));
            },
            &[
                ("node1 expires in 12 days", "certs --dir <that folder> n1"),
                ("node2 has expired", "certs --dir <that folder> n2"),
                ("node3 is not used: no certificate", "certs --dir <that folder> n3"),
            ],
        ),
        (
            "some members in the clear",
            |s| s.members[1].url = "https://n2:8080".to_owned(),
            &[("reach node1 (http://n1:8080) and node3", "TlsCert")],
        ),
        (
            "a member that falls behind in time",
            |s| (s.members[1].lag, s.members[1].replication.delay) = (Some(602), Duration::from_secs(40)),
            &[("node2 is 602 log entries behind and is not catching up", "cluster deregister node2")],
        ),
        (
            "a log that went back",
            |s| s.members[2].replication.reverted = Some(Duration::from_secs(5)),
            &[("node3 lost log entries", "cluster deregister node3")],
        ),
        (
            "a snapshot that does not fit",
            |s| raft(s, 1).snapshot_error = Some("no space".to_owned()),
            &[("node2 cannot catch up", "df -h /data/node2")],
        ),
        (
            "a log that is not purged",
            |s| raft(s, 0).log_bytes = 190 * MIB,
            &[("the Raft log of node1 is not being purged: it takes 190 MiB", "df -h /data/node1")],
        ),
        (
            "a round trip close to the heartbeat",
            |s| raft(s, 0).slowest_link = Some(Link { peer: "node3".to_owned(), round_trip_ms: 220 }),
            &[("between node1 and node3 takes 220 ms", "HeartbeatMs to 450")],
        ),
        (
            "fsyncs close to the election timeout",
            |s| (report(s, 1).fsyncs, report(s, 1).fsync_all_us) = (4, 4_000_000),
            &[("node2 needs 1000 ms to vote", "ElectionMinMs to 2000")],
        ),
        ("a node that waits for a state", |s| s.standing = NodePhase::Repairs, &[("is replacing its", "salvage")]),
        ("a node that starts", |s| s.standing = NodePhase::Starts, &[("is opening its stores", "/readyz")]),
    ];
    for (name, change, wanted) in cases {
        let mut input = healthy(3);
        change(&mut input);
        let found = diagnose(&input);
        assert_eq!(found.len(), wanted.len(), "{name}: {found:#?}");
        for (found, (what, next)) in found.iter().zip(*wanted) {
            assert!(found.what.contains(what), "{name}: {}", found.what);
            assert!(found.next.contains(next), "{name}: {}", found.next);
            assert!(!found.works.is_empty() && !found.at_risk.is_empty(), "{name}");
        }
    }
}

#[test]
fn since_is_when_it_began_where_that_is_known() {
    let mut input = healthy(3);
    silence(&mut input.members[2]);
    let since: Vec<Option<u64>> = diagnose(&input).iter().map(|found| found.since).collect();
    assert_eq!(since, [Some(NOW - 12_000), Some(NOW - 12_000)]);
    leaderless(&mut input);
    assert_eq!(diagnose(&input)[0].since, Some(NOW - 30_000));
}

#[test]
fn times_are_told_in_units_that_people_use() {
    let input = healthy(3);
    for (ms, said) in [
        (300, " for less than 1 s"),
        (119_000, " for 119 s"),
        (120_000, " for 2 min"),
        (7_200_000, " for 2 h"),
        (1_000_000_000, " for 11 days"),
    ] {
        assert_eq!(format_elapsed(&input, Some(NOW - ms)), said);
    }
    assert_eq!(format_elapsed(&input, None), "");
}
