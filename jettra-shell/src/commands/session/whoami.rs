//! `whoami`

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::commands::users::roles;
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;
use crate::text;

/// Tells who asks.
pub const COMMAND: Command = Command {
    name: "whoami",
    aliases: &[],
    usage: "whoami",
    help: "show the current user, with its role and databases",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let account = shell.client.own_account().await?;
    let known = &account.user;

    let databases = known.allowed_dbs.join(", ");
    let said = format!("{} ({}; databases: {databases})", known.username, known.role);
    if !account.roles.is_empty() {
        output::note(&format!("All roles: {}", text::plain(&roles::format(&account.roles))));
    }
    Ok(Report::Message(text::plain(&said), json!(account)))
}
