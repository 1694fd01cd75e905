//! Checks of the hosts: disks, clocks, versions, backups and certificates.

use jettra_client::wire::ClusterEvent;

use super::finding::Found;
use super::input::{HealthInput, MemberHealth};
use super::text::{gib, said, shell};
use crate::cluster::local::clock::MAX_SKEW_MS;
use crate::cluster::local::disk_guard::is_almost_full;
use crate::cluster::status::alarms::{BACKUP_FAILED, BACKUP_NOT_COPIED};
use crate::cluster::status::report::{LevelRaise, Report};

/// The tolerated difference between two members' clocks, in milliseconds.
const MAX_CLOCK_DIFFERENCE_MS: i64 = 500;
/// A disk that spends this many microseconds per minute on fsyncs is assessed even if the fsyncs are few.
const BUSY_FSYNC_US: u64 = 20_000_000;
/// A 99th percentile of fsync latency above this delays writes noticeably.
const SLOW_FSYNC_US: u64 = 100_000;
/// The number of fsyncs per minute from which the percentile is meaningful.
const MIN_FSYNC_SAMPLES: u64 = 50;
/// More unmerged runs than this mean that compactions do not fit on the disk or cannot open their files.
const MAX_UNMERGED_RUNS: usize = 32;

pub(super) fn disks(input: &HealthInput, found: &mut Vec<Found>) {
    for member in &input.members {
        let Some(report) = member.report.as_ref().filter(|report| report.disk_total > 0) else { continue };
        let (free, reserve) = (report.disk_free, report.disk_reserve);
        let leads = Some(&member.id) == input.leader.as_ref();
        let key = format!("disk {}", member.id);
        let next = format!(
            "free or add space where {} stores {} (df -h {}); LogRetainBytes limits its log, and maxVersions \
             limits document versions: {}",
            member.id,
            report.data_dir,
            report.data_dir,
            shell(input, "cluster settings")
        );
        if free < reserve {
            found.push(Found {
                key,
                since: None,
                what: format!(
                    "the disk of {} is full: {} of {} are free, and {} are reserved",
                    member.id,
                    gib(free),
                    gib(report.disk_total),
                    gib(reserve)
                ),
                works: if leads {
                    "reads, deletes, drops, settings and the cluster's internal writes"
                } else {
                    "everything, as long as this node is not the leader"
                }
                .to_owned(),
                at_risk: if leads {
                    "other client writes are rejected (storage_full); the node stops if the disk fills completely"
                        .to_owned()
                } else {
                    "the node stops if the disk fills completely; writes are rejected if it becomes the leader"
                        .to_owned()
                },
                next,
            });
        } else if is_almost_full(free, reserve) {
            found.push(Found {
                key,
                since: None,
                what: format!(
                    "the disk of {} is almost full: {} of {} are free",
                    member.id,
                    gib(free),
                    gib(report.disk_total)
                ),
                works: "everything".to_owned(),
                at_risk: format!("the leader rejects writes when its free space is below {}", gib(reserve)),
                next,
            });
        }
    }
}

pub(super) fn unmerged_runs(input: &HealthInput, found: &mut Vec<Found>) {
    for member in &input.members {
        let Some(report) = member.report.as_ref().filter(|report| report.unmerged_runs > MAX_UNMERGED_RUNS) else {
            continue;
        };
        found.push(Found {
            key: format!("runs {}", member.id),
            since: None,
            what: format!(
                "the store of {} cannot be compacted: {} sorted runs have accumulated",
                member.id, report.unmerged_runs
            ),
            works: "everything, but reads get slower with each run".to_owned(),
            at_risk: format!("{} stops at 200 runs; no data is lost", member.id),
            next: format!(
                "free or add space where {} stores {dir} (df -h {dir}); if there is space, raise its open-file \
                 limit",
                member.id,
                dir = report.data_dir
            ),
        });
    }
}

pub(super) fn fsyncs(input: &HealthInput, found: &mut Vec<Found>) {
    for member in &input.members {
        let Some(report) = member.report.as_ref() else { continue };
        // A small sample is not significant, unless it is small because each fsync took very long.
        let is_significant = report.fsyncs >= MIN_FSYNC_SAMPLES || report.fsync_all_us >= BUSY_FSYNC_US;
        if !is_significant || report.fsync_p99_us <= SLOW_FSYNC_US {
            continue;
        }
        found.push(Found {
            key: format!("fsync {}", member.id),
            since: None,
            what: format!(
                "the disk of {} is slow: its 99th percentile fsync latency is {} ms",
                member.id,
                report.fsync_p99_us / 1000
            ),
            works: "everything, with higher latency".to_owned(),
            at_risk: "writes wait for this disk whenever the node is the leader or is needed for a majority".to_owned(),
            next: format!(
                "check what else uses the disk of {} (iostat -x 1), or move {} to a faster disk; if the node is \
                 the leader, transfer leadership: {}",
                report.data_dir,
                report.data_dir,
                shell(input, "cluster transfer <another node>")
            ),
        });
    }
}

