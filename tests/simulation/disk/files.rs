//! Small files and directories.

use std::io::{self, ErrorKind};
use std::path::Path;

use jettra_server::environment::{DirectoryLock, Disk, InPlaceFile};

use super::device::{Handle, TOTAL_BYTES};
use super::volume::{Directory, Inode, Node};

impl Disk for Handle {
    fn lock(&self, dir: &Path) -> Result<DirectoryLock, String> {
        let unusable = |error| format!("the data directory {} cannot be written: {error}", dir.display());
        self.create_dir_all(dir).map_err(unusable)?;
        dir.ancestors().skip(1).try_for_each(|parent| self.update()?.sync(parent)).map_err(unusable)?;

        // Only one process is attached at a time.
        Ok(Box::new(()))
    }

    fn read(&self, path: &Path) -> io::Result<Option<Vec<u8>>> {
        let mut volume = self.cached()?;
        let Ok(inode) = volume.find(path) else { return Ok(None) };
        match volume.node(inode) {
            Node::File(content) => Ok(Some(content.clone())),
            _ => Err(ErrorKind::IsADirectory.into()),
        }
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let switches_state = path.ends_with("CURRENT") && self.exists(path);
        self.allocate()?.create(path, Node::File(bytes.to_vec()))?;
        if switches_state {
            self.record("snapshot-installed", "");
        }
        self.sync_parent(path)
    }

    fn write_private(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.write(path, bytes)
    }

    fn open_in_place(&self, path: &Path) -> io::Result<Box<dyn InPlaceFile>> {
        Ok(Box::new(OpenFile { handle: self.clone(), inode: self.open(path, Node::File(Vec::new()))? }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.update()?.rename(from, to)
    }

    fn sync_parent(&self, path: &Path) -> io::Result<()> {
        self.update()?.sync(path.parent().unwrap())
    }

    fn sync_directories(&self, dir: &Path) -> io::Result<()> {
        for child in self.list(dir)?.iter().map(|name| dir.join(name)).filter(|child| self.is_dir(child)) {
            self.sync_directories(&child)?;
        }
        self.update()?.sync(dir)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let Some(parent) = dir.parent() else { return Ok(()) };
        self.create_dir_all(parent)?;
        self.open(dir, Node::Directory(Directory::default())).map(drop)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.update()?.remove(path).map(drop)
    }

    /// Removes one entry at a time, so a crash can leave any subset of them.
    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        for child in self.list(dir)?.iter().map(|name| dir.join(name)) {
            if self.is_dir(&child) { self.remove_dir_all(&child)? } else { self.remove_file(&child)? }
        }
        self.update()?.remove(dir).map(drop)
    }

    fn exists(&self, path: &Path) -> bool {
        self.cached().is_ok_and(|volume| volume.find(path).is_ok())
    }

    fn is_dir(&self, path: &Path) -> bool {
        self.cached().is_ok_and(|mut volume| volume.directory(path).is_ok())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        Ok(self.cached()?.directory(dir)?.entries.keys().cloned().collect())
    }

    fn used_bytes(&self, dir: &Path) -> io::Result<u64> {
        let volume = self.cached()?;
        Ok(volume.bytes(volume.find(dir)?))
    }

    fn space(&self, _dir: &Path) -> Option<(u64, u64)> {
        Some((TOTAL_BYTES, self.free_bytes()))
    }
}

#[derive(Debug)]
struct OpenFile {
    handle: Handle,
    inode: Inode,
}

impl InPlaceFile for OpenFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let mut volume = self.handle.cached()?;
        let Node::File(content) = volume.node(self.inode) else { return Err(ErrorKind::IsADirectory.into()) };

        let start = offset as usize;
        let found = content.get(start..start + bytes.len()).ok_or(ErrorKind::UnexpectedEof)?;
        bytes.copy_from_slice(found);
        Ok(())
    }

    fn write_durably_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut volume = self.handle.update()?;
        let Node::File(content) = volume.node(self.inode) else { return Err(ErrorKind::IsADirectory.into()) };

        let range = offset as usize..offset as usize + bytes.len();
        content.resize(content.len().max(range.end), 0);
        content[range].copy_from_slice(bytes);
        Ok(())
    }
}
