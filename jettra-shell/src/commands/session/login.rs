//! `login [user [password]]`

use serde_json::json;

use crate::commands::command::Command;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::{self, Settings, Shell, password_for};
use crate::text;

/// Logs in.
pub const COMMAND: Command = Command {
    name: "login",
    aliases: &[],
    usage: "login [user [password]]",
    help: "log in; prompts for the password if it is omitted",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (user, password) = match arguments {
        [] => match shell.settings.credentials.clone() {
            Some(credentials) => credentials,
            None => return Err(Failure::Usage(COMMAND.usage)),
        },
        [user] => ((*user).to_owned(), ask(user).await?),
        [user, password] => ((*user).to_owned(), (*password).to_owned()),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let said = format!("Logged in as {}", text::plain(&user));
    let settings = Settings { credentials: Some((user, password)), ..shell.settings.clone() };
    let client = shell::client(&settings, settings.timeout)?;
    let answer = client.login().await?;
    shell.leave();
    shell.client = client;
    shell.settings = settings;
    let json = json!({"status": "logged in", "role": answer.role});
    Ok(Report::SessionChange(format!("{said} ({})", text::plain(&answer.role)), json))
}

async fn ask(user: &str) -> Result<String, Failure> {
    let user = user.to_owned();
    let asked = tokio::task::spawn_blocking(move || password_for(&user));
    asked.await.map_err(|_| Failure::Message("cannot read the password".into()))?
}
