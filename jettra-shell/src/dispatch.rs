//! Runs the command that a statement names, and handles its failure inside a transaction.

use jettra_client::nearest;

use crate::commands::{self, Command};
use crate::failure::Failure;
use crate::output::{self, Report, pretty};
use crate::parse::Statement;
use crate::shell::Shell;
use crate::text;

/// The commands that still run in a failed transaction: those that end it, and those that decide where later statements go.
const AFTER_FAILURE: &[&str] =
    &["commit", "rollback", "use", "connect", "login", "help", "clear", "exit", "format", "timing", "edit"];
/// The commands after which `it` cannot continue, because the user or the transaction of its query is gone.
const END_CURSOR: &[&str] = &["connect", "login", "logout", "commit", "rollback"];
/// The commands that `repeat` skips when it looks for the previous statement.
const NOT_REMEMBERED: &[&str] = &["repeat", "format", "timing", "edit", "it", "clear", "help", "login"];

impl Shell {
    /// Runs one statement.
    ///
    /// # Errors
    /// What the command reports, or that there is no such command.
    pub async fn run(&mut self, statement: &Statement) -> Result<Report, Failure> {
        let words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
        let ambiguous_line = statement.iter().find_map(|word| word.ambiguous_line.as_deref());
        if ambiguous_line.is_some() {
            self.previous.clear();
        } else if commands::find(&words).is_none_or(|(command, _)| !NOT_REMEMBERED.contains(&command.name)) {
            // A confirmation covers one run.
            let unconfirmed = words.strip_suffix(&["--yes"]).unwrap_or(&words);
            self.previous = unconfirmed.iter().map(|word| (*word).to_owned()).collect();
        }
        self.run_words(words, ambiguous_line).await
    }

    /// Runs the words of a statement, unless it has an ambiguous line.
    ///
    /// # Errors
    /// As [`Shell::run`].
    pub async fn run_words(&mut self, mut words: Vec<&str>, ambiguous_line: Option<&str>) -> Result<Report, Failure> {
        self.notes.clear();
        self.is_confirmed = words.pop_if(|last| *last == "--yes").is_some() || self.source_depth > 0;
        let found = commands::find(&words);
        let name = found.map_or("", |(command, _)| command.name);
        let was_in_transaction = self.transaction.is_some();
        let result = match (ambiguous_line, found) {
            (Some(line), _) => Err(ambiguous(line)),
            (None, Some((command, arguments))) => self.run_command(command, arguments).await,
            (None, None) => Err(Failure::Message(commands::unknown(&words))),
        };
        let fails_transaction = match (&result, name) {
            // Otherwise the statements that were meant for the transaction would be written one by one.
            (Err(_), _) if !was_in_transaction => means_begin(name, &words),
            // A person sees the error, and decides whether to commit.
            _ if self.is_at_prompt() || !was_in_transaction => false,
            // If the outcome is unknown, `commit` may be repeated.
            (Ok(_) | Err(Failure::Client(_)), "commit") => false,
            (_, "commit" | "rollback") => self.transaction.is_some(),
            // `connect` and `login` abandon the transaction.
            _ => result.is_err() || self.transaction.is_none(),
        };
        if fails_transaction && result.is_ok() {
            output::note(&format!("{name} aborted the transaction; its writes were discarded"));
        }
        self.is_transaction_failed |= fails_transaction;
        result
    }

    async fn run_command(&mut self, command: &Command, arguments: &[&str]) -> Result<Report, Failure> {
        let may_run = AFTER_FAILURE.contains(&command.name) || (self.is_interactive && command.name == "begin");
        if self.is_transaction_failed && !may_run {
            return Err(Failure::Message(
                "statement not run because the transaction has failed; end it with: rollback".into(),
            ));
        }
        if END_CURSOR.contains(&command.name) {
            self.close_cursor().await;
        }

        let mut converted = Vec::new();
        for position in 0..arguments.len() {
            converted.push(commands::typed::convert(self, command, arguments, position).await?);
        }
        let arguments: Vec<&str> =
            converted.iter().zip(arguments).map(|(json, text)| json.as_deref().unwrap_or(text)).collect();
        let report = (command.run)(self, &arguments).await?;
        let Report::Document(document) = &report else { return Ok(report) };

        let is_typed = self.shows_constructors().await;
        let text = match self.layout() {
            Some(_) => pretty::document(document.as_str(), is_typed, pretty::output_width()),
            None if is_typed => text::mongosh::with_constructors(&text::indented(document.as_str())),
            None => return Ok(report),
        };
        Ok(Report::Message(text, serde_json::Value::Null))
    }
}

/// Whether a statement is `begin`, or a mistyped one.
fn means_begin(name: &str, words: &[&str]) -> bool {
    let resembles = |at: usize, word| words.get(at).is_some_and(|typed| nearest(typed, [word].into_iter()).is_some());
    // A mistyped `login` resembles `begin` too.
    let is_mistyped = (resembles(0, "begin") && !words[0].starts_with(['l', 'L']))
        || (resembles(0, "start") && resembles(1, "transaction"));
    name == "begin" || (name.is_empty() && is_mistyped)
}

fn ambiguous(line: &str) -> Failure {
    let line: String = line.chars().take(60).collect();
    Failure::Message(format!(
        "the line {line:?} could continue the query before it or be a command of its own, so neither was run; end the query with \
         ';', or join the two lines"
    ))
}
