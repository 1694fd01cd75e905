//! `get <col> <id>`

use jettra_client::{Error, ErrorCode};

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Shows a document.
pub const COMMAND: Command = Command {
    name: "get",
    aliases: &[],
    usage: "get <col> <id>",
    help: "show a document; in a bson database the id may be a number, ObjectId('…') or Extended JSON",
    arguments: &[Argument::Collection, Argument::Id],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, id] = exactly(arguments, &COMMAND)?;
    let resolved = super::id::resolve(shell, id).await?;
    super::id_or_filter::reject_filter(shell, &COMMAND, collection, &resolved).await?;
    let database = shell.database()?;
    let document = shell.client.get_document(database, collection, &resolved).await;
    // A failed read does not show that no document has the string as its id.
    let is_absent = matches!(document, Ok(None) | Err(Error::Server { code: ErrorCode::BadRequest, .. }));
    if is_absent
        && let Some(object_id) = super::id::as_object_id(shell, id).await
        && let Some(document) = shell.client.get_document(database, collection, &object_id).await?
    {
        return Ok(Report::Document(document));
    }

    let missing =
        || Failure::NotFound(format!("{collection} has no document {id:?}; list them with: find {collection}"));
    document?.map(Report::Document).ok_or_else(missing)
}
