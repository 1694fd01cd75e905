//! `show collections [db]`

use indicatif::{HumanBytes, HumanCount};
use serde_json::json;

use crate::commands::command::{Argument, Command, is_reserved};
use crate::failure::Failure;
use crate::output::{Report, pretty};
use crate::shell::Shell;

/// Lists the collections.
pub const COMMAND: Command = Command {
    name: "show collections",
    aliases: &["show cols", "show tables", r"\dt"],
    usage: "show collections [db]",
    help: "list the collections of a database (default: the current one)",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let database = match arguments {
        [] => shell.database()?,
        [database] => database,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let database = &database.to_owned();
    shell.advise_on_database(database).await;
    if shell.layout().is_some()
        && let Some(overview) = overview(shell, database).await
    {
        return Ok(overview);
    }

    let mut collections = Vec::new();
    for name in shell.client.database(database).collection_names().await? {
        if is_listed(shell, database, &name).await {
            collections.push(name);
        }
    }
    Ok(Report::Table {
        header: &["Collection"],
        rows: collections.iter().map(|name| vec![name.clone()]).collect(),
        json: json!(collections),
    })
}

/// A database has the system's collections from its creation. They matter only once they have documents.
async fn is_listed(shell: &Shell, database: &str, collection: &str) -> bool {
    !is_reserved(collection) || shell.outside().count(database, collection).await.is_ok_and(|count| count > 0)
}

/// The user's collections with their kinds and sizes. `None` if the node does not report the kinds.
async fn overview(shell: &Shell, database: &str) -> Option<Report> {
    let client = shell.outside();
    let (infos, storage) =
        tokio::join!(client.list_collection_infos(database), client.get_history_report(Some(database)));
    let usages = storage.map(|report| report.collections).unwrap_or_default();

    let mut rows = Vec::new();
    for info in infos.ok()? {
        if !is_listed(shell, database, &info.name).await {
            continue;
        }

        let usage = usages.iter().find(|usage| usage.col == info.name && usage.dropped_rev.is_none());
        let usage = usage.filter(|_| info.kind != "view");
        let documents = usage.map(|usage| HumanCount(usage.documents).to_string()).unwrap_or_default();
        let size = usage.map(|usage| HumanBytes(usage.document_bytes).to_string()).unwrap_or_default();
        rows.push(vec![info.name, info.kind, documents, size]);
    }
    Some(Report::Message(
        pretty::listing(&["Collection", "Type", "Documents", "Size"], &["Documents", "Size"], &rows),
        json!({"status": "ok"}),
    ))
}
