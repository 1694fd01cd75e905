//! `timing [on|off]`

use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Turns timing on or off.
pub const COMMAND: Command = Command {
    name: "timing",
    aliases: &[r"\timing"],
    usage: "timing [on|off]",
    help: "print the elapsed time after each command; without an argument, switch to the other setting",
    arguments: &[Argument::OneOf(&["on", "off"]), Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let is_on = match arguments.join(" ").to_lowercase().as_str() {
        "" => !shell.settings.timing,
        "on" => true,
        "off" => false,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    shell.settings.timing = is_on;
    Ok(Report::SessionChange(format!("Timing is {}", if is_on { "on" } else { "off" }), json!({"timing": is_on})))
}