pub(super) fn clocks(input: &HealthInput, found: &mut Vec<Found>) {
    let told: Vec<&MemberHealth> = input.members.iter().filter(|m| m.report.is_some()).collect();
    if told.is_empty() {
        return;
    }
    let mut clocks: Vec<i64> = told.iter().map(|m| m.clock_ahead_ms).collect();
    clocks.sort_unstable();
    let most = clocks[(clocks.len() - 1) / 2];
    // With only two clocks, there is no majority that shows which one is wrong.
    let wrong = |m: &&&MemberHealth| told.len() > 2 && m.clock_ahead_ms.abs_diff(most) > MAX_SKEW_MS;
    for member in told.iter().filter(wrong) {
        let by = member.clock_ahead_ms.abs_diff(most) / 1000;
        let way = if member.clock_ahead_ms > most { "ahead of" } else { "behind" };
        found.push(Found {
            key: format!("clock {}", member.id),
            since: None,
            what: format!("the clock of {} is wrong: it is {by} s {way} the clocks of most members", member.id),
            works: "everything; cluster time follows the majority of the clocks".to_owned(),
            at_risk: format!(
                "{} gives up leadership if it is elected; if more clocks go wrong, tokens and idempotency \
                 records expire early",
                member.id
            ),
            next: format!("synchronize the clock of {} with NTP: timedatectl set-ntp true", member.id),
        });
    }
    let right = || told.iter().filter(|m| !wrong(m));
    let fastest = right().max_by_key(|m| m.clock_ahead_ms);
    let slowest = right().min_by_key(|m| m.clock_ahead_ms);
    let (Some(fastest), Some(slowest)) = (fastest, slowest) else { return };
    let apart = fastest.clock_ahead_ms - slowest.clock_ahead_ms;
    if apart <= MAX_CLOCK_DIFFERENCE_MS {
        return;
    }
    found.push(Found {
        key: "clocks".to_owned(),
        since: None,
        what: format!("clock skew: {} is {apart} ms ahead of {}", fastest.id, slowest.id),
        works: "everything; consistency does not depend on the nodes' clocks".to_owned(),
        at_risk: "timestamps of versions and events jump when the leader changes, and tokens expire early or late"
            .to_owned(),
        next: format!("synchronize the clocks of {} and {} with NTP: timedatectl set-ntp true", fastest.id, slowest.id),
    });
}

pub(super) fn versions(input: &HealthInput, found: &mut Vec<Found>) {
    let told = || input.members.iter().filter_map(|m| Some((m, m.report.as_ref()?)));
    let version = |report: &Report| (report.version.clone(), report.feature_level);
    let Some((_, first)) = told().next() else { return };
    if told().all(|(_, report)| version(report) == version(first)) {
        return;
    }
    let who: Vec<String> =
        told().map(|(m, r)| format!("{} {} (feature level {})", m.id, r.version, r.feature_level)).collect();
    found.push(Found {
        key: "versions".to_owned(),
        since: None,
        what: format!("versions differ: {}", said(&who)),
        works: "everything that the oldest version supports".to_owned(),
        at_risk: "new features are unavailable until the rolling upgrade is complete".to_owned(),
        next: format!(
            "upgrade the remaining nodes one at a time; the feature level rises a day later, or when you run: {}",
            shell(input, "cluster upgrade")
        ),
    });
}

pub(super) fn held_level(input: &HealthInput, found: &mut Vec<Found>) {
    let holds = |report: &Report| report.level_raise == Some(LevelRaise::Held);
    let holders = input.members.iter().filter(|member| member.report.as_ref().is_some_and(holds));
    let names: Vec<String> = holders.map(|member| member.id.clone()).collect();
    if names.is_empty() {
        return;
    }
    found.push(Found {
        key: "held level".to_owned(),
        since: None,
        what: format!("HoldFeatureLevel on {} keeps the feature level from rising", said(&names)),
        works: "everything of the last release, to which you can still go back".to_owned(),
        at_risk: "the corrections and features that need the new level are unavailable".to_owned(),
        next: format!(
            "once you no longer need to go back, remove that key, or run: {}",
            shell(input, "cluster upgrade")
        ),
    });
}

