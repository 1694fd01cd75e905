//! The last known addresses of the members, stored in the data directory for a node that has lost its state.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::json_file;
use crate::sys::environment::Disk;

/// `members.json`: the members as this node last knew them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Addresses {
    /// By Raft id.
    pub members: Vec<Address>,
}

/// Where one member is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Address {
    /// Its Raft id.
    pub raft_id: u64,
    /// Its `NodeID`.
    pub name: String,
    /// Where it is reached.
    pub url: String,
}

/// Where the addresses in `data_dir` are kept.
pub fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("members.json")
}

impl Addresses {
    /// The addresses kept in `data_dir`; `None` where there are none. Blocks.
    ///
    /// # Errors
    /// I/O errors; a damaged file.
    pub fn load(data_dir: &Path, disk: &dyn Disk) -> io::Result<Option<Addresses>> {
        json_file::read(&path(data_dir), disk)
    }

    /// Stores the addresses in `data_dir`. Blocks.
    ///
    /// # Errors
    /// I/O errors.
    pub fn store(&self, data_dir: &Path, disk: &dyn Disk) -> io::Result<()> {
        json_file::write(&path(data_dir), self, disk)
    }

    /// The members other than the one with Raft id `own`.
    pub fn others(&self, own: u64) -> impl Iterator<Item = &Address> {
        self.members.iter().filter(move |member| member.raft_id != own)
    }

    /// Where the member with Raft id `id` is.
    pub fn url_of(&self, id: u64) -> Option<&str> {
        self.members.iter().find(|member| member.raft_id == id).map(|member| member.url.as_str())
    }
}
