//! `[sql] <query>`

use jettra_client::wire::{CommandAnswer, Effect, PlanReport};
use jettra_client::{CommandOutput, Document, StatementOutput};
use serde_json::{Value, json};

use super::question::{self, Run};
use super::{explain, strict};
use crate::commands::command::{Command, exactly};
use crate::commands::documents;
use crate::commands::users::create_user::new_password;
use crate::failure::Failure;
use crate::language::{self, inspect};
use crate::output::{Format, Report, RowKind};
use crate::parameters::BoundQuery;
use crate::remedies;
use crate::results::Columns;
use crate::shell::Shell;
use crate::text::{self, counted};

/// Runs an SQL, JQL or mongosh statement.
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
    let mut bound = shell.parameters.bind_query(query)?;
    let query = &bound.text.clone();
    let methods = inspect::methods(query);
    if methods.last() == Some(&"help") {
        return Ok(crate::commands::help::of_method(&inspect::receiver_name(query).unwrap_or_default()));
    }

    let is_about_cluster = shell.database.is_none() && inspect::first_word(query) == "rs";
    let database = if is_about_cluster { "admin" } else { shell.database()? };
    let with_hint = |failure| with_line_hint(failure, query);
    question::ask(shell, database, &mut bound, Run::Whole).await.map_err(with_hint)?;
    bind_prompted_passwords(&mut bound)?;
    let (output, effect) = strict::send(shell, database, &mut bound).await.map_err(with_hint)?;

    let is_empty = match &output {
        StatementOutput::Rows(rows) => rows.buffered().is_empty(),
        StatementOutput::Value(value) => matches!(value.as_str().trim(), "null" | "0"),
    };
    let collections = inspect::collections(query);
    shell.note_warnings(output.warning(), &collections, is_empty).await;
    report_effect(shell, query, effect).await?;
    shell.advise_on_fields(&collections, || language::fields(query)).await;

    let output = match output {
        StatementOutput::Rows(rows) => {
            return shell.list(rows, row_kind(query, &methods), Columns::of_query(&bound)).await;
        }
        StatementOutput::Value(value) => value,
    };
    // A projected document could pass for a summary.
    if methods.iter().any(|method| method.starts_with("findOne") || *method == "findAndModify")
        && !methods.contains(&"explain")
    {
        return shown(&output);
    }
    if let Some(answer) = output.answer() {
        let json = if methods.contains(&"bulkWrite") { output.parse()? } else { json!(answer) };
        let sentence = said(shell, &answer).await;
        let is_count = answer.count.is_some_and(|count| answer.message == count.to_string()) && answer.ids.is_empty();
        return Ok(match is_count {
            true if shell.prints_only_results() || shell.result_format() == Format::Value => {
                Report::Message(sentence, json!({"count": answer.count}))
            }
            true => Report::Message(sentence, json),
            false => Report::Confirmation(sentence, json),
        });
    }
    if let Ok(explanation) = output.parse::<PlanReport>() {
        return Ok(explain::report(&explanation, &output.parse()?));
    }
    shown(&output)
}

/// Adds the note of a write without an effect, and applies `--must-find`.
async fn report_effect(shell: &mut Shell, query: &str, effect: Option<Effect>) -> Result<(), Failure> {
    if inspect::may_do_nothing(query) {
        return Ok(());
    }

    let is_destructive = inspect::warning(query).is_some() && inspect::first_word(query) != "rs";
    if effect.is_none() && !is_destructive {
        return Ok(());
    }
    let dropped = inspect::receiver_name(query).filter(|_| inspect::methods(query).contains(&"drop"));
    let dropped = dropped.filter(|name| !name.is_empty());
    shell.require_effect(effect, async |shell| shell.suggest_collection(&dropped?).await).await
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
        [] => text::plain(&remedies::for_shell(&answer.message)),
        ids => format!("Saved {}{at}", counted(ids.len() as u64, "document")),
    }
}

/// Asks for the value of each `passwordPrompt()`, and replaces the call with a parameter of the same length.
fn bind_prompted_passwords(query: &mut BoundQuery<'_>) -> Result<(), Failure> {
    for call in inspect::password_prompts(&query.text) {
        let password = jettra_client::json::JsonText::of(&new_password("the user")?).map_err(std::io::Error::other)?;
        query.values.push(password);
        query.text.replace_range(call.clone(), &format!("?{}", " ".repeat(call.len() - 1)));
    }
    Ok(())
}

fn row_kind(query: &str, methods: &[&str]) -> RowKind {
    match inspect::first_word(query).as_str() {
        _ if inspect::is_select(query) => RowKind::Select,
        word if word == "aggregate" || methods.contains(&"aggregate") => RowKind::Pipeline,
        _ => RowKind::Documents,
    }
}

/// One value, or none.
fn shown(output: &CommandOutput) -> Result<Report, Failure> {
    let one: Option<Document> = output.parse()?;
    Ok(one.map_or_else(|| Report::Message("(no document)".into(), Value::Null), Report::Document))
}
