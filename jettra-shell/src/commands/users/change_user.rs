//! `change user <name> <change>…`

use serde_json::{Map, Value, json};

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
    let [name, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let mut change = Map::new();
    for word in more {
        if let Some(option) = old_password::parse(word)? {
            match option {
                OldPassword::Retain => change.insert("retain_old_password".into(), true.into()),
                OldPassword::RetainFor(ms) => change.insert("retain_for_ms".into(), ms.into()),
                OldPassword::Discard => change.insert("discard_old_password".into(), true.into()),
            };
            continue;
        }
        match word.split_once('=') {
            Some(("role", role)) => change.insert("role".into(), role.into()),
            Some(("dbs", databases)) => {
                let databases = databases.split(',').map(str::trim).filter(|name| !name.is_empty());
                change.insert("allowed_dbs".into(), databases.collect())
            }
            Some((field @ ("grant" | "revoke" | "roles"), list)) if !change.contains_key(field) => {
                change.insert(field.into(), json!(roles::parse(list, &["*"])))
            }
            None if *word == "keep-connections" => change.insert("keep_connections".into(), true.into()),
            None if *word == "password" => change.insert("password".into(), new_password(name)?.into()),
            _ => return Err(Failure::Usage(COMMAND.usage)),
        };
    }
    if change.is_empty() {
        return Err(Failure::Usage(COMMAND.usage));
    }
    shell.client.change_user(name, Value::Object(change)).await?;
    Ok(Report::status(format!("Changed user {}", text::plain(name)), "changed"))
}
