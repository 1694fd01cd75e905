//! The stage of this node's upgrade, and what the node may do in it. `upgrade` describes the stages and moves between them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::error::{Error, Result};
use crate::feature::{LEVEL, OLDEST_SERVED};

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
    /// See [`Upgrade::started_at`].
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

    /// The last entry that an earlier release has applied to this node's state. `None` unless an upgrade is in progress.
    pub fn started_at(&self) -> Option<u64> {
        *self.started_at.borrow()
    }

    /// Replaces the survey of the first stage, and returns whether its obstacle is another one.
    pub fn set_survey(&self, survey: Survey) -> bool {
        let obstacle = survey.obstacle.clone();
        self.survey.lock().replace(survey).is_none_or(|previous| previous.obstacle != obstacle)
    }

    /// Sets [`Self::started_at`] when the node starts.
    pub(super) fn begin(&self, started_at: Option<u64>) {
        self.started_at.send_replace(started_at);
        self.is_pending.store(started_at.is_some(), Ordering::Release);
    }

    pub(super) fn end_old_stage(&self) {
        self.survey.lock().take();
    }

    pub(super) fn complete(&self) {
        self.is_pending.store(false, Ordering::Release);
        self.started_at.send_replace(None);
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
