//! `import <file> <col> [option=…]…`, `import --from-url <url> [db]`

use jettra_client::import::{Detected, ImportReport};
use serde_json::json;

use super::export::destination::expand_home;
use super::{Argument, Command, copy};
use crate::failure::Failure;
use crate::progress::transferred;
use crate::report::{Report, counted, hint, hint_of};
use crate::shell::Shell;
use crate::text;

/// Other extensions of files that are imported as CSV. The node explains how to convert a workbook.
const TABLE_EXTENSIONS: [&str; 7] = [".tsv", ".tsv.gz", ".tsv.zst", ".tab", ".xlsx", ".xls", ".ods"];

/// Writes the documents of a file.
pub const COMMAND: Command = Command {
    name: "import",
    aliases: &[],
    usage: "import <file> <col> [format=json|ndjson|csv] [mode=upsert|insert|merge] [on_error=stop|skip] [dry_run=true] \
            [encoding=…] [delimiter=…] [decimal=point|comma] [header=<line>|none] [types=a:number,…] [key=<column>|none], \
            or import --from-url <url> [db]",
    help: "write the documents of a local file into a collection (the extension gives the format, and the rest is detected; \
           dry_run=true shows a preview), or copy the databases of another server, such as one of JettraDBVM",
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
    let path = &*expand_home(path);
    if path == "-" {
        return Err(Failure::Said("import reads a file, not standard input; write ./- for a file of that name".into()));
    }
    let mut parameters = named(more, COMMAND.usage)?;
    let is_table = TABLE_EXTENSIONS.iter().any(|extension| path.to_ascii_lowercase().ends_with(extension));
    if is_table && !parameters.iter().any(|(name, _)| *name == "format") {
        parameters.push(("format", "csv"));
    }
    let parameters = with_endings(parameters, path)?;
    let length = std::fs::metadata(path).map_err(|error| unreadable(path, &error))?.len();
    let progress = transferred("sent", length);
    let done = shell.client.import_file_with_report(shell.database()?, collection, path, &parameters, progress).await?;
    for error in &done.errors {
        let text = if error.text.is_empty() { String::new() } else { format!("\n  {}", text::plain(&error.text)) };
        hint_of(&format!("line {}: {}", error.line, text::plain(&error.message)), &text);
    }
    done.warnings.iter().for_each(|warning| hint(warning));
    let said = if done.status == "checked" { preview(&done) } else { summary(&done) };
    Ok(Report::Said(said, json!(done)))
}

fn summary(done: &ImportReport) -> String {
    let mut said = format!("Imported {}", counted(done.count, "document"));
    if done.replaced > 0 {
        said += &format!(" ({} inserted, {} replaced)", done.inserted, done.replaced);
    }
    if done.failed > 0 {
        said += &format!("; {} failed and skipped", counted(done.failed, "row"));
    }
    if let Some(detected) = done.detected.as_ref().filter(|detected| is_unusual(detected)) {
        said += &format!("\n{}", layout(detected));
    }
    said
}

fn preview(done: &ImportReport) -> String {
    let mut lines = vec![format!(
        "Nothing was written. {} would be, {} of them there already",
        counted(done.count, "document"),
        done.existing
    )];
    if let Some(detected) = &done.detected {
        lines.push(format!("{} to insert, {} to replace, {} failed", done.inserted, done.replaced, done.failed));
        lines.push(layout(detected));
        let types: Vec<String> =
            detected.columns.iter().map(|column| format!("{}:{}", column.name, column.kind)).collect();
        lines.extend((!types.is_empty()).then(|| format!("Types: {}", text::plain(&types.join(", ")))));
    } else if done.failed > 0 {
        lines.push(format!("{} failed", counted(done.failed, "row")));
    }
    lines.extend(done.sample.iter().map(|document| text::compact(document.get())));
    lines.join("\n")
}

fn is_unusual(detected: &Detected) -> bool {
    detected.encoding != "utf-8"
        || detected.delimiter.is_some_and(|delimiter| delimiter != ',')
        || detected.decimal.as_deref() == Some("comma")
}

/// Describes how the file was read, in the words of the command's options.
fn layout(detected: &Detected) -> String {
    let mut said = format!("Read as format={} encoding={}", detected.format, detected.encoding);
    if let (Some(delimiter), Some(decimal)) = (detected.delimiter, &detected.decimal) {
        let names = [(',', "comma"), (';', "semicolon"), ('\t', "tab"), ('|', "pipe"), (' ', "space")];
        let name = names.iter().find(|(named, _)| *named == delimiter);
        let delimiter = name.map_or_else(|| delimiter.to_string(), |(_, name)| (*name).to_owned());
        let header = detected.header.map_or_else(|| "none".to_owned(), |line| line.to_string());
        let key = detected.key.as_deref().unwrap_or("none");
        said += &format!(" delimiter={delimiter} decimal={decimal} header={header} key={key}");
    }
    text::plain(&said)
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
