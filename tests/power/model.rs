//! The crash model: the states in which a power cut can leave a disk.
//!
//! # Assumed guarantees
//!
//! The model assumes only what POSIX requires and what ext4, XFS and btrfs have in common. See T. Pillai et al., "All File
//! Systems Are Not Created Equal", OSDI 2014, section 2, whose tool ALICE builds crash states in the same way.
//!
//! - **File content and size** are durable once an `fsync` or `fdatasync` that started after the write has completed.
//!   Unsynced writes may persist in any order, and each 512-byte sector independently: writes are torn between sectors and
//!   never within one. A sector is written from the page cache, so it includes all earlier writes to it. If a file has
//!   grown and a sector was not written, it reads as zeros, because ext4 and XFS never expose stale data.
//! - **A directory entry** (created, removed or renamed) is durable once its directory has been synced. Until then it may
//!   or may not persist, even if the file itself was synced. ext4 and XFS persist entries in journal order, and most syncs
//!   of any file commit all earlier entries. btrfs guarantees neither, so the model allows any subset.
//! - **A rename is atomic**, even between directories. A rename over a file leaves the old or the new file under that name.
//! - **A rename does not sync the file**: the new name may have old content or none. ext4 flushes such a file early, but
//!   that is not a guarantee.
//! - **Synced data is never lost.** [`Lies`](crate::mount::Lies) simulates a disk that acknowledges syncs without
//!   doing them.
//!
//! At each point of a recording, the model gives the minimal surviving state ([`DiskModel::synced`]), the maximal one
//! ([`DiskModel::everything`]), and random states between them ([`DiskModel::some`]).

use std::collections::{BTreeMap, BTreeSet};

use crate::seed::Seed;
use crate::tree::{Ino, Op, Tree};

/// The unit of atomic writes, in bytes.
const SECTOR: u64 = 512;

/// A disk at one point of a recording: its durable contents, and the operations that a power cut may lose.
pub struct DiskModel {
    durable: Tree,
    /// The unsynced operations in order, each with its index in the recording.
    pending: Vec<(usize, Op)>,
    /// The number of operations replayed so far.
    played: usize,
}

impl DiskModel {
    /// Creates an empty disk.
    pub fn new() -> DiskModel {
        DiskModel { durable: Tree::new(), pending: Vec::new(), played: 0 }
    }

    /// Replays the next operation of the recording. Returns whether it was a sync that made something durable.
    pub fn play(&mut self, op: &Op) -> bool {
        let settled = match op {
            Op::SyncFile { ino, asked } => self.settle(|place, op| place < *asked && op.content_of() == Some(*ino)),
            Op::SyncDir { dir, asked } => self.settle_names(*dir, *asked),
            change => {
                self.pending.push((self.played, change.clone()));
                false
            }
        };
        self.played += 1;
        settled
    }

    /// Whether all operations so far are durable.
    pub fn is_settled(&self) -> bool {
        self.pending.is_empty()
    }

    fn settle(&mut self, is_synced: impl Fn(usize, &Op) -> bool) -> bool {
        let before = self.pending.len();
        for (_, op) in self.pending.extract_if(.., |(place, op)| is_synced(*place, op)) {
            self.durable.apply(&op);
        }
        self.pending.len() < before
    }

    /// Makes durable the entry changes in `dir` before index `asked`. A rename between directories is atomic, so
    /// it also makes the earlier changes in the other directory durable.
    fn settle_names(&mut self, dir: Ino, asked: usize) -> bool {
        let mut dirs = BTreeSet::from([dir]);
        let mut taken = BTreeSet::new();
        for (place, op) in self.pending.iter().rev().filter(|(place, _)| *place < asked) {
            let touched = op.dirs();
            if touched.iter().any(|touched| dirs.contains(touched)) {
                dirs.extend(touched);
                taken.insert(*place);
            }
        }
        self.settle(|place, _| taken.contains(&place))
    }

    /// Returns the state in which only synced operations survive.
    pub fn synced(&self) -> Tree {
        self.durable.clone()
    }

    /// Returns the state in which all operations survive.
    pub fn everything(&self) -> Tree {
        let mut tree = self.durable.clone();
        self.pending.iter().for_each(|(_, op)| tree.apply(op));
        tree
    }

    /// Returns a state in which the synced operations and a random part of the others survive.
    pub fn some(&self, seed: &mut Seed) -> Tree {
        let mut tree = self.durable.clone();
        let names = Names::draw(seed, self.pending.len());
        let data = Data::draw(seed, self.pending.len());
        let mut cached = Cached::new();
        for (n, (_, op)) in self.pending.iter().enumerate() {
            match op {
                Op::Write { ino, at, data: bytes } => data.write(&mut tree, &mut cached, seed, n, (*ino, *at, bytes)),
                Op::Resize { ino, .. } => {
                    cached.retain(|(file, _), _| file != ino);
                    if data.is_there(seed, n) {
                        tree.apply(op);
                    }
                }
                name if names.is_there(seed, n) => tree.apply(name),
                _ => {}
            }
        }
        tree
    }
}

