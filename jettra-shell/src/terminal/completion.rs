//! What helps while a line is typed: completion of commands and of what the cluster knows (databases, collections, fields,
//! members), lines of before, colours.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::HashMap;
use std::time::{Duration, Instant};

use jettra_client::{JettraClient, QueryOptions};
use rustyline::completion::{Completer, Pair};
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::{Hinter, HistoryHinter};
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{Context, Helper};
use serde_json::Value;
use tokio::runtime::Handle;

use super::highlight;
use super::vocabulary::{Expected, METHODS, keywords, wanted};
use crate::commands::{self, Argument, TABLE};
use crate::parse::{self, Inside, Tail};

/// How long a key press may wait for the cluster.
const TIMEOUT: Duration = Duration::from_millis(500);
/// How long an answer of the cluster is used again.
const FRESH: Duration = Duration::from_secs(5);
/// How long the cluster is left alone after it did not answer.
const REST: Duration = Duration::from_secs(1);
/// How many documents of a collection are looked at for their fields.
const SAMPLE: u64 = 20;
/// How deep these are named: `address.city` is two.
const DEPTH: usize = 3;

/// What rustyline asks while a line is typed.
pub struct LineHelper {
    runtime: Handle,
    client: JettraClient,
    database: Option<String>,
    patience: Duration,
    /// Lines of before, shown dimly behind the cursor; none where the terminal is to have no colours.
    hints: Option<HistoryHinter>,
    /// What was told of each kind, for fields of each collection.
    cache: RefCell<HashMap<(Argument, String), CacheEntry>>,
}

/// Names, and until when they are used.
type CacheEntry = (Instant, Vec<String>);

impl LineHelper {
    /// A helper that asks through this client, on a runtime with threads of its own.
    pub fn new(runtime: Handle, client: JettraClient, has_colors: bool) -> LineHelper {
        let hints = has_colors.then(HistoryHinter::new);
        LineHelper { runtime, client, database: None, patience: TIMEOUT, hints, cache: RefCell::default() }
    }

    /// Follows the shell after a command, which may have changed anything.
    pub fn follow(&mut self, client: &JettraClient, database: Option<&str>) {
        self.client = client.clone();
        self.database = database.map(str::to_owned);
        self.cache.get_mut().clear();
    }

    /// The names that the cluster knows of this kind, for fields in this collection; none if it does not answer soon.
    fn names(&self, kind: Argument, collection: &str) -> Vec<String> {
        let key = (kind, collection.to_owned());
        if let Some((until, names)) = self.cache.borrow().get(&key)
            && Instant::now() < *until
        {
            return names.clone();
        }
        let ask = ask(&self.client, self.database.as_deref(), kind, collection);
        let asked = self.runtime.block_on(async { tokio::time::timeout(self.patience, ask).await });
        // A key press is no place for errors: without an answer there is nothing to complete.
        let (names, fresh) = match asked {
            Ok(Ok(names)) => (names, FRESH),
            Ok(Err(_)) | Err(_) => (Vec::new(), REST),
        };
        self.cache.borrow_mut().insert(key, (Instant::now() + fresh, names.clone()));
        names
    }

    fn candidates(&self, tail: &Tail) -> Vec<String> {
        let before: Vec<&str> = tail.before.iter().map(String::as_str).collect();
        let mut candidates = next_words(&before);
        if let Some((command, arguments)) = commands::find(&before) {
            candidates.extend(match argument(command.arguments, arguments.len()) {
                Argument::Any => Vec::new(),
                Argument::OneOf(words) => words.iter().map(|word| (*word).to_owned()).collect(),
                Argument::Command => next_words(arguments),
                Argument::Field => self.names(Argument::Field, arguments.first().copied().unwrap_or_default()),
                kind @ (Argument::Database | Argument::Collection | Argument::Node) => self.names(kind, ""),
            });
        }
        candidates.retain(|candidate| candidate.starts_with(&tail.word));
        candidates.sort();
        candidates.dedup();
        candidates
    }

    /// What may stand at the end of JSON or of a text of a query language, and how many bytes of it are there.
    fn candidates_inside(&self, inside: &Inside) -> (usize, Vec<String>) {
        let Some((wanted, length)) = wanted(&inside.before, &inside.text) else { return (0, Vec::new()) };
        let begun = &inside.text[inside.text.len() - length..];
        let fields = |collection: &str| self.names(Argument::Field, collection);
        let mut candidates: Vec<String> = match wanted {
            Expected::Operator(operators) => operators.into_iter().map(str::to_owned).collect(),
            Expected::Method => METHODS.split_whitespace().map(str::to_owned).collect(),
            Expected::Collection => self.names(Argument::Collection, ""),
            Expected::Field(collection) => fields(&collection),
            Expected::Word(collection) => {
                keywords(begun).into_iter().chain(collection.iter().flat_map(|collection| fields(collection))).collect()
            }
        };
        candidates.retain(|candidate| candidate.starts_with(begun));
        (length, candidates)
    }
}

