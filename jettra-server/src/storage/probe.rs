//! Lets a unit test stop one store at chosen points, fail its I/O there, and inject a bug into it.
//!
//! In every other build a [`Probe`] has no fields, and changes nothing.

use std::io;
#[cfg(test)]
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// A place in the work of the tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Point {
    BeginCheckpoint,
    /// A checkpoint has written its tables, and no manifest lists them yet.
    InstallCheckpoint,
    /// A checkpoint is durable, and its mark is not written yet.
    MarkCheckpoint,
    CreateTable,
    WriteItem,
    SyncTable,
    OpenTable,
    ReadBlock,
    /// A change of the list of tables is prepared, and the list is not locked yet.
    Edit,
    WriteManifest,
    /// The new manifest is written, and the old one is in use.
    SwitchManifest,
    /// The new manifest is in use. An error here stands for a failed sync of its directory.
    SyncManifest,
}

/// A bug that the stress tests of the tree must find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TreeBug {
    /// A merge drops a tombstone although a deeper level may have its key.
    DropTombstoneEarly,
    /// A checkpoint puts a table where the running merge will put its output.
    IgnoreReservation,
    /// The files of a collection are deleted before its drop is durable.
    DropFilesBeforeCheckpoint,
}

#[cfg(test)]
type Callback = Box<dyn Fn(Point) -> io::Result<()> + Send + Sync>;

#[derive(Default)]
pub(super) struct Probe {
    #[cfg(test)]
    callback: OnceLock<Callback>,
    #[cfg(test)]
    bug: OnceLock<TreeBug>,
}

#[cfg(not(test))]
impl Probe {
    #[inline(always)]
    pub const fn reach(&self, _: Point) -> io::Result<()> {
        Ok(())
    }

    #[inline(always)]
    pub const fn has(&self, _: TreeBug) -> bool {
        false
    }

    pub fn elapsed(&self, since: Instant) -> Duration {
        since.elapsed()
    }
}

#[cfg(test)]
impl Probe {
    /// Runs the test's callback. The caller treats an error as that of its own I/O.
    pub fn reach(&self, point: Point) -> io::Result<()> {
        self.callback.get().map_or(Ok(()), |callback| callback(point))
    }

    pub fn has(&self, bug: TreeBug) -> bool {
        self.bug.get() == Some(&bug)
    }

    /// The duration of some work, from which a pause follows. It is zero with a callback, so that a history does not
    /// depend on the speed of the machine.
    pub fn elapsed(&self, since: Instant) -> Duration {
        if self.callback.get().is_some() { Duration::ZERO } else { since.elapsed() }
    }

    pub fn attach(&self, callback: impl Fn(Point) -> io::Result<()> + Send + Sync + 'static) {
        assert!(self.callback.set(Box::new(callback)).is_ok(), "a probe has one callback");
    }

    pub fn inject(&self, bug: TreeBug) {
        assert!(self.bug.set(bug).is_ok(), "a probe has one bug");
    }
}
