//! `show writers [db]`

use jettra_client::wire::WriteUsage;
use serde_json::json;

use super::listing;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists the use of the write capacity.
pub const COMMAND: Command = Command {
    name: "show writers",
    aliases: &[],
    usage: "show writers [db]",
    help: "list the databases and users that took the write capacity in the last minute, and their waits for it",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let list = shell.client.get_contention_with_writers(listing::database(arguments, &COMMAND)?).await?;
    listing::warn_if_incomplete(&list.missing_nodes);

    Ok(Report::Table {
        header: &[
            "Database",
            "User",
            "Capacity (%)",
            "Writes",
            "Bytes",
            "Waits",
            "Waited (ms)",
            "Max (ms)",
            "Timeouts",
        ],
        rows: list.writers.iter().map(row).collect(),
        json: json!(list.writers),
    })
}

fn row(usage: &WriteUsage) -> Vec<String> {
    vec![
        usage.database.clone(),
        usage.user.as_deref().unwrap_or("(other users)").to_owned(),
        format!("{:.1}", usage.capacity_share() * 100.0),
        usage.writes.to_string(),
        usage.bytes.to_string(),
        usage.waits.to_string(),
        usage.waited_ms.to_string(),
        usage.max_waited_ms.to_string(),
        usage.timeouts.to_string(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_share_of_its_period_and_the_waits() {
        let usage = json!({
            "database": "shop", "user": "eva", "writes": 7, "bytes": 900, "applyMs": 15_000, "periodMs": 40_000,
            "waits": 3, "waitedMs": 80, "maxWaitedMs": 50, "timeouts": 1,
        });
        let cells = row(&serde_json::from_value(usage).unwrap());
        assert_eq!(cells, ["shop", "eva", "37.5", "7", "900", "3", "80", "50", "1"]);
    }

    #[test]
    fn hidden_users_and_an_empty_period_are_readable() {
        assert_eq!(row(&WriteUsage::default())[1..3], ["(other users)", "0.0"]);
    }
}
