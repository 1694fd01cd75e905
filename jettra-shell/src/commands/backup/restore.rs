//! `restore <file>|archive|<folder> <db> [options]`

use std::path::Path;

use jettra_client::{Archive, Restore};
use serde_json::json;

use super::options::{identities, join_time};
use crate::commands::command::Command;
use crate::commands::files::{expand_home, file_error, named};
use crate::failure::Failure;
use crate::output::progress::{Progress, transferred, with_progress};
use crate::output::{Report, note};
use crate::shell::Shell;
use crate::text::{self, counted};

/// Restores a database.
pub const COMMAND: Command = Command {
    name: "restore",
    aliases: &[],
    usage: "restore <file>|archive|<folder> <db> [from=<db in the backup>] [col=<collection> [as=<new name>]] \
            [at=<revision or time>] [ttl=false] [skip=<collection>,…] [identity=<key file>] [cluster=<id>] \
            [timeline=<id>]",
    help: "replace a database with its copy in a backup, or with col= restore a single collection; at= restores an \
           earlier point in time, and requires a backup of all databases; ttl=false omits TTL indexes, so that \
           expired documents are not deleted; skip= restores collections without their documents; \
           a file name with a slash is a local file; archive is this cluster's continuous backup, and \
           s3://bucket/folder or /directory/ on the node is another one; identity= decrypts, and may be repeated",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [file, database, more @ ..] = arguments else { return Err(Failure::Usage(COMMAND.usage)) };
    let mut wanted = Restore::new(*database);
    let mut archive = archive_named(shell, file).await?;
    let words = join_time(more);
    let options = named(&words.iter().map(String::as_str).collect::<Vec<_>>(), COMMAND.usage)?;
    for &(name, value) in &options {
        wanted = match name {
            "from" => wanted.from(value),
            "col" => wanted.collection(value),
            "as" => wanted.named(value),
            "at" => wanted.at(value),
            "skip" => value.split(',').fold(wanted, Restore::skip),
            "ttl" if value == "false" => wanted.without_ttl(),
            "ttl" if value == "true" => wanted,
            "identity" => wanted,
            "cluster" | "timeline" if archive.is_some() => {
                archive = archive.map(|own| if name == "cluster" { own.cluster(value) } else { own.timeline(value) });
                wanted
            }
            _ => return Err(Failure::Usage(COMMAND.usage)),
        };
    }
    if let Some(keys) = identities(&options)? {
        wanted = wanted.identities(keys);
    }

    if options.iter().all(|(name, _)| *name != "col") {
        let question = format!("Replace the database {} with its copy in the backup?", text::plain(database));
        shell.confirm(&question)?;
    }

    let client = &shell.client;
    let documents = async || client.restoring().await.ok()?.first().copied().map(Progress::Count);
    let report = if let Some(archive) = &archive {
        with_progress("documents", client.restore_from_archive(archive, &wanted), documents).await?
    } else if file.contains(['/', '\\']) {
        let file = &*expand_home(file);
        let length = std::fs::metadata(Path::new(file)).map_err(|e| file_error(file, &e))?.len();
        shell.client.restore_file_with_report(file, &wanted, transferred("sent", length)).await?
    } else {
        with_progress("documents", client.restore_with_report(file, &wanted), documents).await?
    };
    report.warning.as_deref().into_iter().for_each(note);

    let done = report.restored;
    let mut said = format!("Restored {} with {}", text::plain(database), counted(done.documents, "document"));
    if let Some(failed) = done.failed {
        said += &format!("\n{} could not be restored:", counted(failed, "file"));
        done.errors.iter().for_each(|error| said += &format!("\n  {}", text::plain(error)));
    }
    Ok(Report::Confirmation(said, json!(done)))
}

/// The archive that the first argument names, unless it names a backup file.
async fn archive_named(shell: &Shell, name: &str) -> Result<Option<Archive>, Failure> {
    if name == "archive" {
        let is_file = shell.client.backups().await?.iter().any(|backup| backup.file == name);
        return Ok((!is_file).then(Archive::new));
    }

    let path = &*expand_home(name);
    if name.contains('/') && Path::new(path).is_dir() {
        let absolute = std::path::absolute(path).map_err(|error| file_error(path, &error))?;
        return Ok(Some(Archive::new().folder(absolute.to_string_lossy())));
    }
    Ok((name.starts_with("s3://") || name.ends_with('/')).then(|| Archive::new().folder(name)))
}
