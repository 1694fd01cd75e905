//! `find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--collation C] [--explain]`

use jettra_client::RowStream;

use super::arguments::{OPTIONS, Query};
use super::explain;
use crate::commands::command::{Argument, Command};
use crate::cursor;
use crate::failure::Failure;
use crate::language::mongosh::{self, Role};
use crate::language::projection;
use crate::output::{self, Report, RowKind, RowStyle, Spool};
use crate::results::Columns;
use crate::shell::Shell;

/// Lists documents.
pub const COMMAND: Command = Command {
    name: "find",
    aliases: &[],
    usage: "find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--collation C] [--explain]",
    help: "list the documents that match a filter such as {born: {$lt: 1900}}; sorted by _id unless --sort is given \
           (born:desc,name), and in a script limited to 100 unless --limit or --script is given (0 means all)",
    arguments: &[Argument::Collection, Argument::OneOf(OPTIONS)],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// The number of documents that a script gets unless a limit is given.
const SHOWN: u64 = 100;

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let without_explain: Vec<&str> = arguments.iter().copied().filter(|word| *word != "--explain").collect();
    let query = Query::read(&without_explain, COMMAND.usage)?;
    if without_explain.len() < arguments.len() {
        return explain::run(shell, &without_explain).await;
    }

    let is_capped =
        !query.has_limit && !shell.is_at_prompt() && shell.layout().is_none() && !shell.prints_only_results();
    let mut options = query.options.read(shell.reading());
    if !query.has_limit {
        // Fetch one extra document to detect whether the result is truncated.
        options = options.limit(if is_capped { SHOWN + 1 } else { 0 });
    }

    let found = shell.client.stream_query(shell.database()?, query.collection, &options).await;
    let found = found.map_err(|error| Failure::in_text(error, &query.filter))?;
    if found.buffered().is_empty() {
        shell.note_missing(&[query.collection], true).await;
    }
    shell.advise_on_fields(&[query.collection], || fields(&query.filter, arguments)).await;

    if is_capped {
        return print_first(shell, found, query.offset).await.map(|()| Report::Nothing);
    }
    shell.list(found, RowKind::Documents, Columns::Projected(query.fields.and_then(projection::of_fields))).await
}

/// Prints the first [`SHOWN`] documents, after a note if there are more.
async fn print_first(shell: &Shell, mut found: RowStream, offset: u64) -> Result<(), Failure> {
    let mut documents = Spool::default();
    while let Some(document) = found.next().await? {
        if documents.count() < SHOWN {
            documents.push(document.as_str())?;
        } else {
            let next = offset + SHOWN;
            output::note(&format!("more documents match; use --offset {next} for the next page, or --limit 0 for all"));
        }
    }

    let style = RowStyle { kind: RowKind::Documents, is_typed: shell.shows_constructors().await };
    let mut writer = cursor::row_writer(&shell.output, shell.settings.format, style);
    documents.for_each(|document| writer.push(document))?;
    writer.finish()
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
