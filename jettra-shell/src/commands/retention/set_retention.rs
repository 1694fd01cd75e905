//! `set retention <col> [versions=N] [age=TIME] [default]`

use jettra_client::period;
use jettra_client::wire::Retention;
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text;

/// Replaces the retention of a collection.
pub const COMMAND: Command = Command {
    name: "set retention",
    aliases: &[],
    usage: "set retention <col> [versions=N] [age=TIME] [default]",
    help: "limit the previous versions of a collection's documents by count and by age (such as 90s, 10m, 2h or 7d)",
    arguments: &[Argument::Collection, Argument::OneOf(&["versions=", "age=", "default"])],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (collection, retention) = match arguments {
        [] | [_] => return Err(Failure::Usage(COMMAND.usage)),
        [collection, "default"] => (collection, Retention::default()),
        [collection, limits @ ..] => (collection, parse(limits)?),
    };
    let retention = shell.client.set_retention(shell.database()?, collection, retention).await?;
    Ok(Report::Confirmation(
        format!("Retention of {}: {}", text::plain(collection), describe(retention)),
        json!(retention),
    ))
}

fn parse(limits: &[&str]) -> Result<Retention, Failure> {
    let mut retention = Retention::default();
    for limit in limits {
        let invalid = || Failure::Message(format!("invalid limit {limit:?}: write it as versions=10 or age=2h"));
        match limit.split_once('=') {
            Some(("versions", count)) => retention.max_versions = Some(count.parse().map_err(|_| invalid())?),
            Some(("age", age)) => retention.max_age_ms = Some(period::parse_ms(age).ok_or_else(invalid)?),
            _ => return Err(invalid()),
        }
    }
    Ok(retention)
}

/// The limits as this command takes them.
pub fn describe(retention: Retention) -> String {
    let age = retention.max_age_ms.map(|age| format!("age={}", period::format_ms(age)));
    let limits: Vec<_> =
        retention.max_versions.map(|count| format!("versions={count}")).into_iter().chain(age).collect();
    if limits.is_empty() { "default".to_owned() } else { limits.join(" ") }
}
