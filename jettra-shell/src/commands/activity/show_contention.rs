//! `show contention [db]`

use jettra_client::wire::ContendedQuery;
use serde_json::json;

use super::listing;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists conflicts and waiting time.
pub const COMMAND: Command = Command {
    name: "show contention",
    aliases: &["show conflicts"],
    usage: "show contention [db]",
    help: "list the conflicts and waiting time of concurrent writers by collection and shape",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let list = shell.client.get_contention(listing::database(arguments, &COMMAND)?).await?;
    listing::warn_if_incomplete(&list.missing_nodes);

    Ok(Report::Table {
        header: &["Collection", "Query", "Conflicts", "Waits", "Waited (ms)", "Max (ms)"],
        rows: list.queries.iter().map(row).collect(),
        json: json!(list.queries),
    })
}

fn row(contended: &ContendedQuery) -> Vec<String> {
    vec![
        listing::collection(&contended.query),
        listing::shape(&contended.query),
        contended.conflicts.to_string(),
        contended.waits.to_string(),
        contended.waited_ms.to_string(),
        contended.max_waited_ms.to_string(),
    ]
}