pub(super) fn backups(input: &HealthInput, found: &mut Vec<Found>) {
    let is = |alarm: &ClusterEvent, name: &str| alarm.details.get("alarm").is_some_and(|own| own == name);
    found.extend(input.alarms.iter().filter(|alarm| is(alarm, BACKUP_NOT_COPIED)).map(|alarm| Found {
        key: format!("copies of backups of {}", alarm.node.as_deref().unwrap_or_default()),
        since: Some(alarm.time),
        what: alarm.message.clone(),
        works: "everything else, including local backups; the upload is retried automatically".to_owned(),
        at_risk: "the newest backups exist only on the cluster's own disks".to_owned(),
        next: format!(
            "correct the node's AWS_* variables and restart it, give it write access to the bucket, or choose another \
             bucket: {}",
            shell(input, "alter backup schedule to=s3://BUCKET/FOLDER")
        ),
    }));
    found.extend(input.alarms.iter().find(|alarm| is(alarm, BACKUP_FAILED)).map(|alarm| Found {
        key: "backups".to_owned(),
        since: Some(alarm.time),
        what: alarm.message.clone(),
        works: "everything else; the backup is retried at least every ten minutes".to_owned(),
        at_risk: "data written since the last backup has no copy outside the cluster".to_owned(),
        next: format!("fix the cause, then test with a manual backup: {}", shell(input, "backup")),
    }));
}

pub(super) fn certificates(input: &HealthInput, found: &mut Vec<Found>) {
    for member in &input.members {
        let Some(tls) = member.report.as_ref().and_then(|report| report.tls.as_ref()) else { continue };
        let renew = format!(
            "create a new certificate in the directory with the CA key (ca-key.pem), then replace the node's \
             TlsCert and TlsKey files (no restart is needed): jettra-server certs --dir <that folder> {}",
            host(&member.url)
        );
        if let Some(problem) = &tls.problem {
            found.push(Found {
                key: format!("certificate {}", member.id),
                since: None,
                what: format!("the new certificate of {} is not used: {problem}", member.id),
                works: "everything, with the previous certificate".to_owned(),
                at_risk: format!("{} cannot start or cannot connect if it is restarted with these files", member.id),
                next: renew.clone(),
            });
        }
        if let Some(rejection) = &tls.rejection {
            found.push(Found {
                key: format!("rejected certificate {}", member.id),
                since: None,
                what: format!("other nodes reject the certificate of {}: {rejection}", member.id),
                works: "existing connections, and connections to this node".to_owned(),
                at_risk: format!("{} cannot forward requests or be elected", member.id),
                next: renew.clone(),
            });
        }
        if tls.needs_renewal(input.now_ms) {
            let is_over = tls.good_until <= input.now_ms;
            let when = match tls.good_until.saturating_sub(input.now_ms) / 3_600_000 {
                _ if is_over => "has expired".to_owned(),
                hours @ ..48 => format!("expires within {} h", hours + 1),
                hours => format!("expires in {} days", hours / 24),
            };
            let (what, renew) = match &tls.authority {
                Some(subject) => (
                    format!("the CA certificate {subject:?} in the chain of {} {when}", member.id),
                    "renew that CA certificate, then replace it in TlsCa or TlsCert (no restart is needed) and on the \
                     clients that trust it"
                        .to_owned(),
                ),
                None => (format!("the certificate of {} {when}", member.id), renew),
            };
            found.push(Found {
                key: format!("certificate expiry {}", member.id),
                since: is_over.then_some(tls.good_until),
                what,
                works: if is_over { "existing connections" } else { "everything" }.to_owned(),
                at_risk: format!(
                    "clients and other nodes {} connect to it",
                    if is_over { "cannot" } else { "will be unable to" }
                ),
                next: renew,
            });
        }
    }
    let open: Vec<String> =
        input.members.iter().filter(|m| m.url.starts_with("http:")).map(|m| format!("{} ({})", m.id, m.url)).collect();
    if !open.is_empty() && open.len() < input.members.len() {
        found.push(Found {
            key: "in the clear".to_owned(),
            since: None,
            what: format!("clients reach {} without TLS, while other members use TLS", said(&open)),
            works: "everything; traffic between nodes is always encrypted".to_owned(),
            at_risk: "passwords and documents that clients send to these nodes are not encrypted".to_owned(),
            next: "set TlsCert on each of these nodes (jettra-server certs creates a certificate) and restart it"
                .to_owned(),
        });
    }
}

fn host(url: &str) -> &str {
    let authority = url.split_once("://").map_or(url, |(_, authority)| authority);
    authority.rsplit_once(':').map_or(authority, |(host, _)| host).trim_matches(['[', ']'])
}
