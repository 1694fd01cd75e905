//! `show locks [db]`

use std::time::SystemTime;

use jettra_client::{ErrorCode, LockStatus};
use serde_json::{Value, json};

use super::listing;
use crate::commands::command::{Argument, Command};
use crate::failure::Failure;
use crate::output::Report;
use crate::shell::Shell;
use crate::text::time;

/// Lists the locks that are held.
pub const COMMAND: Command = Command {
    name: "show locks",
    aliases: &[],
    usage: "show locks [db]",
    help: "list the locks of all databases, or of one, with their holders and fencing tokens",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let client = shell.outside();
    let named = listing::database(arguments, &COMMAND)?;
    let databases = match named {
        Some(database) => vec![database.to_owned()],
        None => client.list_databases().await?.into_iter().map(|database| database.name).collect(),
    };

    let mut rows = Vec::new();
    let mut entries = Vec::new();
    for database in &databases {
        let locks = match client.database(database).locks().await {
            // A user may see the name of a database without being allowed to read it.
            Err(error) if named.is_none() && error.code() == Some(ErrorCode::Forbidden) => continue,
            locks => locks?,
        };
        rows.extend(locks.iter().map(|lock| row(database, lock)));
        entries.extend(locks.iter().map(|lock| entry(database, lock)));
    }

    let header = &["Database", "Lock", "Holder", "Token", "Since (UTC)", "Renewed"];
    Ok(Report::Table { header, rows, json: entries.into() })
}

fn row(database: &str, lock: &LockStatus) -> Vec<String> {
    let age = lock.renewed.unwrap_or(lock.holder.since).elapsed().unwrap_or_default();
    let overdue = if age > lock.period { " (overdue)" } else { "" };
    let since = time::utc(millis(lock.holder.since) / 1000 * 1000);
    vec![
        database.to_owned(),
        lock.name.clone(),
        lock.holder.name.clone(),
        lock.holder.token.to_string(),
        since.trim_end_matches(".000").to_owned(),
        format!("{} s ago{overdue}", age.as_secs()),
    ]
}

fn entry(database: &str, lock: &LockStatus) -> Value {
    json!({
        "database": database,
        "name": lock.name,
        "holder": lock.holder.name,
        "token": lock.holder.token,
        "since": millis(lock.holder.since),
        "renewed": lock.renewed.map(millis),
        "periodMs": lock.period.as_millis(),
    })
}

fn millis(time: SystemTime) -> u64 {
    let elapsed = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}
