//! Warns about parameters that act as more than a value. A script may do that on purpose, so they are not rejected.

use jettra_client::syntax::Language;

use super::literal::Position;
use super::{Parameter, Parameters, is_name};
use crate::commands::{Argument, Command};
use crate::language::mongosh::Role;
use crate::parse::{Kind, Word};

/// The options whose text is a list with commas.
const LIST_OPTIONS: [&str; 5] = ["dbs", "grant", "revoke", "roles", "skip"];

impl Parameters {
    /// The warnings about a statement that has been bound without an error.
    pub fn warnings(&self, command: &Command, arguments: &[Word]) -> Vec<String> {
        // An argument of `login` may be a password. Each repetition gets its own warnings.
        if matches!(command.name, "login" | "repeat") {
            return Vec::new();
        }

        let mut warnings = Vec::new();
        for (position, word) in arguments.iter().enumerate() {
            match word.kind() {
                Kind::Plain => warnings.extend(self.warning_about_word(command, position, &word.text)),
                _ if self.0.is_empty() => {}
                Kind::Json => {
                    let role = super::arguments::role_of(command, arguments, position);
                    warnings.extend(self.warnings_about_literals(&word.text, role));
                }
                Kind::Text if Language::of(&word.text) == Language::JavaScript => {
                    warnings.extend(self.warnings_about_literals(&word.text, Role::Options));
                }
                Kind::Text => {
                    if let Some((json, role)) = super::query::json_in_jql(&word.text) {
                        warnings.extend(self.warnings_about_literals(json, role));
                    }
                }
                Kind::Quoted => {}
            }
        }
        warnings.dedup();
        warnings
    }

    fn warning_about_word(&self, command: &Command, position: usize, word: &str) -> Option<String> {
        let (option, value) = word.split_once('=').unwrap_or(("", word));
        let name = value.strip_prefix('$').filter(|name| is_name(name))?;
        if self.0.is_empty() {
            return Some(format!(
                "{value} is used as it is written, because no parameter is defined; pass --arg {name} VALUE, or quote the word"
            ));
        }

        let text = self.0.get(name)?.text.as_deref()?;
        let is_list = LIST_OPTIONS.contains(&option) || (command.name == "create user" && position > 0);
        let has_wildcard = text.trim() == "*" || (is_list && text.split([',', '@']).any(|part| part.trim() == "*"));

        if command.argument(position) == Argument::Id {
            None
        } else if text.trim().is_empty() {
            Some(format!("{value} is empty, which {} may read as all, or as its default", command.name))
        } else if has_wildcard {
            Some(wildcard(value))
        } else if is_list && text.contains(',') {
            Some(format!("{value} has a comma, so {} reads it as a list", command.name))
        } else {
            None
        }
    }

    fn warnings_about_literals(&self, text: &str, root: Role) -> Vec<String> {
        let uses = self.uses(text, root).unwrap_or_default();
        uses.iter().filter_map(|used| used.parameter.warning_at(used.position)).collect()
    }
}

impl Parameter {
    fn warning_at(&self, position: Position) -> Option<String> {
        match position {
            Position::Structure | Position::Unknown if self.text.as_deref() == Some("*") => Some(wildcard(&self.name)),
            Position::Unknown => super::literal::dollar_strings(self.json.get(), false).next().map(|string| {
                let name = &self.name;
                format!(
                    "{name} contains {string:?}, which may be evaluated as an operator or a field here; in an expression, \
                     {{$literal: {name}}} keeps it a value"
                )
            }),
            _ => None,
        }
    }
}

fn wildcard(name: &str) -> String {
    format!("{name} has the wildcard *, which may stand for all databases, collections or indexes here")
}
