//! The findings of a node that is not yet, or no longer, a running member.

use super::finding::Found;
use super::input::HealthInput;

pub(super) fn waits(input: &HealthInput, url: &str) -> Found {
    Found {
        key: "waits".to_owned(),
        since: None,
        what: format!("{} at {url} waits to be registered by a member of a cluster", input.asked),
        works: "probes and the views of the cluster; nothing is stored here yet".to_owned(),
        at_risk: "nothing: no other node counts on this one".to_owned(),
        next: format!(
            "register it at a member, say at http://localhost:8080: curl -X POST http://localhost:8080/api/cluster/register -d '{{\"url\":\"{url}\"}}'"
        ),
    }
}

pub(super) fn removed(input: &HealthInput, index: u64, data_dir: &str) -> Found {
    Found {
        key: "removed".to_owned(),
        since: None,
        what: format!("{} was removed from the cluster, at index {index} at the latest", input.asked),
        works: "nothing that needs the cluster; the other members go on without this node".to_owned(),
        at_risk: "clients that still know only this node".to_owned(),
        next: format!(
            "stop it for good; or to use it anew: stop it, then: mv {data_dir} {data_dir}.removed, start it with \"Bootstrap\": false (and with its configuration file, if that lay there) and register it"
        ),
    }
}

pub(super) fn starts(input: &HealthInput) -> Found {
    Found {
        key: "starts".to_owned(),
        since: None,
        what: format!("{} is opening its stores, or could not", input.asked),
        works: "probes".to_owned(),
        at_risk: "the other members have one node less until it is there".to_owned(),
        next:
            "wait a moment; if it stays so, read the node's log and: curl http://localhost:8080/readyz at its own port"
                .to_owned(),
    }
}
