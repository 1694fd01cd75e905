//! `tail <col> [filter]`

use jettra_client::Document;

use crate::commands::command::{Argument, Command};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;
use crate::text;

/// Follows a capped collection.
pub const COMMAND: Command = Command {
    name: "tail",
    aliases: &[],
    usage: "tail <col> [filter]",
    help: "print the documents of a capped collection and each new one, one per line, until Ctrl-C",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (collection, filter) = match arguments {
        [collection] => (collection, None),
        [collection, filter] => (collection, Some(relaxed::checked("the filter", filter)?)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let (database, mut position) = (shell.database()?, None::<String>);
    let is_typed = shell.shows_constructors().await;
    loop {
        let batch = shell.client.tail::<Document>(database, collection, filter.as_deref(), position.as_deref()).await?;
        for document in &batch.documents {
            let json = text::compact(document.as_str());
            output::print_line(&match shell.layout() {
                Some(_) => output::pretty::line(&json, is_typed),
                None if is_typed => text::mongosh::with_constructors(&json),
                None => json,
            })?;
        }
        position = Some(batch.position);
    }
}
