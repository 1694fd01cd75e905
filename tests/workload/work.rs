//! The options of a workload, and the state that its clients share.

use std::collections::HashMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use crate::workload::directory::Directory;
use crate::workload::history::{Key, Name};
use crate::workload::seed::Seed;

/// The size and composition of a workload.
#[derive(Debug, Clone)]
pub struct Options {
    /// The database for the workload's documents. Nothing else may write to it.
    pub database: String,
    /// The number of lanes. Each lane has one hot document and one hot group, for which several clients contend.
    pub hot: usize,
    /// The number of cold documents, which are accessed at random and rarely conflict.
    pub cold: usize,
    /// How long a document stays hot. Its clients then move to a new one, which keeps each key's history short
    /// enough to check.
    pub rotation: Duration,
    /// The maximum pause between two calls of a client.
    pub pace: Duration,
    /// How long the roaming watcher stays with one node.
    pub watcher_stay: Duration,
    /// The number of clients with fast transactions. The same number run slow ones.
    pub transactions: usize,
    /// Whether indexes over arrays, restores and scheduled backups are exercised too.
    pub scenarios: bool,
    /// Whether the environment manages the backup schedule, so that clients must leave it alone.
    pub has_schedule: bool,
    /// Whether the counters, the job queue and the MongoDB clients run.
    pub updates: bool,
    /// Whether requests are sent again long after they have completed.
    pub repeats_old_requests: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            database: "faults".to_owned(),
            hot: 2,
            cold: 400,
            rotation: Duration::from_secs(4),
            pace: Duration::from_millis(40),
            watcher_stay: Duration::from_secs(7),
            transactions: 4,
            scenarios: false,
            has_schedule: false,
            updates: false,
            repeats_old_requests: true,
        }
    }
}

/// What clients share.
pub struct Work {
    pub directory: Directory,
    pub options: Options,
    pub origin: Instant,
    /// The prefix of this run's idempotency keys.
    pub run: String,
    pub(super) stop: AtomicBool,
    tags: AtomicU64,
    connections: AtomicU32,
    newest: AtomicU64,
    pub operations: AtomicU64,
    pub unknown: AtomicU64,
    pub refused: AtomicU64,
    pub told: AtomicU64,
    board: Mutex<KeyTable>,
}

/// The keys in use, with the name and the highest observed revision of each.
#[derive(Default)]
struct KeyTable {
    keys: HashMap<Name, Key>,
    names: Vec<Name>,
    revs: Vec<u64>,
}

impl Work {
    pub(super) fn new(directory: &Directory, seed: &Seed, options: Options) -> Self {
        Work {
            directory: directory.clone(),
            options,
            origin: Instant::now(),
            run: format!("{:016x}", seed.fork("keys").next()),
            stop: AtomicBool::new(false),
            tags: AtomicU64::new(0),
            connections: AtomicU32::new(0),
            newest: AtomicU64::new(0),
            operations: AtomicU64::new(0),
            unknown: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            told: AtomicU64::new(0),
            board: Mutex::default(),
        }
    }

    pub fn is_over(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Microseconds since the history began.
    pub fn now(&self) -> u64 {
        u64::try_from(self.origin.elapsed().as_micros()).unwrap()
    }

    /// Allocates a unique tag for a write, starting at 1.
    pub fn tag(&self) -> u64 {
        self.tags.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Allocates a unique number for a dedicated connection, starting at 1.
    pub fn connection(&self) -> u32 {
        self.connections.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// The highest log index that an acknowledged write has reported.
    pub fn newest(&self) -> u64 {
        self.newest.load(Ordering::Relaxed)
    }

    pub fn reached(&self, index: u64) {
        self.newest.fetch_max(index, Ordering::Relaxed);
    }

    pub fn key(&self, name: &Name) -> Key {
        let mut board = self.board.lock().unwrap();
        if let Some(key) = board.keys.get(name) {
            return *key;
        }
        let key = Key::try_from(board.names.len()).unwrap();
        board.keys.insert(name.clone(), key);
        board.names.push(name.clone());
        board.revs.push(0);
        key
    }

    /// The longest pause before a retry.
    pub fn retry_pause(&self) -> Duration {
        (self.options.pace / 8).max(Duration::from_millis(60))
    }

    pub(super) fn names(&self) -> Vec<Name> {
        self.board.lock().unwrap().names.clone()
    }

    pub fn name(&self, key: Key) -> Name {
        self.board.lock().unwrap().names[key as usize].clone()
    }

    /// The highest revision of a document that any client has observed, or 0 if there is none.
    pub fn rev(&self, key: Key) -> u64 {
        self.board.lock().unwrap().revs[key as usize]
    }

    pub fn heard(&self, key: Key, rev: u64) {
        let mut board = self.board.lock().unwrap();
        let known = &mut board.revs[key as usize];
        *known = rev.max(*known);
    }

    /// The number of rotations so far, which selects the current hot documents.
    pub fn turn(&self) -> u128 {
        self.origin.elapsed().as_millis() / self.options.rotation.as_millis().max(1)
    }
}