/// What stands at this place among a command's arguments.
fn argument(arguments: &[Argument], place: usize) -> Argument {
    match arguments.last() {
        Some(repeated @ Argument::OneOf(_)) => *arguments.get(place).unwrap_or(repeated),
        // `help` takes the words of a command.
        Some(Argument::Command) => Argument::Command,
        _ => *arguments.get(place).unwrap_or(&Argument::Any),
    }
}

/// The words that may follow these on the way to a command's name.
fn next_words(before: &[&str]) -> Vec<String> {
    let next = |name: &'static str| {
        let mut words = name.split(' ');
        let fits = before.iter().all(|said| words.next().is_some_and(|word| word.eq_ignore_ascii_case(said)));
        words.next().filter(|_| fits).map(str::to_owned)
    };
    TABLE.iter().filter_map(|command| next(command.name)).collect()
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
        (Argument::Collection, Some(database)) => client.list_collections(database).await,
        (Argument::Field, Some(database)) => {
            let sample = client.query_documents(database, collection, &QueryOptions::new().limit(SAMPLE)).await?;
            let mut fields = Vec::new();
            for document in sample.iter().filter_map(|document| serde_json::from_str(document.as_str()).ok()) {
                name_fields("", &document, DEPTH, &mut fields);
            }
            fields.sort();
            fields.dedup();
            Ok(fields)
        }
        (Argument::Node, _) => Ok(client.get_federated_nodes().await?.into_iter().map(|node| node.id).collect()),
        _ => Ok(Vec::new()),
    }
}

/// Adds the paths of a value's fields, behind `before`.
fn name_fields(before: &str, value: &Value, depth: usize, fields: &mut Vec<String>) {
    for (name, value) in value.as_object().into_iter().flatten().filter(|(name, _)| !name.starts_with('$')) {
        let path = format!("{before}{name}");
        if depth > 1 {
            name_fields(&format!("{path}."), value, depth - 1, fields);
        }
        fields.push(path);
    }
}

impl Completer for LineHelper {
    type Candidate = Pair;

    fn complete(&self, line: &str, at: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let (start, candidates, behind) = match (parse::inside(&line[..at]), parse::tail(&line[..at])) {
            (Some(inside), _) => {
                let (length, candidates) = self.candidates_inside(&inside);
                (at - length, candidates, "")
            }
            (None, Some(tail)) => (tail.start, self.candidates(&tail), " "),
            (None, None) => return Ok((at, Vec::new())),
        };
        let pair = |word: String| Pair { display: word.clone(), replacement: format!("{word}{behind}") };
        // Names with control characters are of no use at a prompt, and may harm it.
        let plain = candidates.into_iter().filter(|word| crate::text::plain(word) == *word);
        Ok((start, plain.map(pair).collect()))
    }
}

impl Validator for LineHelper {
    /// Return continues on the next line while a bracket, quote or comment is open, and after an incomplete query until a line is
    /// left empty.
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let read = parse::read(context.input());
        let continues = read.open.is_some() || (read.is_incomplete && !context.input().ends_with('\n'));
        Ok(if continues { ValidationResult::Incomplete } else { ValidationResult::Valid(None) })
    }
}

impl Hinter for LineHelper {
    type Hint = String;

    /// The rest of the last line that began like this one; the right arrow takes it.
    fn hint(&self, line: &str, at: usize, context: &Context<'_>) -> Option<String> {
        let hint = self.hints.as_ref()?.hint(line, at, context)?;
        // Of a text over several lines the first one says enough.
        hint.lines().next().filter(|hint| !hint.is_empty()).map(str::to_owned)
    }
}

impl Highlighter for LineHelper {
    fn highlight<'l>(&self, line: &'l str, _: usize) -> Cow<'l, str> {
        if self.hints.is_some() { Cow::Owned(highlight::highlighted(line)) } else { Cow::Borrowed(line) }
    }

    /// Whether a key may change colours before it.
    fn highlight_char(&self, _: &str, _: usize, kind: CmdKind) -> bool {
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
        helper.candidates(&parse::tail(input).unwrap())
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
        assert_eq!(complete(&helper, "find users limit 3 o"), ["offset"]);
        assert_eq!(complete(&helper, "explain users --l"), ["--limit"]);
        let inside = |input: &str| helper.candidates_inside(&parse::inside(input).unwrap());
        assert_eq!(inside("select a from us"), (2, vec!["users".to_owned()]));
        assert_eq!(inside("db.um"), (2, vec!["umbrellas".to_owned()]));
        assert_eq!(inside("find users {born: {$gt"), (3, vec!["$gt".to_owned(), "$gte".to_owned()]));
        assert_eq!(inside("find users {_i"), (2, vec!["_id".to_owned()]));
        assert_eq!(inside("select _id from users wh"), (2, vec!["when".to_owned(), "where".to_owned()]));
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
