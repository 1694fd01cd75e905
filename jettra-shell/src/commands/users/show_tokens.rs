//! `show tokens`

use jettra_client::wire::Login;
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::time::utc;

/// Lists the active login tokens.
pub const COMMAND: Command = Command {
    name: "show tokens",
    aliases: &["tokens", "logins"],
    usage: "show tokens",
    help: "list the active login tokens, newest first",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let logins = shell.client.logins().await?;
    Ok(Report::Table {
        header: shell.header(
            &["Id", "User", "Role", "Issued (UTC)", "Expires if idle (UTC)", "Expires (UTC)", "Current"],
            &["Id", "User", "Role", "Since (UTC)", "Ends unless used (UTC)", "Ends (UTC)", "This one"],
        ),
        rows: logins.iter().map(row).collect(),
        json: json!(logins),
    })
}

fn row(login: &Login) -> Vec<String> {
    let this = if login.current { "yes" } else { "" };
    vec![
        login.id.clone(),
        login.user.clone(),
        login.role.clone(),
        utc(login.issued),
        utc(login.expires),
        utc(login.ends),
        this.to_owned(),
    ]
}
