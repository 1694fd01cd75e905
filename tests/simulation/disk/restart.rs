//! Checks that a node could start from its disk if the power failed now.
//!
//! A crash shows a wrong order of writes only if it falls between them. This check runs before every write, and assumes the
//! worst fate for everything that is not synced. It reads the watermark, the pointers and the applied position by their formats.

use std::path::Path;

use jettra_server::environment::{Engine as _, LogId, WalRecord};

use super::records::LogFile;
use super::volume::{Directory, Inode, Node, Volume};
use crate::world::{DATA_DIR, Failure};

/// The key of a store's metadata.
const APPLIED_KEY: &[u8] = b"\x01applied";
/// The offset of the applied position in that record, after its length.
const POSITION_OFFSET: usize = 38;
const WATERMARK_SLOT_BYTES: usize = 40;

/// A log id, in the order of Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    term: u64,
    index: u64,
}

impl From<LogId> for Position {
    fn from(id: LogId) -> Self {
        Position { term: id.committed_leader_id().term, index: id.index }
    }
}

pub fn check(volume: &Volume) -> Result<(), Failure> {
    let Some(node) = DataDirectory::of(volume) else { return Ok(()) };
    let verdict = node.check_log().and_then(|()| node.check_state());
    verdict.map_err(|message| Failure { check: "a node can start after a power loss at any moment", message })
}

/// Checks a write to the store `tree`. Few checkpoints contain an entry that only other nodes have synced, so this requires
/// the wait itself.
pub fn check_checkpoint(volume: &Volume, tree: Inode) -> Result<(), Failure> {
    let Some(node) = DataDirectory::of(volume) else { return Ok(()) };
    let current = node.line(node.state.entries.get("CURRENT"));
    let is_current = current.and_then(|generation| node.tree(generation)) == Some(tree);

    match node.log.unsynced().find(|record| is_current && matches!(record, WalRecord::Append(_))) {
        Some(record) => Err(Failure { check: "a checkpoint waits for the log", message: format!("{record:?}") }),
        None => Ok(()),
    }
}

struct DataDirectory<'a> {
    volume: &'a Volume,
    root: &'a Directory,
    state: &'a Directory,
    log: &'a LogFile,
}

impl<'a> DataDirectory<'a> {
    fn of(volume: &'a Volume) -> Option<Self> {
        let Node::Directory(root) = volume.get(volume.find(Path::new(DATA_DIR)).ok()?) else { return None };
        let Node::Directory(state) = volume.get(*root.entries.get("state")?) else { return None };
        let Node::Directory(log) = volume.get(*root.entries.get("log")?) else { return None };
        let Node::Log(log) = volume.get(*log.entries.get("records")?) else { return None };
        Some(DataDirectory { volume, root, state, log })
    }

    fn check_log(&self) -> Result<(), String> {
        let end = self.shortest_end();
        let watermark = self.watermark();
        if watermark > end {
            return Err(format!("the watermark is {watermark:?}, but the log may end at {end:?}"));
        }

        let vote = self.log.durable.state.vote;
        if end.is_some_and(|end| end.term > vote.map_or(0, |vote| vote.leader_id().term)) {
            return Err(format!("the log ends at {end:?}, which is later than the vote {vote:?}"));
        }
        Ok(())
    }

    fn check_state(&self) -> Result<(), String> {
        // The next start replaces a state that is marked as corrupt.
        if self.state.entries.contains_key("damaged") {
            return Ok(());
        }
        let mut generations = self.state.versions("CURRENT").into_iter().filter_map(|pointer| self.line(pointer));
        generations.try_for_each(|generation| self.check_store(generation))
    }

    fn check_store(&self, generation: &str) -> Result<(), String> {
        let tree = self.tree(generation).filter(|_| !self.state.versions(generation).contains(&None));
        let applied = self.applied(tree.ok_or_else(|| format!("the current store {generation} may be missing"))?);

        let purged = self.furthest_purge();
        if purged > applied.map(|applied| applied.index) {
            return Err(format!("the log may be purged up to {purged:?}, but the state has applied {applied:?}"));
        }

        // Only a state that is marked as received may be ahead of the log.
        let marks_store = |marker| self.line(marker).is_some_and(|line| line.split(' ').next() == Some(generation));
        let Some(applied) = applied.filter(|_| !self.state.versions("ARRIVED").into_iter().all(marks_store)) else {
            return Ok(());
        };
        let end = self.shortest_end();
        let entry = self.log.durable.entries.get(&applied.index).map(|entry| Position::from(entry.log_id));
        if end.is_none_or(|end| end.index < applied.index) || entry.is_some_and(|entry| entry != applied) {
            return Err(format!("the state has applied {applied:?}, but the log has {entry:?} and may end at {end:?}"));
        }
        Ok(())
    }

    /// The end of the log if its unsynced truncations survive, and its unsynced entries do not.
    fn shortest_end(&self) -> Option<Position> {
        let durable = &self.log.durable;
        let truncated = self.log.unsynced().filter_map(|record| match record {
            WalRecord::Truncate(index) => durable.id_before(*index),
            _ => None,
        });
        truncated.fold(durable.state.last, Ord::min).map(Position::from)
    }

    fn furthest_purge(&self) -> Option<u64> {
        let unsynced = self.log.unsynced().filter_map(|record| match record {
            WalRecord::Purge(id) => Some(*id),
            _ => None,
        });
        unsynced.chain(self.log.durable.state.purged).map(|id| id.index).max()
    }

    /// A slot has a magic number, a sequence number, a term, an index and a checksum.
    fn watermark(&self) -> Option<Position> {
        let Node::File(content) = self.volume.get(*self.root.entries.get("log.acked")?) else { return None };
        let (slots, _) = content.as_chunks::<WATERMARK_SLOT_BYTES>();
        let newest = slots.iter().max_by_key(|slot| number(*slot, 8))?;
        Some(Position { term: number(newest, 16), index: number(newest, 24) }).filter(|id| id.index != u64::MAX)
    }

    fn tree(&self, generation: &str) -> Option<Inode> {
        let Node::Directory(store) = self.volume.get(*self.state.entries.get(generation)?) else { return None };
        store.entries.get("tree").copied()
    }

    fn applied(&self, tree: Inode) -> Option<Position> {
        let Node::Tree(tree) = self.volume.get(tree) else { return None };
        let meta = tree.engine.get(APPLIED_KEY).unwrap()?;
        let has_position = meta[POSITION_OFFSET - 1] > 0;
        has_position
            .then(|| Position { term: number(&meta, POSITION_OFFSET), index: number(&meta, POSITION_OFFSET + 8) })
    }

    /// The content of a file of one line, without its checksum.
    fn line(&self, file: Option<&Inode>) -> Option<&'a str> {
        let Node::File(content) = self.volume.get(*file?) else { return None };
        Some(str::from_utf8(content).ok()?.rsplit_once(' ')?.0)
    }
}

fn number(bytes: &[u8], offset: usize) -> u64 {
    u64::from_be_bytes(bytes[offset..offset + 8].try_into().unwrap())
}
