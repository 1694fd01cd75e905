//! Finds the log entry on which a node's process dies.
//!
//! A process that aborts or is killed cannot report anything, so the evidence must be written beforehand. That is too slow for
//! every entry, but a fatal entry is applied again after the restart. The file `log.applying` therefore exists from a start
//! until a clean stop, and only a start that finds it traces `apply`: it notes each entry in the file before applying it.
//!
//! The notes are not synced, because the page cache outlives the process. They are evidence and not proof: a node may have been
//! killed from outside, and a power loss may leave an old note. No node ever skips an entry because of them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::state::Halt;
use crate::sys::checksummed;
use crate::sys::environment::{Disk, InPlaceFile};

/// How long entries that arrive after the start are traced. The fatal one may not have reached this node's disk.
const CATCH_UP_TIME: Duration = Duration::from_secs(10);

/// An entry during which a traced process has ended, and that has not been applied since.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Suspect {
    pub index: u64,
    /// The consecutive traced processes that ended there. The crash that began the tracing is not among them.
    pub deaths: u8,
}

impl Suspect {
    /// One death may be a coincidence, which does not justify the transfer of a state.
    const DEATHS_BEFORE_FETCH: u8 = 2;

    /// The suspect of the log in `log_dir`, whose process has ended. Blocks.
    pub fn of(log_dir: &Path, disk: &dyn Disk) -> Option<Suspect> {
        decode(&disk.read(&trace_path(log_dir)).ok()??)
    }

    /// Whether the node should fetch a state that includes the entry before it tries again.
    pub fn needs_fetch(self) -> bool {
        self.deaths >= Self::DEATHS_BEFORE_FETCH
    }

    /// Makes the next start fetch a state that includes the entry. Blocks.
    pub fn request_fetch(self, log_dir: &Path, disk: &dyn Disk) -> io::Result<()> {
        let deaths = self.deaths.max(Self::DEATHS_BEFORE_FETCH);
        disk.write(&trace_path(log_dir), encode(Some(Suspect { deaths, ..self })).as_bytes())
    }
}

/// The path of the trace of the log in `dir`.
pub fn trace_path(dir: &Path) -> PathBuf {
    dir.with_extension("applying")
}

/// The writer of the file. It always holds what the next start must believe if this process ends now.
pub struct Trace {
    path: PathBuf,
    disk: Arc<dyn Disk>,
    /// `None` after a clean stop, when nothing is traced.
    file: Option<Box<dyn InPlaceFile>>,
    suspect: Mutex<Option<Suspect>>,
    /// The entries before this index are traced however long that takes.
    end: u64,
    /// When `apply` reached `end`.
    caught_up: OnceLock<Instant>,
}

impl Trace {
    /// Marks the log in `log_dir`, which ends before the index `end`, as in use. Traces if it was marked already. Blocks.
    pub fn open(log_dir: &Path, end: u64, disk: &Arc<dyn Disk>) -> io::Result<Trace> {
        let path = trace_path(log_dir);
        let previous = disk.read(&path)?;
        let file = disk.open_in_place(&path)?;

        // An empty log has replaced the one that the note is about.
        let suspect = previous.as_deref().and_then(decode).filter(|_| end > 0);
        Ok(Trace {
            path,
            disk: disk.clone(),
            file: previous.is_some().then_some(file),
            suspect: Mutex::new(suspect),
            end: suspect.map_or(end, |suspect| end.max(suspect.index + 1)),
            caught_up: OnceLock::new(),
        })
    }

    pub fn suspect(&self) -> Option<Suspect> {
        *self.suspect.lock()
    }

    /// Whether a batch that begins at `index` is traced.
    pub(super) fn covers(&self, index: u64) -> bool {
        self.file.is_some() && (index < self.end || self.caught_up.get_or_init(Instant::now).elapsed() < CATCH_UP_TIME)
    }

    /// Notes that work on the entry at `index` begins. Blocks.
    pub(super) fn enter(&self, index: u64) {
        let earlier = self.suspect().filter(|suspect| suspect.index == index).map_or(0, |suspect| suspect.deaths);
        self.note(Some(Suspect { index, deaths: earlier.saturating_add(1) }));
    }

    /// Notes that `apply` has returned `result`, and that the state is at `applied`. Blocks.
    pub(super) fn leave<T>(&self, result: &Result<T, Halt>, applied: Option<u64>) {
        // These halts recur at the same entry, like a panic. The others have their own remedies.
        if !matches!(result, Err(Halt::Command { .. } | Halt::Misuse { .. })) {
            self.settle(applied);
        }
    }

