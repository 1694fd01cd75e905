//! `jettra-server backup` and `jettra-server restore`: the backup commands that need no running node.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use comfy_table::Table;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::load::{KeyArgs, RetryArgs, load, open_source, warn};
use super::switch::NAMES;
use super::verify::{self, VerifyArgs};
use super::{NewCluster, begin_in, protection};
use crate::backup::file::{Backup, Manifest, moment};
use crate::backup::keys::BackupKeys;
use crate::backup::names::{cluster_tag, tag_in};
use crate::backup::newest_keys::RestoredPoint;
use crate::backup::source::Source;
use crate::backup::start::{Recovery, Target};
use crate::backup::timeline::Timeline;
use crate::cluster::identity::Identity;
use crate::raft::Position;
use crate::service::restore::parse_point_in_time;
use crate::state::When;
use crate::sys::age_key;
use crate::sys::environment::{Disk, Environment};
use crate::sys::plural::count_of;

/// The staging directory of a restore, within the target data directory.
const STAGING_DIR: &str = ".restoring";
/// The folder in which a salvage leaves its report.
pub const SALVAGE_REPORT: &str = "salvage";
/// The entries that a directory may contain and still count as empty: the remains of an interrupted restore, the lock file
/// of a node that failed to start, and the file system's own directory.
const IGNORED_ENTRIES: [&str; 3] = [STAGING_DIR, "lock", "lost+found"];

/// The subcommands of `backup`.
#[derive(Debug, Clone, Subcommand)]
pub enum BackupTask {
    /// Read a complete backup and verify its checksums
    Verify(VerifyArgs),
    /// Create a key pair that encrypts backups; set backupRecipients or backupUsers to the public key
    Key {
        /// The new private key file; the public key is written to FILE.pub
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Delete all scheduled backups and the archive of a cluster that no longer exists
    Remove {
        /// A directory or s3://bucket/folder
        #[arg(value_name = "FOLDER")]
        folder: PathBuf,
        /// The cluster, as `backup inspect` lists it
        #[arg(long, value_name = "ID")]
        cluster: String,
        /// The timeline to delete, if the cluster has forked
        #[arg(long, value_name = "ID")]
        timeline: Option<Timeline>,
    },
    /// List the collections in a backup, or the restorable times in a folder
    Inspect {
        /// A backup file, or a directory or s3://bucket/folder with scheduled backups
        #[arg(value_name = "FILE")]
        file: PathBuf,
        #[command(flatten)]
        keys: KeyArgs,
    },
}

/// The arguments of `restore`.
#[derive(Debug, Clone, Args)]
pub struct RestoreArgs {
    /// A backup of all databases, or a directory or s3://bucket/folder with scheduled backups
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Restore a folder as of this revision or time, which is UTC unless it has an offset [default: the latest]
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    /// The cluster to restore, if the folder contains several; see `jettra-server backup inspect`
    #[arg(long, value_name = "ID")]
    pub cluster: Option<String>,
    /// The timeline to restore, if the cluster has forked; see `jettra-server backup inspect`
    #[arg(long, value_name = "ID")]
    pub timeline: Option<Timeline>,
    #[command(flatten)]
    pub retry: RetryArgs,
    #[command(flatten)]
    pub keys: KeyArgs,
    /// The new node's data directory; it must be empty or not exist
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// The new node's NodeID
    #[arg(long, value_name = "TEXT")]
    pub node_id: Option<String>,
    /// Do not restore the backup schedule, so that a test restore writes nothing to the original's bucket
    #[arg(long)]
    pub no_schedule: bool,
    /// Encrypt new backups as at the restore point, even if the keys were rotated or encryption was turned on later
    #[arg(long)]
    pub old_backup_keys: bool,
    /// Also restore the users, decrypting them with this private key; see `jettra-server backup key`
    #[arg(long, value_name = "FILE")]
    pub users_key: Option<PathBuf>,
}

/// Runs a `backup` subcommand, and returns the program's exit code.
pub fn run(task: &BackupTask) -> u8 {
    done(match task {
        BackupTask::Verify(args) => verify::run(args),
        BackupTask::Key { file } => make_key(file),
        BackupTask::Inspect { file, keys } => inspect(file, keys),
        BackupTask::Remove { folder, cluster, timeline } => open_source(folder, Duration::ZERO, &KeyArgs::default())
            .and_then(|source| source.remove(cluster, *timeline)),
    })
}

/// Creates a new cluster from a backup, and returns the program's exit code.
pub fn restore(args: &RestoreArgs) -> u8 {
    done(restored(args))
}

fn done(result: Result<(), String>) -> u8 {
    match result {
        Ok(()) => 0,
        Err(why) => {
            warn(&why);
            2
        }
    }
}

fn inspect(file: &Path, keys: &KeyArgs) -> Result<(), String> {
    let source = open_source(file, Duration::ZERO, keys)?;
    let Some(mut backup) = source.single_backup()? else { return source.inspect() };
    let is_readable = backup.unlock_if_given(&source.identities)?;
    show(&backup.manifest, is_readable);
    Ok(())
}

fn make_key(file: &Path) -> Result<(), String> {
    let public = age_key::generate(file).map_err(|e| format!("{}: {e}", file.display()))?;
    let public = crate::sys::fatal::shell_word(&public.display().to_string());
    crate::sys::stdio::say!(
        "{} contains the private key: store it separately from the backups\nnext: include the users in full \
         backups: jettra-shell -c \"cluster settings backupUsers=$(cat {public})\"",
        file.display(),
    );
    warn(&format!("to encrypt backups: jettra-shell -c \"cluster settings backupRecipients=$(cat {public})\""));
    Ok(())
}

fn show(manifest: &Manifest, is_readable: bool) {
    crate::sys::stdio::say!(
        "{} of cluster {} at revision {} ({})",
        manifest.database.as_ref().map_or_else(|| "all databases".to_owned(), |name| format!("database {name}")),
        manifest.cluster,
        manifest.rev,
        moment(manifest.time)
    );
    if manifest.is_encrypted() {
        crate::sys::stdio::say!("encrypted for {}", manifest.recipients.join(", "));
    }
    if manifest.users.is_some() && manifest.keys.is_some() {
        crate::sys::stdio::say!("the users need {} (setting backupUsers)", manifest.users_keys());
    } else if manifest.users.is_some() {
        warn("the key of the users is not recorded: test yours with backup verify --identity FILE");
    }
    if !is_readable {
        warn("pass --identity FILE to list the collections");
        return;
    }

    let mut table = Table::new();
    table.load_style(comfy_table::presets::UTF8_FULL_CONDENSED);
    table.set_header(["database", "collection", "documents", "bytes"]);
    for one in &manifest.collections {
        table.add_row([&one.db, &one.col, &one.documents.to_string(), &one.bytes.to_string()]);
    }
    crate::sys::stdio::say!("{table}");
}

/// Returns an error message if `dir` contains an unfinished restore. No node may start on such a directory.
pub fn unfinished(dir: &Path, disk: &dyn Disk) -> Option<String> {
    (disk.exists(&dir.join(STAGING_DIR)) && !disk.exists(&dir.join("node.json"))).then(|| {
        let dir = dir.display();
        format!(
            "a restore into {dir} is not finished: run jettra-server restore or salvage again, or empty the directory to start \
             without it"
        )
    })
}

/// Removes the files that an interrupted [`move_in`] has already moved into `dir`.
fn move_back(workshop: &Path, dir: &Path) -> std::io::Result<()> {
    let was_moving = workshop.join("node.json").exists() && !dir.join("node.json").exists();
    for path in
        NAMES.iter().chain(&[SALVAGE_REPORT]).map(|name| dir.join(name)).filter(|path| was_moving && path.exists())
    {
        if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) }?;
    }
    Ok(())
}

