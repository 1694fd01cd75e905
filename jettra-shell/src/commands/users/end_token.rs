//! `end token <id>`

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Ends somebody's login.
pub const COMMAND: Command = Command {
    name: "end token",
    aliases: &["tokens end", "logins end"],
    usage: "end token <id>",
    help: "end the login with this id, on every node; the id all ends every login, and replaces the key that signs them",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [id] = exactly(arguments, &COMMAND)?;
    shell.client.end_login(id).await?;
    let said = match id {
        "all" => "Ended all logins; tokens are signed with a new key".to_owned(),
        id => format!("Ended the login {}", text::plain(id)),
    };
    Ok(Report::status(said, "ended"))
}
