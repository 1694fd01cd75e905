//! A node's backup directory, and the backup that the node is writing to it.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use jettra_client::wire::{BackupMade, ErrorCode};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::names::SCHEDULED;
use super::space::Space;
use super::status::Observed;
use super::write::{self, WriteProgress};
use crate::document::DatabaseName;
use crate::document::date::Moment;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::state::State;
use crate::sys::environment::Disk;
use crate::sys::platform;
use crate::sys::scheduler::{JobKind, Scheduler};
use crate::sys::supervise::Waiting;

/// The maximum length of a backup's file name, in bytes.
const MAX_NAME_BYTES: usize = 200;
/// The nice value of the thread that writes a backup, so that client requests have priority.
const NICENESS: i32 = 5;

/// A node's backup directory.
pub struct BackupDirectory {
    pub space: Space,
    pub observed: Mutex<Observed>,
    dir: PathBuf,
    /// The suffix of this node's temporary files. It contains the node's name, because nodes may share the directory.
    unfinished: String,
    turn: Arc<Semaphore>,
    /// Admits one restore from an archive at a time.
    pub(super) scratch_turn: Semaphore,
    pub(super) scheduler: Arc<Scheduler>,
    /// The name of the backup in progress. `records` counts the records written to it so far.
    under_way: Mutex<Option<String>>,
    records: AtomicU64,
}

impl BackupDirectory {
    /// The backups of `node`. What an earlier process of it left unfinished is removed.
    pub fn new(space: Space, node: &str, scheduler: Arc<Scheduler>, disk: &dyn Disk) -> Arc<BackupDirectory> {
        let dir = space.backup_dir.clone();
        let unfinished = format!("~{node}.part");
        for name in disk.list(&dir).unwrap_or_default() {
            if name.ends_with(&unfinished) {
                disk.remove_file(&dir.join(name)).ok();
            }
        }
        disk.remove_dir_all(&space.scratch_dir()).ok();

        Arc::new(BackupDirectory {
            space,
            observed: Mutex::default(),
            dir,
            unfinished,
            turn: Arc::new(Semaphore::new(1)),
            scratch_turn: Semaphore::new(1),
            scheduler,
            under_way: Mutex::default(),
            records: AtomicU64::new(0),
        })
    }

    /// Creates the directory if it does not exist.
    pub fn open(&self) -> Result<()> {
        let made = std::fs::create_dir_all(&self.dir).and_then(|()| crate::sys::files::sync_parent(&self.dir));
        made.map_err(|e| failed(&self.dir, &e))
    }

    /// Validates a backup name from a client, and returns the path of that backup.
    ///
    /// # Errors
    /// `bad_request` if the name is invalid.
    pub fn path(&self, name: &str) -> Result<PathBuf> {
        let is_fine = (1..=MAX_NAME_BYTES).contains(&name.len())
            && !name.starts_with('.')
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
        if !is_fine {
            return Err(Error::bad_request(format!(
                "file: {} is not a valid backup name: use letters, digits, _, - and dots; GET /api/backups lists \
                 the backups",
                quote_truncated(name)
            )));
        }
        Ok(self.dir.join(name))
    }

    /// The temporary path of the backup `name` while it is being written.
    pub fn unfinished(&self, name: &str) -> PathBuf {
        self.dir.join(format!(".{name}{}", self.unfinished))
    }

    /// Chooses an unused backup name that starts with `stem`, and creates its temporary file.
    ///
    /// # Errors
    /// `storage_full`, `internal`.
    pub fn begin(&self, stem: &str) -> Result<(String, File)> {
        let mut names = (1..).map(|n| if n == 1 { format!("{stem}.zip") } else { format!("{stem}_{n}.zip") });
        loop {
            let name = names.find(|name| !self.dir.join(name).exists()).unwrap_or_default();
            let part = self.unfinished(&name);
            match File::create_new(&part) {
                Ok(file) => return Ok((name, file)),
                Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => {}
                Err(e) => return Err(failed(&part, &e)),
            }
        }
    }

