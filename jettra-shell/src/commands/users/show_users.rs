//! `show users [--roles|--retained]`

use jettra_client::wire::{Account, UserInfo};
use serde_json::json;

use super::roles;
use crate::commands::command::Command;
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;
use crate::text::time::utc;

/// Lists the users.
pub const COMMAND: Command = Command {
    name: "show users",
    aliases: &["users", r"\du"],
    usage: "show users [--roles|--retained]",
    help: "list the users with their roles and databases; --roles adds the roles that differ by database; \
           --retained lists the retained old passwords and their last use",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let header: &[&str] = match arguments {
        [] => &["User", "Role", "Databases"],
        ["--roles"] => &["User", "Role", "Databases", "All roles"],
        ["--retained"] => return Ok(retained_passwords(shell.client.accounts().await?)),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };

    let accounts = shell.client.accounts().await?;
    if arguments.is_empty() && accounts.iter().any(|account| !account.roles.is_empty()) {
        output::note("Some users have further roles: show users --roles");
    }
    if accounts.iter().any(|account| account.retained_password.is_some()) {
        output::note("Some users have a retained password: show users --retained");
    }

    let rows = accounts.iter().map(|account| {
        let user = &account.user;
        let cells =
            [user.username.clone(), user.role.clone(), user.allowed_dbs.join(", "), roles::format(&account.roles)];
        cells[..header.len()].to_vec()
    });
    Ok(Report::Table { header, rows: rows.collect(), json: json!(accounts) })
}

fn retained_passwords(mut accounts: Vec<Account<UserInfo>>) -> Report {
    accounts.retain(|account| account.retained_password.is_some());

    let time = |ms: Option<u64>| ms.map_or_else(|| "never".to_owned(), utc);
    let rows = accounts.iter().filter_map(|account| {
        let retained = account.retained_password.as_ref()?;
        Some(vec![account.user.username.clone(), utc(retained.since), time(retained.expires), time(retained.last_used)])
    });
    Report::Table {
        header: &["User", "Retained since (UTC)", "Expires (UTC)", "Last used (UTC)"],
        rows: rows.collect(),
        json: json!(accounts),
    }
}
