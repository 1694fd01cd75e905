//! This node's progress in the upgrade of a data directory that is older than the last release.
//!
//! | Stage | It ends when | Meanwhile the node |
//! |---|---|---|
//! | Old | A leader of this version raises the level, or a leader of the last release raises it to that release's | Calls only members of this version, so it leads only with a majority of them |
//! | Raised | The leader has found its digests equal to those of the reference (`tasks::quarantine`) | Fetches the state if they differ |
//!
//! The node serves no client in either stage. Both follow from the replicated state, so a restart resumes them.
//! `tasks::upgrade` takes the steps.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::json_file;
use super::node::LocalNode;
pub use super::upgrade_stage::Survey;
use crate::feature::{LEVEL, OLDEST_SERVED};
use crate::state::State;
use crate::sys::fatal::FatalError;

/// The content of `upgrade.json`, which exists until the upgrade is complete.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    /// The last entry that an earlier release has applied to this node's state.
    started_at: u64,
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("upgrade.json")
}

/// Starts or resumes the upgrade, if the `state` that this node has opened needs one. Call it before an entry is applied.
///
/// # Errors
/// I/O errors.
pub async fn begin(local: &LocalNode, state: &State) -> Result<(), FatalError> {
    // A new member's state is empty at first, but its identity has the level of its cluster.
    let is_old = state.feature_level().max(local.identity.get().feature_level) < OLDEST_SERVED;

    // This version has produced all of a state that was rebuilt or fetched.
    let applied = state.applied().index.filter(|_| local.lifecycle.repair().is_none()).unwrap_or(0);
    let record = local.data_dir.write(move |dir, environment| {
        let disk = &*environment.disk;
        match json_file::read::<Record>(&path(dir), disk) {
            Ok(None) if is_old => {
                json_file::write(&path(dir), &Record { started_at: applied }, disk).map(|()| Some(applied))
            }
            Ok(record) => Ok(record.map(|record| record.started_at.min(applied))),
            // Without its index, this node is only a worse reference.
            Err(_) => Ok(Some(0)),
        }
    });
    let started_at = record.await.map_err(|e| FatalError::io("failed to record the start of the upgrade", &e))?;

    let upgrade = &local.upgrade;
    if is_old {
        tracing::warn!("upgrading this data directory, which is from an earlier release, before any client is served");
        local.peers.set_min_level(LEVEL);
        upgrade.set_survey(Survey::default());
    }
    upgrade.begin(started_at);
    Ok(())
}

/// Ends the first stage.
pub fn end_old_stage(local: &LocalNode) {
    local.upgrade.end_old_stage();
    local.peers.set_min_level(OLDEST_SERVED);
}

/// Ends the upgrade. A record that remains only makes the next start check the state again.
pub async fn complete(local: &LocalNode) -> io::Result<()> {
    local.upgrade.complete();
    local.data_dir.write(|dir, environment| environment.disk.remove_file(&path(dir))).await
}
