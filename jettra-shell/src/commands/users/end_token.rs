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
    help: "revoke a login token on every node; the id all revokes every token and rotates the signing key",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [id] = exactly(arguments, &COMMAND)?;
    let ((), effect) = shell.client.with_effect(async |client| client.end_login(id).await).await?;
    if id != "all" {
        shell.require_effect(effect, async |_| None).await?;
    }

    let said = match id {
        "all" => "Revoked all tokens and rotated the signing key".to_owned(),
        id => format!("Revoked token {}", text::plain(id)),
    };
    Ok(Report::status(said, "ended"))
}
