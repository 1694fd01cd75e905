//! `it`

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Continues a result.
pub const COMMAND: Command = Command {
    name: "it",
    aliases: &[],
    usage: "it",
    help: "show the next page of the last result",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    match shell.cursor.take() {
        Some(cursor) => shell.show_page(cursor).await,
        None => Err(Failure::Message("no more results; run a query first".into())),
    }
}
