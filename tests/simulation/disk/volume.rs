//! A file system in memory. A change of a directory is durable only after that directory was synced.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use jettra_server::environment::MemoryEngine;
use openraft::EntryPayload;

use super::records::LogFile;
use crate::world::Rng;

/// Identifies a node whatever its name is, so an open file survives a rename or a removal.
pub type Inode = usize;

const ROOT: Inode = 0;

#[derive(Clone)]
pub enum Node {
    Directory(Directory),
    File(Vec<u8>),
    Log(LogFile),
    Tree(Tree),
}

#[derive(Clone, Default)]
pub struct Directory {
    pub entries: BTreeMap<String, Inode>,
    durable: BTreeMap<String, Inode>,
}

/// The data of a storage engine.
#[derive(Clone, Default)]
pub struct Tree {
    /// Shared with images until the next write.
    pub engine: Arc<MemoryEngine>,
    /// The size of all batches so far, as in an engine that never compacts.
    pub bytes: u64,
}

/// Removed nodes are not freed, because a run is short.
#[derive(Clone)]
pub struct Volume {
    nodes: Vec<Node>,
}

impl Default for Volume {
    fn default() -> Volume {
        Volume { nodes: vec![Node::Directory(Directory::default())] }
    }
}

impl Volume {
    pub fn node(&mut self, inode: Inode) -> &mut Node {
        &mut self.nodes[inode]
    }

    pub fn get(&self, inode: Inode) -> &Node {
        &self.nodes[inode]
    }

    pub fn find(&self, path: &Path) -> io::Result<Inode> {
        let Some(parent) = path.parent() else { return Ok(ROOT) };
        match &self.nodes[self.find(parent)?] {
            Node::Directory(parent) => parent.entries.get(name(path)).copied().ok_or(ErrorKind::NotFound.into()),
            _ => Err(ErrorKind::NotADirectory.into()),
        }
    }

    pub fn directory(&mut self, path: &Path) -> io::Result<&mut Directory> {
        let inode = self.find(path)?;
        match self.node(inode) {
            Node::Directory(directory) => Ok(directory),
            _ => Err(ErrorKind::NotADirectory.into()),
        }
    }

    fn parent(&mut self, path: &Path) -> io::Result<&mut Directory> {
        self.directory(path.parent().unwrap())
    }

    /// Creates or replaces `path`.
    pub fn create(&mut self, path: &Path, node: Node) -> io::Result<Inode> {
        let inode = self.nodes.len();
        self.parent(path)?.entries.insert(name(path).to_owned(), inode);
        self.nodes.push(node);
        Ok(inode)
    }

    pub fn remove(&mut self, path: &Path) -> io::Result<Inode> {
        self.parent(path)?.entries.remove(name(path)).ok_or(ErrorKind::NotFound.into())
    }

    /// Moves a node durably. As in a journaling file system, both directories change together.
    pub fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        if self.directory(to).is_ok_and(|target| !target.entries.is_empty()) {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }

        let inode = self.find(from)?;
        self.parent(to)?.entries.insert(name(to).to_owned(), inode);
        self.remove(from)?;
        self.parent(from)?.durable.remove(name(from));
        self.sync(to.parent().unwrap())
    }

    pub fn sync(&mut self, dir: &Path) -> io::Result<()> {
        let directory = self.directory(dir)?;
        directory.durable = directory.entries.clone();
        Ok(())
    }

    pub fn bytes(&self, inode: Inode) -> u64 {
        match &self.nodes[inode] {
            Node::Directory(directory) => directory.entries.values().map(|child| self.bytes(*child)).sum(),
            Node::File(content) => content.len() as u64,
            Node::Log(log) => log.durable.bytes,
            Node::Tree(tree) => tree.bytes,
        }
    }

    /// A log buffers records in its process, so even a kill can lose unsynced ones.
    pub fn lose_log_tails(&mut self, rng: &Rng) {
        for node in &mut self.nodes {
            if let Node::Log(log) = node {
                log.lose_tail(rng);
            }
        }
    }

    /// Replaces `from` by `to` in the synced commands of all logs.
    pub fn alter_commands(&mut self, from: &str, to: &str) {
        for node in &mut self.nodes {
            let Node::Log(log) = node else { continue };
            for entry in log.durable.entries.values_mut() {
                if let EntryPayload::Normal(command) = &mut entry.payload {
                    command.0 = String::from_utf8_lossy(&command.0).replace(from, to).into();
                }
            }
        }
    }

    pub fn lose_power(&mut self, rng: &Rng) {
        self.lose_log_tails(rng);
        for node in &mut self.nodes {
            match node {
                Node::Directory(directory) => directory.lose_power(rng),
                Node::Log(log) => log.sync(log.end()),
                Node::File(_) | Node::Tree(_) => {}
            }
        }
    }
}

impl Directory {
    /// The nodes that `name` may refer to after a power loss.
    pub fn versions(&self, name: &str) -> [Option<&Inode>; 2] {
        [self.entries.get(name), self.durable.get(name)]
    }

    /// Each unsynced entry is kept or reverted independently of the others.
    fn lose_power(&mut self, rng: &Rng) {
        let names: BTreeSet<String> = self.entries.keys().chain(self.durable.keys()).cloned().collect();
        for name in names {
            let current = self.entries.get(&name);
            if current != self.durable.get(&name) && rng.percent(50) {
                match current {
                    Some(inode) => self.durable.insert(name, *inode),
                    None => self.durable.remove(&name),
                };
            }
        }
        self.entries = self.durable.clone();
    }
}

fn name(path: &Path) -> &str {
    path.file_name().unwrap().to_str().unwrap()
}
