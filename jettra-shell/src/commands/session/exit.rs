//! `exit`

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Leaves the shell.
pub const COMMAND: Command = Command {
    name: "exit",
    aliases: &["quit", r"\q"],
    usage: "exit",
    help: "exit the shell",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    shell.finished = true;
    Ok(Report::Nothing)
}
