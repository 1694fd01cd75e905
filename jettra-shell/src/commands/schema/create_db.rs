//! `create db <name>`

use crate::commands::command::{Argument, Command, checked_name, exactly};
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;

/// Creates a database.
pub const COMMAND: Command = Command {
    name: "create db",
    aliases: &["create database"],
    usage: "create db <name>",
    help: "create a database if it does not exist (a trailing 'engine <name>' is accepted and ignored)",
    arguments: &[Argument::Any],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let name = match arguments {
        [name, word, _] if word.eq_ignore_ascii_case("engine") => {
            output::note("the engine name is ignored: all databases use the same storage engine");
            name
        }
        _ => exactly::<1>(arguments, &COMMAND)?[0],
    };
    shell.client.create_database(checked_name(name)?).await?;
    Ok(Report::status(format!("Created database {name}"), "created"))
}
