//! `format [pretty|table|expanded|json|ndjson|csv|csv-raw|value]`

use clap::ValueEnum;
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::{Format, FormatName, Layout, Report};
use crate::shell::Shell;

/// Changes the output format.
pub const COMMAND: Command = Command {
    name: "format",
    aliases: &[r"\x"],
    usage: "format [pretty|table|expanded|json|ndjson|csv|csv-raw|value]",
    help: "show or change the output format; pretty chooses between a table and indented documents, and expanded \
           shows every value in full",
    arguments: &[
        Argument::OneOf(&["pretty", "table", "expanded", "json", "ndjson", "csv", "csv-raw", "value"]),
        Argument::Any,
    ],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let name = match arguments {
        [] => return Ok(current(shell)),
        [name] => FormatName::from_str(name, true).map_err(|_| Failure::Usage(COMMAND.usage))?,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    shell.settings.format = Some(name.format());
    shell.settings.layout = name.layout();
    Ok(Report::Nothing)
}

fn current(shell: &Shell) -> Report {
    let format = shell.result_format();
    let listed = format.to_possible_value().unwrap_or_default();
    let name = match shell.layout() {
        Some(Layout::Automatic) => "pretty",
        Some(Layout::Expanded) => "expanded",
        _ if format == Format::Value => "value",
        Some(Layout::Table) | None => listed.get_name(),
    };
    Report::Message(format!("The format is {name}. Change it with:\n{}", COMMAND.usage), json!({"format": name}))
}
