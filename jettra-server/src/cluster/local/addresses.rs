//! The last known addresses of the members, stored in the data directory for a node that has lost its state.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::data_dir::DataDir;
use super::json_file;
use crate::feature::LEVEL;
use crate::state::State;
use crate::sys::environment::Disk;

/// The content of `members.json`: the last known addresses of the members.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Addresses {
    /// Sorted by Raft id.
    pub members: Vec<Address>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Stored<'a> {
    members: &'a [Address],
    /// The highest feature level of the release.
    written_by: u64,
}

/// The address of one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Address {
    /// Its Raft id.
    pub raft_id: u64,
    /// Its `NodeID`.
    pub name: String,
    /// Its URL.
    pub url: String,
}

/// Keeps `members.json` current while the node runs. It remembers the last stored value.
#[derive(Default)]
pub struct AddressFile(Arc<Mutex<Option<Addresses>>>);

impl AddressFile {
    /// Stores the addresses that `state` lists, if they have changed. `own` is this node's Raft id.
    pub async fn update(&self, data_dir: &DataDir, state: &State, own: u64) -> io::Result<()> {
        // The write outlives a canceled caller, so it holds the lock itself.
        let mut stored = self.0.clone().lock_owned().await;
        let current = Addresses::of(state);

        // A state from before this node joined lists fewer members than the leader has named, or former ones.
        if current.url_of(own).is_none() || stored.as_ref() == Some(&current) {
            return Ok(());
        }

        let written = data_dir.write(move |dir, environment| {
            current.store(dir, &*environment.disk)?;
            *stored = Some(current);
            Ok(())
        });
        written.await
    }
}

/// The path of the address file in `data_dir`.
pub fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("members.json")
}

impl Addresses {
    /// The addresses of the members that `state` lists.
    pub fn of(state: &State) -> Addresses {
        let docs = state.members().into_iter();
        let mut members: Vec<Address> =
            docs.map(|doc| Address { raft_id: doc.raft_id, name: doc.id, url: doc.url }).collect();
        members.sort_by_key(|member| member.raft_id);
        Addresses { members }
    }

    /// Reads the addresses stored in `data_dir`, or returns `None` if there is no file. Blocks.
    ///
    /// # Errors
    /// I/O errors; a corrupt file.
    pub fn load(data_dir: &Path, disk: &dyn Disk) -> io::Result<Option<Addresses>> {
        json_file::read(&path(data_dir), disk)
    }

    /// Stores the addresses in `data_dir`. Blocks.
    pub fn store(&self, data_dir: &Path, disk: &dyn Disk) -> io::Result<()> {
        json_file::write(&path(data_dir), &Stored { members: &self.members, written_by: LEVEL }, disk)
    }

    /// Whether an earlier release has run on `data_dir` since this one. Each writes the file at every start. Blocks.
    pub fn are_from_earlier_release(data_dir: &Path, disk: &dyn Disk) -> bool {
        let file = json_file::read::<serde_json::Value>(&path(data_dir), disk);
        file.is_ok_and(|file| file.is_some_and(|file| file["writtenBy"].as_u64() < Some(LEVEL)))
    }

    /// All members except the one with Raft id `own`.
    pub fn others(&self, own: u64) -> impl Iterator<Item = &Address> {
        self.members.iter().filter(move |member| member.raft_id != own)
    }

    /// The URL of the member with Raft id `id`.
    pub fn url_of(&self, id: u64) -> Option<&str> {
        self.members.iter().find(|member| member.raft_id == id).map(|member| member.url.as_str())
    }
}
