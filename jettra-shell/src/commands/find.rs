//! `find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--explain]`

use jettra_client::QueryOptions;

use super::{Argument, Command, explain};
use crate::failure::Failure;
use crate::relaxed;
use crate::report::{self, Report};
use crate::shell::Shell;

/// Lists documents.
pub const COMMAND: Command = Command {
    name: "find",
    aliases: &[],
    usage: "find <col> [filter] [--sort S] [--fields F] [--limit N] [--offset N] [--hint INDEX] [--explain]",
    help: "list documents that pass a filter such as {born: {$lt: 1900}}, in _id order unless sorted (born:desc,name), \
           100 unless a limit is given (0 means all)",
    arguments: &[Argument::Collection, Argument::OneOf(OPTIONS)],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// What may follow the filter. The dashes may be left out.
pub const OPTIONS: &[&str] =
    &["--explain", "--fields", "--hint", "--limit", "--offset", "--sort", "fields", "hint", "limit", "offset", "sort"];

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
        report::hint(&format!("there are more: --offset {next} goes on, and --limit 0 shows all"));
    }
    Ok(Report::Documents(found))
}

/// A query as it is typed after `find` and `explain`.
pub struct Query<'a> {
    /// The collection.
    pub collection: &'a str,
    /// The filter as it is sent.
    pub filter: String,
    /// All that is asked for, with the filter.
    pub options: QueryOptions,
    /// Whether it says how many documents it wants.
    has_limit: bool,
    /// How many it passes over.
    offset: u64,
}

impl<'a> Query<'a> {
    /// Reads the words after a command's name.
    ///
    /// # Errors
    /// If they are none.
    pub fn read(words: &[&'a str], usage: &'static str) -> Result<Query<'a>, Failure> {
        let (collection, mut words) = words.split_first().ok_or(Failure::Usage(usage))?;
        let mut options = QueryOptions::new();
        let (mut filter, mut has_limit, mut offset) = (String::new(), false, 0);
        if let [first, rest @ ..] = words
            && first.starts_with('{')
        {
            filter = relaxed::checked("the filter", first)?.into_owned();
            options = options.filter(&filter);
            words = rest;
        }
        while let [name, value, rest @ ..] = words {
            options = match name.to_ascii_lowercase().trim_start_matches("--") {
                "limit" => {
                    has_limit = true;
                    options.limit(number(value)?)
                }
                "offset" => {
                    offset = number(value)?;
                    options.offset(offset)
                }
                "sort" => options.sort(relaxed::json(value)),
                "fields" => options.fields(relaxed::json(value)),
                "hint" => options.hint(*value),
                _ => return Err(Failure::Usage(usage)),
            };
            words = rest;
        }
        if words.is_empty() {
            Ok(Query { collection, filter, options, has_limit, offset })
        } else {
            Err(Failure::Usage(usage))
        }
    }
}

fn number(text: &str) -> Result<u64, Failure> {
    text.parse().map_err(|_| Failure::Said(format!("{text:?} is no number of documents; give 0 or more")))
}
