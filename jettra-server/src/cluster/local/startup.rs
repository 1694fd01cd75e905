//! Opens the log and the state. A member that has its log but no state first fetches the state from another member.
//!
//! The log holds this node's promises: its vote and the entries it acknowledged. The node takes no part in Raft until it has a
//! state from which the log continues, so it breaks none of them. Any member can supply the state, because applied entries are
//! committed.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::addresses::{Address, Addresses};
use super::identity::Membership;
use super::lifecycle::Stop;
use super::node::LocalNode;
use crate::peers::Target;
use crate::raft::{Envelope, LogStore, StateStore, fetch, mark_path};
use crate::sys::fatal::{FatalError, Kind};

/// Between two rounds of asking the members.
const ASK_AGAIN: Duration = Duration::from_secs(1);

/// Opens log and state of the member that this node is. `has_promised` says that its log cannot be empty.
///
/// # Errors
/// I/O errors and damage; a log that is gone; a state that the log does not go on from, where nobody can be asked for another one.
pub async fn open_stores(
    local: &LocalNode,
    membership: &Membership,
    has_promised: bool,
) -> Result<(LogStore, Arc<StateStore>), FatalError> {
    let options = local.options().clone();
    let opening = tokio::task::spawn_blocking(move || {
        if let Some(why) = log_is_gone(&options.data_dir, has_promised) {
            return Err(FatalError::new(Kind::Damage, why));
        }
        let log = options.data_dir.join("log");
        let log = LogStore::open_retaining(&log, options.retain_bytes).map_err(|e| match Kind::of(&e) {
            Kind::Damage => FatalError::new(Kind::Damage, e.to_string()),
            _ => FatalError::io(format_args!("cannot open the Raft log in {}", log.display()), &e),
        })?;
        let dir = options.data_dir.join("state");
        let store = StateStore::open(&dir, &options.storage).map_err(|e| e.fault())?;
        let known = Addresses::load(&options.data_dir).unwrap_or_else(|e| {
            tracing::warn!(error = %e, "cannot read the members' addresses; the file will be rewritten");
            None
        });
        Ok::<_, FatalError>((log, Arc::new(store), known.unwrap_or_default()))
    });
    let (log, store, known) = opening.await.map_err(|e| FatalError::other(e.to_string()))??;
    let (first, applied) = (log.bounds().0, store.state().applied().index);
    if log.is_pristine() && (has_promised || applied.is_some()) {
        return Err(FatalError::new(Kind::Damage, log_is_lost(&local.options().data_dir)));
    }
    let next = applied.map_or(0, |index| index + 1);
    if next < first {
        let others: Vec<Address> = known.others(membership.raft_id).cloned().collect();
        // A state that has something and not enough is not what a repair leaves behind.
        if applied.is_some() || others.is_empty() {
            let what = format!(
                "the state in {} ends before index {next}, but the log begins at {first}: the entries in between \
                 are lost",
                store.dir().display()
            );
            return Err(FatalError::new(Kind::Damage, what));
        }
        fetch_state(local, membership, &store, &others, first - 1).await.map_err(FatalError::other)?;
    }
    fetch::reconcile(&log, &store).await?;
    Ok((log, store))
}

/// Asks the members in turn until one has given a state that stands at `at_least` or behind it. Where they are may
/// have changed: the configured peers are asked who they are.
///
/// # Errors
/// The node is asked to stop.
async fn fetch_state(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
    others: &[Address],
    at_least: u64,
) -> Result<(), String> {
    let mut stopped = local.lifecycle.stopped();
    let fetched = tokio::select! {
        () = ask_for_state(local, membership, store, others, at_least) => Ok(()),
        _ = stopped.wait_for(|s| *s != Stop::Running) => Err("stopped while fetching the state".to_owned()),
    };
    local.lifecycle.set_fetch_status(None);
    fetched
}

async fn ask_for_state(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
    others: &[Address],
    at_least: u64,
) {
    tracing::warn!(at_least, "this node has no state; fetching it from another member");
    local.lifecycle.set_fetch_status(Some("contacting the other members".to_owned()));
    let mut told = None;
    loop {
        let mut asked = others.to_vec();
        for url in local.options().peers.iter().filter(|url| url.as_str() != local.options().url) {
            if let Some(member) = member_at(local, membership, url).await
                && !asked.contains(&member)
            {
                asked.push(member);
            }
        }
        for other in &asked {
            match fetch_from(local, membership, store, other, at_least).await {
                Ok(()) => {
                    tracing::info!(from = other.name, at = store.state().applied().index, "fetched the state");
                    return;
                }
                Err(why) => {
                    let why = format!("{} at {}: {why}", other.name, other.url);
                    if told.as_ref() != Some(&why) {
                        tracing::warn!(why, "failed to fetch the state; retrying");
                    }
                    local.lifecycle.set_fetch_status(Some(why.clone()));
                    told = Some(why);
                }
            }
        }
        tokio::time::sleep(ASK_AGAIN).await;
    }
}

/// The other member of the same cluster that answers at `url`.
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
    at_least: u64,
) -> Result<(), String> {
    let peer = local.peers.get(&Target { url: other.url.clone(), raft_id: other.raft_id });
    let call = Envelope {
        cluster: membership.cluster_id.clone(),
        from: membership.raft_id,
        to: other.raft_id,
        body: at_least,
    };
    let call = Bytes::from(serde_json::to_vec(&call).map_err(|e| e.to_string())?);
    let opened = peer.receive("/raft/rpc/fetch-state", call).await;
    let (response, key) = opened.map_err(|e| e.to_string())?;
    fetch::receive(store.clone(), Box::pin(response.bytes_stream()), key, at_least).await
}

/// Why the member in `data_dir` must not begin with an empty log; looked at before one is made.
fn log_is_gone(data_dir: &Path, has_promised: bool) -> Option<String> {
    let log = data_dir.join("log");
    let has_held = has_promised || mark_path(&log).exists() || data_dir.join("state").join("CURRENT").exists();
    (!log.is_dir() && has_held).then(|| log_is_lost(data_dir))
}

/// What is said of a log that is not there any more.
fn log_is_lost(data_dir: &Path) -> String {
    format!(
        "the Raft log in {} is missing: it held this node's votes and acknowledged entries",
        data_dir.join("log").display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_may_be_missing_only_before_anything_was_promised() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(log_is_gone(dir.path(), false), None);
        assert!(log_is_gone(dir.path(), true).unwrap().contains("is missing"));
        std::fs::write(dir.path().join("log.acked"), "").unwrap();
        assert!(log_is_gone(dir.path(), false).is_some());
        std::fs::create_dir(dir.path().join("log")).unwrap();
        assert_eq!(log_is_gone(dir.path(), true), None);
        std::fs::remove_file(dir.path().join("log.acked")).unwrap();
        std::fs::remove_dir(dir.path().join("log")).unwrap();
        std::fs::create_dir(dir.path().join("state")).unwrap();
        std::fs::write(dir.path().join("state/CURRENT"), "").unwrap();
        assert!(log_is_gone(dir.path(), false).is_some());
    }
}
