//! `delete <col> <id>`

use crate::commands::command::{Argument, Command, exactly};
use crate::effects::{Claim, Item};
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
    let id = &super::id::resolve_in(shell, collection, id).await?;
    let database = shell.database()?.to_owned();

    let document = Item::Document { database: database.clone(), collection: collection.to_owned(), id: id.clone() };
    let claim = if shell.is_in_transaction() && !shell.settings.must_find {
        // The check does not see the transaction's own writes.
        let note = format!("{document} does not exist outside this transaction");
        Claim::removes(document).saying(note)
    } else {
        Claim::removes(document)
    };

    let check = shell.check(Some(claim)).await?;
    shell.client.delete_document(&database, collection, id).await?;
    shell.conclude(check).await?;
    Ok(Report::status(format!("Deleted {}", super::id::shown(shell, id).await), "deleted"))
}
