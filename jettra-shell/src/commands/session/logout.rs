//! `logout`

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{self, Settings, Shell};

/// Forgets who is asking.
pub const COMMAND: Command = Command {
    name: "logout",
    aliases: &[],
    usage: "logout",
    help: "revoke the session's token on every node and discard the credentials",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    // A transaction belongs to its user, so it cannot continue after the logout.
    if let Ok(transaction) = shell.transaction() {
        shell.leave();
        transaction.rollback().await.ok();
    }
    let settings = Settings { credentials: None, ..shell.settings.clone() };
    let client = shell::client(&settings, settings.timeout)?;
    let before = std::mem::replace(&mut shell.client, client);
    shell.settings = settings;
    match before.logout().await {
        // `InvalidInput` means that the client was not logged in.
        Ok(()) | Err(jettra_client::Error::InvalidInput { .. }) => {}
        Err(e) => return Err(e.into()),
    }
    Ok(Report::SessionChange("Logged out".to_owned(), json!({"status": "logged out"})))
}
