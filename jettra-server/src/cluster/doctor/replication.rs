//! Checks for members that lag or whose data differs.

use std::time::Duration;

use serde_json::Value;

use super::finding::{Found, OF_COLLECTION};
use super::input::HealthInput;
use super::text::{format_elapsed, gib, shell};
use crate::cluster::membership::plan::MAX_READY_LAG;
use crate::cluster::status::alarms::DIGEST_MISMATCH;

/// A voter that lags by this many entries would be slow to take over as the leader.
const MAX_VOTER_LAG: u64 = 10_000;
/// A member that lacks an entry of this age is not keeping up, however few entries that is.
const MAX_DELAY: Duration = Duration::from_secs(10);
/// The loss of acknowledged entries is reported for this long, although the member usually catches up in seconds.
const REVERSION_REPORTED: Duration = Duration::from_secs(600);
/// The time that a learner may take to catch up before it is reported.
const LEARNER_GRACE_MS: u64 = 60_000;

pub(super) fn digest_alarms(input: &HealthInput, found: &mut Vec<Found>) {
    for alarm in &input.alarms {
        let text = |name: &str| alarm.details.get(name).and_then(Value::as_str);
        if text("alarm") != Some(DIGEST_MISMATCH) {
            continue;
        }
        let (node, collection) =
            (alarm.node.as_deref().unwrap_or("a member"), text("collection").unwrap_or("a collection"));
        let report = input.members.iter().find(|m| m.id == node).and_then(|m| m.report.as_ref());
        // A diverged state still matches its own digests, so only a copy from another member repairs it.
        let repair = report.map_or_else(
            || "jettra-server repair --data-dir <its DataDir>".to_owned(),
            |report| crate::sys::fatal::repair_command(std::path::Path::new(&report.data_dir)),
        );
        let certain = alarm.details.get("certain").and_then(Value::as_bool).unwrap_or(true);
        let doubt = if certain {
            ""
        } else {
            "; the members are evenly split, so this node may be correct and the leader wrong"
        };
        found.push(Found {
            key: format!("{OF_COLLECTION}{node} {collection}"),
            since: Some(alarm.time),
            what: format!("the data of {node} in {collection} differs from that of the other members{doubt}"),
            works: "writes, and reads on the other members".to_owned(),
            at_risk: format!(
                "reads on {node} may be wrong, and all data is at risk if it becomes the leader. A repeated difference \
                 from a majority of the voters puts it in quarantine: it then rejects linearizable reads of this \
                 collection, and gives up leadership"
            ),
            next: format!(
                "start any stopped members: a member in quarantine fetches the state by itself once the others are a \
                 majority. If the difference remains, prevent it from becoming the leader: {}; then stop it, run \
                 {repair} --refetch, and start it",
                shell(input, &format!("cluster pause {node}"))
            ),
        });
    }
}

pub(super) fn lagging(input: &HealthInput, found: &mut Vec<Found>) {
    for member in input.members.iter().filter(|m| m.heard && (m.voter || m.replica)) {
        let applied = member.report.as_ref().map(|report| member.last.saturating_sub(report.applied));
        let behind = member.lag.max(applied.filter(|_| input.leads)).unwrap_or(0);
        let delay = member.replication.delay;
        if behind <= MAX_VOTER_LAG && delay < MAX_DELAY {
            continue;
        }
        let age = match delay >= MAX_DELAY {
            true => format!(" and is not catching up: it lacks writes from {} s ago", delay.as_secs()),
            false => String::new(),
        };
        found.push(Found {
            key: format!("lag {}", member.id),
            since: None,
            what: format!("{} is {behind} log entries behind{age}", member.id),
            works: "writes and reads; linearizable reads on this node wait until it has caught up".to_owned(),
            at_risk: if member.replica {
                "local reads on this node are stale, and it may need a full snapshot"
            } else {
                "this node cannot take over leadership quickly, and it may need a full snapshot"
            }
            .to_owned(),
            next: format!(
                "check its load, its disk and the bandwidth to it: {}; if it cannot keep up with the writes, \
                 remove it: {}",
                shell(input, "cluster status"),
                shell(input, &format!("cluster deregister {}", member.id))
            ),
        });
    }
}

