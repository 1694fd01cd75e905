//! `cluster log-level [level|default] [--node <node id or url>]`

use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Shows or changes the log level of a node.
pub const COMMAND: Command = Command {
    name: "cluster log-level",
    aliases: &[],
    usage: "cluster log-level [level|default] [--node <node id or url>]",
    help: "show or change a node's log level; a change lasts until the node restarts or reloads, and default \
           restores the configured level",
    arguments: &[
        Argument::OneOf(&["error", "warn", "info", "debug", "trace", "default", "--node"]),
        Argument::OneOf(&["--node"]),
        Argument::Node,
    ],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (words, node) = match arguments {
        [words @ .., "--node", node] | ["--node", node, words @ ..] => (words, Some(*node)),
        words => (words, None),
    };
    let log = match words {
        [] => shell.client.get_log_level(node).await?,
        ["default"] => shell.client.reset_log_level(node).await?,
        [level] if !level.starts_with('-') => shell.client.set_log_level(node, level).await?,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };

    let mut message = format!("The log level of {} is {}", log.node, log.level);
    if log.level != log.configured {
        message += &format!(" (configured: {})", log.configured);
    }
    Ok(Report::Message(text::plain(&message), json!(log)))
}
