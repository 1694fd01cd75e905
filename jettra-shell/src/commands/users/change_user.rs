//! `change user <name> <change>…`

use std::time::Duration;

use jettra_client::UserUpdate;

use super::create_user::new_password;
use super::old_password::{self, OldPassword};
use super::roles;
use crate::commands::command::Command;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Changes a user.
pub const COMMAND: Command = Command {
    name: "change user",
    aliases: &[],
    usage: "change user <name> [role=<reader|writereader|owner|admin>] [dbs=<db,…>] [password] [keep-connections] \
            [retain-old[=<period>]] [discard-old] [grant=<role@db,…>] [revoke=<role@db,…>] [roles=<role@db,…>]",
    help: "change a user's roles, databases (dbs=* means all) or password; keep-connections keeps the user's \
           logins valid; retain-old keeps the old password valid until discard-old; \
           prompts for the password unless JETTRA_NEW_PASSWORD is set",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [name, changes @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let is_repeated = |prefix: &str| changes.iter().filter(|word| word.starts_with(prefix)).count() > 1;
    if changes.is_empty() || ["grant=", "revoke=", "roles="].into_iter().any(is_repeated) {
        return Err(Failure::Usage(COMMAND.usage));
    }

    let update = changes.iter().try_fold(UserUpdate::new(), |update, word| with_change(update, word, name))?;
    let ((), effect) = shell.client.with_effect(async |client| client.update_user(name, &update).await).await?;
    if changes.iter().all(|change| change.starts_with("revoke=")) {
        shell.require_effect(effect, async |_| None).await?;
    } else {
        shell.note_effect(effect);
    }
    Ok(Report::status(format!("Changed user {}", text::plain(name)), "changed"))
}

/// Adds the change that one word of the command describes.
fn with_change(update: UserUpdate, word: &str, user: &str) -> Result<UserUpdate, Failure> {
    if let Some(option) = old_password::parse(word)? {
        return Ok(match option {
            OldPassword::Retain => update.retain_old_password(),
            OldPassword::RetainFor(ms) => update.retain_old_password_for(Duration::from_millis(ms)),
            OldPassword::Discard => update.discard_old_password(),
        });
    }

    Ok(match word.split_once('=') {
        Some(("role", name)) => {
            let Some(role) = roles::native(name) else {
                let expected = roles::NATIVE.join(", ");
                return Err(Failure::Message(format!("invalid role {name:?}: expected one of {expected}")));
            };
            update.role(role)
        }
        Some(("dbs", list)) => update.databases(list.split(',').map(str::trim).filter(|name| !name.is_empty())),
        Some(("grant", list)) => roles::parse(list, &["*"]).into_iter().fold(update, UserUpdate::grant),
        Some(("revoke", list)) => roles::parse(list, &["*"]).into_iter().fold(update, UserUpdate::revoke),
        Some(("roles", list)) => update.roles(roles::parse(list, &["*"])),
        None if word == "keep-connections" => update.keep_connections(),
        None if word == "password" => update.password(new_password(user)?),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    })
}
