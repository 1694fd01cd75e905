//! `watch <col> [filter]` and `show changes [from=<position>] [filter]`

use jettra_client::wire::ChangeOp;
use jettra_client::{Change, Watch, WatchOptions};
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::{self, Format, Report};
use crate::shell::Shell;
use crate::text;

/// Prints changes as they are committed.
pub const COMMAND: Command = Command {
    name: "watch",
    aliases: &[],
    usage: "watch <col> [filter]",
    help: "print each new change to a collection, one per line, until Ctrl-C; a filter selects among saved documents",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

/// Prints the changes of all databases. It is not an option of `watch`, because `--all` is a valid collection name.
pub const ALL_DATABASES: Command = Command {
    name: "show changes",
    aliases: &[],
    usage: "show changes [from=<position>] [filter]",
    help: "print each change to any database that you may read, one per line, until Ctrl-C; from= resumes after a \
           printed position",
    arguments: &[],
    run: |shell, arguments| Box::pin(run_on_all(shell, arguments)),
};

async fn run_on_all(shell: &mut Shell, mut arguments: &[&str]) -> Result<Report, Failure> {
    let mut options = WatchOptions::new();
    if let Some(position) = arguments.first().and_then(|first| first.strip_prefix("from=")) {
        let invalid = |error| Failure::Message(format!("invalid position {position:?}: {error}"));
        options = options.after(position.parse().map_err(invalid)?);
        arguments = &arguments[1..];
    }
    match arguments {
        [] => {}
        [filter] => options = options.filter(relaxed::checked("the filter", filter)?),
        _ => return Err(Failure::Usage(ALL_DATABASES.usage)),
    }

    let format = shell.result_format();
    let with_namespace = |change: &Change| {
        let line = line(change, shell, false);
        if matches!(format, Format::Json | Format::Ndjson) {
            return line;
        }
        format!("{}/{} {line}", text::plain(&change.database), text::plain(&change.collection))
    };
    print_changes(shell.client.watch_all(&options).await?, with_namespace).await
}

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let options = match arguments {
        [collection] => WatchOptions::new().collection(*collection),
        [collection, filter] => {
            WatchOptions::new().collection(*collection).filter(relaxed::checked("the filter", filter)?)
        }
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let is_typed = shell.shows_constructors().await;
    let watch = shell.client.watch_with(shell.database()?, &options).await?;
    print_changes(watch, |change| line(change, shell, is_typed)).await
}

async fn print_changes(mut watch: Watch, line: impl Fn(&Change) -> String) -> Result<Report, Failure> {
    loop {
        output::print_line(&line(&watch.next().await?))?;
    }
}

fn line(change: &Change, shell: &Shell, is_typed: bool) -> String {
    let document = change.document.as_ref().map(|document| text::compact(document.as_str()));
    let op = match change.op {
        ChangeOp::Save => "save",
        ChangeOp::Delete => "delete",
        ChangeOp::DeleteCollection => "delete_collection",
        ChangeOp::RenameCollection => "rename_collection",
    };
    let to = change.renamed_to.as_ref();
    match shell.result_format() {
        Format::Table | Format::Csv | Format::CsvRaw | Format::Value => {
            let what = change.id.as_deref().unwrap_or(&change.collection);
            let to = to.map(|to| format!("{}/{}", to.db, to.col));
            let laid_out =
                |json: String| if shell.layout().is_some() { output::pretty::line(&json, is_typed) } else { json };
            let more = document.map(laid_out).or(to).map(|more| format!(" {more}")).unwrap_or_default();
            let shown = |json: String| if is_typed { text::mongosh::with_constructors(&json) } else { json };
            format!("{} {op} {}{}", change.position, shown(text::plain(what)), shown(more))
        }
        Format::Json | Format::Ndjson => {
            let mut line = json!({"position": change.position.to_string(), "op": op, "db": change.database, "col": change.collection});
            if let Some(id) = &change.id {
                line["id"] = id.as_str().into();
            }
            if let Some(to) = to {
                line["to"] = json!(to);
            }
            let mut line = text::compact(&line.to_string());
            let before = change.before().map(|document| text::compact(document.as_str()));
            for (name, document) in [("doc", document), ("before", before)] {
                let Some(document) = document else { continue };
                // Splice in the document's text, because parsing it into a `Value` could change its numbers.
                line.truncate(line.len() - 1);
                line = format!("{line},\"{name}\":{document}}}");
            }
            line
        }
    }
}
