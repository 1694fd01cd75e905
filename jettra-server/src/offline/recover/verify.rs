//! `jettra-server backup verify`: checks a backup, or the newest backups of a folder and the archives after them.
//!
//! Standard output has one line per result, which scripts read. The list of checks goes to standard error.

use std::path::{Path, PathBuf};

use clap::Args;

use super::load::{KeyArgs, RetryArgs, load, open_source};
use crate::backup::file::{Backup, Manifest};
use crate::backup::recovery::Progress;
use crate::backup::source::Source;
use crate::backup::start::{Recovery, Target};
use crate::sys::plural::count_of;
use crate::sys::stdio::{complain, say};

const REPLAYED: &str = "  checked: a restore into a scratch directory, and the digests of its result";
const NOT_DECRYPTED: &str = "  not checked: the encrypted content, and whether your key decrypts it; pass --identity";

/// What to verify, and how thoroughly.
#[derive(Debug, Clone, Args)]
pub struct VerifyArgs {
    /// A backup file, or a directory or s3://bucket/folder with scheduled backups
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Also restore the backup and replay the archive into a scratch directory, which is then deleted
    #[arg(long)]
    replay: bool,
    /// An existing directory for the replay [default: TMPDIR]
    #[arg(long, value_name = "DIR")]
    scratch_dir: Option<PathBuf>,
    #[command(flatten)]
    retry: RetryArgs,
    #[command(flatten)]
    keys: KeyArgs,
}

impl VerifyArgs {
    fn scratch(&self) -> PathBuf {
        self.scratch_dir.clone().unwrap_or_else(std::env::temp_dir)
    }
}

pub(super) fn run(args: &VerifyArgs) -> Result<(), String> {
    let source = open_source(&args.file, args.retry.retry_for, &args.keys)?;
    if let Some(mut backup) = source.single_backup()? {
        return verify_file(args, &source, &mut backup);
    }

    for cluster in source.clusters()? {
        for timeline in cluster.timelines.iter().copied() {
            let target = Target { cluster: &cluster, timeline, skips_foreign: cluster.has_forked(), when: None };
            verify_timeline(args, &source, &target)?;
        }
        if cluster.has_forked() {
            say!("cluster {} has forked: a restore needs --timeline", cluster.tag);
        }
    }
    Ok(())
}

fn verify_file(args: &VerifyArgs, source: &Source, backup: &mut Backup) -> Result<(), String> {
    let file = args.file.display();
    let is_readable = backup.unlock_if_given(&source.identities)?;
    if !args.replay {
        if is_readable {
            backup.verify()?;
        }
    } else if let Some(name) = &backup.manifest.database {
        return Err(format!("--replay needs a backup of all databases, but {file} contains only {name}"));
    } else {
        replay(&args.scratch(), backup, None)?;
    }

    let Manifest { documents, rev, .. } = backup.manifest;
    say!("{file} is intact: {} at revision {rev}", count_of(documents, "document"));
    if is_readable {
        complain(format_args!("  checked: its checksums and digests"));
    } else {
        complain(format_args!("  checked: its checksum\n{NOT_DECRYPTED}"));
    }
    if args.replay {
        complain(format_args!("{REPLAYED}"));
    }
    verify_users(source, backup)
}

fn verify_users(source: &Source, backup: &mut Backup) -> Result<(), String> {
    if let Some(warning) = backup.verify_users(&source.identities)? {
        complain(format_args!("  {warning}"));
    } else if backup.manifest.users.is_some() {
        complain(format_args!("  checked: that a given key decrypts the users"));
    }
    Ok(())
}

fn verify_timeline(args: &VerifyArgs, source: &Source, target: &Target<'_>) -> Result<(), String> {
    let label = target.cluster.label(target.timeline);
    let mut inventory = source.inventory(&target.timeline.tag(&target.cluster.tag), None)?;
    inventory.skips_locked = !args.replay && source.identities.is_empty();
    if inventory.bases.is_empty() && inventory.unreadable.is_empty() {
        return Err(format!(
            "{label} has no full backup: wait for it, or if no node writes that timeline, delete it with jettra-server \
             backup remove"
        ));
    }

    let (mut backup, recovery) = Recovery::start(source, inventory, target)?;
    if let Some(newer) = recovery.skipped().next() {
        return Err(newer.error.clone());
    }

    let is_readable = backup.unlock_if_given(&source.identities)?;
    let replayed = if args.replay { replay(&args.scratch(), &mut backup, Some(&recovery))? } else { None };
    let progress = match replayed {
        Some(progress) => progress,
        None if is_readable => backup.verify().and_then(|()| recovery.roll_forward(|_| Ok(())))?,
        None => recovery.roll_forward(|_| Ok(()))?,
    };

    say!("{label} is intact from {} to {}", recovery.base.point, progress.reached);
    if is_readable && progress.locked == 0 {
        report_content(&recovery, &progress);
    } else {
        let segments = count_of(progress.segments, "segment");
        complain(format_args!("  checked: the checksums of {} and {segments}, and their order", recovery.base.name));
        complain(format_args!("{NOT_DECRYPTED}"));
    }
    report_rest(&recovery, &progress, args.replay);
    verify_users(source, &mut backup)
}

/// Prints the checks of a verification that could read all records.
fn report_content(recovery: &Recovery<'_>, progress: &Progress) {
    let chained = progress.reached.rev - recovery.base.point.rev - progress.unchained;
    complain(format_args!("  checked: the checksums and digests of {}", recovery.base.name));
    complain(format_args!(
        "  checked: the checksums of {}, and the hash chain of {}",
        count_of(progress.segments, "segment"),
        count_of(chained, "revision")
    ));
}

/// Prints the further checks that were made and those that were not.
fn report_rest(recovery: &Recovery<'_>, progress: &Progress, is_replayed: bool) {
    if is_replayed {
        complain(format_args!("{REPLAYED}"));
    } else {
        complain(format_args!("  not checked: whether a restore succeeds; --replay tries one"));
    }
    if progress.unchained > 0 {
        complain(format_args!(
            "  not checked: the origin of {} from before feature level 10",
            count_of(progress.unchained, "revision")
        ));
    }

    let older = recovery.inventory.bases.len() as u64 - 1;
    if older > 0 {
        complain(format_args!("  not checked: {}, and the earlier segments", count_of(older, "older backup")));
    }
    for file in &recovery.inventory.unreadable {
        complain(format_args!("  not checked: an older backup is unreadable: {}", file.error));
    }
}

/// Restores into a temporary directory in `scratch`, and recomputes the digests of the result.
fn replay(scratch: &Path, backup: &mut Backup, recovery: Option<&Recovery<'_>>) -> Result<Option<Progress>, String> {
    let temporary = tempfile::Builder::new().prefix("jettra-verify-").tempdir_in(scratch);
    let temporary = temporary.map_err(|e| format!("{}: {e}: choose another --scratch-dir", scratch.display()))?;
    // Other users of the machine must not read the documents.
    let private = temporary.path().join("data");
    crate::sys::permissions::directory(&private)?;

    let (state, progress) = load(&private, backup, recovery)?;
    state.verify().map_err(|e| e.to_string())?;
    Ok(progress)
}
