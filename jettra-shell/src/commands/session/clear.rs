//! `clear`

use std::io::{IsTerminal, stdout};

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Clears the screen.
pub const COMMAND: Command = Command {
    name: "clear",
    aliases: &["cls"],
    usage: "clear",
    help: "clear the screen",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(_shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    // Do not write escape sequences to a pipe or a file.
    Ok(if stdout().is_terminal() { Report::ClearScreen } else { Report::Nothing })
}
