//! The values of `--arg` and `--argjson`, which statements name as `$name`.
//!
//! A statement is split into words before any value is bound, so no value can end it or change its command.
//!
//! - `query`: SQL and JQL, whose values the node binds
//! - `literal`: mongosh and JSON, where a value becomes a literal
//! - `arguments`: the words of shell commands

mod arguments;
mod literal;
mod query;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use jettra_client::json::JsonText;
use jettra_client::syntax::{Kind, Token};

pub use arguments::IdForm;
pub use literal::TYPE_KEYS;
pub use query::BoundQuery;

use crate::failure::Failure;

/// The parameters of a session.
#[derive(Debug, Clone, Default)]
pub struct Parameters(BTreeMap<String, Parameter>);

#[derive(Debug, Clone)]
struct Parameter {
    /// With its `$`.
    name: String,
    json: JsonText,
    /// The value, if it is a string.
    text: Option<String>,
}

impl Parameters {
    /// Defines a string.
    ///
    /// # Errors
    /// If the name is invalid or already defined.
    pub fn add_text(&mut self, name: &str, text: &str) -> Result<(), String> {
        self.add_json(name, &serde_json::Value::from(text).to_string())
    }

    /// Defines any JSON value. Numbers keep their digits.
    ///
    /// # Errors
    /// If the name is invalid or already defined, or the value is not JSON.
    pub fn add_json(&mut self, name: &str, json: &str) -> Result<(), String> {
        if !is_name(name) {
            return Err(format!("invalid parameter name {name:?}; use a letter or '_', then letters, digits and '_'"));
        }
        let json: JsonText = serde_json::from_str(json)
            .map_err(|error| format!("--argjson {name} is not JSON ({error}); use --arg for text"))?;

        let parameter = Parameter { name: format!("${name}"), text: serde_json::from_str(json.get()).ok(), json };
        match self.0.insert(name.to_owned(), parameter) {
            None => Ok(()),
            Some(_) => Err(format!("the parameter {name} is defined twice")),
        }
    }

    /// The name, with its `$`, of a parameter that has this text.
    pub fn name_of_text(&self, text: &str) -> Option<&str> {
        let parameter = self.0.values().find(|parameter| parameter.text.as_deref() == Some(text))?;
        Some(&parameter.name)
    }

    /// The parameter that a word such as `$id` names, or `None` for any other word.
    fn named_by(&self, word: &str) -> Result<Option<&Parameter>, Failure> {
        let Some(name) = word.strip_prefix('$').filter(|name| is_name(name)) else {
            return Ok(None);
        };
        let undefined =
            || Failure::Message(format!("{word} is not defined; pass --arg {name} VALUE, or quote the word"));
        self.0.get(name).map(Some).ok_or_else(undefined)
    }

    /// The parameter that a token names. Keys such as `$gt:` and parts of paths such as `owner.$id` name none.
    fn at(&self, tokens: &[Token<'_>], index: usize) -> Result<Option<&Parameter>, Failure> {
        let text = |index: usize| tokens.get(index).map_or("", |token| token.text);
        let is_key = text(index + 1) == ":" && text(index + 2) != ":";
        let is_in_path = text(index + 1) == "." || (index > 0 && text(index - 1) == ".");

        if tokens[index].kind != Kind::Word || is_key || is_in_path {
            return Ok(None);
        }
        self.named_by(text(index))
    }
}

impl Parameter {
    /// The error for a text where the statement takes the name of a field.
    fn is_not_a_field(&self) -> Failure {
        Failure::Message(format!("{} is a value and cannot name a field; write the field in the statement", self.name))
    }

    /// The error for a `*` where it stands for all databases, collections or indexes.
    fn is_not_a_wildcard(&self) -> Failure {
        Failure::Message(format!(
            "{} is one value, but its * would be a wildcard here; write the * in the statement",
            self.name
        ))
    }
}

fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}