/// Moves the staged files into `dir`. `node.json` moves last, because [`unfinished`] keeps a node from starting without it.
pub fn move_in(workshop: &Path, dir: &Path) -> std::io::Result<()> {
    let names = std::fs::read_dir(workshop)?.map(|entry| Ok(entry?.file_name()));
    let mut names = names.collect::<std::io::Result<Vec<_>>>()?;
    names.sort_by_key(|name| name == "node.json");
    names.iter().try_for_each(|name| crate::sys::files::replace(&workshop.join(name), &dir.join(name)))?;
    std::fs::remove_dir(workshop)
}

/// The backup to load and, for a folder, the archive that follows it.
fn starting_point<'a>(
    source: &'a Source,
    args: &RestoreArgs,
    when: Option<When>,
) -> Result<(Backup, Option<Recovery<'a>>), String> {
    if !source.is_folder() && (when.is_some() || args.cluster.is_some() || args.timeline.is_some()) {
        let file = args.file.display();
        return Err(format!(
            "--timeline, --at and --cluster need the directory or bucket folder of the backups, but {file} is not one"
        ));
    }
    if let Some(backup) = source.single_backup()? {
        return Ok((backup, None));
    }

    let cluster = source.select_cluster(args.cluster.as_deref())?;
    let timeline = cluster.select(source, args.timeline)?;
    let target = Target { cluster: &cluster, timeline, skips_foreign: args.timeline.is_some(), when };
    let (backup, recovery) = Recovery::for_restore(source, &target)?;
    Ok((backup, Some(recovery)))
}

