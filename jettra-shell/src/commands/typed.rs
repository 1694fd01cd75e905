//! Arguments with mongosh values, such as `{at: ISODate('2024-05-01')}`. The node converts them to JSON, so that commands
//! and statements have one grammar.

use jettra_client::syntax::{self, Kind, Language};
use serde::de::IgnoredAny;

use super::command::Command;
use super::relaxed;
use crate::failure::Failure;
use crate::output;
use crate::shell::Shell;

/// The commands whose last argument is data to store.
const WRITES: [&str; 3] = ["insert", "update", "patch"];
/// The commands that take filters or pipelines after the name of a collection.
const QUERIES: [&str; 10] =
    ["find", "explain", "count", "aggregate", "watch", "tail", "export", "create index", "create col", "alter col"];

/// The JSON of the argument at a position, if it needs conversion.
///
/// # Errors
/// If the node rejects the text.
pub async fn convert(
    shell: &Shell,
    command: &Command,
    arguments: &[&str],
    position: usize,
) -> Result<Option<String>, Failure> {
    let is_query = QUERIES.contains(&command.name);
    let is_document = WRITES.contains(&command.name) && position + 1 == arguments.len();
    let argument = arguments[position];
    let text = argument.strip_prefix("filter=").unwrap_or(argument);
    if position == 0 || !(is_query || is_document) || !needs_node(text) {
        return Ok(None);
    }
    let (client, database) = (shell.outside(), shell.database()?);
    let parsed = client.parse_text(database, text, is_query).await.map_err(|error| Failure::in_text(error, text))?;
    if let Some(warning) = parsed.warning() {
        output::note(warning);
    }

    let json = parsed.as_str();
    Ok(Some(format!("{}{json}", &argument[..argument.len() - text.len()])))
}

/// Whether a text is an object or a list that uses more of mongosh's syntax than [`relaxed::json`] converts.
pub fn needs_node(text: &str) -> bool {
    let is_mongosh = |token: syntax::Token<'_>| match token.kind {
        Kind::Regex => true,
        Kind::Quoted => token.text.starts_with('`') || token.text.contains('\\') || token.text == "'__proto__'",
        _ => matches!(token.text, "(" | "+" | "-" | "*" | "/" | "NaN" | "Infinity" | "undefined" | "MinKey" | "MaxKey"),
    };
    text.starts_with(['{', '['])
        && serde_json::from_str::<IgnoredAny>(&relaxed::json(text)).is_err()
        && syntax::tokens(text, Language::JavaScript).any(is_mongosh)
}
