//! `use <db>`

use serde_json::json;

use crate::commands::command::{Argument, Command, checked_name, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Chooses the database.
pub const COMMAND: Command = Command {
    name: "use",
    aliases: &[r"\c"],
    usage: "use <db>",
    help: "set the current database",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [database] = exactly(arguments, &COMMAND)?;
    shell.database = Some(checked_name(database)?.to_owned());
    shell.advise_on_database(database).await;
    Ok(Report::SessionChange(format!("Using {}", text::plain(database)), json!({"status": "ok", "database": database})))
}
