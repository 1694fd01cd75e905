//! `fetch backup <file> <path>`

use std::fs::File;
use std::io::Write as _;

use jettra_client::Error;
use jettra_client::wire::ErrorCode;
use serde_json::json;

use crate::commands::command::{Argument, Command, exactly};
use crate::commands::files::{copy_access, expand_home, file_error};
use crate::failure::Failure;
use crate::output::progress::transferred;
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text;

/// The maximum number of attempts at a download that is interrupted. Each attempt resumes the previous one.
const ATTEMPTS: u32 = 5;

/// Copies a backup to this machine.
pub const COMMAND: Command = Command {
    name: "fetch backup",
    aliases: &[],
    usage: "fetch backup <file> <path>",
    help: "download a backup to this machine; an interrupted download is resumed",
    arguments: &[Argument::Any, Argument::File],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [file, path] = exactly(arguments, &COMMAND)?;
    let path = &*expand_home(path);
    let part = format!("{path}.{file}.part");
    let tell = transferred("received", 0);
    let mut attempts = 0;

    // After a signal, the partial file stays so that the next run can resume.
    let bytes = loop {
        let failed = |error| file_error(&part, &error);
        let mut out = File::options().create(true).append(true).open(&part).map_err(failed)?;
        if let Some(replaced) =
            std::fs::metadata(path).ok().filter(|found| found.is_file() && !found.permissions().readonly())
        {
            copy_access(&replaced, &out).map_err(failed)?;
        }
        let from = out.metadata().map_err(failed)?.len();
        attempts += 1;
        match receive(shell, file, from, &mut out, &tell).await {
            Ok(bytes) => break bytes,
            // The partial file is longer than the backup, so it cannot be a prefix of it. Start again.
            Err(Failure::Client(Error::Server { code: ErrorCode::BadRequest, .. })) if from > 0 => {
                std::fs::remove_file(&part).map_err(failed)?;
            }
            Err(Failure::Client(Error::Disconnected { .. })) if attempts < ATTEMPTS => {}
            Err(failure) => {
                if out.metadata().is_ok_and(|written| written.len() == 0) {
                    std::fs::remove_file(&part).unwrap_or_default();
                } else {
                    note(&format!("the partial download is in {part}; run the same command again to resume"));
                }
                return Err(failure);
            }
        }
    };
    std::fs::rename(&part, path).map_err(|error| file_error(path, &error))?;
    Ok(Report::Confirmation(
        format!("Wrote {} to {}", text::counted(bytes, "byte"), text::plain(path)),
        json!({"file": path, "bytes": bytes}),
    ))
}

/// Downloads the backup from the offset `from` and appends it to `out`. Returns the total size of the file.
async fn receive(shell: &Shell, name: &str, from: u64, out: &mut File, tell: impl Fn(u64)) -> Result<u64, Failure> {
    let mut download = shell.client.download_backup_from(name, from).await?;
    let mut bytes = from;
    while let Some(piece) = download.next().await? {
        out.write_all(&piece)?;
        bytes += piece.len() as u64;
        tell(bytes);
    }
    out.sync_all()?;
    Ok(bytes)
}
