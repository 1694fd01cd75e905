//! `cluster health`

use jettra_client::wire::{NodeFault, NodeView, Status};
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::{Report, table};
use crate::shell::Shell;
use crate::text;

/// Shows the health of each node and link.
pub const COMMAND: Command = Command {
    name: "cluster health",
    aliases: &[],
    usage: "cluster health",
    help: "show unreachable nodes, stalled disks and broken links (in a script, any of them or a missing \
           leader sets exit code 1)",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let health = shell.client.get_cluster_health().await?;
    let view = &health.view;

    let inactive = view.nodes.iter().filter(|node| node.status == Status::Inactive);
    let unreachable: Vec<&str> = inactive.map(|node| node.id.as_str()).collect();
    let lacks_leader = view.enabled && view.leader_id.is_none();
    let is_healthy = health.faults.is_empty() && unreachable.is_empty() && !lacks_leader;
    let json =
        json!({"healthy": is_healthy, "leader": view.leader_id, "unreachable": unreachable, "faults": health.faults});

    let mut lines = Vec::new();
    if !view.nodes.is_empty() {
        let rows: Vec<_> = view.nodes.iter().map(|node| row(node, &health.faults)).collect();
        lines.push(table(&["Node ID", "Role", "Health", "Cannot call"], &rows));
    }
    if is_healthy {
        lines.push("No faults of nodes or links".to_owned());
        return Ok(Report::Message(lines.join("\n"), json));
    }

    lines.extend(health.faults.iter().map(describe));
    let is_waiting =
        health.faults.iter().any(|fault| fault.kind == "move" && view.node_id.as_ref() == Some(&fault.node));
    if is_waiting {
        lines.push("This node knows no leader while it waits".to_owned());
    } else if lacks_leader {
        lines.push("There is no leader".to_owned());
    }
    lines.push("For the next steps, run: cluster doctor".to_owned());
    Ok(Report::Problem(lines.join("\n"), json))
}

/// A fault as a line of output.
pub(super) fn describe(fault: &NodeFault) -> String {
    format!("Fault: {}", text::plain(&fault.message))
}

fn row(node: &NodeView, faults: &[NodeFault]) -> Vec<String> {
    let mut conditions = Vec::new();
    if node.status == Status::Inactive {
        conditions.push("unreachable");
    }

    let mut peers = Vec::new();
    for fault in faults.iter().filter(|fault| fault.node == node.id) {
        match (fault.kind.as_str(), &fault.peer) {
            ("link", Some(peer)) => peers.push(peer.as_str()),
            ("disk", _) => conditions.push("disk stalled"),
            ("apply", _) => conditions.push("apply stalled"),
            ("full_disk", _) => conditions.push("disk full"),
            ("move", _) => conditions.push("waits at another URL"),
            (kind, _) => conditions.push(kind),
        }
    }

    let list = |words: &[&str], none: &str| if words.is_empty() { none.to_owned() } else { words.join(", ") };
    vec![node.id.clone(), node.role.to_string(), list(&conditions, "ok"), list(&peers, "-")]
}
