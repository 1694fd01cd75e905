//! `drop db <name>`

use crate::commands::command::{Argument, Command, checked_name, exactly};
use crate::failure::Failure;
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text;

/// Deletes a database.
pub const COMMAND: Command = Command {
    name: "drop db",
    aliases: &[],
    usage: "drop db <name>",
    help: "delete a database and all its collections",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [name] = exactly(arguments, &COMMAND)?;
    shell.confirm(&format!("Delete the database {} and all its data?", text::plain(name)))?;
    let checked = checked_name(name)?;
    let (report, effect) =
        shell.client.with_effect(async |client| client.delete_database_with_report(checked).await).await?;
    shell.require_effect(effect, async |shell| shell.suggest_database(name).await).await?;
    report.warning.as_deref().into_iter().for_each(note);

    if shell.database.as_deref() == Some(name) {
        shell.database = None;
    }
    Ok(Report::status(format!("Deleted database {}", text::plain(name)), "deleted"))
}
