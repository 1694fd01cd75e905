//! Checks around the proposal of a client's command that need the local state.

use std::sync::Arc;

use jettra_client::wire::ErrorCode;

use super::{Call, Cluster, Consistency};
use crate::error::{Error, Result};
use crate::feature;
use crate::raft::Committed;
use crate::state::Command;

impl Cluster {
    /// Proposes a command, and returns the recorded outcome if it is a retry that is rejected before it reaches the log.
    pub(super) async fn submit(self: &Arc<Self>, call: &Call, command: &Command) -> Result<Committed> {
        self.protect_restores(call, command)?;
        match self.carry_out(call, command).await {
            // These errors say that the request was not applied, which is untrue if an earlier attempt was.
            Err(error)
                if command.request.is_some() && matches!(error.code(), ErrorCode::StorageFull | ErrorCode::Busy) =>
            {
                Box::pin(self.recorded(call, command, &error)).await.ok_or(error)
            }
            done => done,
        }
    }

    /// Below the feature level at which `apply` verifies a restore, clients may not modify its staging area.
    fn protect_restores(&self, call: &Call, command: &Command) -> Result<()> {
        if call.is_told() && self.state()?.feature_level() < feature::VERIFIED_RESTORES && command.op.modifies_staging()
        {
            return Err(Error::conflict(
                "this is the staging area of a restore: wait until the restore is complete, or drop it to cancel the restore",
            ));
        }
        Ok(())
    }

    async fn recorded(self: &Arc<Self>, call: &Call, command: &Command, rejection: &Error) -> Option<Committed> {
        // A busy cluster is not sent further work; its clients retry until the log answers.
        if rejection.code() == ErrorCode::StorageFull {
            self.ready_to_read(call, Consistency::Linearizable, None).await.ok();
        }
        let (state, key, now_ms) = (self.state().ok()?, command.request.clone()?, self.time_ms());
        let read = tokio::task::spawn_blocking(move || {
            let outcome = state.outcome_of(&key, now_ms).ok()??;
            Some(Committed { index: state.index_of(outcome.rev), outcome })
        });
        read.await.ok()?
    }
}
