//! The line editor's callbacks: completion with the names that the cluster knows, history hints and colours.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::time::{Duration, Instant};

use jettra_client::JettraClient;
use rustyline::completion::{Completer, Pair};
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::{Hint, Hinter, HistoryHinter};
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{Context, Helper};
use tokio::runtime::Handle;

use super::{completion, highlight};
use crate::commands::{self, Argument};
use crate::parse::{self, Pending};
use crate::text;

/// How long completion may wait for the cluster.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How long the names from the cluster are cached.
const CACHE_TTL: Duration = Duration::from_secs(5);
/// How long a failed lookup is cached, so that not every key press waits for the cluster.
const FAILURE_CACHE_TTL: Duration = Duration::from_secs(1);
/// Shown below an SQL write that has not ended.
const END_OF_WRITE: &str = "-- end the statement with ; or an empty line";

/// The callbacks that rustyline invokes while the user types.
pub struct LineHelper {
    runtime: Handle,
    client: JettraClient,
    database: Option<String>,
    patience: Duration,
    /// Suggests lines from the history, dimmed after the cursor. `None` if colours are disabled.
    hints: Option<HistoryHinter>,
    /// Whether text follows the cursor on its line.
    is_within_line: Cell<bool>,
    /// The cached names, by argument kind and, for fields, by collection.
    cache: RefCell<HashMap<(Argument, String), CacheEntry>>,
}

/// The expiry time and the cached names.
type CacheEntry = (Instant, Vec<String>);

impl LineHelper {
    /// Creates a helper that looks up names through `client`. `runtime` must have its own worker threads.
    pub fn new(runtime: Handle, client: JettraClient, has_colors: bool) -> LineHelper {
        let hints = has_colors.then(HistoryHinter::new);
        LineHelper {
            runtime,
            client,
            database: None,
            patience: TIMEOUT,
            hints,
            is_within_line: Cell::new(false),
            cache: RefCell::default(),
        }
    }

    /// Adopts the shell's client and database. Clears the cache, because the last command may have changed any name.
    pub fn follow(&mut self, client: &JettraClient, database: Option<&str>) {
        self.client = client.clone();
        self.database = database.map(str::to_owned);
        self.cache.get_mut().clear();
    }

    /// The cluster's names of this kind, or an empty list if it does not respond in time. `collection` applies to fields.
    fn names(&self, kind: Argument, collection: &str) -> Vec<String> {
        let key = (kind, collection.to_owned());
        if let Some((until, names)) = self.cache.borrow().get(&key)
            && Instant::now() < *until
        {
            return names.clone();
        }
        let ask = ask(&self.client, self.database.as_deref(), kind, collection);
        let asked = self.runtime.block_on(async { tokio::time::timeout(self.patience, ask).await });
        // Printing an error would disrupt the line being edited, so a failure only yields no completions.
        let (names, fresh) = match asked {
            Ok(Ok(names)) => (names, CACHE_TTL),
            Ok(Err(_)) | Err(_) => (Vec::new(), FAILURE_CACHE_TTL),
        };
        self.cache.borrow_mut().insert(key, (Instant::now() + fresh, names.clone()));
        names
    }
}

async fn ask(
    client: &JettraClient,
    database: Option<&str>,
    kind: Argument,
    collection: &str,
) -> jettra_client::Result<Vec<String>> {
    match (kind, database) {
        (Argument::Database, _) => {
            let databases = client.list_databases().await?;
            Ok(databases.into_iter().map(|database| database.name).collect())
        }
        (Argument::Collection, Some(database)) => client.database(database).collection_names().await,
        (Argument::Field, Some(database)) => commands::sample_paths(client, database, collection).await,
        (Argument::Node, _) => Ok(client.get_federated_nodes().await?.into_iter().map(|node| node.id).collect()),
        _ => Ok(Vec::new()),
    }
}

impl Completer for LineHelper {
    type Candidate = Pair;

    fn complete(&self, line: &str, at: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let completion =
            completion::complete(&line[..at], &line[at..], &|kind, collection| self.names(kind, collection));
        let pair =
            |candidate: completion::Candidate| Pair { display: candidate.name, replacement: candidate.replacement };
        Ok((at - completion.replaced, completion.candidates.into_iter().map(pair).collect()))
    }
}

