//! `edit`

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Edits the previous input.
pub const COMMAND: Command = Command {
    name: "edit",
    aliases: &[r"\e"],
    usage: "edit",
    help: "open the previous input in $VISUAL or $EDITOR, and run the result",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    if !shell.is_at_prompt() {
        return Err(Failure::Message("edit works only at the interactive prompt".into()));
    }
    shell.wants_editor = true;
    Ok(Report::Nothing)
}
