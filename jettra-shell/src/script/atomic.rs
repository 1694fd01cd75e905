//! Runs all scripts in one transaction, for `--atomic` and `--fenced`.
//!
//! The client runs the transaction again after a conflict or the loss of a node, so results are held back until the commit.

use std::cell::Cell;

use jettra_client::JettraClient;
use jettra_client::syntax::Language;

use super::input::{Input, Script};
use super::step::attempt;
use crate::commands;
use crate::failure::{Failure, Location};
use crate::language::{self, inspect};
use crate::output::{self, Output};
use crate::parameters::IdForm;
use crate::parse::{Statement, Word};
use crate::shell::{Interruption, Shell};

/// The statements are kept in memory, up to this size.
const MAX_SCRIPT_BYTES: usize = 64 << 20;
/// The commands that a transaction can contain.
const COMMANDS: [&str; 15] = [
    "insert",
    "update",
    "patch",
    "delete",
    "batch",
    "get",
    "find",
    "count",
    "aggregate",
    "explain",
    "sql",
    "use",
    "format",
    "timing",
    "exit",
];
/// The first words of the SQL and JQL statements that it can contain.
const VERBS: [&str; 10] =
    ["select", "with", "values", "insert", "replace", "update", "delete", "find", "aggregate", "explain"];
/// The methods of a collection that it can contain.
const METHODS: [&str; 22] = [
    "find",
    "findOne",
    "count",
    "countDocuments",
    "estimatedDocumentCount",
    "distinct",
    "aggregate",
    "explain",
    "insert",
    "insertOne",
    "insertMany",
    "updateOne",
    "updateMany",
    "replaceOne",
    "deleteOne",
    "deleteMany",
    "remove",
    "findOneAndUpdate",
    "findOneAndReplace",
    "findOneAndDelete",
    "findAndModify",
    "bulkWrite",
];

/// A lock that must still be held at the commit.
#[derive(Debug, Clone)]
pub struct Fence {
    pub database: String,
    pub name: String,
    pub token: u64,
}

struct Step {
    statement: Statement,
    location: Option<Location>,
}

/// Checks all statements, runs them in one transaction, and prints their results after its commit.
///
/// # Errors
/// That of the first statement that is not allowed or fails, or that of the commit.
pub async fn run_atomically(shell: &Shell, scripts: &[Script], fence: Option<&Fence>) -> Result<(), Failure> {
    let steps = tokio::select! {
        biased;
        _ = shell.signals.wait() => return Err(cancelled()),
        steps = read(shell, scripts) => steps?,
    };

    let is_retry = Cell::new(false);
    let results = shell.client.run_transaction(|client| {
        if is_retry.replace(true) {
            output::note("the transaction was aborted by a conflict or a node failure; running it again");
        }
        run_attempt(shell, client, &steps, fence)
    });
    let committed = |failure| Failure::Located(Box::new(failure), "note: the transaction was committed".into());
    results.await?.release().map_err(committed)
}

async fn read(shell: &Shell, scripts: &[Script]) -> Result<Vec<Step>, Failure> {
    let mut steps = Vec::new();
    let mut bytes = 0;
    for script in scripts {
        let mut input = Input::new(script.clone());
        while let Some(statement) = input.next().await? {
            let location = script.location(&statement);
            if let Err(failure) = check(shell, &statement) {
                return Err(Failure::Located(Box::new(failure), "note: nothing was run".into()).at(location));
            }
            if commands::named_by(&statement).is_some_and(|(command, _)| command.name == "exit") {
                return Ok(steps);
            }

            bytes += statement.iter().map(|word| size_of::<Word>() + word.text.len()).sum::<usize>();
            if bytes > MAX_SCRIPT_BYTES {
                let message = format!("an atomic script may take {MAX_SCRIPT_BYTES} bytes of memory; nothing was run");
                return Err(Failure::Message(message).at(location));
            }
            steps.push(Step { statement, location });
        }
    }
    Ok(steps)
}

/// Fails if a statement cannot be part of a transaction, or lacks a parameter.
fn check(shell: &Shell, statement: &Statement) -> Result<(), Failure> {
    let (command, arguments) = commands::recognize(statement)?;
    let reject = |what: &str, remedy: &str| {
        Err(Failure::Message(format!("{what} cannot be part of an atomic script; {remedy}")))
    };
    const SEPARATELY: &str = "a transaction only reads and writes documents, so run it separately";

    match command.name {
        "begin" | "commit" | "rollback" => return reject(command.name, "the whole script is one transaction"),
        "source" => return reject(command.name, "pass the file with -f"),
        name if !COMMANDS.contains(&name) => return reject(name, SEPARATELY),
        _ => {}
    }

    let mut texts = shell.parameters.bind_arguments(command, arguments, IdForm::Text)?;
    if let ("sql" | "explain", Some(query)) = (command.name, texts.first_mut()) {
        *query = shell.parameters.bind_query(query)?.text;
    }

    let unsupported = match (command.name, &texts[..]) {
        ("sql", [query, ..]) => unsupported_in(query),
        ("aggregate", [_, pipeline, ..]) => output_stage(pipeline, Language::JavaScript),
        _ => None,
    };
    unsupported.map_or(Ok(()), |what| reject(&what, SEPARATELY))
}

/// The verb, method or stage that keeps a query out of a transaction.
fn unsupported_in(query: &str) -> Option<String> {
    let language = Language::of(query);
    let verb = inspect::first_word(query);
    let methods = inspect::methods(query);

    if language == Language::JavaScript {
        let method = methods.iter().find(|method| !matches!(**method, "getSiblingDB" | "getCollection"))?;
        if !METHODS.contains(method) {
            return Some(format!("{method}()"));
        }
    } else if !VERBS.contains(&verb.as_str()) && !inspect::is_select(query) {
        return Some(verb.to_uppercase());
    }

    let is_pipeline = verb == "aggregate" || methods.contains(&"aggregate");
    output_stage(query, language).filter(|_| is_pipeline)
}

fn output_stage(pipeline: &str, language: Language) -> Option<String> {
    let tokens = language::tokens(pipeline, language);
    let keys = tokens.windows(2).filter(|pair| pair[1].text == ":");
    keys.map(|pair| language::name_of(&pair[0], Language::JavaScript)).find(|key| key == "$out" || key == "$merge")
}

async fn run_attempt(
    outer: &Shell,
    client: JettraClient,
    steps: &[Step],
    fence: Option<&Fence>,
) -> Result<Output, Failure> {
    if let Some(Fence { database, name, token }) = fence {
        client.write_batch([client.database(database).lock(name).check(*token)]).await?;
    }

    let mut shell = outer.for_attempt(client);
    for Step { statement, location } in steps {
        let result = attempt(&mut shell, statement, false).await;
        if shell.interruption == Some(Interruption::Cancellation) {
            return Err(cancelled());
        }
        result.map_err(|failure| Failure::RolledBack(Box::new(failure)).at(location.clone()))?;
    }

    if shell.signals.received().is_some() { Err(cancelled()) } else { Ok(shell.output) }
}

fn cancelled() -> Failure {
    Failure::Message("cancelled; nothing was written".into())
}
