//! This node's identity, stored in its data directory before Raft opens.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::json_file;
use crate::sys::environment::{Disk, Environment};

/// The format version of `node.json`.
const FORMAT: u32 = 2;

/// The content of `node.json`: the node's name, its incarnation and its cluster membership.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Identity {
    /// The format version of the file.
    pub format: u32,
    /// The `NodeID`.
    pub name: String,
    /// A random id, generated once per data directory. It distinguishes this node from a later one with the same name.
    pub incarnation: String,
    /// The feature level of the data in the directory: see [`crate::feature`].
    #[serde(default = "first_level", skip_serializing_if = "is_first_level")]
    pub feature_level: u64,
    /// Whether the Raft log has ever held a vote or an entry. If so, an empty log means data loss, not a first start.
    /// The field is omitted from the file while it is false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_promised: bool,
    /// The node's cluster and Raft id; `None` while it waits to be registered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<Membership>,
}

/// A node's membership in a cluster. A node keeps it unless it must rejoin under a new Raft id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Membership {
    /// The cluster's id.
    pub cluster_id: String,
    /// The node's Raft id in that cluster.
    pub raft_id: u64,
}

fn first_level() -> u64 {
    1
}

fn is_first_level(level: &u64) -> bool {
    *level == 1
}

/// The path of the identity file in `data_dir`.
pub fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("node.json")
}

impl Identity {
    /// Reads the identity of the node in `data_dir`, or creates one. `configured` is the `NodeID` from the configuration,
    /// if set. Blocks.
    ///
    /// # Errors
    /// I/O errors; the file is corrupt or from a newer version; `configured` differs from the name under which the node
    /// joined its cluster.
    pub fn load_or_create(data_dir: &Path, configured: Option<&str>, environment: &Environment) -> io::Result<Self> {
        let Environment { disk, random, .. } = environment;
        let invalid = |what: String| io::Error::new(io::ErrorKind::InvalidInput, what);

        let stored: Option<Identity> = json_file::read(&path(data_dir), &**disk)?;
        if let Some(stored) = &stored {
            stored.check_version(data_dir, environment.feature_level).map_err(invalid)?;
        }
        let mut identity = stored.clone().unwrap_or_else(|| Identity {
            format: FORMAT,
            name: configured.map_or_else(|| format!("node-{}", random.hex::<4>()), str::to_owned),
            incarnation: random.hex::<16>(),
            feature_level: first_level(),
            has_promised: false,
            membership: None,
        });

        // The other members know this node by its name, so the name can change only until it joins.
        if let Some(configured) = configured
            && identity.name != configured
        {
            if identity.membership.is_some() {
                return Err(invalid(format!(
                    "NodeID is {configured:?}, but the data directory {} belongs to node {:?} of a cluster: \
                     restore the previous NodeID, or choose another DataDir",
                    data_dir.display(),
                    identity.name
                )));
            }
            identity.name = configured.to_owned();
        }

        if stored.as_ref() != Some(&identity) {
            identity.store(data_dir, &**disk)?;
        }
        Ok(identity)
    }

    /// Checks that a version with the `supported` feature level can open `data_dir`, which has this identity.
    ///
    /// # Errors
    /// The directory needs another version. The one-line message says which version to start.
    pub fn check_version(&self, data_dir: &Path, supported: u64) -> Result<(), String> {
        if self.format != FORMAT {
            return Err(format!(
                "{} has format {}, but this version reads format {FORMAT}: start the version that wrote it",
                path(data_dir).display(),
                self.format
            ));
        }
        crate::feature::check_against(
            self.feature_level,
            &format!("the data directory {}", data_dir.display()),
            supported,
        )
    }

    /// Writes the identity to `data_dir`. Blocks until it is durable.
    ///
    /// # Errors
    /// I/O errors.
    pub fn store(&self, data_dir: &Path, disk: &dyn Disk) -> io::Result<()> {
        json_file::write(&path(data_dir), self, disk)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::environment::SystemDisk;

    #[test]
    fn a_name_is_made_once_and_kept() {
        let dir = tempfile::tempdir().unwrap();
        let made = Identity::load_or_create(dir.path(), None, &Environment::system()).unwrap();
        assert_eq!(Identity::load_or_create(dir.path(), None, &Environment::system()).unwrap(), made);
        let renamed = Identity::load_or_create(dir.path(), Some("node1"), &Environment::system()).unwrap();
        assert_eq!((renamed.name.as_str(), &renamed.incarnation), ("node1", &made.incarnation));
    }

    #[test]
    fn a_higher_feature_level_is_refused_and_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let mut identity = Identity::load_or_create(dir.path(), None, &Environment::system()).unwrap();
        identity.feature_level = crate::feature::LEVEL + 1;
        identity.store(dir.path(), &SystemDisk).unwrap();
        let before = std::fs::read(path(dir.path())).unwrap();
        let refused = Identity::load_or_create(dir.path(), Some("other"), &Environment::system()).unwrap_err();
        assert!(refused.to_string().contains("feature level"), "{refused}");
        assert_eq!(std::fs::read(path(dir.path())).unwrap(), before);
    }

    #[test]
    fn a_member_keeps_its_name() {
        let dir = tempfile::tempdir().unwrap();
        let mut identity = Identity::load_or_create(dir.path(), Some("node1"), &Environment::system()).unwrap();
        identity.membership = Some(Membership { cluster_id: "c".into(), raft_id: 1 });
        identity.store(dir.path(), &SystemDisk).unwrap();
        let refused = Identity::load_or_create(dir.path(), Some("node2"), &Environment::system()).unwrap_err();
        assert!(refused.to_string().contains("node1"), "{refused}");
    }
}