/// Fails unless `dir` is empty, apart from the remains of an interrupted restore.
pub fn check_is_empty(dir: &Path) -> Result<(), String> {
    move_back(&dir.join(STAGING_DIR), dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    let is_other = |entry: std::io::Result<std::fs::DirEntry>| {
        entry.is_ok_and(|entry| !IGNORED_ENTRIES.iter().any(|name| entry.file_name() == **name))
    };
    let is_empty = |dir: &Path| std::fs::read_dir(dir).map(|mut entries| !entries.any(is_other));
    if dir.exists() && !is_empty(dir).map_err(|e| format!("{}: {e}", dir.display()))? {
        return Err(format!("{} is not empty: choose an empty or new directory", dir.display()));
    }
    Ok(())
}

/// Creates the folder in which the content of `dir` is built. It is inside `dir`, which may be a disk of its own.
pub fn create_workshop(dir: &Path) -> Result<PathBuf, String> {
    let workshop = dir.join(STAGING_DIR);
    if workshop.exists() {
        std::fs::remove_dir_all(&workshop).map_err(|e| format!("{}: {e}", workshop.display()))?;
    }
    crate::sys::permissions::directory(dir)?;
    crate::sys::permissions::directory(&workshop)?;
    Ok(workshop)
}

/// The timeline in the name of a scheduled backup.
fn timeline_of(file: &Path) -> Option<Timeline> {
    Some(Timeline::split(tag_in(file.file_name()?.to_str()?)?).1)
}

fn restored(args: &RestoreArgs) -> Result<(), String> {
    let dir = &args.data_dir;
    check_is_empty(dir)?;
    let when = args.at.as_deref().map(parse_point_in_time).transpose().map_err(|e| format!("--{}", e.message()))?;
    let source = open_source(&args.file, args.retry.retry_for, &args.keys)?;
    let (mut backup, recovery) = starting_point(&source, args, when)?;
    if let Some(name) = &backup.manifest.database {
        return Err(format!(
            "{} contains only the database {name}: restore it into a running cluster: curl -X POST \
             'http://<node>/api/restore/upload?db={}' --data-binary @{}",
            args.file.display(),
            utf8_percent_encode(name, NON_ALPHANUMERIC),
            crate::sys::fatal::shell_word(&args.file.display().to_string())
        ));
    }

    backup.unlock(&source.identities)?;
    let users = match &args.users_key {
        Some(key) => {
            let none = || format!("{} contains no users: omit --users-key", args.file.display());
            Some(backup.users(key)?.ok_or_else(none)?)
        }
        None => None,
    };
    if let Some(recovery) = &recovery {
        recovery.check_last_key()?;
    }

    let workshop = create_workshop(dir)?;
    let failed = |e: std::io::Error| format!("{}: {e}", workshop.display());
    let (state, _) = load(&workshop, &mut backup, recovery.as_ref())?;
    if recovery.is_some() && !state.rewrite_after_replay().map_err(|e| e.to_string())? {
        warn("the restored files may still contain erased data, which the node removes after its start");
    }

    let documents: u64 = state.held(&state.pin(), None).iter().map(|held| held.stats.count).sum();
    let applied = state.applied();
    let known = users.map(|users| state.take_users(&users)).transpose().map_err(|e| e.to_string())?;
    if args.no_schedule {
        state.clear_backup_schedule().map_err(|e| e.to_string())?;
    }

    if !args.old_backup_keys {
        let point = RestoredPoint {
            cluster_tag: cluster_tag(&backup.manifest.cluster),
            timeline: timeline_of(recovery.as_ref().map_or(args.file.as_path(), |from| Path::new(&from.base.name))),
            rev: applied.rev,
            time_ms: applied.time_ms,
            keys: BackupKeys::of(&state.settings()),
        };
        protection::keep_newest(&state, source, &point)?;
    }
    protection::report(&state.settings());

    let identity =
        Identity::load_or_create(&workshop, args.node_id.as_deref(), &Environment::system()).map_err(failed)?;
    let last = state.applied().index.unwrap_or(0);
    let at = Position { term: 1, index: crate::offline::recover::behind(last)? };
    begin_in(&workshop, state, NewCluster { identity, raft_id: 1, url: String::new(), at, has_secret: true })?;
    crate::sys::files::sync_tree(&workshop).and_then(|()| move_in(&workshop, dir)).map_err(failed)?;
    crate::sys::stdio::say!(
        "{} now contains a new cluster with one member: {} at revision {} ({})\nnext: start the node with \
         --data-dir {} and {}; to add nodes, also pass --distributed and register nodes with empty data directories",
        dir.display(),
        count_of(documents, "document"),
        applied.rev,
        moment(applied.time_ms),
        crate::sys::fatal::shell_word(&dir.display().to_string()),
        match (known, backup.manifest.users) {
            (Some(true), Some(count)) => format!("log in as before ({} restored)", count_of(count, "user")),
            (Some(false), _) => "set a password for admin (the backup has no administrator)".to_owned(),
            (None, Some(count)) =>
                format!("set a password for admin (--users-key would restore the backup's {})", count_of(count, "user")),
            (_, None) => "set a password for admin".to_owned(),
        }
    );
    Ok(())
}
