//! `restore <file> <db> [from=…] [col=…] [as=…] [at=…]`

use std::path::Path;

use jettra_client::Restore;
use serde_json::json;

use crate::commands::command::Command;
use crate::commands::files::{expand_home, file_error, named};
use crate::failure::Failure;
use crate::output::progress::{Progress, transferred, with_progress};
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Restores a database.
pub const COMMAND: Command = Command {
    name: "restore",
    aliases: &[],
    usage: "restore <file> <db> [from=<db in the backup>] [col=<collection> [as=<new name>]] [at=<revision or time>] \
            [ttl=false] [skip=<collection>,…]",
    help: "replace a database with its copy in a backup, or with col= restore a single collection; at= restores an \
           earlier point in time, and requires a backup of all databases; ttl=false omits TTL indexes, so that \
           expired documents are not deleted; skip= restores collections without their documents; \
           a file name with a slash is a local file",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [file, database, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let mut wanted = Restore::new(*database);
    let mut is_whole = true;
    for (name, value) in named(more, COMMAND.usage)? {
        is_whole &= name != "col";
        wanted = match name {
            "from" => wanted.from(value),
            "col" => wanted.collection(value),
            "as" => wanted.named(value),
            "at" => wanted.at(value),
            "skip" => value.split(',').fold(wanted, Restore::skip),
            "ttl" if value == "false" => wanted.without_ttl(),
            "ttl" if value == "true" => wanted,
            _ => return Err(Failure::Usage(COMMAND.usage)),
        };
    }
    if is_whole {
        let question = format!("Replace the database {} with its copy in the backup?", text::plain(database));
        shell.confirm(&question)?;
    }
    let report = if file.contains(['/', '\\']) {
        let file = &*expand_home(file);
        let length = std::fs::metadata(Path::new(file)).map_err(|e| file_error(file, &e))?.len();
        shell.client.restore_file_with_report(file, &wanted, transferred("sent", length)).await?
    } else {
        let client = &shell.client;
        let documents = async || client.restoring().await.ok()?.first().copied().map(Progress::Count);
        with_progress("documents", client.restore_with_report(file, &wanted), documents).await?
    };
    report.warning.as_deref().into_iter().for_each(note);

    let done = report.restored;
    let mut said = format!("Restored {} with {}", text::plain(database), counted(done.documents, "document"));
    if let Some(failed) = done.failed {
        said += &format!("\n{} could not be restored:", counted(failed, "file"));
        done.errors.iter().for_each(|error| said += &format!("\n  {}", text::plain(error)));
    }
    Ok(Report::Message(said, json!(done)))
}
