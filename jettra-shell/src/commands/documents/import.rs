//! `import <file> <col> [option=…]…`, `import --from-url <url> [db]`

use std::fs::File;
use std::path::Path;

use jettra_client::ImportOptions;
use jettra_client::import::{Detected, ImportReport};
use serde_json::json;

use super::import_from_url;
use super::import_pipe::{self, Target};
use crate::commands::command::{Argument, Command};
use crate::commands::files::{expand_home, file_error, is_standard_input, named, with_endings};
use crate::failure::Failure;
use crate::output::progress::transferred;
use crate::output::{Report, note, note_with_excerpt};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Other extensions of files that are imported as CSV. The node explains how to convert a workbook.
const TABLE_EXTENSIONS: [&str; 7] = [".tsv", ".tsv.gz", ".tsv.zst", ".tab", ".xlsx", ".xls", ".ods"];
const GEOJSON_EXTENSIONS: [&str; 3] = [".geojson", ".geojson.gz", ".geojson.zst"];

/// Imports documents from a file or from another server.
pub const COMMAND: Command = Command {
    name: "import",
    aliases: &[],
    usage: "import <file> <col> [format=json|ndjson|csv|geojson] [mode=upsert|insert|merge] [on_error=stop|skip] \
            [dry_run=true] [encoding=…] [delimiter=…] [decimal=point|comma] [header=<line>|none] [types=a:number,…] \
            [null=NA,…] [key=<column>|none] [arrays=true|false] [records=<path>], or import --from-url <url> [db]",
    help: "import a local file, or standard input if the file is - (the extension gives the format, and other options \
           are detected; dry_run=true shows a preview), or copy the databases of another JettraDB or JettraDBVM server",
    arguments: &[Argument::File, Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let (path, collection, more) = match arguments {
        ["--from-url", url] => return import_from_url::run(shell, url, None).await,
        ["--from-url", url, database] => return import_from_url::run(shell, url, Some(database)).await,
        [path, collection, more @ ..] => (path, collection, more),
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let path = &*expand_home(path);
    if is_standard_input(Path::new(path)) && shell.reads_standard_input {
        return Err(Failure::Message(
            "standard input carries the commands; pass them with -c or -f, or write ./- for a file of that name".into(),
        ));
    }
    let mut parameters = named(more, COMMAND.usage)?;
    for (format, extensions) in [("csv", &TABLE_EXTENSIONS[..]), ("geojson", &GEOJSON_EXTENSIONS[..])] {
        let has_extension = extensions.iter().any(|extension| path.to_ascii_lowercase().ends_with(extension));
        if has_extension && !parameters.iter().any(|(name, _)| *name == "format") {
            parameters.push(("format", format));
        }
    }
    let done = send(shell, path, collection, parameters).await?;
    for error in &done.errors {
        let text = if error.text.is_empty() { String::new() } else { format!("\n  {}", text::plain(&error.text)) };
        note_with_excerpt(&format!("line {}: {}", error.line, text::plain(&error.message)), &text);
    }
    done.warnings.iter().for_each(|warning| note(warning));
    Ok(match done.status.as_str() {
        "checked" => Report::Message(preview(&done), json!(done)),
        _ => Report::Confirmation(summary(&done), json!(done)),
    })
}

async fn send(
    shell: &Shell,
    path: &str,
    collection: &str,
    parameters: Vec<(&str, &str)>,
) -> Result<ImportReport, Failure> {
    let metadata = (path != "-").then(|| std::fs::metadata(path));
    let is_pipe =
        metadata.as_ref().is_none_or(|found| found.as_ref().is_ok_and(|found| !found.is_file() && !found.is_dir()));

    // The first line of a pipe without an extension shows its format.
    let is_nameless = is_pipe && Path::new(path).extension().is_none();
    let parameters = if is_nameless { parameters } else { with_endings(parameters, path)? };
    let metadata = metadata.transpose().map_err(|error| file_error(path, &error))?;
    let target = Target { client: &shell.client, database: shell.database()?, collection, parameters: &parameters };

    let Some(metadata) = metadata else { return import_pipe::run(target, || Ok(std::io::stdin())).await };
    if is_pipe {
        let path = path.to_owned();
        return import_pipe::run(target, move || File::open(path)).await;
    }
    let progress = transferred("sent", metadata.len());
    let options = ImportOptions::from_parameters(&parameters);
    Ok(shell.collection(collection)?.import_with_progress(path, &options, progress).await?)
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
        "Dry run: nothing was written. Would import {} ({} already stored)",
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
