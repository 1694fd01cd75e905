//! Notices: conditions that may be intended, and so do not make a cluster unhealthy.

use jettra_client::wire::{ClusterEvent, Finding};
use jiff::SignedDuration;

use super::input::MemberHealth;
use super::text::gib;
use crate::backup::file::moment;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::remaining_roles;
use crate::cluster::status::schedule_changes::{incomplete_rotation, reductions};
use crate::cluster::status::type_losses::{self, TypeLoss};
use crate::raft::Consensus;
use crate::state::{Settings, State};

/// The notices in this node's copy of the replicated state.
pub(super) async fn all(consensus: &Consensus, now_ms: u64) -> Vec<Finding> {
    let events = recent_events(consensus).await;
    let schedule =
        reduced_schedule(&events, now_ms).into_iter().chain(old_users_key(&events, &consensus.state().settings()));
    let types = type_losses::recorded(consensus).await.into_values().map(lost_types);
    let roles = remaining_roles::notice(&consensus.state());
    schedule.chain(types).chain(roles).collect()
}

pub(super) fn slowed_writes(member: &MemberHealth) -> Option<Finding> {
    let slowdown = member.report.as_ref()?.slowdown?;

    Some(Finding {
        since: slowdown.since_ms,
        what: format!(
            "{} slows writes to about {} MiB/s because compaction is behind: {} MiB and {} sorted runs are waiting",
            member.id,
            slowdown.mib_per_second,
            slowdown.backlog_bytes >> 20,
            slowdown.runs
        ),
        works: "everything; large writes take longer".to_owned(),
        at_risk: "no data; a follower that is slower than the leader falls behind".to_owned(),
        next: "wait if this is a bulk load; otherwise give the node a faster disk, more free space or more cores"
            .to_owned(),
        collection: None,
    })
}

pub(super) fn garbage(member: &MemberHealth) -> Option<Finding> {
    let garbage = member.report.as_ref()?.garbage?;

    Some(Finding {
        since: garbage.since_ms,
        what: format!(
            "about {} of the {} in the store of {} are garbage: deleted or overwritten data that awaits compaction",
            gib(garbage.bytes),
            gib(garbage.file_bytes),
            member.id
        ),
        works: "everything".to_owned(),
        at_risk: "no data; the node frees this space before it shortens the recovery window".to_owned(),
        next: "wait; if jettra_store_garbage_bytes keeps rising, give the node a faster disk or more cores".to_owned(),
        collection: None,
    })
}

fn reduced_schedule(events: &[ClusterEvent], now_ms: u64) -> Option<Finding> {
    let reductions = reductions(events, now_ms);

    Some(Finding {
        since: *reductions.values().min()?,
        what: reductions.keys().map(ToString::to_string).collect::<Vec<_>>().join("; "),
        works: "everything else, including restores from the existing backups".to_owned(),
        at_risk: "less can be restored after an accident than before this change".to_owned(),
        next: "set the lost fields again with alter backup schedule, or confirm that the change is intended: \
               alter backup schedule acknowledge"
            .to_owned(),
        collection: None,
    })
}

fn old_users_key(events: &[ClusterEvent], settings: &Settings) -> Option<Finding> {
    let (since, what) = incomplete_rotation(events, settings)?;

    Some(Finding {
        since,
        what,
        works: "everything, as long as you have that key".to_owned(),
        at_risk: "without that key, no backup restores the users".to_owned(),
        next: "set backupUsers to the new key, or confirm the separate key: alter backup schedule acknowledge"
            .to_owned(),
        collection: None,
    })
}

fn lost_types(TypeLoss { database, collection, since }: TypeLoss) -> Finding {
    Finding {
        since,
        what: format!(
            "the database {database} has the value model json, so it stores the ObjectIds and dates that a MongoDB \
             driver or tool has sent as strings (first in the collection {collection})"
        ),
        works: "reads and writes".to_owned(),
        at_risk: "applications and dumps get strings in place of these values".to_owned(),
        next: "to keep the types, load the original data into a new database: create db NAME --model bson".to_owned(),
        collection: Some(format!("{database}/{collection}")),
    }
}

/// The notice for cluster time that is ahead of the clocks. `clock_ms` is the time on which most voters agree.
pub(super) fn cluster_time_ahead(state: &State, clock_ms: u64) -> Option<Finding> {
    let now = state.clock_reading(clock_ms);
    if !now.is_ahead() {
        return None;
    }

    let lead = SignedDuration::from_secs(((now.cluster_ms - clock_ms) / 1000).cast_signed());
    Some(Finding {
        since: state.clock_errors().open_since_ms().unwrap_or(clock_ms),
        what: format!(
            "cluster time is {lead:#} ahead of the clocks, because they were set back; it stands still until {}",
            moment(now.cluster_ms)
        ),
        works: "reads, writes, logins, backups and restores by revision".to_owned(),
        at_risk: "a restore to a time in this period is rejected, and history does not expire by age".to_owned(),
        next: "check that the clocks are right now, and restore by revision until they reach cluster time".to_owned(),
        collection: None,
    })
}