    /// Notes that no entry is in progress, and clears a suspect that a state at `applied` includes. Blocks.
    pub fn settle(&self, applied: Option<u64>) {
        let cleared = self.suspect.lock().take_if(|suspect| Some(suspect.index) <= applied);
        let (Some(Suspect { index, .. }), Some(file)) = (cleared, &self.file) else { return self.note(self.suspect()) };

        // A recovery takes the note as evidence that this node has not acknowledged the entry.
        if let Err(error) = file.write_durably_at(encode(None).as_bytes(), 0) {
            tracing::warn!(%error, path = %self.path.display(), "failed to clear the note of an entry");
        }
        tracing::info!(index, "this node is past the log entry at which it had died; no action is needed");
    }

    /// Marks a clean stop at `applied`, unless an entry that may have caused the last crash is still ahead. Blocks.
    pub(super) fn close(&self, applied: Option<u64>) -> io::Result<()> {
        if self.file.is_some() && applied.map_or(0, |index| index + 1) < self.end {
            return Ok(());
        }
        self.disk.remove_file(&self.path)
    }

    fn note(&self, suspect: Option<Suspect>) {
        // A missing note costs only the diagnosis, so a full disk must not stop the node here.
        if let Some(file) = &self.file {
            file.write_at(encode(suspect).as_bytes(), 0).ok();
        }
    }
}

/// Every note has the same length, so that it replaces the previous one.
fn encode(suspect: Option<Suspect>) -> String {
    let Suspect { index, deaths } = suspect.unwrap_or(Suspect { index: 0, deaths: 0 });
    checksummed::line(&format!("{index:020} {deaths:03}"))
}

/// A torn or corrupt note names no entry.
fn decode(bytes: &[u8]) -> Option<Suspect> {
    let note = bytes.get(..encode(None).len())?;
    let (index, deaths) = checksummed::read_line(note)?.split_once(' ')?;
    let suspect = Suspect { index: index.parse().ok()?, deaths: deaths.parse().ok()? };
    (suspect.deaths > 0).then_some(suspect)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::environment::SystemDisk;

    /// Starts a process whose log ends before index 10. Dropping the trace is a crash.
    fn start(dir: &tempfile::TempDir) -> Trace {
        let disk: Arc<dyn Disk> = Arc::new(SystemDisk);
        Trace::open(&dir.path().join("log"), 10, &disk).unwrap()
    }

    fn after_a_crash() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        drop(start(&dir));
        dir
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_catch_up_after_a_crash_is_traced() {
        let dir = tempfile::tempdir().unwrap();
        assert!(!start(&dir).covers(5));

        let trace = start(&dir);
        tokio::time::advance(2 * CATCH_UP_TIME).await;
        assert!(trace.covers(9) && trace.covers(10));
        tokio::time::advance(CATCH_UP_TIME).await;
        assert!(!trace.covers(11));

        trace.close(Some(10)).unwrap();
        assert!(!start(&dir).covers(5));
    }

    #[test]
    fn deaths_add_up_only_on_the_same_entry() {
        let dir = after_a_crash();
        for (index, deaths) in [(7, 1), (7, 2), (5, 1), (7, 1)] {
            start(&dir).enter(index);
            assert_eq!(start(&dir).suspect(), Some(Suspect { index, deaths }));
        }
    }

    #[test]
    fn a_suspect_lasts_until_its_entry_is_applied() {
        let dir = after_a_crash();
        start(&dir).enter(7);

        let trace = start(&dir);
        trace.enter(6);
        trace.leave(&Ok(()), Some(6));
        trace.close(Some(6)).unwrap();
        assert_eq!(start(&dir).suspect(), Some(Suspect { index: 7, deaths: 1 }));

        let trace = start(&dir);
        trace.enter(7);
        trace.leave(&Ok(()), Some(7));
        assert_eq!(start(&dir).suspect(), None);
    }

    #[test]
    fn a_halt_counts_only_if_the_entry_causes_it() {
        for (halt, counts) in [
            (Halt::Command { index: 7, what: "it has no time".to_owned() }, true),
            (Halt::Oversized { index: 7 }, false),
            (Halt::Damage { what: "a bad block".to_owned() }, false),
        ] {
            let dir = after_a_crash();
            let trace = start(&dir);
            trace.enter(7);
            trace.leave::<()>(&Err(halt), Some(6));
            assert_eq!(start(&dir).suspect().is_some(), counts);
        }
    }

    #[test]
    fn a_corrupt_note_names_no_entry_and_is_replaced() {
        let dir = after_a_crash();
        std::fs::write(dir.path().join("log.applying"), [7; 100]).unwrap();
        assert_eq!(start(&dir).suspect(), None);

        start(&dir).enter(7);
        assert_eq!(start(&dir).suspect(), Some(Suspect { index: 7, deaths: 1 }));
    }
}
