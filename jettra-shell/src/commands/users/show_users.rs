//! `show users`

use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists the users.
pub const COMMAND: Command = Command {
    name: "show users",
    aliases: &["users"],
    usage: "show users",
    help: "list the users with their roles and databases",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let users = shell.client.users().await?;
    Ok(Report::Table {
        header: &["User", "Role", "Databases"],
        rows: users
            .iter()
            .map(|user| vec![user.username.clone(), user.role.clone(), user.allowed_dbs.join(", ")])
            .collect(),
        json: json!(users),
    })
}
