//! Replaces a corrupt or missing state. The log and the vote stay, so the node keeps its Raft id.
//!
//! A failed engine cannot be closed or reused, so a running node marks its state and restarts. The start then takes these steps,
//! before Raft opens:
//!
//! | Step | The start after a crash |
//! |---|---|
//! | Write the corruption marker | Repairs, or finds the corruption again |
//! | Fill and verify a new store, from the log or from another member | Removes the new store and repeats the repair |
//! | Switch `state/CURRENT` | Sees the marker and repeats the repair |
//! | Remove the marker, then the corrupt store | Opens the new store and removes the corrupt one |
//!
//! Any member can supply the state, because applied entries are committed, unless it is in quarantine.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use super::addresses::{Address, Addresses};
use super::avoided_entry;
use super::identity::Membership;
use super::incident::Incident;
use super::lifecycle::Repair;
use super::node::LocalNode;
use super::options::Options;
use crate::peers::Target;
use crate::probes::probe;
use crate::raft::{Envelope, LogStore, StateStore, fetch, mark_damaged, snapshot_index_in};
use crate::sys::fatal::{FatalError, Kind, salvage_steps};

/// The first and the longest pause between two rounds of requests. A failed transfer may have read most of the sender's disk.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(10);
/// How long a start looks for a member that has applied an entry that this node must skip. A transfer that has
/// begun may take longer.
pub(super) const SEARCH_TIME: Duration = Duration::from_secs(10);
/// Restarts within one incident, after which the node exits: repairs evidently do not help.
const MAX_RESTARTS: u32 = 3;

/// Runs blocking `work` that opens or changes the log or the store.
pub(super) async fn blocking<T: Send + 'static>(
    local: &LocalNode,
    work: impl FnOnce(&Options) -> Result<T, FatalError> + Send + 'static,
) -> Result<T, FatalError> {
    let options = local.options().clone();
    let done = local.environment.blocking.spawn_write(move || work(&options));
    done.await.map_err(|e| FatalError::other(e.to_string()))?
}

/// Records corruption or an oversized entry, and requests a restart if the next start can repair it. The caller stops the node.
pub async fn record_fault(local: &LocalNode, log: &LogStore, store: &StateStore, fault: &FatalError) {
    if let Some(halt) = store.avoided_entry() {
        // A halt during the start is reported nowhere else, because the node restarts instead of exiting.
        tracing::warn!(%fault, "this node must fetch its state from another member");
        return avoided_entry::record(local, halt).await;
    }

    let is_in_state = store.fault().as_ref() == Some(fault);
    let is_in_log = log.unread().as_ref() == Some(fault);
    if fault.kind() != Kind::Damage || !(is_in_state || is_in_log) {
        return;
    }

    let cause = fault.to_string();
    let can_rebuild_from_log = is_in_state && log.bounds().0 == 0;
    let is_repairable = local.data_dir.write(move |dir, environment| {
        if is_in_state {
            mark_damaged(&dir.join("state"), &cause, &*environment.disk)?;
        }
        let incident = Incident::update(dir, &cause, |incident| incident.stops += 1, environment)?;

        // If the addresses are unreadable, the next start finds out whether there are peers.
        let addresses = Addresses::load(dir, &*environment.disk);
        let has_peers = addresses.map_or(true, |known| known.is_some_and(|known| known.members.len() > 1));
        Ok(incident.stops <= MAX_RESTARTS && (has_peers || can_rebuild_from_log))
    });

    match is_repairable.await {
        Ok(true) => local.lifecycle.request_restart(),
        Ok(false) => {}
        Err(error) => {
            tracing::error!(%error, "failed to record the corruption; run `jettra-server repair` before restarting this node");
        }
    }
}

/// Replaces the state, which is corrupt because of `cause`. Waits for as long as none of `others` can supply one.
///
/// # Errors
/// I/O errors; there is no other copy; the node is stopped.
pub async fn replace_state(
    local: &LocalNode,
    membership: &Membership,
    log: &LogStore,
    others: &[Address],
    cause: String,
) -> Result<Arc<StateStore>, FatalError> {
    let purged = log.bounds().0.checked_sub(1);
    let is_alone = others.is_empty();
    let marker = cause.clone();
    let (store, min_index) = blocking(local, move |options| begin_repair(options, purged, is_alone, &marker)).await?;
    let placeholder = store.generation();

    let remedy = match min_index {
        Some(index) => {
            let source = fetch_state(local, membership, &store, others, index).await?;
            format!("fetched its state from {source}")
        }
        None => {
            local.lifecycle.set_repairing(Repair::Corruption);
            fetch::rebuild(log, &store).await?;
            "rebuilt its state from its log".to_owned()
        }
    };
    probe!(StateRepaired);

    // The corrupt store stays until now, so that it can be salvaged if the repair fails.
    blocking(local, move |options| {
        let failed = |e| FatalError::io("failed to finish the repair", &e);
        store.discard_corrupt(placeholder).map_err(failed)?;
        Incident::record_repair(&options.data_dir, &cause, &remedy, &options.environment).map_err(failed)?;
        Ok(store)
    })
    .await
}

