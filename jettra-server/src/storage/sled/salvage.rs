//! Reads the intact leaves of a corrupt store.
//!
//! After one failed read the library fails all others and cannot be closed. The bad leaves are therefore found first, in the heap
//! below the tree, which can be reopened. The tree is then read without touching them.

use std::io;
use std::ops::Bound;
use std::path::Path;

use ::sled::{Heap, HeapRecovery};
use bytes::Bytes;

use super::large::{self, Stored};
use super::{LEAF_FANOUT, SledConfig, Tree, files, open_db, when_unlocked};
use crate::storage::salvage::{KeyRange, Remains, contains};
use crate::storage::{Result, StorageError, as_slice};

/// Adds the store at `path` to `remains` as one layer.
pub(in crate::storage) fn read(path: &Path, remains: &mut Remains) -> Result<()> {
    files::check(path, &path.join("tree"))?;
    let failed = |e: io::Error| StorageError::io(path, &e);
    let (intact, corrupt) = leaves(path)?;
    // Closing flushes, which may move a bad leaf and then abort the process.
    let db = std::mem::ManuallyDrop::new(open_db(&SledConfig::new(path), "tree")?);
    for (from, to) in intact {
        let Bound::Included(low) = from else { continue };
        // Only a backward range that excludes the low key stays within its leaf.
        let rest = db.range::<&[u8], _>((Bound::Excluded(&low[..]), as_slice(&to))).rev();
        let first = db.get(&low).map_err(failed)?.map(|stored| Ok((low[..].into(), stored)));
        for pair in rest.chain(first) {
            let (key, stored) = pair.map_err(failed)?;
            if key.first() == Some(&large::SPACE) {
                continue;
            }
            match value(&db, &stored, &corrupt).map_err(failed)? {
                Some(value) => remains.add(&key, Some(&value))?,
                None => remains.add_gap((Bound::Included(key.to_vec()), Bound::Included(key.to_vec()))),
            }
        }
    }
    corrupt.into_iter().for_each(|range| remains.add_gap(range));
    Ok(())
}

/// The key ranges of the intact and of the corrupt leaves.
fn leaves(path: &Path) -> Result<(Vec<KeyRange>, Vec<KeyRange>)> {
    let config = ::sled::Config::new().path(path.join("tree"));
    let open = || when_unlocked(|| Heap::recover(LEAF_FANOUT, &config).map_err(|e| StorageError::io(path, &e)));
    let HeapRecovery { mut heap, recovered_nodes: mut nodes, .. } = open()?;
    // The only other collection holds the names of trees, and has a lower id.
    let ours = nodes.iter().map(|node| node.collection_id).max();
    nodes.retain(|node| Some(node.collection_id) == ours);
    nodes.sort_by(|a, b| a.low_key.cmp(&b.low_key));
    let (mut intact, mut corrupt) = (Vec::new(), Vec::new());
    for (n, node) in nodes.iter().enumerate() {
        let end = nodes.get(n + 1).map_or(Bound::Unbounded, |next| Bound::Excluded(next.low_key.to_vec()));
        let range = (Bound::Included(node.low_key.to_vec()), end);
        if matches!(heap.read(node.object_id), Some(Ok(_))) {
            intact.push(range);
        } else {
            corrupt.push(range);
            drop(heap);
            heap = open()?.heap;
        }
    }
    Ok((intact, corrupt))
}

/// The value that `stored` stands for; `None` if a part of it is unreadable.
fn value(tree: &Tree, stored: &[u8], corrupt: &[KeyRange]) -> io::Result<Option<Bytes>> {
    let head = match large::decode(stored) {
        Some(Stored::Inline(value)) => return Ok(Some(value)),
        Some(Stored::Large(head)) => head,
        None => return Ok(None),
    };
    let mut value = Vec::new();
    for key in head.keys().take_while(|key| !corrupt.iter().any(|range| contains(range, key))) {
        value.extend_from_slice(tree.get(key)?.as_deref().unwrap_or_default());
    }
    Ok((value.len() as u64 == head.length).then(|| value.into()))
}
