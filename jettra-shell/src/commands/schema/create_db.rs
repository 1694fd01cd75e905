//! `create db <name> [--model json|bson]`

use std::io::{IsTerminal, stderr};

use jettra_client::{JettraClient, ValueModel};

use crate::commands::command::{Argument, Command, checked_name, exactly};
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;
use crate::text;

/// Creates a database.
pub const COMMAND: Command = Command {
    name: "create db",
    aliases: &["create database"],
    usage: "create db <name> [--model json|bson]",
    help: "create a database if it does not exist; a bson database has MongoDB's types and ids (a trailing \
           'engine <name>' is accepted and ignored)",
    arguments: &[Argument::Any, Argument::OneOf(&["--model", "bson", "json"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (arguments, model) = match arguments {
        [rest @ .., "--model", model] => (rest, Some(value_model(model)?)),
        _ => (arguments, None),
    };
    let name = match arguments {
        [name, word, _] if word.eq_ignore_ascii_case("engine") => {
            output::note("the engine name is ignored: all databases use the same storage engine");
            name
        }
        _ => exactly::<1>(arguments, &COMMAND)?[0],
    };
    let database = shell.client.database(checked_name(name)?);
    let create = async |client: JettraClient| match model {
        Some(model) => client.database(database.name()).create_with_model(model).await,
        None => client.create_database(database.name()).await,
    };
    let ((), effect) = shell.client.with_effect(create).await?;
    shell.note_effect(effect);

    // The database may have existed, with either model.
    if model.is_none() && stderr().is_terminal() && matches!(database.model().await, Ok(Some(ValueModel::Json))) {
        output::note(&format!(
            "{name} has the value model json, which stores ObjectIds and dates as strings; for MongoDB's data and \
             drivers, create a database with --model bson"
        ));
    }
    Ok(Report::status(format!("Created database {}", text::plain(name)), "created"))
}

fn value_model(name: &str) -> Result<ValueModel, Failure> {
    let model =
        [ValueModel::Json, ValueModel::Bson].into_iter().find(|model| model.as_str().eq_ignore_ascii_case(name));
    model.ok_or_else(|| Failure::Message(format!("invalid value model {name:?}: expected json or bson")))
}
