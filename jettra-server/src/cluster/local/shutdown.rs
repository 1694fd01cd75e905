//! Stops Raft, writes the shutdown checkpoint and waits for the last upload of the continuous backup.

use std::time::Duration;

use super::lifecycle::Lifecycle;
use crate::raft::Consensus;
use crate::state::State;

/// A checkpoint takes nine fsyncs in a row. If they average more than this, it would not finish within the time for a shutdown.
const MAX_FSYNC_FOR_CHECKPOINT: Duration = Duration::from_millis(300);

/// Stops Raft and writes a final checkpoint. `dispose` receives the last state, and can keep its store open.
pub async fn close(lifecycle: &Lifecycle, dispose: fn(State)) {
    let Some(consensus) = lifecycle.running() else { return };
    consensus.shutdown().await;
    dispose(consensus.state());

    tokio::join!(write_checkpoint(&consensus), await_last_upload(lifecycle, &consensus));
    lifecycle.set_closed();
}

/// The caller limits this wait to [`crate::limits::STOP`]. A node that has failed does not trust its state.
async fn await_last_upload(lifecycle: &Lifecycle, consensus: &Consensus) {
    if lifecycle.is_stopping() && consensus.state().settings().is_backup_continuous() {
        lifecycle.last_upload.due.cancel();
        lifecycle.last_upload.ended.cancelled().await;
    }
}

async fn write_checkpoint(consensus: &Consensus) {
    let state = consensus.state();
    let fsyncs = consensus.log().fsyncs();
    if fsyncs.all > MAX_FSYNC_FOR_CHECKPOINT * u32::try_from(fsyncs.count).unwrap_or(u32::MAX) {
        tracing::info!(
            "the disk is too slow for a shutdown checkpoint; the Raft log will be replayed at the next start"
        );
        return;
    }

    let error = match consensus.environment().blocking.spawn_write(move || state.durable_point()).await {
        Ok(Ok(_)) => return,
        Ok(Err(halt)) => halt.to_string(),
        Err(panic) => panic.to_string(),
    };
    tracing::warn!(%error, "shutdown checkpoint failed; the Raft log will be replayed at the next start");
}
