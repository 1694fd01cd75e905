//! `alter col <name> <changes>`

use crate::commands::command::{Argument, Command, exactly};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Changes the options of a collection.
pub const COMMAND: Command = Command {
    name: "alter col",
    aliases: &["alter collection"],
    usage: "alter col <name> <changes>",
    help: "change the options of a collection, a view or an index, such as {validator: {age: {$gte: 0}}}; the manual's Query language page lists them",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [name, changes] = exactly(arguments, &COMMAND)?;
    shell.client.alter_collection(shell.database()?, name, relaxed::checked("the changes", changes)?).await?;
    Ok(Report::status(format!("Altered {}", text::plain(name)), "altered"))
}
