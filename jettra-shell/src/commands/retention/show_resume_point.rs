//! `show resume point [db] [col]`

use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text::time::utc;

/// Shows how far back a change stream can start.
pub const COMMAND: Command = Command {
    name: "show resume point",
    aliases: &[],
    usage: "show resume point [db] [col]",
    help: "show the oldest position from which a change stream has all its documents; the default is all databases",
    arguments: &[Argument::Database, Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    if arguments.len() > 2 {
        return Err(Failure::Usage(COMMAND.usage));
    }
    let database = arguments.first().copied().unwrap_or("*");
    let point = shell.client.get_resume_point(database, arguments.get(1).copied()).await?;

    if !point.exact {
        note("the search has reached its limit, so an older position may work too");
    }
    let message = format!("A change stream resumes after position {}, or from {} UTC", point.position, utc(point.time));
    Ok(Report::Message(message, json!(point)))
}
