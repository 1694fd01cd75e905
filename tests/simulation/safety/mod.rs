//! The safety verdicts of a random run.

mod digests;
mod elections;
mod freshness;
mod leases;

use std::time::Duration;

use jettra_server::feature::FAIR_EVICTION;

pub use self::freshness::forbid_stale_reads;
pub use self::leases::forbid_overlapping_leases;
use crate::clients::expiry::Expiry;
use crate::clients::{History, indexes, tickets};
use crate::workload::checks::{self, Verdict};
use crate::workload::clients::ClientContext;
use crate::workload::ending::Final;
use crate::world::{World, machine_name};

/// How long a healthy cluster may take to finish its background work.
const BACKGROUND_LIMIT: Duration = Duration::from_secs(30);
/// Far above the skew that a majority may have, and far below a jump of an hour.
const MAX_CLUSTER_TIME_LEAD: Duration = Duration::from_secs(600);

/// Fails the run as soon as an intact member fences itself. The events of copied and rolled-back nodes are hidden.
pub async fn forbid_fences(world: World) {
    let machine = world.trace().next("fence").await.map(machine_name).unwrap_or_default();
    world.fail("no intact original is fenced", format!("{machine} has fenced itself"));
}

/// Checks the history, if the run had clients, and the final state of every node. All nodes must be ready.
pub async fn check(world: &World, history: Option<History>) {
    elections::check(world);
    check_cluster_time(world);

    let Some(History { requests, expiry, tallies, desk }) = history else { return };
    let directory = &desk.work.directory;

    let mut end = Final::gather(directory, &requests).await;
    end.digests = digests::compare(world, &desk).await;
    let report = checks::check(&requests, &end);
    world.trace().record(None, "history", report.to_string().lines().take(4).collect::<Vec<_>>().join("; "));

    let mut verdicts = report.checks;
    verdicts.push(("a write of several documents has the effect that it reports", tallies.check(&desk).await));
    verdicts.push(("a transaction's query has no phantom", tickets::check(&desk).await));
    if may_have_repeated_a_request(world) {
        world.trace().count("history-unchecked");
        verdicts.clear();
    }

    // A violation often leaves other checks undecided, and only the first failure is reported.
    verdicts.sort_by_key(|(_, verdict)| !matches!(verdict, Verdict::False(_)));
    for (name, verdict) in verdicts {
        match verdict {
            Verdict::True => {}
            Verdict::False(evidence) => world.fail(name, evidence),
            Verdict::Unknown(why) => world.fail(name, format!("undecided: {why}")),
        }
    }

    for node in directory.targets() {
        check_indexes(world, &desk, &node.url).await;
        check_expiry(world, &desk, &node.url, &expiry).await;
    }
}

/// Stored results, sessions and tokens expire by cluster time, so one clock that is far ahead must not advance it.
fn check_cluster_time(world: &World) {
    let cluster_time_ms = world.ledger().cluster_time_ms();
    assert!(cluster_time_ms > 0, "the ledger has found no command with a time");

    let lead = Duration::from_millis(cluster_time_ms.saturating_sub(world.time().unix_ms()));
    if lead > MAX_CLUSTER_TIME_LEAD {
        world.fail("one wrong clock does not advance cluster time", format!("a committed command is {lead:?} ahead"));
    }
}

/// A retry that arrives after its result was evicted is applied again, which can explain any anomaly of the history. All
/// clients are one user, who loses results only while no other user has more.
fn may_have_repeated_a_request(world: &World) -> bool {
    let exposure = world.ledger().exposure("admin");
    let is_fair = world.settings().feature_level >= FAIR_EVICTION;
    let limit = if is_fair { exposure.fair } else { exposure.fair.max(exposure.shared) };

    // Requests whose first attempt stored no result are out of order in the queue, so this leaves a margin.
    limit >= world.settings().limits.max_requests / 4 * 3
}

/// Every build ends, and its index has all documents.
async fn check_indexes(world: &World, desk: &ClientContext, url: &str) {
    let path = format!("/api/index?{}", indexes::NAMESPACE);
    let listed = world.until("the indexes are listed", BACKGROUND_LIMIT, async || desk.fetch(url, &path).await).await;

    // Each digest check adds a log entry, which voids a comparison. On slow links, not all indexes fit between two.
    for index in listed.as_array().unwrap() {
        let compare = async || indexes::compare(world, desk, url, index["name"].as_str().unwrap(), 0).await;
        world.until("an index is ready", BACKGROUND_LIMIT, compare).await;
    }
}

/// Exactly the overdue documents have expired.
async fn check_expiry(world: &World, desk: &ClientContext, url: &str, expiry: &Expiry) {
    let has_expired = async || expiry.check(desk, url).await.filter(|overdue| *overdue == 0);
    world.until("overdue documents expire", BACKGROUND_LIMIT, has_expired).await;
}
