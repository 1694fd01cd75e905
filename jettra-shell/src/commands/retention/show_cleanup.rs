//! `show cleanup [rev]`

use jettra_client::wire::{CleanupStatus, MemberCleanup, UncleanedPlace};
use serde_json::json;

use crate::commands::command::Command;
use crate::failure::Failure;
use crate::output::{Report, table};
use crate::shell::Shell;
use crate::text::time::utc;

/// Shows whether erased data has left the files.
pub const COMMAND: Command = Command {
    name: "show cleanup",
    aliases: &[],
    usage: "show cleanup [rev]",
    help: "show which members have removed erased data from their files, and the places that are not cleaned",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let rev = match arguments {
        [] => None,
        [rev] => Some(rev.parse().map_err(|_| Failure::Usage(COMMAND.usage))?),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let status = shell.client.cleanup_status(rev).await?;
    Ok(Report::Message(describe(&status), json!(status)))
}

fn describe(status: &CleanupStatus) -> String {
    let Some(rev) = status.rev else { return "No cleanup has been requested.".to_owned() };
    let verdict = if status.complete { "complete" } else { "pending" };
    let members: Vec<_> = status.members.iter().map(member_row).collect();
    let summary = format!("The cleanup of revision {rev} is {verdict}.\n{}", table(&["Node", "State"], &members));
    if status.remaining.is_empty() {
        return summary;
    }

    let places: Vec<_> = status.remaining.iter().map(place_row).collect();
    format!("{summary}\nNot cleaned:\n{}", table(&["Kind", "Node", "Location", "Until (UTC)", "Removal"], &places))
}

fn member_row(member: &MemberCleanup) -> Vec<String> {
    let state = match (&member.waiting_for, member.done_time) {
        (Some(step), _) => format!("waiting for: {step}"),
        (None, Some(time)) => format!("done {} UTC", utc(time)),
        (None, None) => "done".to_owned(),
    };
    vec![member.node.clone(), state]
}

fn place_row(place: &UncleanedPlace) -> Vec<String> {
    vec![
        place.kind.clone(),
        place.node.clone().unwrap_or_default(),
        place.location.clone(),
        place.until_time.map(utc).unwrap_or_default(),
        place.removal.clone(),
    ]
}
