//! `undo <db> [collection] at=… as=…`

use jettra_client::wire::Undo;
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::commands::files::named;
use crate::failure::Failure;
use crate::output::progress::{Progress, with_progress};
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Restores a collection or database from the recovery window.
pub const COMMAND: Command = Command {
    name: "undo",
    aliases: &[],
    usage: "undo <db> [collection] at=<revision, time or age> as=<new name> [into=<db>] [ttl=false] \
            [skip=<collection>,…]",
    help: "restore a collection or database, dropped or not, under a new name as it was at a point in the recovery \
           window, such as at=10m; into= puts the collection into another database; ttl=false omits TTL indexes; \
           skip= restores collections without their documents",
    arguments: &[Argument::Database],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

const OPTIONS: [&str; 5] = ["at", "as", "into", "ttl", "skip"];

/// The request and the collections to skip.
fn parse<'a>(arguments: &[&'a str]) -> Option<(Undo, Vec<&'a str>)> {
    let is_option = |word: &&str| word.split_once('=').is_some_and(|(name, _)| OPTIONS.contains(&name));
    let (source, options) = arguments.split_at(arguments.iter().position(is_option)?);
    let options = named(options, COMMAND.usage).ok()?;
    let values = OPTIONS.map(|wanted| options.iter().find(|(name, _)| *name == wanted).map(|(_, value)| *value));
    if values.iter().flatten().count() != options.len() {
        return None;
    }
    let [at, name, into, ttl, skip] = values;
    let mut undo = match source {
        [db] => Undo::database(db, at?, name?),
        [db, col] => Undo::collection(db, col, at?, name?),
        _ => return None,
    };
    (undo.into, undo.ttl) = (into.map(str::to_owned), ttl.map(str::parse).transpose().ok()?);
    Some((undo, skip.map(|names| names.split(',').collect()).unwrap_or_default()))
}

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let words = super::options::join_time(arguments);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let (undo, skip) = parse(&words).ok_or(Failure::Usage(COMMAND.usage))?;
    let client = &shell.client;
    let documents = async || client.restoring().await.ok()?.first().copied().map(Progress::Count);
    let report = with_progress("documents", client.undo_with_report(&undo, &skip), documents).await?;
    report.warning.as_deref().into_iter().for_each(note);

    let done = report.restored;
    let mut message = format!("Restored {} as {}", counted(done.documents, "document"), text::plain(&undo.name));
    done.errors.iter().for_each(|error| message += &format!("\n  skipped {}", text::plain(error)));
    Ok(Report::Confirmation(message, json!(done)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_point_and_the_new_name_are_required_once() {
        let parsed = |line: &str| parse(&line.split(' ').collect::<Vec<_>>()).map(|(undo, _)| undo);
        assert_eq!(parsed("shop as=old at=10m"), Some(Undo::database("shop", "10m", "old")));
        assert_eq!(parsed("shop a=b at=10m as=old"), Some(Undo::collection("shop", "a=b", "10m", "old")));
        for wrong in ["shop at=1", "at=1 as=x", "shop at=1 at=2 as=x", "shop at=1 as=x col=c", "shop at=1 as=x ttl=no"]
        {
            assert_eq!(parsed(wrong), None, "{wrong}");
        }
    }
}
