//! `founding.json`: the cluster that this node has promised to found with others.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::addresses::Address;
use super::data_dir::DataDir;
use super::identity::Identity;
use super::json_file;
use crate::raft::Member;
use crate::sys::fatal::FatalError;

/// A new cluster and its first voters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FoundingPlan {
    pub cluster_id: String,
    /// The highest level that all founders support.
    pub feature_level: u64,
    /// In the order of their Raft ids, which start at 1.
    pub founders: Vec<Member>,
}

impl FoundingPlan {
    /// The Raft id of `node`, if its present data directory is that of a founder.
    pub fn raft_id_of(&self, node: &Member) -> Option<u64> {
        let is_node = |founder: &Member| founder.incarnation == node.incarnation && founder.name == node.name;
        (1..).zip(&self.founders).find(|(_, founder)| is_node(founder)).map(|(id, _)| id)
    }

    /// The addresses of the founders.
    pub fn addresses(&self) -> Vec<Address> {
        let address =
            |(raft_id, node): (u64, &Member)| Address { raft_id, name: node.name.clone(), url: node.url.clone() };
        (1..).zip(&self.founders).map(address).collect()
    }
}

/// Owns the promise. A promise is on disk before it becomes visible.
pub struct PromiseStore {
    data_dir: DataDir,
    plan: Mutex<Option<FoundingPlan>>,
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("founding.json")
}

impl PromiseStore {
    /// Reads the stored promise. Blocks.
    ///
    /// # Errors
    /// The file is unreadable, and the Raft log does not hold the membership yet.
    pub fn load(data_dir: &DataDir, identity: &Identity) -> Result<Self, String> {
        let path = path(&data_dir.path);
        let plan = match json_file::read(&path, &*data_dir.environment.disk) {
            Ok(plan) => plan,
            Err(error) if identity.has_promised => {
                tracing::warn!(%error, "ignoring founding.json, which this node no longer needs: remove the file");
                None
            }
            Err(error) => {
                return Err(format!(
                    "cannot read {}: {error}: copy the file from another founder, or empty the data directory",
                    path.display()
                ));
            }
        };
        Ok(PromiseStore { data_dir: data_dir.clone(), plan: Mutex::new(plan) })
    }

    /// The promised plan.
    pub fn get(&self) -> Option<FoundingPlan> {
        self.plan.lock().clone()
    }

    /// The promised plan, if it is that of the cluster `cluster_id`.
    pub fn of_cluster(&self, cluster_id: &str) -> Option<FoundingPlan> {
        self.get().filter(|plan| plan.cluster_id == cluster_id)
    }

    /// Promises `plan` in place of any earlier one.
    pub async fn set(&self, plan: &FoundingPlan) -> Result<(), String> {
        if self.get().as_ref() == Some(plan) {
            return Ok(());
        }

        // Other founders act on a promise as soon as they see it, so it must survive a crash by then.
        let stored = plan.clone();
        let written = self
            .data_dir
            .write(move |dir, environment| json_file::write(&path(dir), &stored, &*environment.disk))
            .await;
        written.map_err(|e| FatalError::io("failed to write founding.json", &e).with_hint(&self.data_dir.path))?;

        *self.plan.lock() = Some(plan.clone());
        tracing::info!(cluster = plan.cluster_id, "promised to found a cluster");
        Ok(())
    }
}
