//! Findings about stalled nodes and broken links.

use super::finding::Found;
use super::input::HealthInput;
use crate::cluster::health::{Fault, FaultKind};

pub(super) fn stalls(input: &HealthInput, found: &mut Vec<Found>) {
    for fault in input.faults.iter().filter(|fault| matches!(fault.kind, FaultKind::Disk | FaultKind::Apply)) {
        let name = &fault.name;
        let works = match input.members.len() {
            0 | 1 => "at most reads",
            _ => "reads and writes on the other nodes, if they are a majority",
        };
        found.push(Found {
            key: key(fault),
            since: None,
            what: fault.to_string(),
            works: works.to_owned(),
            at_risk: format!("{name} is not ready, and writes stop if a majority needs it"),
            next: format!(
                "check the disk of {name} on its machine (dmesg, iostat -x 1); if it does not recover, restart the \
                 machine or replace the disk"
            ),
        });
    }
}

pub(super) fn links(input: &HealthInput, found: &mut Vec<Found>) {
    for fault in input.faults.iter().filter(|fault| fault.kind == FaultKind::Link) {
        let name = &fault.name;
        let peer = fault.peer_name();
        let Some(target) = input.members.iter().find(|member| member.id == peer) else { continue };
        found.push(Found {
            key: key(fault),
            since: None,
            what: format!("{fault}, although {peer} is running"),
            works: "reads and writes on the nodes whose link with the leader works in both directions".to_owned(),
            at_risk: format!("while {name} or {peer} leads, the other cannot serve requests"),
            next: format!(
                "check the firewalls, proxies and certificates on the link from {name} to {peer}; on the machine of \
                 {name}, run: curl {}/livez",
                target.url
            ),
        });
    }
}

fn key(fault: &Fault) -> String {
    format!("fault {} {} {}", fault.kind.as_str(), fault.name, fault.peer_name())
}
