//! This node's progress in the upgrade of a data directory that is older than the last release.
//!
//! | Stage | It ends when | Meanwhile the node |
//! |---|---|---|
//! | Old | A leader of this version raises the level, or a leader of the last release raises it to that release's | Calls only members of this version, so it leads only with a majority of them |
//! | Raised | The leader has found its digests equal to those of the reference (`tasks::quarantine`) | Fetches the state if they differ |
//!
//! The node serves no client in either stage. Both follow from the replicated state, so a restart resumes them.
//! `tasks::upgrade` takes the steps.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::json_file;
use super::node::LocalNode;
use crate::error::{Error, Result};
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

/// The other members, as a node with an old state has last found them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survey {
    /// The highest feature level of each member that responds, by Raft id.
    pub levels: BTreeMap<u64, u64>,
    /// The cause and the remedy, if the voters that run this version on an old state are no majority.
    pub obstacle: Option<String>,
}

/// The stage of this node's upgrade.
pub struct Upgrade {
    /// See [`Record::started_at`]. `None` unless an upgrade is in progress.
    started_at: watch::Sender<Option<u64>>,
    /// Mirrors `started_at` for the check of each request.
    is_pending: AtomicBool,
    /// Present during the first stage.
    survey: Mutex<Option<Survey>>,
}

impl Default for Upgrade {
    fn default() -> Self {
        Upgrade { started_at: watch::Sender::new(None), is_pending: AtomicBool::new(false), survey: Mutex::default() }
    }
}

impl Upgrade {
    /// Whether the node is in either stage.
    pub fn is_pending(&self) -> bool {
        self.is_pending.load(Ordering::Acquire)
    }

    /// Whether the node is in the first stage.
    pub fn is_old(&self) -> bool {
        self.is_pending() && self.survey.lock().is_some()
    }

    /// See [`Record::started_at`].
    pub fn started_at(&self) -> Option<u64> {
        *self.started_at.borrow()
    }

    /// Replaces the survey of the first stage, and returns whether its obstacle is another one.
    pub fn set_survey(&self, survey: Survey) -> bool {
        let obstacle = survey.obstacle.clone();
        self.survey.lock().replace(survey).is_none_or(|previous| previous.obstacle != obstacle)
    }

    /// Completes when no upgrade is in progress.
    pub async fn completed(&self) {
        self.started_at.subscribe().wait_for(Option::is_none).await.map(drop).ok();
    }

    /// Checks that this node may serve clients.
    ///
    /// # Errors
    /// `unavailable`. Probes show the message to unauthenticated clients.
    pub fn check_complete(&self) -> Result<()> {
        if !self.is_pending() {
            return Ok(());
        }
        let step = match &*self.survey.lock() {
            Some(Survey { obstacle: Some(obstacle), .. }) => obstacle.clone(),
            Some(_) => "wait until a leader has raised the feature level".to_owned(),
            None => "wait until its data has been compared with that of the other members".to_owned(),
        };
        Err(Error::unavailable(format!(
            "this node must first upgrade the data directory of an earlier release: {step}"
        )))
    }

    /// Like [`Self::check_complete`], but first waits up to `limit` if the upgrade needs no operator.
    pub async fn wait_until_complete(&self, limit: Duration) -> Result<()> {
        if self.is_pending() && self.survey.lock().as_ref().is_none_or(|survey| survey.obstacle.is_none()) {
            Box::pin(tokio::time::timeout(limit, self.completed())).await.ok();
        }
        self.check_complete()
    }

    /// Checks that Raft may hear the member `raft_id`.
    ///
    /// A node with an old state follows the last release until the upgraded voters are a majority. It must stop then, because
    /// they can elect one of their own only without another leader.
    ///
    /// # Errors
    /// `unavailable`.
    pub fn check_caller(&self, raft_id: u64) -> Result<()> {
        if !self.is_pending() {
            return Ok(());
        }
        let survey = self.survey.lock();
        let Some(survey) = &*survey else { return Ok(()) };

        let needed = if survey.obstacle.is_some() { OLDEST_SERVED } else { LEVEL };
        if survey.levels.get(&raft_id).is_some_and(|level| *level >= needed) {
            return Ok(());
        }
        Err(Error::unavailable(format!(
            "this member is upgrading its data directory, and accepts only members that support feature level {needed}"
        )))
    }
}

/// Starts or resumes the upgrade, if the `state` that this node has opened needs one. Call it before an entry is applied.
///
/// # Errors
/// I/O errors.
pub async fn begin(local: &LocalNode, state: &State) -> std::result::Result<(), FatalError> {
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
    upgrade.started_at.send_replace(started_at);
    upgrade.is_pending.store(started_at.is_some(), Ordering::Release);
    Ok(())
}

/// Ends the first stage.
pub fn end_old_stage(local: &LocalNode) {
    local.upgrade.survey.lock().take();
    local.peers.set_min_level(OLDEST_SERVED);
}

/// Ends the upgrade. A record that remains only makes the next start check the state again.
pub async fn complete(local: &LocalNode) -> io::Result<()> {
    local.upgrade.is_pending.store(false, Ordering::Release);
    local.upgrade.started_at.send_replace(None);
    local.data_dir.write(|dir, environment| environment.disk.remove_file(&path(dir))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_state_follows_the_last_release_only_without_a_majority_of_this_one() {
        let upgrade = Upgrade::default();
        let accepted = || (1..=4).filter(|id| upgrade.check_caller(*id).is_ok()).collect::<Vec<_>>();
        assert_eq!(accepted(), [1, 2, 3, 4]);

        upgrade.is_pending.store(true, Ordering::Release);
        let levels = BTreeMap::from([(1, OLDEST_SERVED - 1), (2, OLDEST_SERVED), (3, LEVEL)]);
        upgrade.set_survey(Survey { levels: levels.clone(), obstacle: Some("replace the binaries".to_owned()) });
        assert_eq!(accepted(), [2, 3]);
        assert!(upgrade.check_complete().unwrap_err().message().ends_with("replace the binaries"));

        upgrade.set_survey(Survey { levels, obstacle: None });
        assert_eq!(accepted(), [3]);
    }
}
