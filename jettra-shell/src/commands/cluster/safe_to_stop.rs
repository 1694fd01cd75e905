//! `cluster safe-to-stop <node id or url>`

use jettra_client::wire::ZoneStatus;
use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Checks that a member can be stopped.
pub const COMMAND: Command = Command {
    name: "cluster safe-to-stop",
    aliases: &[],
    usage: "cluster safe-to-stop <node id or url>",
    help: "fail if the majority needs this node; with zones, name those that the majority would then depend on",
    arguments: &[Argument::Node],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [node] = exactly(arguments, &COMMAND)?;
    let check = shell.client.check_stop(node).await?;

    let mut message = format!("{} is safe to stop", text::plain(node));
    if !check.zones.is_empty() {
        message += &format!("\nAfterwards, {}", text::plain(&zone_risk(&check.zones)));
    }
    Ok(Report::Message(message, json!(check)))
}

fn zone_risk(zones: &[ZoneStatus]) -> String {
    let critical: Vec<&str> =
        zones.iter().filter(|zone| zone.loss_ends_majority).map(|zone| zone.name.as_str()).collect();
    if critical.is_empty() {
        return "the majority survives the loss of any one named zone".to_owned();
    }
    format!("the loss of zone {} would end the majority", critical.join(" or "))
}
