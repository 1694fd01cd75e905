//! `show usage [db]`

use jettra_client::wire::IndexUsage;
use serde_json::json;

use super::listing;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::time::utc;

/// Lists the uses of each index. `show index usage` would mean the indexes of a collection named `usage`.
pub const COMMAND: Command = Command {
    name: "show usage",
    aliases: &["show indexstats"],
    usage: "show usage [db]",
    help: "list how often each secondary index was used on all nodes, least used first",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let list = shell.client.get_index_usage(listing::database(arguments, &COMMAND)?).await?;
    listing::warn_if_incomplete(&list.missing_nodes);
    Ok(Report::Table {
        header: &["Collection", "Index", "Uses", "Since (UTC)", "Bytes", "Note"],
        rows: list.indexes.iter().map(row).collect(),
        json: json!(list.indexes),
    })
}

fn row(index: &IndexUsage) -> Vec<String> {
    let notes = [(index.unique, "unique"), (index.ttl, "TTL"), (index.uses == 0, "unused")];
    let note = notes.into_iter().find_map(|(applies, note)| applies.then_some(note)).unwrap_or_default();
    vec![
        format!("{}/{}", index.database, index.collection),
        index.name.clone(),
        index.uses.to_string(),
        utc(index.since),
        index.bytes.to_string(),
        note.to_owned(),
    ]
}
