//! The storage engine: the server's memory engine, kept in the volume. The write buffer above it is the real one, so a
//! crash loses everything after the last checkpoint.

use std::io;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use jettra_server::environment::{
    Backend, Batch, ChunkLimit, Cores, Disk as _, Engine, EngineKind, Order, Pair, StorageError, StorageOptions, Store,
};
use parking_lot::MappedMutexGuard;

use super::device::Handle;
use super::restart;
use super::volume::{Inode, Node, Tree, Volume};

impl Backend for Handle {
    fn open_store(&self, path: &Path, options: &StorageOptions) -> Result<Store, StorageError> {
        if !self.exists(path) && self.exists(&path.with_file_name("CURRENT")) {
            self.record("snapshot-begin", "");
        }

        let inode = open_tree(self, path).map_err(|error| StorageError::io(path, &error))?;
        let engine = OpenTree { handle: self.clone(), inode, path: path.to_owned() };
        let mut store = Store::new(Box::new(engine), options.buffer_bytes);
        store.cores = Cores::new(1);
        Ok(store)
    }

    fn detect_engine(&self, _path: &Path) -> Option<EngineKind> {
        None
    }
}

/// Like the real engines, this syncs the store's directory but not its parent.
fn open_tree(handle: &Handle, path: &Path) -> io::Result<Inode> {
    handle.create_dir_all(path)?;
    handle.open(&path.join("format"), Node::File(Vec::new()))?;
    let inode = handle.open(&path.join("tree"), Node::Tree(Tree::default()))?;
    handle.sync_directories(path)?;
    Ok(inode)
}

struct OpenTree {
    handle: Handle,
    inode: Inode,
    path: PathBuf,
}

impl OpenTree {
    fn tree<'a>(
        &self,
        access: io::Result<MappedMutexGuard<'a, Volume>>,
    ) -> Result<MappedMutexGuard<'a, Tree>, StorageError> {
        let volume = access.map_err(|error| StorageError::io(&self.path, &error))?;
        Ok(MappedMutexGuard::map(volume, |volume| match volume.node(self.inode) {
            Node::Tree(tree) => tree,
            _ => panic!("{} is not a store", self.path.display()),
        }))
    }
}

impl Engine for OpenTree {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        self.tree(self.handle.cached())?.engine.get(key)
    }

    fn chunk(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> Result<Vec<Pair>, StorageError> {
        self.tree(self.handle.cached())?.engine.chunk(from, to, order, limit)
    }

    fn write(&self, batch: &Batch) -> Result<(), StorageError> {
        if let Ok(volume) = self.handle.cached() {
            self.handle.check(|| restart::check_checkpoint(&volume, self.inode));
        }

        let mut tree = self.tree(self.handle.allocate())?;
        tree.bytes += batch.size() as u64;
        self.handle.record("checkpoint", format_args!("{} keys", batch.len()));
        Arc::make_mut(&mut tree.engine).write(batch)
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn is_in_memory(&self) -> bool {
        true
    }
}
