//! `import <file> <col> [format=…] [mode=…] [on_error=…] [types=…]`, `import --from-url <url> [db]`

use serde_json::json;

use super::{Argument, Command, copy};
use crate::failure::Failure;
use crate::progress::transferred;
use crate::report::{Report, counted};
use crate::shell::Shell;
use crate::text;

/// Writes the documents of a file.
pub const COMMAND: Command = Command {
    name: "import",
    aliases: &[],
    usage: "import <file> <col> [format=json|ndjson|csv] [mode=upsert|insert|merge] [on_error=stop|skip] \
            [types=a:number,…] [dry_run=true], or import --from-url <url> [db]",
    help: "write the documents of a file on this machine into a collection (the file's ending says its format; dry_run=true \
           only tells what would come of it), or copy the databases of another server, such as one of JettraDBVM",
    arguments: &[Argument::Any, Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (path, collection, more) = match arguments {
        ["--from-url", url] => return copy::run(shell, url, None).await,
        ["--from-url", url, database] => return copy::run(shell, url, Some(database)).await,
        [path, collection, more @ ..] => (path, collection, more),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let parameters = with_endings(named(more, COMMAND.usage)?, path)?;
    let length = std::fs::metadata(path).map_err(|error| unreadable(path, &error))?.len();
    let client = &shell.client;
    let done =
        client.import_file(shell.database()?, collection, path, &parameters, transferred("sent", length)).await?;
    for error in &done.errors {
        let text = if error.text.is_empty() { String::new() } else { format!("\n  {}", text::plain(&error.text)) };
        crate::report::hint_of(&format!("line {}: {}", error.line, text::plain(&error.message)), &text);
    }
    let mut said = if done.status == "checked" {
        format!(
            "Nothing was written. {} would be, {} of them there already",
            counted(done.count, "document"),
            done.existing
        )
    } else {
        format!("Imported {}", counted(done.count, "document"))
    };
    if done.failed > 0 {
        said += &format!("; {} passed over", counted(done.failed, "document"));
    }
    Ok(Report::Said(said, json!(done)))
}

/// Arguments such as `mode=merge`.
pub(super) fn named<'a>(arguments: &[&'a str], usage: &'static str) -> Result<Vec<(&'a str, &'a str)>, Failure> {
    arguments.iter().map(|argument| argument.split_once('=').ok_or(Failure::Usage(usage))).collect()
}

/// Adds what the endings of a file's name say, as in `a.csv.gz`: how it is packed, and its format unless that is named.
pub(super) fn with_endings<'a>(
    mut parameters: Vec<(&'a str, &'a str)>,
    path: &str,
) -> Result<Vec<(&'a str, &'a str)>, Failure> {
    let name = path.to_ascii_lowercase();
    let packed = [(".gz", "gzip"), (".zst", "zstd")]
        .into_iter()
        .find_map(|(ending, encoding)| Some((name.strip_suffix(ending)?, encoding)));
    parameters.extend(packed.map(|(_, encoding)| ("encoding", encoding)));
    if !parameters.iter().any(|(name, _)| *name == "format") {
        parameters.push(("format", format_of(packed.map_or(&name, |(inner, _)| inner))?));
    }
    Ok(parameters)
}

fn format_of(name: &str) -> Result<&'static str, Failure> {
    match name.rsplit_once('.').map(|(_, ending)| ending) {
        Some("json") => Ok("json"),
        Some("ndjson" | "jsonl") => Ok("ndjson"),
        Some("csv") => Ok("csv"),
        _ => Err(Failure::Said("the file's name does not say its format; add format=json, ndjson or csv".into())),
    }
}

pub(super) fn unreadable(path: &str, error: &std::io::Error) -> Failure {
    Failure::Said(format!("{}: {error}", text::plain(path)))
}
