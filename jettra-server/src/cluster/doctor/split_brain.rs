//! The findings about a member that restarted without its data, and about other clusters.

use std::collections::BTreeMap;

use super::finding::Found;
use super::input::HealthInput;
use crate::cluster::local::split_brain::{Claim, reregister_commands};

/// The finding for an empty node that a cluster claims as its member.
pub(super) fn lost(input: &HealthInput, claim: &Claim) -> Found {
    Found {
        key: "lost".to_owned(),
        since: None,
        what: format!(
            "{} has no data, but cluster {} counts it as the member with Raft id {} at {}: the contents of {} \
             are lost, or it was started with the wrong data directory",
            input.asked, claim.cluster, claim.raft_id, claim.url, input.data_dir
        ),
        works: "health probes and cluster status; the other members continue without this node".to_owned(),
        at_risk: "the cluster has one working member fewer than it lists".to_owned(),
        next: format!(
            "start it with its own data directory; if that is lost, it rejoins through its Peers while the other members \
             have a majority; without Peers, {}",
            claim.rejoin_instructions(&input.data_dir, false)
        ),
    }
}

/// The finding for a node that belongs to a second cluster while the first one still claims it.
pub(super) fn second(input: &HealthInput, claim: &Claim) -> Found {
    Found {
        key: "second".to_owned(),
        since: None,
        what: format!(
            "{} is in a second cluster: a node has created its own cluster, but another cluster ({}) still has the \
             member with Raft id {} at {}",
            input.asked, claim.cluster, claim.raft_id, claim.url
        ),
        works: "health probes and cluster status; reads and writes are rejected".to_owned(),
        at_risk: "data written here before the conflict was detected is not in the other cluster".to_owned(),
        next: claim.ways_out(&input.data_dir),
    }
}

/// One finding for each URL in a member's `Peers` that leads to another cluster.
pub(super) fn foreign_peers(input: &HealthInput, found: &mut Vec<Found>) {
    let mut listed_by = BTreeMap::<&str, Vec<&str>>::new();
    for member in &input.members {
        for url in member.report.iter().flat_map(|report| &report.foreign_peers) {
            listed_by.entry(url).or_default().push(&member.id);
        }
    }
    found.extend(listed_by.into_iter().map(|(url, members)| Found {
        key: format!("foreign {url}"),
        since: None,
        what: format!(
            "{url}, in the Peers of {}, belongs to another cluster or has another secret",
            members.join(", ")
        ),
        works: "the two clusters exchange no data".to_owned(),
        at_risk: "clients that use nodes of both clusters see different data".to_owned(),
        next: format!(
            "compare the clusters with curl {url}/api/cluster; if one was created by mistake, stop its nodes, move \
             their data directories aside and register them with the other; otherwise correct Peers or ClusterSecret"
        ),
    }));
}

/// The next step if a different node responds at a member's `url`.
pub(super) fn of_other(input: &HealthInput, url: &str) -> String {
    let via = input.members.iter().find(|member| member.heard).map_or("http://<a member>", |member| &member.url);
    format!(
        "check the machine of {url}: if the node has lost its data, make sure that its data directory is empty \
         and \"Bootstrap\" is false, start it, and run {}",
        reregister_commands(via, url)
    )
}
