//! `show dbs`

use jettra_client::ValueModel;
use jettra_client::wire::DatabaseDetails;
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists the databases.
pub const COMMAND: Command = Command {
    name: "show dbs",
    aliases: &["show databases", r"\l"],
    usage: "show dbs",
    help: "list the databases, with their value models if any is not json",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let databases = shell.client.list_database_details().await?;
    // Scripts read the CSV output, so the column appears only if it is informative.
    let is_all_json = databases.iter().all(|database| database.model == ValueModel::Json);
    let header: &[&str] = if is_all_json { &["Database", "Engine"] } else { &["Database", "Engine", "Model"] };
    let row = |database: &DatabaseDetails| {
        let cells = [&database.name, &database.engine, database.model.as_str()];
        cells.into_iter().take(header.len()).map(str::to_owned).collect()
    };
    Ok(Report::Table { header, rows: databases.iter().map(row).collect(), json: json!(databases) })
}
