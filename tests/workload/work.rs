//! The options of a workload, and the state that its clients share.

use std::collections::HashMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use crate::workload::directory::Directory;
use crate::workload::history::{Key, Name};
use crate::workload::seed::Seed;

/// How much is to be done at once.
#[derive(Debug, Clone)]
pub struct Options {
    /// The database that the clients have for themselves.
    pub database: String,
    /// Documents, and groups of documents, that many clients work on at the same time. Each has about six clients.
    pub hot: usize,
    /// Documents that each is seldom worked on.
    pub cold: usize,
    /// How long a document is hot; then its clients go on to a fresh one, so that histories stay short.
    pub rotation: Duration,
    /// The longest pause of a client between two calls.
    pub pace: Duration,
    /// How long the roaming watcher stays with one node.
    pub watcher_stay: Duration,
    /// Clients with quick transactions, and as many with slow ones.
    pub transactions: usize,
    /// Whether indexes over arrays, restores and scheduled backups are exercised too.
    pub scenarios: bool,
    /// Whether the environment manages the backup schedule, so that clients must leave it alone.
    pub has_schedule: bool,
    /// Whether the counters, the job queue and the MongoDB clients run.
    pub updates: bool,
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
        }
    }
}

/// What clients share.
pub struct Work {
    pub directory: Directory,
    pub options: Options,
    pub origin: Instant,
    /// What the idempotency keys of this run begin with.
    pub run: String,
    pub(super) stop: AtomicBool,
    tags: AtomicU64,
    connections: AtomicU32,
    newest: AtomicU64,
    pub operations: AtomicU64,
    pub unknown: AtomicU64,
    pub refused: AtomicU64,
    pub told: AtomicU64,
    board: Mutex<Board>,
}

/// The documents that there are, and what was last heard of each.
#[derive(Default)]
struct Board {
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

    /// A number that no other write has.
    pub fn tag(&self) -> u64 {
        self.tags.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// A number that no other connection has.
    pub fn connection(&self) -> u32 {
        self.connections.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// A log index that something acknowledged has reached: the newest one known.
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

    /// The newest revision of a document that anybody was told; 0: none.
    pub fn rev(&self, key: Key) -> u64 {
        self.board.lock().unwrap().revs[key as usize]
    }

    pub fn heard(&self, key: Key, rev: u64) {
        let mut board = self.board.lock().unwrap();
        let known = &mut board.revs[key as usize];
        *known = rev.max(*known);
    }

    /// Which turn of the hot documents it is.
    pub fn turn(&self) -> u128 {
        self.origin.elapsed().as_millis() / self.options.rotation.as_millis().max(1)
    }
}
