//! `change password`

use super::create_user::new_password;
use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{Shell, password_for};

/// Changes the own password.
pub const COMMAND: Command = Command {
    name: "change password",
    aliases: &[],
    usage: "change password",
    help: "change your own password; prompts for the old and new passwords unless JETTRA_PASSWORD and \
           JETTRA_NEW_PASSWORD are set",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let user = shell.client.whoami().await?.username;
    let old = std::env::var("JETTRA_PASSWORD").map_or_else(|_| password_for(&user), Ok)?;
    let new = new_password(&user)?;
    shell.client.change_password(&old, &new).await?;
    shell.settings.credentials = Some((user, new));
    Ok(Report::status("Changed the password", "changed"))
}