/// Marks the state as corrupt and opens an empty store beside it. Also returns the index that a fetched state must
/// include; `None` if the log, which is purged up to `purged`, can rebuild the state. Blocks.
fn begin_repair(
    options: &Options,
    purged: Option<u64>,
    is_alone: bool,
    cause: &str,
) -> Result<(Arc<StateStore>, Option<u64>), FatalError> {
    let Options { data_dir, storage, backend, environment, .. } = options;
    let state_dir = data_dir.join("state");
    if is_alone && purged.is_some() {
        return Err(FatalError::new(Kind::Damage, cause.to_owned()));
    }

    // An installed snapshot was acknowledged to the leader, even if a crash came before the log was purged.
    let installed = if is_alone { None } else { snapshot_index_in(&state_dir, &*environment.disk) };

    tracing::error!(cause, "this node's state is corrupt; replacing it");
    let failed = |e| FatalError::io("failed to record the corruption", &e);
    mark_damaged(&state_dir, cause, &*environment.disk).map_err(failed)?;
    Incident::update(data_dir, cause, |_| {}, environment).map_err(failed)?;

    let store = StateStore::open_beside(&state_dir, storage, backend, environment).map_err(|e| e.fault())?;
    Ok((Arc::new(store), purged.max(installed)))
}

/// Installs the state of another member that has applied `min_index`, and returns that member's name.
///
/// # Errors
/// The node is stopped.
pub async fn fetch_state(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
    others: &[Address],
    min_index: u64,
) -> Result<String, FatalError> {
    local.lifecycle.set_repairing(Repair::Corruption);
    let source = fetch_state_within(local, membership, store, others, min_index, Duration::MAX).await?;
    source.ok_or_else(|| FatalError::other("no member supplies a state"))
}

/// Like [`fetch_state`], but starts no further round of requests after `limit`, and then returns `None`.
pub async fn fetch_state_within(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
    others: &[Address],
    min_index: u64,
    limit: Duration,
) -> Result<Option<String>, FatalError> {
    tracing::warn!(min_index, "this node has no usable state; fetching it from another member");
    let started = Instant::now();
    let fetch = async {
        let (mut pause, mut logged) = (FIRST_PAUSE, Vec::new());
        while started.elapsed() < limit {
            let mut failures = Vec::new();
            for source in sources(local, membership, others).await {
                match fetch_from(local, membership, store, &source, min_index).await {
                    Ok(()) => {
                        tracing::info!(from = source.name, at = store.state().applied().index, "fetched the state");
                        return Some(source.name);
                    }
                    Err(why) => failures.push(format!("{} at {}: {why}", source.name, source.url)),
                }
            }
            if failures != logged {
                // A caller with a limit has an intact state, which must not be salvaged.
                let steps = match limit == Duration::MAX {
                    true => {
                        format!("If a member is stopped, start it first. {}", salvage_steps(&local.options().data_dir))
                    }
                    false => String::new(),
                };
                tracing::warn!(why = failures.join("; "), "failed to fetch the state; retrying. {steps}");
                logged = failures;
            }
            tokio::time::sleep(pause.min(limit.saturating_sub(started.elapsed()))).await;
            pause = (2 * pause).min(MAX_PAUSE);
        }
        None
    };
    local.lifecycle.unless_stopped(fetch).await.ok_or_else(|| FatalError::other("stopped while fetching the state"))
}

/// The `known` members, and those that respond at the configured peers: addresses may have changed.
pub(super) async fn sources(local: &LocalNode, membership: &Membership, known: &[Address]) -> Vec<Address> {
    let peers = local.options().peers.iter().map(|url| member_at(local, membership, url));
    let mut sources: Vec<Address> = futures_util::future::join_all(peers).await.into_iter().flatten().collect();
    sources.retain(|source| !known.contains(source));
    [known, &sources].concat()
}

/// The other member of the same cluster that responds at `url`.
async fn member_at(local: &LocalNode, membership: &Membership, url: &str) -> Option<Address> {
    let info = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 }).who().await.ok()?;
    let raft_id = info.raft_id.filter(|id| *id != membership.raft_id)?;
    let ours = info.cluster_id.as_ref() == Some(&membership.cluster_id);
    ours.then(|| Address { raft_id, name: info.name, url: url.to_owned() })
}

async fn fetch_from(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
    other: &Address,
    min_index: u64,
) -> Result<(), String> {
    let peer = local.peers.get(&Target { url: other.url.clone(), raft_id: other.raft_id });
    let call = Envelope {
        cluster: membership.cluster_id.clone(),
        from: membership.raft_id,
        to: other.raft_id,
        body: min_index,
    };
    let call = Bytes::from(serde_json::to_vec(&call).map_err(|e| e.to_string())?);
    let opened = peer.receive("/raft/rpc/fetch-state", call).await;
    let (response, key) = opened.map_err(|e| e.to_string())?;
    fetch::receive(store.clone(), Box::pin(response.bytes_stream()), key, other.raft_id, min_index).await
}