    /// The names of the backups, oldest first.
    pub fn names(&self) -> Vec<String> {
        let entries = std::fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let names = entries
            .filter(|entry| !entry.path().is_dir())
            .map(|entry| entry.file_name().to_string_lossy().into_owned());
        let mut names: Vec<String> = names.filter(|name| !name.starts_with('.')).collect();
        names.sort_by_cached_key(|name| by_time(name));
        names
    }

    /// The size of a backup in bytes, or `None` if there is no such file.
    pub fn size(&self, name: &str) -> Option<u64> {
        Some(std::fs::metadata(self.path(name).ok()?).ok()?.len())
    }

    /// Deletes a backup that is no longer needed here, unless another node that shares the directory has done so.
    pub async fn remove(&self, name: &str) -> std::result::Result<(), String> {
        let Ok(path) = self.path(name) else { return Ok(()) };
        match tokio::fs::remove_file(&path).await {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                tracing::warn!(path = %path.display(), %error, "failed to remove a backup");
                Err(format!("{name}: {error}"))
            }
            _ => Ok(()),
        }
    }

    /// The name of the backup in progress, and the number of records written so far.
    pub fn under_way(&self) -> Option<(String, u64)> {
        Some((self.under_way.lock().clone()?, self.records.load(Ordering::Relaxed)))
    }

    /// Writes a backup of `db`, or of all databases, at the newest revision. The file is named after `what` and `now_ms`.
    /// Dropping the future cancels the backup and removes its temporary file.
    ///
    /// # Errors
    /// `busy` if another backup is in progress, `storage_full` or `internal`.
    pub async fn write(
        self: &Arc<Self>,
        state: State,
        cluster: String,
        db: Option<DatabaseName>,
        what: &str,
        now_ms: u64,
    ) -> Result<BackupMade> {
        let turn = self.turn.clone().try_acquire_owned();
        let turn =
            turn.map_err(|_| Error::busy("this node is already writing a backup: wait until it has finished"))?;
        self.open()?;
        let stem = match state.chain().hash {
            // A copy of the data directory has the same schedule, so its backup is due in the same second.
            hash @ 1.. if what.starts_with(SCHEDULED) => format!("{what}_{}_{}", stamp(now_ms), hash as u32),
            _ => format!("{what}_{}", stamp(now_ms)),
        };
        let stem: String =
            stem.chars().map(|c| if c.is_ascii_alphanumeric() || "_-.".contains(c) { c } else { '_' }).collect();
        // Retention would delete the backup of a database whose name makes it look like a scheduled one.
        let stem = if db.is_some() && stem.starts_with(SCHEDULED) { format!("db{stem}") } else { stem };
        let mut names = (1..).map(|n| if n == 1 { format!("{stem}.zip") } else { format!("{stem}_{n}.zip") });
        let name = names.find(|name| !self.dir.join(name).exists()).unwrap_or_default();
        let (path, part) = (self.dir.join(&name), self.unfinished(&name));
        let (waiting, is_given_up) = Waiting::new();
        let (done, result) = tokio::sync::oneshot::channel();
        let (shelf, file) = (self.clone(), name.clone());
        *self.under_way.lock() = Some(name);
        self.records.store(0, Ordering::Relaxed);
        let write = move || {
            platform::set_thread_niceness(NICENESS);
            let job = shelf.scheduler.start(JobKind::Backup, &file);
            let mut rested = Instant::now();
            let mut code = ErrorCode::Internal;
            let check_canceled = |progress: WriteProgress| {
                if progress.next_bytes > 0
                    && let Err(full) = shelf.space.check(progress.next_bytes as u64)
                {
                    code = ErrorCode::StorageFull;
                    return Err(format!("{}: {full}", shelf.dir.display()));
                }

                shelf.records.store(progress.records, Ordering::Relaxed);
                job.set_done(progress.records);
                job.set_total(progress.expected_records);
                std::thread::sleep(job.rest(rested.elapsed()));
                rested = Instant::now();
                if is_given_up.load(Ordering::Relaxed) {
                    Err("the backup was cancelled by its caller".to_owned())
                } else {
                    Ok(())
                }
            };
            let written = write::write(&part, &state, &cluster, db.as_ref(), check_canceled);
            let written = written.map_err(|why| Error::new(code, why)).and_then(|(manifest, digest)| {
                let replaced = crate::sys::files::replace(&part, &path).and_then(|()| std::fs::metadata(&path));
                let bytes = replaced.map_err(|e| failed(&path, &e))?.len();
                Ok(BackupMade { file, rev: manifest.rev, bytes, documents: manifest.documents, digest })
            });
            if written.is_err() {
                std::fs::remove_file(&part).ok();
            }
            drop(job);
            *shelf.under_way.lock() = None;
            // Release the permit first, because the caller may request the next backup as soon as it has the result.
            drop(turn);
            done.send(written).ok();
        };
        let thread = std::thread::Builder::new().name("backup".to_owned()).spawn(write);
        if let Err(e) = thread {
            *self.under_way.lock() = None;
            return Err(Error::internal(format!("cannot start a thread for the backup: {e}")));
        }
        let made = result.await.map_err(|_| Error::internal("the backup was aborted: see the node's log"))?;
        drop(waiting);
        made
    }
}

