//! Replaces a state that differs from that of a sound member.
//!
//! Raft cannot go back to an earlier index, so the node records its source and restarts. It keeps its own state until the new
//! one is verified, and continues with its own if no member supplies one.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::addresses::Address;
use super::identity::Membership;
use super::incident::Incident;
use super::json_file;
use super::lifecycle::Repair;
use super::node::LocalNode;
use super::repair::fetch_state_within;
use crate::raft::StateStore;
use crate::sys::fatal::FatalError;

/// How long a start looks for a sound member. A transfer that has begun may take longer.
const SEARCH_TIME: Duration = Duration::from_secs(10);

/// The content of `refetch.json`.
#[derive(Serialize, Deserialize)]
struct Request {
    /// The member whose digests differed from this node's.
    source: Address,
    /// The log index of that comparison.
    index: u64,
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("refetch.json")
}

/// Restarts the node to fetch the state of `source`, which differed from this node's at `index`.
///
/// # Errors
/// I/O errors. The node then keeps running.
pub async fn request(local: &LocalNode, source: Address, index: u64) -> io::Result<()> {
    let why = format!("this node's data differs from that of {}: the next start fetches the state", source.name);
    let request = Request { source, index };
    local.data_dir.write(move |dir, environment| json_file::write(&path(dir), &request, &*environment.disk)).await?;
    local.lifecycle.restart(why);
    Ok(())
}

/// Fetches the state if the previous process has requested that.
///
/// # Errors
/// I/O errors; the node is stopped.
pub async fn fetch_if_requested(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
) -> Result<(), FatalError> {
    // An unreadable request is written again after the next comparison.
    let request = local.data_dir.read(|dir, environment| json_file::read::<Request>(&path(dir), &*environment.disk));
    let Ok(Some(Request { source, index })) = request.await else { return Ok(()) };

    local.lifecycle.set_repairing(Repair::Difference);
    let min_index = store.state().applied().index.unwrap_or(0).max(index);
    let fetched = fetch_state_within(local, membership, store, &[source], min_index, SEARCH_TIME).await?;
    if fetched.is_none() {
        tracing::warn!("no member supplies a state; continuing in quarantine with this node's own");
    }

    let finished = local.data_dir.write(move |dir, environment| {
        if let Some(source) = fetched {
            let cause = "its data differed from that of the other members";
            Incident::record_repair(dir, cause, &format!("fetched its state from {source}"), environment)?;
        }
        environment.disk.remove_file(&path(dir))
    });
    finished.await.map_err(|e| FatalError::io("failed to finish the repair", &e))
}
