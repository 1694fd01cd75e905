//! `find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--collation C] [--explain]`

use super::arguments::{OPTIONS, Query};
use super::explain;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::language::mongosh::{self, Role};
use crate::language::projection;
use crate::output::{Report, RowKind};
use crate::results::Columns;
use crate::shell::Shell;

/// Lists documents.
pub const COMMAND: Command = Command {
    name: "find",
    aliases: &[],
    usage: "find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--collation C] [--explain]",
    help: "list the documents that match a filter such as {born: {$lt: 1900}}; sorted by _id unless --sort is given \
           (born:desc,name)",
    arguments: &[Argument::Collection, Argument::OneOf(OPTIONS)],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let without_explain: Vec<&str> = arguments.iter().copied().filter(|word| *word != "--explain").collect();
    let query = Query::read(&without_explain, COMMAND.usage)?;
    if without_explain.len() < arguments.len() {
        return explain::run(shell, &without_explain).await;
    }

    let mut options = query.options.read(shell.reading());
    if !query.has_limit {
        // Without a limit, the node would send only its first page.
        options = options.limit(0);
    }

    let found = shell.client.stream_query(shell.database()?, query.collection, &options).await;
    let found = found.map_err(|error| Failure::in_text(error, &query.filter))?;
    if found.buffered().is_empty() {
        shell.note_missing(&[query.collection], true).await;
    }
    shell.advise_on_fields(&[query.collection], || fields(&query.filter, arguments)).await;

    shell.list(found, RowKind::Documents, Columns::Projected(query.fields.and_then(projection::of_fields))).await
}

/// The paths in the filter, the order and the projection.
fn fields(filter: &str, arguments: &[&str]) -> Vec<String> {
    let mut paths = mongosh::fields(filter, Role::Filter);
    for pair in arguments[1..].windows(2).filter(|pair| matches!(pair[0].trim_start_matches('-'), "sort" | "fields")) {
        if pair[1].starts_with('{') {
            paths.extend(mongosh::fields(pair[1], Role::Paths));
        } else {
            paths.extend(
                pair[1].split(',').filter_map(|key| key.trim_start_matches('-').split(':').next()).map(str::to_owned),
            );
        }
    }
    paths
}
