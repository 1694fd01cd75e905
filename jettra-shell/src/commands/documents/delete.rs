//! `delete <col> <id>`

use jettra_client::JettraClient;
use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Deletes a document.
pub const COMMAND: Command = Command {
    name: "delete",
    aliases: &[],
    usage: "delete <col> <id>",
    help: "delete a document (its previous versions remain in its history)",
    arguments: &[Argument::Collection, Argument::Id],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, id] = exactly(arguments, &COMMAND)?;
    let id = &super::id::resolve_in(shell, &COMMAND, collection, id).await?;
    let database = shell.database()?.to_owned();

    // A delete alone does not conflict with that of another transaction, so both would find the document. A read does.
    if shell.is_in_transaction() && shell.settings.must_find {
        shell.client.get_document(&database, collection, id).await?;
    }

    let delete = async |client: JettraClient| client.delete_document(&database, collection, id).await;
    let ((), mut effect) = shell.client.with_effect(delete).await?;
    if let Some(effect) = effect.as_mut().filter(|effect| effect.found_nothing()) {
        effect.note = Some(format!("document {id} of {collection} does not exist, so nothing was deleted"));
    }

    let suggest = async |shell: &mut Shell| match shell.missing_collections(&[collection], true).await.pop() {
        Some(notice) => Some(notice),
        None => id_of_other_type(shell, &database, collection, id).await,
    };
    shell.require_effect(effect, suggest).await?;
    Ok(Report::status(format!("Deleted {}", super::id::shown(shell, id).await), "deleted"))
}

/// In a `bson` database, names the id that has the same text as `id` but another type, if a document has it.
async fn id_of_other_type(shell: &Shell, database: &str, collection: &str, id: &str) -> Option<String> {
    let string = serde_json::from_str::<String>(id).ok();
    let text = string.as_deref().unwrap_or(id);
    let is_number = text.parse::<serde_json::Number>().is_ok();

    // A parameter cannot be replaced by its value, so the suggestion keeps its name.
    let parameter = shell.parameters.name_of_text(text);
    let (other, written) = if text.len() == 24 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        (json!({"$oid": text}).to_string(), format!("ObjectId({})", parameter.unwrap_or(text)))
    } else if is_number && string.is_some() {
        let option = if parameter.is_some() { ", passed with --argjson," } else { "" };
        (text.to_owned(), format!("the number {text}{option}"))
    } else if is_number {
        (json!(text).to_string(), format!("the string '\"{text}\"'"))
    } else {
        return None;
    };

    if !shell.is_bson().await {
        return None;
    }
    let document = shell.outside().get_document(database, collection, &other).await.ok()?;
    document.map(|_| format!("{written} would match"))
}