pub(super) fn reverted(input: &HealthInput, found: &mut Vec<Found>) {
    for member in &input.members {
        let Some(age) = member.replication.reverted.filter(|age| *age < REVERSION_REPORTED) else { continue };
        let progress = match member.lag {
            Some(lag) if lag <= MAX_READY_LAG => "it has received them again",
            _ => "they are being replicated to it again",
        };
        found.push(Found {
            key: format!("reverted {}", member.id),
            since: Some(input.now_ms.saturating_sub(age.as_secs() * 1000)),
            what: format!("{} lost log entries that it had acknowledged; {progress}", member.id),
            works: "everything".to_owned(),
            at_risk: "acknowledged writes, if this happens while another member is down".to_owned(),
            next: format!(
                "do not start a member from an older copy or snapshot of its data directory; if that was not the \
                 cause, its disk loses synced data: deregister it ({}) and register it again with an empty \
                 directory on another disk. This finding clears after {} min",
                shell(input, &format!("cluster deregister {}", member.id)),
                REVERSION_REPORTED.as_secs() / 60
            ),
        });
    }
}

pub(super) fn failed_snapshots(input: &HealthInput, found: &mut Vec<Found>) {
    for member in &input.members {
        let Some(report) = &member.report else { continue };
        let Some(error) = report.raft.as_ref().and_then(|raft| raft.snapshot_error.as_ref()) else { continue };
        found.push(Found {
            key: format!("snapshot {}", member.id),
            since: None,
            what: format!("{} cannot catch up, because it cannot store a snapshot: {error}", member.id),
            works: "everything on the other members; the leader keeps retrying".to_owned(),
            at_risk: format!("{} holds no copy of recent writes", member.id),
            next: format!("check the free space on {} (df -h {}) and its log", member.id, report.data_dir),
        });
    }
}

pub(super) fn oversized_logs(input: &HealthInput, found: &mut Vec<Found>) {
    for member in &input.members {
        let Some(report) = &member.report else { continue };
        let Some(raft) = report.raft.as_ref().filter(|raft| raft.log_bytes > raft.log_alarm_bytes) else { continue };
        found.push(Found {
            key: format!("log {}", member.id),
            since: None,
            what: format!(
                "the Raft log of {} is not being purged: it takes {}, and should stay below {}",
                member.id,
                gib(raft.log_bytes),
                gib(raft.log_alarm_bytes)
            ),
            works: "everything, while the disk has space".to_owned(),
            at_risk: "the log fills the disk, and a restart takes longer".to_owned(),
            next: format!(
                "a purge needs a checkpoint and spare file descriptors: check the free space and speed of the \
                 disk (df -h {}), the open-file limit and the log of {}",
                report.data_dir, member.id
            ),
        });
    }
}

pub(super) fn learners(input: &HealthInput, found: &mut Vec<Found>) {
    let Some(_) = input.leader.as_ref().filter(|_| input.leads) else { return };
    for member in input.members.iter().filter(|m| m.heard && m.is_member && !m.voter && !m.replica) {
        let joined_for = member.joined_at.map_or(0, |at| input.now_ms.saturating_sub(at));
        if joined_for < LEARNER_GRACE_MS || member.lag.is_some_and(|lag| lag <= MAX_READY_LAG) {
            continue;
        }
        let behind = member
            .lag
            .map_or("it has not received any log entries".to_owned(), |lag| format!("{lag} entries are missing"));
        found.push(Found {
            key: format!("learner {}", member.id),
            since: member.joined_at,
            what: format!(
                "{} has been joining{} and does not vote yet: {behind}",
                member.id,
                format_elapsed(input, member.joined_at)
            ),
            works: "everything; this node does not count toward a majority".to_owned(),
            at_risk: "this node adds no failure tolerance until it votes".to_owned(),
            next: format!(
                "check whether its lag decreases: {}; if not, check its log and disk, or remove it: {}",
                shell(input, "cluster status"),
                shell(input, &format!("cluster deregister {}", member.id))
            ),
        });
    }
}
