//! `create index <col> <paths> [--unique] [--sparse] [--name N] [--expire SECONDS] [--filter F]`

use std::time::Duration;

use jettra_client::wire::{IndexReport, IndexState, IndexView};
use jettra_client::{Document, Error, IndexOptions, IndexSpec, JettraClient};
use serde_json::json;

use crate::commands::command::{Argument, Command, flags};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::Report;
use crate::output::progress::{Progress, with_progress};
use crate::shell::Shell;
use crate::text;

/// Creates an index.
pub const COMMAND: Command = Command {
    name: "create index",
    aliases: &[],
    usage: "create index <col> <paths> [--unique] [--sparse] [--name N] [--expire SECONDS] [--filter F]",
    help: "create an index on fields such as email, city,born:desc or title:text; --expire creates a TTL index, which \
           deletes each document that many seconds after the time in the field",
    arguments: &[
        Argument::Collection,
        Argument::Field,
        Argument::OneOf(&["--expire", "--filter", "--name", "--sparse", "--unique"]),
    ],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// The interval between checks of an index build.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (words, [unique, sparse]) = flags(arguments, ["--unique", "--sparse"]);
    let [collection, paths, rest @ ..] = &words[..] else { return Err(Failure::Usage(COMMAND.usage)) };
    let mut rest = rest;
    let mut options = IndexOptions::new();
    if unique {
        options = options.unique();
    }
    if sparse {
        options = options.sparse();
    }
    while let [name, value, others @ ..] = rest {
        options = match *name {
            "--name" => options.name(*value),
            "--filter" => options.filter(relaxed::checked("the filter", value)?),
            "--expire" => options.expire_after(seconds(value)?),
            _ => return Err(Failure::Usage(COMMAND.usage)),
        };
        rest = others;
    }
    if !rest.is_empty() {
        return Err(Failure::Usage(COMMAND.usage));
    }
    let database = shell.database()?;
    if shell.is_interactive && !shell.is_confirmed && words.contains(&"--expire") {
        // An error of the preview recurs when the index is created.
        let preview = shell.client.preview_index(database, collection, paths, &options).await.ok();
        let deletes = |report: &IndexReport| report.ttl.as_ref().is_some_and(|ttl| ttl.expire_now > 0 || !ttl.complete);
        if let Some(message) = preview.filter(deletes).and_then(|report| report.message) {
            shell.confirm(&format!("{}. Create the index?", text::plain(&message)))?;
        }
    }

    let handle = shell.collection(collection)?;
    let index = IndexSpec::from_paths(paths, &options)?;
    let building = async || {
        let mut indexes = handle.index_details().await?.into_iter().map(|details| details.index);
        Ok::<_, Error>(indexes.find(|index| index.state == IndexState::Building))
    };
    let made = async {
        let create = async |client: JettraClient| {
            client.collection::<Document>(database, *collection).ensure_index(&index).await
        };
        let (mut answer, effect) = shell.client.with_effect(create).await?;
        // An interactive user waits for the build. Ctrl-C stops only the wait; the build continues.
        while shell.is_interactive && answer.status == "building" {
            tokio::time::sleep(POLL_INTERVAL).await;
            if building().await?.is_none() {
                // Repeating the request returns the outcome of the build.
                answer.status = handle.ensure_index(&index).await?.status;
            }
        }
        Ok((answer, effect))
    };
    let percent = |index: IndexView| Progress::Fraction((index.progress.unwrap_or_default() * 100.0) as u64, 100);
    let (answer, effect) = with_progress("building", made, async || building().await.ok()?.map(percent)).await?;
    // An index that an earlier request has defined may not be usable yet.
    shell.note_effect(effect.filter(|_| answer.status != "building"));

    let (collection, paths) = (text::plain(collection), text::plain(paths));
    let said = match answer.status.as_str() {
        "building" => {
            format!("The index on {paths} is being built; check its progress with: show indexes {collection}")
        }
        _ => format!("Created the index on {paths}"),
    };
    let effect = answer.message.as_ref().map(|message| format!("; {}", text::plain(message))).unwrap_or_default();
    Ok(Report::Confirmation(said + &effect, json!(answer)))
}

fn seconds(text: &str) -> Result<Duration, Failure> {
    let wrong = |_| Failure::Message(format!("invalid number of seconds {text:?}: expected a non-negative integer"));
    text.parse().map(Duration::from_secs).map_err(wrong)
}
