//! Binds the parameters in the arguments of a shell command.
//!
//! Commands read their arguments from text. A value is written so that the command reads exactly that value, and is
//! rejected if the command could take it for an option, a wildcard, a list or JSON.

use jettra_client::syntax;

use super::{Parameter, Parameters};
use crate::commands::{Argument, Command};
use crate::failure::Failure;
use crate::language::mongosh::Role;
use crate::parse::{Kind, Word};

/// The options whose text lists fields.
const FIELD_OPTIONS: [&str; 6] = ["sort", "fields", "key", "types", "records", "filter"];

/// The options whose text is a list with commas.
const LIST_OPTIONS: [&str; 5] = ["dbs", "grant", "revoke", "roles", "skip"];

/// The options that are bare words, at a position that also takes a value.
const KEYWORDS: [(&str, &str); 11] = [
    ("set retention", "default"),
    ("change user", "password"),
    ("change password", "keep-connections"),
    ("schedule backups", "continuous"),
    ("schedule backups", "remove-uploaded"),
    ("change user", "keep-connections"),
    ("change user", "retain-old"),
    ("change user", "discard-old"),
    ("change password", "retain-old"),
    ("change password", "discard-old"),
    ("alter backup schedule", "acknowledge"),
];

/// How the ids of the current database are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IdForm {
    /// In a `json` database, every id is a string.
    Text,
    /// In a `bson` database, the quotes distinguish `"5"` from `5`.
    Json,
}

impl Parameters {
    /// Whether the result of [`Parameters::bind_arguments`] depends on the [`IdForm`].
    pub fn has_id(&self, command: &Command, arguments: &[Word]) -> bool {
        arguments.iter().enumerate().any(|(position, word)| {
            command.argument(position) == Argument::Id
                && word.kind() == Kind::Plain
                && matches!(self.named_by(&word.text), Ok(Some(_)))
        })
    }

    /// The texts of a command's arguments. A query stays unchanged; see [`Parameters::bind_query`].
    ///
    /// # Errors
    /// If a parameter is not defined, or would be more than a value.
    pub fn bind_arguments(&self, command: &Command, arguments: &[Word], ids: IdForm) -> Result<Vec<String>, Failure> {
        let bind = |(position, word): (usize, &Word)| {
            let place = Place { command, position, option: option_before(command, &arguments[..position]) };
            match word.kind() {
                // A topic may be an operator.
                _ if command.name == "help" => Ok(word.text.clone()),
                // Each repetition binds its own statement, which follows the options.
                _ if command.name == "repeat" && !is_repeat_option(&arguments[..position]) => Ok(word.text.clone()),
                Kind::Quoted | Kind::Text => Ok(word.text.clone()),
                Kind::Plain | Kind::Json if command.name == "login" => self.bind_secret(&word.text),
                Kind::Json => self.bind_literals(&word.text, place.role(&word.text)),
                Kind::Plain => self.bind_word(&word.text, place, ids),
            }
        };
        arguments.iter().enumerate().map(bind).collect()
    }

    /// Binds a user name or a password, which can be any text, and which no error may quote.
    fn bind_secret(&self, word: &str) -> Result<String, Failure> {
        match self.named_by(word) {
            Ok(Some(parameter)) => Ok(parameter.as_id(IdForm::Text)),
            Ok(None) => Ok(word.to_owned()),
            Err(_) => Err(Failure::Message(
                "an argument of login is a parameter that is not defined; pass it with --arg, or quote the word".into(),
            )),
        }
    }

    fn bind_word(&self, word: &str, place: Place<'_>, ids: IdForm) -> Result<String, Failure> {
        let is_id = place.command.argument(place.position) == Argument::Id;
        if let Some(parameter) = self.named_by(word)? {
            if is_id {
                return Ok(parameter.as_id(ids));
            }
            let is_list = place.command.name == "create user" && place.position > 0;
            return parameter.as_one_value(parameter.as_argument(place)?, place.command, is_list);
        }
        if is_id && word.ends_with(')') {
            return self.bind_literals(word, Role::Document);
        }

        if let Some((option, value)) = word.split_once('=')
            && let Some(parameter) = self.named_by(value)?
        {
            let is_list = LIST_OPTIONS.contains(&option);
            let value = parameter.as_one_value(parameter.as_option(option)?, place.command, is_list)?;
            return Ok(format!("{option}={value}"));
        }

        let mut names = word.match_indices('$').map(|(at, _)| &word[at + 1..at + syntax::word_len(&word[at..])]);
        match names.find(|name| self.0.contains_key(*name)) {
            Some(name) => Err(Failure::Message(format!(
                "${name} must be a whole word, unlike in {word}; pass all of it with --arg"
            ))),
            None => Ok(word.to_owned()),
        }
    }

    /// Whether a word stands for a text, which nothing may interpret further.
    pub fn is_text(&self, word: &Word) -> bool {
        word.kind() == Kind::Plain && matches!(self.named_by(&word.text), Ok(Some(Parameter { text: Some(_), .. })))
    }
}

