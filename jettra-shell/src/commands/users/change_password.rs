//! `change password [option…]`

use std::time::Duration;

use jettra_client::PasswordChangeOptions;

use super::create_user::new_password;
use super::old_password::{self, OldPassword};
use crate::commands::command::Command;
use crate::config::secrets::{self, PASSWORD_VARIABLE};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{Shell, password_for};

/// Changes the own password.
pub const COMMAND: Command = Command {
    name: "change password",
    aliases: &[],
    usage: "change password [keep-connections] [retain-old[=<period>]] [discard-old]",
    help: "change your own password; prompts for the old and new passwords unless JETTRA_PASSWORD and \
           JETTRA_NEW_PASSWORD are set; retain-old keeps the old password valid, and discard-old alone ends it",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let mut options = PasswordChangeOptions::new();
    for word in arguments {
        options = match old_password::parse(word)? {
            Some(OldPassword::Retain) => options.retain_old_password(),
            Some(OldPassword::RetainFor(ms)) => options.retain_old_password_for(Duration::from_millis(ms)),
            Some(OldPassword::Discard) if arguments.len() == 1 => return discard(shell).await,
            None if *word == "keep-connections" => options.keep_connections(),
            _ => return Err(Failure::Usage(COMMAND.usage)),
        };
    }

    let user = shell.client.own_account().await?.user.username;
    let old = current_password(&user)?;
    let new = new_password(&user)?;
    shell.client.change_password_with(&old, &new, &options).await?;
    shell.settings.credentials = Some((user, new));
    Ok(Report::status("Changed the password", "changed"))
}

async fn discard(shell: &mut Shell) -> Result<Report, Failure> {
    let user = shell.client.own_account().await?.user.username;
    let current = current_password(&user)?;
    shell.client.discard_old_password(&current).await?;
    if let Some((_, password)) = &mut shell.settings.credentials {
        *password = current;
    }
    Ok(Report::status("Discarded the old password", "changed"))
}

fn current_password(user: &str) -> Result<String, Failure> {
    secrets::from_environment(PASSWORD_VARIABLE)?.map_or_else(|| password_for(user), Ok)
}
