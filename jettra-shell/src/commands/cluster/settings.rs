//! `cluster settings [<name>=<value> …]`

use serde_json::{Map, Value, json};

use crate::commands::backup::show_backup_schedule;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Shows and changes the replicated settings.
pub const COMMAND: Command = Command {
    name: "cluster settings",
    aliases: &[],
    usage: "cluster settings [<name>=<value> ...]",
    help: "show or change the cluster-wide settings",
    arguments: &[Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let changes = arguments
        .iter()
        .map(|word| {
            let (name, value) = word.split_once('=')?;
            Some((name.to_owned(), value.parse::<u64>().map_or_else(|_| value.into(), Value::from)))
        })
        .collect::<Option<Map<String, Value>>>()
        .ok_or(Failure::Usage(COMMAND.usage))?;
    let settings = match changes.is_empty() {
        true => shell.client.get_settings().await?,
        false => shell.client.change_settings(&changes).await?,
    };

    // The change has succeeded, even if its warnings cannot be read.
    if changes.keys().any(|name| name.starts_with("backup"))
        && let Ok(schedule) = shell.client.backup_report().await
    {
        show_backup_schedule::warn(&schedule);
    }

    let rows = settings.iter().map(|(name, value)| vec![name.clone(), short(&value.to_string())]).collect();
    Ok(Report::Table { header: &["Setting", "Value"], rows, json: json!(settings) })
}

/// Truncates a long value, such as a key, so that the table fits the terminal. `--format json` prints it in full.
fn short(value: &str) -> String {
    const SHOWN: usize = 48;
    match value.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}
