//! `verify backup <file>`

use serde_json::json;

use super::options::identities;
use crate::commands::command::Command;
use crate::commands::files::named;
use crate::failure::Failure;
use crate::output::progress::with_progress;
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Checks a backup.
pub const COMMAND: Command = Command {
    name: "verify backup",
    aliases: &[],
    usage: "verify backup <file> [identity=<key file>]",
    help: "check the integrity of a backup on the node that stores it; without identity=, only the checksum of an \
           encrypted backup",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [file, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let options = named(more, COMMAND.usage)?;
    if options.iter().any(|(name, _)| *name != "identity") {
        return Err(Failure::Usage(COMMAND.usage));
    }

    let keys = identities(&options)?;
    let checked = with_progress("reading", shell.client.verify_backup_with(file, keys.as_ref()), async || None).await?;
    checked.warning.as_deref().into_iter().for_each(note);

    let said = format!("{} is intact: {}", text::plain(file), counted(checked.verified.documents, "document"));
    Ok(Report::Message(said, json!(checked)))
}
