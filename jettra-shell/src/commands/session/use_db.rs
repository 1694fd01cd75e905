//! `use <db>`

use std::io::IsTerminal as _;

use serde_json::json;

use crate::commands::command::{Argument, Command, checked_name, exactly};
use crate::failure::Failure;
use crate::output::{Format, Report};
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

    // A program that reads the output would mistake the confirmation for the first document or row.
    if matches!(shell.settings.format, None | Some(Format::Ndjson | Format::Csv | Format::CsvRaw))
        && !std::io::stdout().is_terminal()
    {
        return Ok(Report::Nothing);
    }
    Ok(Report::SessionChange(format!("Using {}", text::plain(database)), json!({"status": "ok", "database": database})))
}
