//! `change password [keep-connections]`

use super::create_user::new_password;
use crate::commands::command::Command;
use crate::config::secrets::{self, PASSWORD_VARIABLE};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{Shell, password_for};

/// Changes the own password.
pub const COMMAND: Command = Command {
    name: "change password",
    aliases: &[],
    usage: "change password [keep-connections]",
    help: "change your own password; prompts for the old and new passwords unless JETTRA_PASSWORD and \
           JETTRA_NEW_PASSWORD are set",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let keeps_connections = match arguments {
        [] => false,
        ["keep-connections"] => true,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };

    let user = shell.client.whoami().await?.username;
    let old = secrets::from_environment(PASSWORD_VARIABLE)?.map_or_else(|| password_for(&user), Ok)?;
    let new = new_password(&user)?;
    if keeps_connections {
        shell.client.rotate_password(&old, &new).await?;
    } else {
        shell.client.change_password(&old, &new).await?;
    }
    shell.settings.credentials = Some((user, new));
    Ok(Report::status("Changed the password", "changed"))
}
