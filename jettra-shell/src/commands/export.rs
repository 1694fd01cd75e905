//! `export <col> <file> [format=…] [filter=…] [sort=…] [fields=…]`

use std::borrow::Cow;
use std::io::Write;

use jettra_client::Download;
use serde_json::json;

use super::import::{named, unreadable, with_endings};
use super::{Argument, Command};
use crate::failure::Failure;
use crate::progress::transferred;
use crate::relaxed;
use crate::report::Report;
use crate::shell::Shell;
use crate::text;

/// Writes a collection into a file.
pub const COMMAND: Command = Command {
    name: "export",
    aliases: &[],
    usage: "export <col> <file> [format=json|ndjson|csv] [filter={…}] [sort=…] [fields=…]",
    help: "write a collection into a file on this machine; the file's ending says its format",
    arguments: &[Argument::Collection],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [collection, path, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let parameters = with_endings(named(more, COMMAND.usage)?, path)?;
    // As people type it.
    let written: Vec<(&str, Cow<'_, str>)> =
        parameters.into_iter().map(|(name, value)| (name, relaxed::json(value))).collect();
    let parameters: Vec<(&str, &str)> = written.iter().map(|(name, value)| (*name, &**value)).collect();
    let download = shell.client.export(shell.database()?, collection, &parameters).await?;
    let bytes = keep(download, path).await?;
    Ok(Report::Said(format!("Wrote {} bytes to {}", bytes, text::plain(path)), json!({"file": path, "bytes": bytes})))
}

/// Writes what comes into a file, which has its name once it is whole.
pub(super) async fn keep(mut download: Download, path: &str) -> Result<u64, Failure> {
    let part = format!("{path}.part");
    let mut file = std::fs::File::create(&part).map_err(|error| unreadable(&part, &error))?;
    let (mut bytes, tell) = (0, transferred("received", 0));
    loop {
        let piece = match download.next().await {
            Ok(Some(piece)) => piece,
            Ok(None) => break,
            Err(error) => {
                std::fs::remove_file(&part).unwrap_or_default();
                return Err(error.into());
            }
        };
        file.write_all(&piece).map_err(|error| unreadable(&part, &error))?;
        bytes += piece.len() as u64;
        tell(bytes);
    }
    let kept = file.sync_all().and_then(|()| std::fs::rename(&part, path));
    kept.map_err(|error| unreadable(path, &error))?;
    Ok(bytes)
}
