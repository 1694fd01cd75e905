//! The findings about a member that restarted without its data.

use super::finding::Found;
use super::input::HealthInput;
use crate::cluster::local::split_brain::{Claim, register_anew};

/// Of a node that has nothing, and that a cluster counts as its member.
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
            "start it with its own data directory; if that is lost, {}",
            claim.way_back(&input.data_dir, false)
        ),
    }
}

/// Of a node that has begun a second cluster.
pub(super) fn second(input: &HealthInput, claim: &Claim) -> Found {
    Found {
        key: "second".to_owned(),
        since: None,
        what: format!(
            "{} has created its own cluster, but another cluster ({}) counts it as the member with Raft id {} at \
             {}",
            input.asked, claim.cluster, claim.raft_id, claim.url
        ),
        works: "reads of this node's data; writes are rejected".to_owned(),
        at_risk: "data written here before the conflict was detected exists on no other node".to_owned(),
        next: claim.ways_out(&input.data_dir),
    }
}

/// What to do where another node answers at a member's `url`.
pub(super) fn of_other(input: &HealthInput, url: &str) -> String {
    let via = input.members.iter().find(|member| member.heard).map_or("http://<a member>", |member| &member.url);
    format!(
        "check the machine of {url}: if the node has lost its data, make sure that its data directory is empty \
         and \"Bootstrap\" is false, start it, and run {}",
        register_anew(via, url)
    )
}
