//! `find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--collation C] [--explain]`

use super::arguments::{OPTIONS, Query};
use super::explain;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;

/// Lists documents.
pub const COMMAND: Command = Command {
    name: "find",
    aliases: &[],
    usage: "find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--collation C] [--explain]",
    help: "list the documents that match a filter such as {born: {$lt: 1900}}; sorted by _id unless --sort is given \
           (born:desc,name), and limited to 100 unless --limit is given (0 means all)",
    arguments: &[Argument::Collection, Argument::OneOf(OPTIONS)],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// Documents that are shown unless a limit is given.
const SHOWN: usize = 100;

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let without_explain: Vec<&str> = arguments.iter().copied().filter(|word| *word != "--explain").collect();
    let query = Query::read(&without_explain, COMMAND.usage)?;
    if without_explain.len() < arguments.len() {
        return explain::run(shell, &without_explain).await;
    }
    let mut options = query.options.read(shell.reading());
    if !query.has_limit {
        // One more tells whether there are more.
        options = options.limit(SHOWN as u64 + 1);
    }
    let found = shell.client.query_documents(shell.database()?, query.collection, &options).await;
    let mut found = found.map_err(|error| Failure::in_text(error, &query.filter))?;
    if found.is_empty() {
        shell.note_missing(&[query.collection], true).await;
    }
    if !query.has_limit && found.len() > SHOWN {
        found.truncate(SHOWN);
        let next = query.offset + SHOWN as u64;
        output::note(&format!("more documents match; use --offset {next} for the next page, or --limit 0 for all"));
    }
    Ok(Report::Documents(found))
}
