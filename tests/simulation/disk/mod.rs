//! The disk of one machine. It outlives the node's processes, and a power loss discards a seeded part of everything that
//! was not synced.
//!
//! Blocking work waits for the disk once and then runs without interruption, so a crash falls between two pieces of
//! work. [`Disk::fail_after`] stops one in the middle.
//!
//! # Layout
//!
//! - `records`, `volume`: the content of a log and of the file system, and the effect of a crash on each
//! - `device`: latency, errors, and the access of one process
//! - `files`, `log`, `engine`, `host`: the node's interfaces
//! - `restart`: the check that the node could start after a power loss

mod device;
mod engine;
mod files;
mod host;
mod log;
mod records;
mod restart;
mod tests;
mod volume;

use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use jettra_server::environment::{self, Backend, Blocking, Host, Inspect};

use self::device::{Device, Handle};
use self::volume::{Node, Volume};
use crate::world::{DATA_DIR, Hardware};

/// A machine's disk. Clones share it, and no method needs a runtime.
#[derive(Clone)]
pub struct Disk(Arc<Device>);

/// The parts of a process's environment that its disk provides.
pub struct Mount {
    pub disk: Arc<dyn environment::Disk>,
    pub host: Arc<dyn Host>,
    pub blocking: Blocking,
    pub backend: Arc<dyn Backend>,
}

/// A snapshot of a disk, as a hypervisor takes it.
#[derive(Clone)]
pub struct Image(Volume);

impl Disk {
    /// An empty disk whose syncs take `sync_latency` milliseconds.
    pub fn new(hardware: Hardware, sync_latency: RangeInclusive<u64>) -> Disk {
        Disk(Arc::new(Device::new(hardware, sync_latency)))
    }

    /// Gives a new process access to the disk.
    pub fn boot(&self) -> Mount {
        let handle = Arc::new(Handle::attach(&self.0));
        Mount {
            disk: handle.clone(),
            host: handle.clone(),
            blocking: Blocking::Inline(handle.clone()),
            backend: handle,
        }
    }

    /// Ends the access of the current process. Its buffers are lost, but the page cache is not.
    pub fn kill(&self) {
        let mut state = self.0.state.lock();
        state.process = None;
        state.volume.lose_log_tails(&self.0.rng);
    }

    /// Like [`Disk::kill`], but the page cache is lost too.
    pub fn power_off(&self) {
        let mut state = self.0.state.lock();
        state.process = None;
        state.volume.lose_power(&self.0.rng);
    }

    /// Adds a delay to every sync.
    pub fn set_slow(&self, delay: Option<Duration>) {
        self.0.state.lock().extra_latency = delay.unwrap_or_default();
    }

    /// Makes many computations wait up to `max_wait` for a thread.
    pub fn set_thread_wait(&self, max_wait: Option<Duration>) {
        self.0.state.lock().max_thread_wait = max_wait;
    }

    /// Delays each batch of `apply` by a random number of milliseconds.
    pub fn set_apply_delay(&self, range: Option<RangeInclusive<u64>>) {
        self.0.state.lock().apply_delay = range;
    }

    /// Makes each command that contains `text` take `time` to apply.
    pub fn set_slow_commands(&self, text: &'static str, time: Duration) {
        self.0.state.lock().slow_commands = Some((text, time));
    }

    /// No sync completes while the disk hangs.
    pub fn set_hung(&self, is_hung: bool) {
        self.0.is_hung.send_replace(is_hung);
    }

    /// Overrides the free space. At zero, every write that needs space fails.
    pub fn set_free_bytes(&self, bytes: Option<u64>) {
        self.0.state.lock().free_bytes = bytes;
    }

    /// Lets `writes` more writes succeed. All later ones fail with an I/O error, until the next boot.
    pub fn fail_after(&self, writes: u64) {
        self.0.state.lock().writes_left = Some(writes);
    }

    /// Whether [`Disk::fail_after`] has failed a write since the last boot.
    pub fn has_failed(&self) -> bool {
        self.0.state.lock().has_failed
    }

    /// The content that a power loss could leave at this moment.
    pub fn image(&self) -> Image {
        let mut volume = self.0.state.lock().volume.clone();
        volume.lose_power(&self.0.rng);
        Image(volume)
    }

    /// Replaces the content by an image of this disk or another one.
    pub fn restore(&self, image: &Image) {
        let mut state = self.0.state.lock();
        assert!(state.process.is_none(), "the disk of a running process cannot be replaced");
        state.volume = image.0.clone();
    }

    /// Corrupts the log of a stopped node in a way that no checksum finds, as faulty memory would.
    pub fn alter_commands(&self, from: &str, to: &str) {
        self.0.state.lock().volume.alter_commands(from, to);
    }

    /// Deletes a file or a directory of a stopped node.
    pub fn remove(&self, path: &str) {
        self.0.state.lock().volume.remove(path.as_ref()).unwrap();
    }

    /// The node of the current process, once it has started.
    pub fn node(&self) -> Option<Arc<dyn Inspect>> {
        let state = self.0.state.lock();
        state.process?;
        state.node.as_ref()?.upgrade()
    }

    /// The number of stores in the data directory.
    pub fn stores(&self) -> u64 {
        let volume = &self.0.state.lock().volume;
        let state = volume.find(&Path::new(DATA_DIR).join("state")).map(|inode| volume.get(inode));
        let Ok(Node::Directory(state)) = state else { return 0 };
        state.entries.values().filter(|inode| matches!(volume.get(**inode), Node::Directory(_))).count() as u64
    }

    /// Whether the node has stored the addresses of several members.
    pub fn knows_other_members(&self) -> bool {
        let volume = &mut self.0.state.lock().volume;
        let Ok(inode) = volume.find(&Path::new(DATA_DIR).join("members.json")) else { return false };
        matches!(volume.node(inode), Node::File(json) if String::from_utf8_lossy(json).matches("raftId").count() > 1)
    }

    /// Leaves the marker of a node that has found its state corrupt, so that its next start replaces that state.
    pub fn mark_state_corrupt(&self) -> io::Result<()> {
        let marker = Path::new(DATA_DIR).join("state/damaged");
        let written = self.boot().disk.write(&marker, b"a simulated corruption");
        self.kill();
        written
    }

    /// Erases the disk.
    pub fn wipe(&self) {
        self.restore(&Image(Volume::default()));
    }
}
