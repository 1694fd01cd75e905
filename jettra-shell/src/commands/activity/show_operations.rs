//! `show operations [db]`

use jettra_client::wire::RunningOperation;
use serde_json::json;

use super::listing;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists the running operations.
pub const COMMAND: Command = Command {
    name: "show operations",
    aliases: &["show processlist"],
    usage: "show operations [db]",
    help: "list the queries, updates and deletes that are running on all nodes, oldest first",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let list = shell.client.get_operations(listing::database(arguments, &COMMAND)?).await?;
    listing::warn_if_incomplete(&list.missing_nodes);
    Ok(Report::Table {
        header: &["Id", "User", "State", "Time (ms)", "Examined", "Collection", "Query"],
        rows: list.operations.iter().map(row).collect(),
        json: json!(list.operations),
    })
}

fn row(operation: &RunningOperation) -> Vec<String> {
    vec![
        operation.id.clone(),
        operation.user.clone().unwrap_or_default(),
        operation.state.clone(),
        operation.elapsed_ms.to_string(),
        operation.documents_examined.max(operation.keys_examined).to_string(),
        listing::collection(&operation.query),
        listing::shape(&operation.query),
    ]
}
