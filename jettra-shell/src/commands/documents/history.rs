//! `history <col> <id>`

use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::time::utc;

/// Lists the previous versions of a document.
pub const COMMAND: Command = Command {
    name: "history",
    aliases: &[],
    usage: "history <col> <id>",
    help: "list the previous versions of a document, newest first",
    arguments: &[Argument::Collection, Argument::Id],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, id] = exactly(arguments, &COMMAND)?;
    let id = &super::id::resolve_in(shell, &COMMAND, collection, id).await?;
    let versions = shell.client.versions(shell.database()?, collection, id).await?;
    Ok(Report::Table {
        header: &["Version", "Revision", "Written (UTC)"],
        rows: versions.iter().map(|version| row(version)).collect(),
        json: json!(versions),
    })
}

/// A version's name is `<epochMillis>_<rev>`.
fn row(version: &str) -> Vec<String> {
    let (millis, rev) = version.split_once('_').unwrap_or(("", ""));
    vec![version.to_owned(), rev.to_owned(), millis.parse().map(utc).unwrap_or_default()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_from_names() {
        assert_eq!(row("1767225600007_812"), ["1767225600007_812", "812", "2026-01-01 00:00:00.007"]);
        assert_eq!(row("strange"), ["strange", "", ""]);
    }
}