/// A sort key that orders backup names by their timestamps, regardless of their prefixes.
pub fn by_time(name: &str) -> (String, String) {
    (time_in(name).to_owned(), name.to_owned())
}

/// Like [`by_time`], but a timestamp after `now` sorts first, because it comes from a wrong clock.
pub fn by_age(name: &str, now: &str) -> (String, String) {
    let (time, name) = by_time(name);
    (if *time > *now { String::new() } else { time }, name)
}

/// The timestamp in a backup's name, such as `20261217214400`; empty if there is none.
pub fn time_in(name: &str) -> &str {
    let is_time = |part: &&str| part.len() >= 14 && part.bytes().take(14).all(|byte| byte.is_ascii_digit());
    name.rsplit('_').find(is_time).map_or("", |part| &part[..14])
}

/// Formats a time as the timestamp of a backup name: `YYYYMMDDhhmmss`.
pub fn stamp(time_ms: u64) -> String {
    let time = i64::try_from(time_ms).ok().and_then(Moment::of_ms);
    let text = time.map_or_else(String::new, |time| time.to_string());
    text.chars().filter(char::is_ascii_digit).take(14).collect()
}

/// Converts an I/O error at `path` to `storage_full` or `internal`.
pub fn failed(path: &Path, e: &std::io::Error) -> Error {
    let message = format!("{}: {e}", path.display());
    match e.kind() {
        std::io::ErrorKind::StorageFull => Error::new(ErrorCode::StorageFull, message),
        _ => Error::internal(message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::environment::{Environment, SystemDisk};

    #[test]
    fn backups_are_in_the_order_of_their_times_and_unfinished_ones_of_this_node_go() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["b_20261217000000.zip", "a_20261218000000_2.zip", "c_20261216000000.zip", ".x.zip~n.part"] {
            std::fs::write(dir.path().join(name), "").unwrap();
        }
        std::fs::write(dir.path().join(".x.zip~other.part"), "").unwrap();
        let space = Space { backup_dir: dir.path().into(), data_dir: dir.path().into(), reserve: Box::new(|| 0) };
        let shelf = BackupDirectory::new(space, "n", Scheduler::new(&Environment::system()), &SystemDisk);
        assert_eq!(shelf.names(), ["c_20261216000000.zip", "b_20261217000000.zip", "a_20261218000000_2.zip"]);
        assert!(!shelf.unfinished("x.zip").exists() && dir.path().join(".x.zip~other.part").exists());
        assert_eq!(stamp(1_797_543_840_000), "20261217214400");
        for wrong in ["", ".x", "../x", "a/b", "a b"] {
            assert!(shelf.path(wrong).is_err(), "{wrong}");
        }
    }
}
