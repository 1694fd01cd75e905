//! `show backups`

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists the backups.
pub const COMMAND: Command = Command {
    name: "show backups",
    aliases: &["backups"],
    usage: "show backups",
    help: "list the backups on all nodes, newest last",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let backups = shell.client.backups().await?;
    let size = |bytes: Option<u64>| bytes.map_or_else(|| "being written".to_owned(), |bytes| bytes.to_string());
    Ok(Report::Table {
        header: &["File", "Node", "Bytes"],
        rows: backups.iter().map(|one| vec![one.file.clone(), one.node.clone(), size(one.bytes)]).collect(),
        json: json!(backups),
    })
}
