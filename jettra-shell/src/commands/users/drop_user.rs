//! `drop user <name>`

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Removes a user.
pub const COMMAND: Command = Command {
    name: "drop user",
    aliases: &[],
    usage: "drop user <name>",
    help: "delete a user, revoke their tokens and close their streams",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [name] = exactly(arguments, &COMMAND)?;
    shell.confirm(&format!("Delete the user {}?", text::plain(name)))?;
    shell.client.delete_user(name).await?;
    Ok(Report::status(format!("Deleted user {}", text::plain(name)), "deleted"))
}