/// Which unsynced changes to directory entries survive.
enum Names {
    None,
    All,
    /// Those among the first `n` pending operations, as with an ordered journal.
    Until(usize),
    /// Each independently, with this probability in percent.
    Any(usize),
}

impl Names {
    fn draw(seed: &mut Seed, pending: usize) -> Names {
        match seed.below(4) {
            0 => Names::None,
            1 => Names::All,
            2 => Names::Until(seed.below(pending + 1)),
            _ => Names::Any(10 + seed.below(80)),
        }
    }

    fn is_there(&self, seed: &mut Seed, n: usize) -> bool {
        match self {
            Names::None => false,
            Names::All => true,
            Names::Until(end) => n < *end,
            Names::Any(percent) => seed.chance(*percent),
        }
    }
}

/// Writes that are only in the page cache, by file and sector: their offsets and bytes, in order.
type Cached<'a> = BTreeMap<(Ino, u64), Vec<(u64, &'a [u8])>>;

/// Which unsynced changes to file contents survive.
enum Data {
    None,
    All,
    /// Those among the first `n` pending operations, and a prefix of the next write.
    Until(usize),
    /// Each sector independently, with this probability in percent.
    Any(usize),
}

impl Data {
    fn draw(seed: &mut Seed, pending: usize) -> Data {
        match seed.below(6) {
            0 => Data::None,
            1 => Data::All,
            2 | 3 => Data::Until(seed.below(pending + 1)),
            _ => Data::Any(5 + seed.below(90)),
        }
    }

    fn is_there(&self, seed: &mut Seed, n: usize) -> bool {
        match self {
            Data::None => false,
            Data::All => true,
            Data::Until(end) => n < *end,
            Data::Any(percent) => seed.chance(*percent),
        }
    }

    fn write<'a>(
        &self,
        tree: &mut Tree,
        cached: &mut Cached<'a>,
        seed: &mut Seed,
        n: usize,
        (ino, at, bytes): (Ino, u64, &'a [u8]),
    ) {
        let sectors = sectors(at, bytes.len());
        let cut = match self {
            Data::Until(end) if n == *end => seed.below(sectors.len() + 1),
            _ => 0,
        };
        let mut size = 0;
        for (s, (from, to)) in sectors.iter().enumerate() {
            let is_there = match self {
                Data::Until(end) if n == *end => s < cut,
                // `Data::Any` draws again for each sector.
                _ => self.is_there(seed, n),
            };
            let offset = at + *from as u64;
            let writes = cached.entry((ino, offset / SECTOR)).or_default();
            writes.push((offset, &bytes[*from..*to]));
            if is_there {
                writes.drain(..).for_each(|(offset, bytes)| tree.write(ino, offset, bytes));
                size = *to;
            }
        }
        // The size is metadata and may persist without the data, which then reads as zeros.
        if size < bytes.len() && !matches!(self, Data::None) && n <= self.end() && seed.chance(25) {
            let end = usize::try_from(at).unwrap() + bytes.len();
            let file = tree.bytes(ino);
            if file.len() < end {
                file.resize(end, 0);
            }
        }
    }

    fn end(&self) -> usize {
        if let Data::Until(end) = self { *end } else { usize::MAX }
    }
}

/// Splits a write of `length` bytes at file offset `at` on sector boundaries. The ranges are relative to the write's start.
fn sectors(at: u64, length: usize) -> Vec<(usize, usize)> {
    let mut cuts = Vec::new();
    let mut from = 0;
    while from < length {
        let left = SECTOR - (at + from as u64) % SECTOR;
        let to = length.min(from + usize::try_from(left).unwrap());
        cuts.push((from, to));
        from = to;
    }
    cuts
}

impl Op {
    /// The file whose content or size the operation changes.
    fn content_of(&self) -> Option<Ino> {
        match self {
            Op::Write { ino, .. } | Op::Resize { ino, .. } => Some(*ino),
            _ => None,
        }
    }

    /// The directories whose entries the operation changes.
    fn dirs(&self) -> Vec<Ino> {
        match self {
            Op::Create { dir, .. } | Op::Remove { dir, .. } => vec![*dir],
            Op::Rename { from, to, .. } => vec![from.0, to.0],
            _ => Vec::new(),
        }
    }
}
