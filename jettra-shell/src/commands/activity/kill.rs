//! `kill <id>`

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Kills an operation.
pub const COMMAND: Command = Command {
    name: "kill",
    aliases: &["kill operation"],
    usage: "kill <id>",
    help: "stop an operation that show operations lists, on any node",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [id] = exactly(arguments, &COMMAND)?;
    Ok(match shell.client.kill_operation(id).await? {
        true => Report::status(format!("Killing operation {}", text::plain(id)), "killing"),
        false => {
            shell.found_nothing(&format!("operation {id} is not running"))?;
            Report::status(format!("Operation {} is not running", text::plain(id)), "not_running")
        }
    })
}
