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
            "{} has no data, and the cluster {} counts it as its member with raft id {} at {}: what was in {} is lost, or it was \
             started on another directory",
            input.asked, claim.cluster, claim.raft_id, claim.url, input.data_dir
        ),
        works: "probes and the views of the cluster; the other members go on without this node".to_owned(),
        at_risk: "the cluster has one member less than it seems to have".to_owned(),
        next: format!("start it on its data directory; if that is lost: {}", claim.way_back(&input.data_dir, false)),
    }
}

/// Of a node that has begun a second cluster.
pub(super) fn second(input: &HealthInput, claim: &Claim) -> Found {
    Found {
        key: "second".to_owned(),
        since: None,
        what: format!(
            "{} has begun a cluster of its own, and another one ({}) counts it as its member with raft id {} at {}",
            input.asked, claim.cluster, claim.raft_id, claim.url
        ),
        works: "reads of what is here; writes are refused".to_owned(),
        at_risk: "what was written here before it was told is on no other node".to_owned(),
        next: claim.ways_out(&input.data_dir),
    }
}

/// What to do where another node answers at a member's `url`.
pub(super) fn of_other(input: &HealthInput, url: &str) -> String {
    let via = input.members.iter().find(|member| member.heard).map_or("http://<a member>", |member| &member.url);
    format!(
        "look at the machine of {url}: if the node has lost its data, see that its data directory is empty and \"Bootstrap\" is \
         false, start it, and run {}",
        register_anew(via, url)
    )
}
