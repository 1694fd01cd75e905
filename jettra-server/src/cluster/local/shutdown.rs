//! Stops Raft and writes the shutdown checkpoint.

use std::time::Duration;

use super::lifecycle::Lifecycle;

/// A checkpoint takes nine fsyncs in a row. If they average more than this, it would not finish within the time for a shutdown.
const MAX_FSYNC_FOR_CHECKPOINT: Duration = Duration::from_millis(300);

/// Stops Raft and makes the state durable. The process ends next: the store is left open, since closing
/// it takes sled a second or two and adds nothing to what is on disk.
pub async fn close(lifecycle: &Lifecycle) {
    let Some(consensus) = lifecycle.running() else { return };
    consensus.shutdown().await;
    let state = consensus.state();
    std::mem::forget(state.clone());
    let fsyncs = consensus.log().fsyncs();
    if fsyncs.all > MAX_FSYNC_FOR_CHECKPOINT * u32::try_from(fsyncs.count).unwrap_or(u32::MAX) {
        tracing::info!(
            "the disk is too slow for a shutdown checkpoint; the Raft log will be replayed at the next start"
        );
        lifecycle.set_closed();
        return;
    }
    match tokio::task::spawn_blocking(move || state.durable_point()).await {
        Ok(Ok(_)) => {}
        Ok(Err(e)) => {
            tracing::warn!(error = %e, "shutdown checkpoint failed; the Raft log will be replayed at the next start")
        }
        Err(e) => {
            tracing::warn!(error = %e, "shutdown checkpoint failed; the Raft log will be replayed at the next start")
        }
    }
    lifecycle.set_closed();
}
