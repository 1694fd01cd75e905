//! `export <col> <file> [options]`

use std::borrow::Cow;
use std::io::{IsTerminal as _, Write as _};

use jettra_client::{Download, Error, ErrorCode, ExportOptions};
use serde_json::json;

use crate::commands::command::{Argument, Command};
use crate::commands::files::{expand_home, named, save_download, with_endings};
use crate::commands::relaxed;
use crate::failure::Failure;
use crate::output::{Report, note, print_line};
use crate::read_ahead::Source;
use crate::shell::Shell;
use crate::text;

/// Exports a collection to a file.
pub const COMMAND: Command = Command {
    name: "export",
    aliases: &[],
    usage: "export <col> <file> [format=json|ndjson|csv] [filter={…}] [sort=…] [fields=…] [typed=true] [raw=true]",
    help: "export a collection to a local file, or to standard output if the file is -; the extension gives the \
           format, and typed=true writes CSV that imports as the same documents",
    arguments: &[Argument::Collection, Argument::File],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, path, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let path = &*expand_home(path);
    // Standard output has no extension; it gets NDJSON by default.
    let parameters = with_endings(named(more, COMMAND.usage)?, if path == "-" { ".ndjson" } else { path })?;
    // Values such as the filter may be relaxed JSON.
    let written: Vec<(&str, Cow<'_, str>)> =
        parameters.into_iter().map(|(name, value)| (name, relaxed::json(value))).collect();
    let parameters: Vec<(&str, &str)> = written.iter().map(|(name, value)| (*name, &**value)).collect();
    let options = ExportOptions::from_parameters(&parameters)?;
    let download = match shell.collection(collection)?.export(&options).await {
        Err(error @ Error::Server { code: ErrorCode::NotFound, .. }) => {
            let suggestion = shell.missing_collections(&[collection], true).await.pop();
            return Err(suggestion.map_or(error.into(), Failure::NotFound));
        }
        download => download?,
    };
    if let Some(warning) = download.warning() {
        note(&text::restore_letters(warning));
    }
    if path == "-" {
        return print(download).await.map(|()| Report::Nothing);
    }
    let bytes = save_download(download, path, &shell.signals).await?;
    Ok(Report::Confirmation(
        format!("Wrote {} to {}", text::counted(bytes, "byte"), text::plain(path)),
        json!({"file": path, "bytes": bytes}),
    ))
}

/// Copies the download to standard output. A terminal gets control characters as escapes.
async fn print(download: Download) -> Result<(), Failure> {
    let (is_terminal, mut pending) = (std::io::stdout().is_terminal(), Vec::new());
    let write = |chunk: &[u8], _: bool| {
        if !is_terminal {
            let mut out = std::io::stdout().lock();
            return out.write_all(chunk).and_then(|()| out.flush()).map_err(Failure::Output);
        }
        // Only complete lines are printed, because a chunk can end within a character.
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            pending.extend_from_slice(part);
            if pending.pop_if(|byte| *byte == b'\n').is_some() {
                print_line(&text::plain(&String::from_utf8_lossy(&std::mem::take(&mut pending))))?;
            }
        }
        Ok(())
    };
    Source::Download(Box::new(download)).for_each(write).await
}
