//! `natural order [insertion|id|default]`

use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Shows or sets the order of a database's new collections.
pub const COMMAND: Command = Command {
    name: "natural order",
    aliases: &[],
    usage: "natural order [insertion|id|default]",
    help: "show or set the order of new collections in the current database; default follows the cluster setting",
    arguments: &[Argument::OneOf(&["insertion", "id", "default"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let database = shell.database()?;
    let is_on = match arguments {
        [] => shell.client.default_insertion_order(database).await?,
        ["insertion"] => Some(true),
        ["id"] => Some(false),
        ["default"] => None,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    if !arguments.is_empty() {
        shell.client.set_default_insertion_order(database, is_on).await?;
    }

    let order = match is_on {
        Some(true) => "keep insertion order",
        Some(false) => "are ordered by _id",
        None => "follow the cluster setting insertionOrder",
    };
    Ok(Report::Message(
        format!("New collections of {} {order}", text::plain(database)),
        json!({"insertionOrder": is_on}),
    ))
}
