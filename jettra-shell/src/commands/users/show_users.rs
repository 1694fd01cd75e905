//! `show users [--roles]`

use serde_json::json;

use super::roles;
use crate::commands::command::Command;
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;

/// Lists the users.
pub const COMMAND: Command = Command {
    name: "show users",
    aliases: &["users"],
    usage: "show users [--roles]",
    help: "list the users with their roles and databases; --roles adds the roles that differ by database",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let header: &[&str] = match arguments {
        [] => &["User", "Role", "Databases"],
        ["--roles"] => &["User", "Role", "Databases", "All roles"],
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };

    let accounts = shell.client.accounts().await?;
    if arguments.is_empty() && accounts.iter().any(|account| !account.roles.is_empty()) {
        output::note("Some users have further roles: show users --roles");
    }

    let rows = accounts.iter().map(|account| {
        let user = &account.user;
        let cells =
            [user.username.clone(), user.role.clone(), user.allowed_dbs.join(", "), roles::format(&account.roles)];
        cells[..header.len()].to_vec()
    });
    Ok(Report::Table { header, rows: rows.collect(), json: json!(accounts) })
}
