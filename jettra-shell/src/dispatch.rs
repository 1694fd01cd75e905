//! Runs the command that a statement names, and handles its failure inside a transaction.

use jettra_client::{ValueModel, nearest};

use crate::commands::{self, Command};
use crate::failure::Failure;
use crate::output::{self, Format, Report, pretty};
use crate::parameters::IdForm;
use crate::parse::Word;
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
    /// If the command is unknown or fails.
    pub async fn run(&mut self, statement: &[Word]) -> Result<Report, Failure> {
        if statement.iter().any(|word| word.ambiguous_line.is_some()) {
            self.previous.clear();
        } else if commands::named_by(statement).is_none_or(|(command, _)| !NOT_REMEMBERED.contains(&command.name)) {
            // A confirmation covers one run.
            self.previous = without_confirmation(statement).to_vec();
        }
        self.run_unremembered(statement).await
    }

    /// Runs a statement that `repeat` will not see as the previous one.
    pub async fn run_unremembered(&mut self, typed: &[Word]) -> Result<Report, Failure> {
        let statement = without_confirmation(typed);
        self.notes.clear();
        self.had_no_effect = false;
        self.is_confirmed = statement.len() < typed.len() || self.source_depth > 0;

        let words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
        let name = commands::find(&words).map_or("", |(command, _)| command.name);
        let was_in_transaction = self.transaction.is_some();
        let result = match commands::recognize(statement) {
            Ok((command, arguments)) => self.run_command(command, arguments).await,
            // As a command, `db` would end an SQL query that has a column of that name on a line of its own.
            Err(_) if words == ["db"] => self.database().map(|name| Report::Message(text::plain(name), name.into())),
            Err(failure) => Err(failure),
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

    async fn run_command(&mut self, command: &Command, arguments: &[Word]) -> Result<Report, Failure> {
        let may_run = AFTER_FAILURE.contains(&command.name) || (self.is_interactive && command.name == "begin");
        if self.is_transaction_failed && !may_run {
            return Err(Failure::Message(
                "statement not run because the transaction has failed; end it with: rollback".into(),
            ));
        }
        if END_CURSOR.contains(&command.name) {
            self.close_cursor().await;
        }

        let bound = self.bind(command, arguments).await?;
        let words = arguments;
        let arguments: &[&str] = &bound.iter().map(String::as_str).collect::<Vec<_>>();

        let mut converted = Vec::new();
        for (position, word) in words.iter().enumerate() {
            let is_text = self.parameters.is_text(word);
            converted.push(if is_text {
                None
            } else {
                commands::typed::convert(self, command, arguments, position).await?
            });
        }
        let arguments: Vec<&str> =
            converted.iter().zip(arguments).map(|(json, text)| json.as_deref().unwrap_or(text)).collect();

        let report = match (command.run)(self, &arguments).await {
            Err(failure) if let ("sql", [query]) = (command.name, &arguments[..]) => {
                return Err(commands::with_missing_name(failure, query));
            }
            result => result?,
        };

        // `json` has one value for each command.
        if self.had_no_effect && matches!(report, Report::Confirmation(..)) && self.result_format() != Format::Json {
            return Ok(Report::Nothing);
        }
        let Report::Document(document) = &report else { return Ok(report) };

        let is_typed = self.shows_constructors().await;
        let text = match self.layout() {
            Some(_) => pretty::document(document.as_str(), is_typed, pretty::output_width()),
            None if is_typed => text::mongosh::with_constructors(&text::indented(document.as_str())),
            None => return Ok(report),
        };
        Ok(Report::Message(text, serde_json::Value::Null))
    }

    async fn bind(&self, command: &Command, arguments: &[Word]) -> Result<Vec<String>, Failure> {
        let has_typed_id = self.parameters.has_id(command, arguments)
            && self.outside().database(self.database()?).model().await? == Some(ValueModel::Bson);
        self.parameters.bind_arguments(command, arguments, if has_typed_id { IdForm::Json } else { IdForm::Text })
    }
}

/// A statement without its final `--yes`.
pub fn without_confirmation(statement: &[Word]) -> &[Word] {
    match statement {
        [before @ .., last] if last.text == "--yes" => before,
        _ => statement,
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