/// Whether the word after `before` is the value of one of the options of `repeat`.
fn is_repeat_option(before: &[Word]) -> bool {
    before.len() % 2 == 1 && before.iter().step_by(2).all(|word| word.text.starts_with("--"))
}

/// The position of an argument.
#[derive(Clone, Copy)]
struct Place<'a> {
    command: &'a Command,
    position: usize,
    /// The option that it is the value of, without dashes.
    option: Option<&'a str>,
}

impl Place<'_> {
    /// The role of the JSON in `word`.
    fn role(self, word: &str) -> Role {
        let own_option = word.split_once('=').map(|(option, _)| option).filter(|_| !word.starts_with(['{', '[']));
        match (own_option.or(self.option), self.command.name) {
            (Some("filter"), _) => Role::Filter,
            (Some("sort" | "fields"), _) => Role::Paths,
            (Some(_), _) => Role::Options,
            _ if self.command.argument(self.position) == Argument::Id => Role::Document,
            (None, "insert" | "update" | "patch" | "batch") => Role::Document,
            (None, "find" | "explain" | "count" | "watch" | "tail" | "show changes") => Role::Filter,
            (None, "aggregate") => Role::Stage,
            (None, _) => Role::Options,
        }
    }

    /// Whether the command expects JSON here.
    fn takes_json(self) -> bool {
        let is_name = matches!(self.command.argument(self.position), Argument::Collection);
        let has_options = matches!(self.command.name, "create col" | "alter col" | "check rules");
        let first = usize::from(matches!(self.command.name, "create col" | "alter col"));
        !is_name && (self.role("") != Role::Options || (has_options && self.position >= first))
    }
}

/// The option whose value follows `before`, such as `limit` after `find c --limit`.
fn option_before<'a>(command: &'a Command, before: &[Word]) -> Option<&'a str> {
    let usage = if command.name == "explain" { crate::commands::FIND_USAGE } else { command.usage };
    let word = before.get(usize::from(command.argument(0) == Argument::Collection)..)?.last()?;
    let name = word.text.trim_start_matches("--");

    // The usage shows such an option as `[--limit N]`.
    let options = usage.split("[--").skip(1).filter_map(|option| option.split(']').next()?.split_once(' '));
    options.map(|(option, _)| option).find(|option| option.eq_ignore_ascii_case(name))
}

impl Parameter {
    fn as_id(&self, ids: IdForm) -> String {
        match (&self.text, ids) {
            (Some(text), IdForm::Text) => text.clone(),
            _ => self.json.get().to_owned(),
        }
    }

    fn as_option(&self, option: &str) -> Result<String, Failure> {
        match &self.text {
            None => Ok(self.json.get().to_owned()),
            Some(_) if matches!(option, "filter" | "collation") => Err(self.is_not_json()),
            Some(_) if FIELD_OPTIONS.contains(&option) => Err(self.is_not_a_field()),
            Some(text) => self.unless(text.trim_start().starts_with(['{', '[']) && option == "hint", text),
        }
    }

    fn as_argument(&self, place: Place<'_>) -> Result<String, Failure> {
        let command = place.command;
        let Some(text) = &self.text else { return Ok(self.json.get().to_owned()) };
        if let Some(option) = place.option {
            return self.as_option(option).and_then(|text| self.unless(text.starts_with("--"), &text));
        }
        if place.takes_json() {
            return Err(self.is_not_json());
        }
        if command.argument(place.position) == Argument::Field {
            return Err(self.is_not_a_field());
        }

        let is_optional = place.position >= command.required_arguments();
        let is_syntax = match command.name {
            _ if text.starts_with('-') => true,
            "end token" => text == "all",
            // It would be taken for a query.
            "explain" => text.contains(char::is_whitespace) || text.contains('('),
            _ if !is_optional => false,
            _ => (command.usage.contains('=') && text.contains('=')) || KEYWORDS.contains(&(command.name, text)),
        };
        self.unless(is_syntax, text)
    }

    /// Rejects a bound text that the command could read as several values, or as all.
    fn as_one_value(&self, text: String, command: &Command, is_list: bool) -> Result<String, Failure> {
        let name = &self.name;
        let command = command.name;
        if text.trim().is_empty() {
            return Err(Failure::Message(format!(
                "{name} is empty, which {command} could read as all or as its default; write that in the statement"
            )));
        }
        if text.trim() == "*" || (is_list && text.split([',', '@']).any(|part| part.trim() == "*")) {
            return Err(self.is_not_a_wildcard());
        }
        if is_list && text.contains(',') {
            return Err(Failure::Message(format!(
                "{name} is one value, but {command} would read it as a list; write the list in the statement"
            )));
        }
        Ok(text)
    }

    fn unless(&self, is_syntax: bool, text: &str) -> Result<String, Failure> {
        if !is_syntax {
            return Ok(text.to_owned());
        }
        Err(Failure::Message(format!("{} is a value, but the command would read {text:?} as an option", self.name)))
    }

    fn is_not_json(&self) -> Failure {
        Failure::Message(format!("{} is text, but the command takes JSON here; pass it with --argjson", self.name))
    }
}