impl Validator for LineHelper {
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        Ok(match parse::pending(context.input()) {
            None => ValidationResult::Valid(None),
            // After a correction, a line break at the cursor could split a name or become part of a string.
            Some(Pending::Semicolon) if self.is_within_line.get() => {
                ValidationResult::Invalid(Some(format!("\n{END_OF_WRITE}")))
            }
            Some(_) => ValidationResult::Incomplete,
        })
    }
}

/// The dimmed text after the cursor.
pub enum LineHint {
    /// The rest of the latest history entry that starts with the input. The right arrow key accepts it.
    History(String),
    EndOfWrite,
}

impl Hint for LineHint {
    fn display(&self) -> &str {
        self.completion().unwrap_or(END_OF_WRITE)
    }

    fn completion(&self) -> Option<&str> {
        match self {
            LineHint::History(rest) => Some(rest),
            LineHint::EndOfWrite => None,
        }
    }
}

impl Hinter for LineHelper {
    type Hint = LineHint;

    fn hint(&self, line: &str, at: usize, context: &Context<'_>) -> Option<LineHint> {
        let history = self.hints.as_ref()?;
        if line.strip_suffix('\n').and_then(parse::pending) == Some(Pending::Semicolon) {
            return Some(LineHint::EndOfWrite);
        }

        // Show only the first line of a multi-line entry.
        let rest = history.hint(line, at, context)?;
        let first = rest.lines().next().filter(|first| !first.is_empty() && text::plain(first) == *first)?;
        Some(LineHint::History(first.to_owned()))
    }
}

impl Highlighter for LineHelper {
    fn highlight<'l>(&self, line: &'l str, _: usize) -> Cow<'l, str> {
        if self.hints.is_some() { Cow::Owned(highlight::highlighted(line)) } else { Cow::Borrowed(line) }
    }

    /// Whether to highlight the line again. Any edit can change the colours of earlier text.
    fn highlight_char(&self, input: &str, at: usize, kind: CmdKind) -> bool {
        self.is_within_line.set(input[at..].lines().next().is_some_and(|rest| !rest.trim().is_empty()));
        self.hints.is_some() && kind != CmdKind::MoveCursor
    }

    fn highlight_hint<'h>(&self, hint: &'h str) -> Cow<'h, str> {
        Cow::Owned(format!("\x1b[2m{hint}\x1b[0m"))
    }
}

impl Helper for LineHelper {}

#[cfg(test)]
mod tests {
    use super::*;
    use jettra_client::testing::FakeNode;

    fn complete(helper: &LineHelper, input: &str) -> Vec<String> {
        let history = rustyline::history::DefaultHistory::new();
        let (_, pairs) = helper.complete(input, input.len(), &Context::new(&history)).unwrap();
        pairs.into_iter().map(|pair| pair.display).collect()
    }

    #[test]
    fn commands_and_names_are_completed() {
        let node = FakeNode::start().unwrap();
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        runtime.block_on(async {
            let client = node.client();
            client.save_document("shop", "users", "{}").await.unwrap();
            client.save_document("shop", "umbrellas", "{}").await.unwrap();
        });
        let mut helper = LineHelper::new(runtime.handle().clone(), node.client(), true);
        helper.patience = Duration::from_secs(30);

        assert_eq!(complete(&helper, "fed"), ["federated"]);
        assert_eq!(complete(&helper, "show dbs; federated "), ["leader", "nodes"]);
        assert_eq!(complete(&helper, "use s"), ["shop"]);
        assert_eq!(complete(&helper, "find u"), Vec::<String>::new(), "no database is in use");
        helper.follow(&node.client(), Some("shop"));
        assert_eq!(complete(&helper, "find u"), ["umbrellas", "users"]);
        assert_eq!(complete(&helper, "find users {_i"), ["_id"]);
        assert_eq!(complete(&helper, "cluster stop "), ["node1"]);
        assert_eq!(complete(&helper, "help show v"), ["version"]);
        assert_eq!(complete(&helper, "create db x"), Vec::<String>::new());
    }

    #[test]
    fn a_cluster_that_is_away_completes_nothing_and_is_not_asked_at_each_key() {
        let node = FakeNode::start().unwrap();
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let helper = LineHelper::new(runtime.handle().clone(), node.client(), true);
        node.stop();
        assert_eq!(complete(&helper, "use s"), Vec::<String>::new());
        assert_eq!(helper.cache.borrow().len(), 1);
    }
}
