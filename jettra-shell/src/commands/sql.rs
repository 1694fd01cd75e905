//! `sql <query>`, and the query alone

use jettra_client::wire::{CommandAnswer, Explanation};
use jettra_client::{CommandOutput, Document};
use serde_json::{Value, json};

use super::{Command, exactly, explain};
use crate::failure::Failure;
use crate::language::behind_comments;
use crate::report::{Report, counted};
use crate::shell::Shell;
use crate::text;

/// Runs a text of a query language.
pub const COMMAND: Command = Command {
    name: "sql",
    aliases: &[],
    usage: "[sql] <SELECT ..., FIND IN ..., db.<col>.find(...), ...>",
    help: "run SQL, JQL or what is typed in mongosh; the word sql may be left out",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [query] = exactly(arguments, &COMMAND)?;
    if query.is_empty() {
        return Err(Failure::Usage(COMMAND.usage));
    }
    if deletes(query) {
        shell.confirm("It deletes what it names. Go on?")?;
    }
    let output = shell.client.command_with(shell.database()?, query, &[], &shell.reading()).await;
    let output = output.map_err(|error| Failure::in_text(error, query))?;
    if let Some(answer) = output.answer() {
        return Ok(Report::Said(said(&answer), json!(answer)));
    }
    if let Ok(explanation) = output.parse::<Explanation>() {
        return Ok(explain::report(&explanation));
    }
    shown(&output, query)
}

/// Whether documents, indexes or collections go by it. What only looks so is asked about too.
fn deletes(query: &str) -> bool {
    let text: String = behind_comments(query).chars().filter(|c| !c.is_whitespace()).collect::<String>().to_lowercase();
    let methods = [".drop(", ".dropindex(", ".deletemany(", ".deleteone(", ".remove("];
    ["delete", "drop"].iter().any(|word| text.starts_with(word)) || methods.iter().any(|method| text.contains(method))
}

fn said(answer: &CommandAnswer) -> String {
    let at = answer.rev.map(|rev| format!(" {}", crate::report::written_at(rev))).unwrap_or_default();
    match &answer.ids[..] {
        [id] if *id == answer.message => format!("Saved {}{at}", text::plain(id)),
        [] => text::plain(&answer.message),
        ids => format!("Saved {}{at}", counted(ids.len() as u64, "document")),
    }
}

/// Rows, documents, values, or one document or none.
fn shown(output: &CommandOutput, query: &str) -> Result<Report, Failure> {
    if !output.as_str().starts_with('[') {
        let one: Option<Document> = output.parse()?;
        return Ok(one.map_or_else(|| Report::Said("(no document)".into(), Value::Null), Report::Document));
    }
    let rows: Vec<Document> = output.parse()?;
    let are_documents = rows.iter().all(|row| row.as_str().starts_with('{'));
    // What SQL selects are columns; the other languages show documents.
    let query = behind_comments(query);
    let selects = query.get(.."select".len()).is_some_and(|first| first.eq_ignore_ascii_case("select"));
    let makes_rows =
        query.contains("aggregate(") || query.get(..9).is_some_and(|first| first.eq_ignore_ascii_case("aggregate"));
    Ok(if are_documents && !selects && !makes_rows { Report::Documents(rows) } else { Report::Rows(rows) })
}
