//! `check rules [{<col>: [{<field>: {type: …}}]}]`

use jettra_client::wire::Violation;
use serde_json::json;

use crate::commands::command::Command;
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;

/// Lists the documents that violate validation rules.
pub const COMMAND: Command = Command {
    name: "check rules",
    aliases: &[],
    usage: "check rules [{<col>: [{<field>: {type: …}}]}]",
    help: "list the documents in the current database that violate its validation rules, or the given rules",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let rules = match arguments {
        [] => None,
        [rules] => Some(relaxed::checked("the rules argument", rules)?),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let checked = shell.client.check_rules(shell.database()?, rules.as_deref()).await?;
    if checked.violations.is_empty() {
        return Ok(Report::Message("All documents satisfy the rules".into(), json!(checked)));
    }
    if checked.more {
        crate::output::note("there are more violations than are shown");
    }
    let row = |one: &Violation| vec![one.col.clone(), one.id.clone(), one.message.clone()];
    let rows = checked.violations.iter().map(row).collect();
    Ok(Report::Table {
        header: shell.header(&["Collection", "Id", "Violation"], &["Collection", "Id", "What is wrong"]),
        rows,
        json: json!(checked),
    })
}
