//! The findings of a node that is not yet, or no longer, a running member.

use super::finding::Found;
use super::input::HealthInput;
use crate::sys::fatal::salvage_steps;

pub(super) fn waits(input: &HealthInput, url: &str) -> Found {
    Found {
        key: "waits".to_owned(),
        since: None,
        what: format!("{} at {url} is waiting to be registered with a cluster", input.asked),
        works: "health probes and cluster status; this node stores no data yet".to_owned(),
        at_risk: "nothing; no other node depends on this one".to_owned(),
        next: format!(
            "register it with any member, for example http://localhost:8080: curl -X POST \
             http://localhost:8080/api/cluster/register -d '{{\"url\":\"{url}\"}}'"
        ),
    }
}

pub(super) fn founds(input: &HealthInput, reason: &str) -> Found {
    Found {
        key: "founds".to_owned(),
        since: None,
        what: format!("{} is empty and waits for its peers: {reason}", input.asked),
        works: "health probes and cluster status; this node stores no data yet".to_owned(),
        at_risk: "nothing; no cluster is created until every peer confirms that it is empty".to_owned(),
        next:
            "start every node in Peers with the same ClusterSecret; nodes that have Bootstrap or BootstrapExpect must \
               agree in that key, and list each other in Peers"
                .to_owned(),
    }
}

pub(super) fn removed(input: &HealthInput, index: u64, data_dir: &str) -> Found {
    Found {
        key: "removed".to_owned(),
        since: None,
        what: format!("{} was removed from the cluster at or before index {index}", input.asked),
        works: "nothing that needs the cluster; the other members continue without this node".to_owned(),
        at_risk: "clients that are configured with only this node".to_owned(),
        next: format!(
            "stop the node; to reuse it, run mv {data_dir} {data_dir}.removed (keep its configuration file if \
             that is in the directory), start it with \"Bootstrap\": false and register it"
        ),
    }
}

pub(super) fn starts(input: &HealthInput) -> Found {
    Found {
        key: "starts".to_owned(),
        since: None,
        what: format!("{} is opening its stores, or failed to open them", input.asked),
        works: "probes".to_owned(),
        at_risk: "the cluster has one member fewer until this node is ready".to_owned(),
        next: "wait a moment; if this persists, read the node's log and check its readiness, using its own port: \
             curl http://localhost:8080/readyz"
            .to_owned(),
    }
}

pub(super) fn repairs(input: &HealthInput) -> Found {
    Found {
        key: "repairs".to_owned(),
        since: None,
        what: format!("{} is replacing its corrupt or lost state", input.asked),
        works: "probes".to_owned(),
        at_risk: "the cluster has one member fewer until this node has a healthy copy".to_owned(),
        next: format!("start any stopped members and wait. {}", salvage_steps(input.data_dir.as_ref())),
    }
}

pub(super) fn skips_entry(input: &HealthInput) -> Found {
    Found {
        key: "skips entry".to_owned(),
        since: None,
        what: format!("{} lacks the memory for a log entry, and is fetching a state that includes it", input.asked),
        works: "probes".to_owned(),
        at_risk: "the cluster has one member fewer until this node has that state".to_owned(),
        next: "wait; to avoid this, do not lower MemoryBytes while a member is down".to_owned(),
    }
}

pub(super) fn refetches(input: &HealthInput) -> Found {
    Found {
        key: "refetches".to_owned(),
        since: None,
        what: format!(
            "the data of {} differs from that of the other members, and it is fetching their state",
            input.asked
        ),
        works: "probes".to_owned(),
        at_risk: "the cluster has one member fewer until this node has that state".to_owned(),
        next: "wait; then check this node's disk and memory".to_owned(),
    }
}

pub(super) fn upgrades(input: &HealthInput, status: &str) -> Found {
    Found {
        key: "upgrades".to_owned(),
        since: None,
        what: format!("{} has the data directory of an earlier release", input.asked),
        works: "probes".to_owned(),
        at_risk: "no data; this node serves no client until its upgrade is complete".to_owned(),
        next: status.to_owned(),
    }
}
