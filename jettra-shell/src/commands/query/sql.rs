//! `sql <query>`, and the query alone

use jettra_client::wire::{CommandAnswer, PlanReport};
use jettra_client::{CommandOutput, Document};
use serde_json::{Value, json};

use super::explain;
use super::inspect;
use crate::commands::command::{Command, exactly};
use crate::commands::documents;
use crate::failure::Failure;
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Runs a text of a query language.
pub const COMMAND: Command = Command {
    name: "sql",
    aliases: &[],
    usage: "[sql] <SELECT ..., FIND IN ..., db.<col>.find(...), ...>",
    help: "run a SQL, JQL or mongosh statement; the word sql is optional",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [query] = exactly(arguments, &COMMAND)?;
    if query.is_empty() {
        return Err(Failure::Usage(COMMAND.usage));
    }
    if let Some(warning) = inspect::warning(query) {
        shell.confirm(&format!("{warning} Continue?"))?;
    }
    let output = shell.client.command_with(shell.database()?, query, &[], &shell.reading()).await;
    let output = output.map_err(|error| with_line_hint(Failure::in_text(error, query), query))?;
    if let Some(warning) = output.warning() {
        note(warning);
    }

    let is_empty = matches!(output.as_str().trim(), "[]" | "null" | "0");
    shell.note_missing(&inspect::collections(query), is_empty).await;
    let methods = inspect::methods(query);
    // A projected document could pass for a summary.
    if methods.iter().any(|method| method.starts_with("findOne")) && !methods.contains(&"explain") {
        return shown(&output, query);
    }
    if let Some(answer) = output.answer() {
        let json = if methods.contains(&"bulkWrite") { output.parse()? } else { json!(answer) };
        return Ok(Report::Message(said(shell, &answer).await, json));
    }
    if let Ok(explanation) = output.parse::<PlanReport>() {
        return Ok(explain::report(&explanation));
    }
    shown(&output, query)
}

/// Explains a syntax error after a line break, where the user may have meant to start another command.
fn with_line_hint(failure: Failure, query: &str) -> Failure {
    match failure {
        Failure::Located(failure, place)
            if query.contains('\n') && failure.to_string().starts_with("expected the end") =>
        {
            let hint = "note: a line that is not a command continues the query before it, so nothing was run; end a query with ';'";
            Failure::Located(failure, format!("{place}\n{hint}"))
        }
        failure => failure,
    }
}

async fn said(shell: &Shell, answer: &CommandAnswer) -> String {
    let at = answer.rev.map(|rev| format!(" {}", crate::output::written_at(rev))).unwrap_or_default();
    match &answer.ids[..] {
        [id] if *id == answer.message => format!("Saved {}{at}", documents::id::shown(shell, id).await),
        [] => text::plain(&answer.message),
        ids => format!("Saved {}{at}", counted(ids.len() as u64, "document")),
    }
}

/// Rows, documents, values, or one document or none.
fn shown(output: &CommandOutput, query: &str) -> Result<Report, Failure> {
    if !output.as_str().starts_with('[') {
        let one: Option<Document> = output.parse()?;
        return Ok(one.map_or_else(|| Report::Message("(no document)".into(), Value::Null), Report::Document));
    }
    let rows: Vec<Document> = output.parse()?;
    let are_documents = rows.iter().all(|row| row.as_str().starts_with('{'));
    // What SQL selects are columns; the other languages show documents.
    let makes_rows = matches!(inspect::first_word(query).as_str(), "select" | "aggregate")
        || inspect::methods(query).contains(&"aggregate");
    Ok(if are_documents && !makes_rows { Report::Documents(rows) } else { Report::Rows(rows) })
}
