//! Validates Raft's incoming calls and passes them to openraft.

use std::cmp::Ordering;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use openraft::storage::Snapshot;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};

use super::appends;
use super::consensus::Consensus;
use super::history::History;
use super::leaderships::entry_id;
use super::lineage::Admission;
use super::machine::SnapshotData;
use super::messages::SnapshotResponse;
use super::snapshot::{Head, Reader};
use super::snapshot_receiver::{self, ImportError};
use super::voting::{self, stopped};
use super::wire::{Envelope, read_history};
use crate::error::{Error, Refusal, Result};
use crate::peers::{Admitted, Line, not_let_in};
use crate::sys::task;

/// Rejects a call unless another current member of this cluster has sent it to this node. This runs before openraft sees it.
///
/// # Errors
/// `conflict` for a wrong cluster, target or sender, and `unavailable` for a removed sender.
pub fn check<T>(consensus: &Consensus, call: &Envelope<T>, proved: u64) -> Result<()> {
    let refuse = |reason: &'static str, message: String| Err(not_let_in(reason, Error::conflict(message)));
    if call.cluster != consensus.cluster() {
        return refuse(
            Refusal::OtherCluster.as_str(),
            format!("this node belongs to cluster {}, not {}", consensus.cluster(), call.cluster),
        );
    }
    if call.to != consensus.id() {
        return refuse(
            Refusal::OtherTarget.as_str(),
            format!("this node has raft id {}, not {}", consensus.id(), call.to),
        );
    }
    // The envelope's sender is only a claim. It must match the Raft id of the authenticated session.
    if call.from != proved || proved == 0 || proved == consensus.id() {
        return refuse("sender", format!("the caller authenticated as raft id {}, not {}", proved, call.from));
    }
    match removed(consensus, proved) {
        Some(index) => Err(was_removed(proved, index)),
        None => Ok(()),
    }
}

/// An index by which member `raft_id` was removed, if it was. A Raft id is the revision of a registration, so an id that is
/// applied but absent was removed.
pub fn removed(consensus: &Consensus, raft_id: u64) -> Option<u64> {
    let applied = consensus.applied_index();
    let is_gone = raft_id != 0 && applied >= raft_id && !consensus.state().has_member(raft_id);
    is_gone.then_some(applied)
}

/// The error for a call from a removed member.
pub fn was_removed(raft_id: u64, index: u64) -> Error {
    let message = format!("raft id {raft_id} was removed from the cluster at or before index {index}");
    not_let_in("removed", Error::unavailable(message)).with_removal(index, raft_id)
}

/// Parses a call from the node that proved Raft id `proved`, and returns its content if it passes [`check`].
fn accept<T: DeserializeOwned>(consensus: &Consensus, body: &[u8], proved: u64) -> Result<T> {
    let call: Envelope<T> = serde_json::from_slice(body).map_err(|e| unreadable(&e))?;
    check(consensus, &call, proved)?;
    Ok(call.body)
}

fn history_in(call: &[u8]) -> Result<Option<History>> {
    read_history(call).map_err(|e| unreadable(&e))
}

/// The error for a call that this version cannot parse.
pub fn unreadable(e: &serde_json::Error) -> Error {
    not_let_in("unreadable", Error::bad_request(format!("invalid RPC for this version: {e}")))
}

fn answer(value: &impl Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(value).map_err(|e| Error::internal(e.to_string()))
}

/// Serves a replication stream once `line` opens. `proved` is the caller's authenticated Raft id, and `admits` is called for
/// each request. The stream ends when it returns false.
pub fn append<R: AsyncRead + Unpin + Send + 'static, W: AsyncWrite + Unpin + Send + 'static>(
    consensus: &Arc<Consensus>,
    body: &[u8],
    proved: u64,
    admits: impl Fn() -> bool + Send + Sync + 'static,
    line: impl Future<Output = Option<Line<R, W>>> + Send + 'static,
) -> Result<()> {
    accept::<()>(consensus, body, proved)?;
    let history = history_in(body)?;
    let own = consensus.clone();
    task::spawn(async move {
        let Some(line) = line.await else { return };
        let members = own.clone();
        let may_go_on = move || admits() && removed(&members, proved).is_none();
        appends::answer(own, line, proved, history, may_go_on).await;
    });
    Ok(())
}

/// Answers `vote`, `pre-vote`, `transfer` or `log-floor` from the node that proved Raft id `proved`.
///
/// # Errors
/// `bad_request` for an invalid body; the errors of [`check`]; `unavailable` if Raft has stopped; `unsupported` for
/// other calls.
pub async fn call(consensus: &Consensus, name: &str, body: &Bytes, proved: u64) -> Result<Vec<u8>> {
    match name {
        "pre-vote" => answer(&voting::pre_vote(consensus, accept(consensus, body, proved)?, history_in(body)?).await?),
        "vote" => answer(&voting::vote(consensus, accept(consensus, body, proved)?, history_in(body)?).await?),
        "transfer" => answer(&voting::transfer(consensus, accept(consensus, body, proved)?).await?),
        "log-floor" => {
            accept::<()>(consensus, body, proved)?;
            answer(&consensus.log_floor())
        }
        other => Err(Error::new(
            jettra_client::wire::ErrorCode::Unsupported,
            format!("this version does not support the RPC {other:?}"),
        )),
    }
}

/// Receives a snapshot into a new store, which openraft then installs. `admit` authenticates and decrypts the header.
///
/// # Errors
/// `bad_request` if the stream is truncated or corrupt. The current state is then unchanged.
pub async fn snapshot<S, E>(
    consensus: &Consensus,
    mut body: S,
    admit: impl FnOnce(Bytes) -> Result<(Admitted, Bytes)>,
) -> Result<Vec<u8>>
where
    S: Stream<Item = std::result::Result<Bytes, E>> + Unpin,
    E: std::fmt::Display,
{
    let mut reader = Reader::default();
    let head = loop {
        if let Some(head) = reader.head().map_err(Error::bad_request)? {
            break head;
        }
        let piece = snapshot_receiver::next_piece(&mut body).await.map_err(Error::bad_request)?;
        reader.push(&piece.ok_or_else(|| Error::bad_request("the snapshot transfer was interrupted"))?);
    };
    let (Admitted { from: proved, key, sequence }, head) = admit(head)?;
    let head: Head = accept(consensus, &head, proved)?;
    head.check().map_err(Error::bad_request)?;

    // openraft would reject the snapshot of a deposed leader, but only after the whole transfer.
    let is_deposed =
        || consensus.log().vote().is_some_and(|own| head.vote.partial_cmp(&own).is_none_or(Ordering::is_lt));
    let superseded = || Error::conflict("the snapshot is superseded by a later leader or a later snapshot");
    if is_deposed() {
        return Err(superseded());
    }

    // This node's membership may lack the sender, which it needs to forward writes meanwhile.
    tracing::info!(from = proved, at = ?head.meta.last_log_id.map(|id| id.index), "receiving a snapshot");
    let sender = head.meta.last_membership.get_node(&proved).cloned();
    let _receiving = sender.map(|member| consensus.contact().receives_from((head.vote, proved, member)));

    // Only one snapshot is imported at a time, so one whose sender has gone silent must not block the next.
    let has_successor = consensus.contact().start_snapshot();
    let obsolete = async {
        while !has_successor() && !is_deposed() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let imported = tokio::select! {
        imported = snapshot_receiver::import(consensus.store(), reader, key.stream(sequence), head.bytes, body) => imported,
        () = obsolete => return Err(superseded()),
    };
    if let Err(ImportError::Rejected(reason)) = &imported {
        consensus.contact().set_snapshot_error(Some(reason.clone()));
    }
    let (fresh, state) = imported.map_err(|e| Error::bad_request(e.to_string()))?;
    consensus.contact().set_snapshot_error(None);

    // openraft keeps the entries after the snapshot if it has the snapshot's last log id, whoever wrote them.
    let last = head.meta.last_log_id.map(entry_id).unwrap_or_default();
    let history = History { leaderships: state.leaderships().to_vec(), last };
    let history = Some(history).filter(|history| !history.leaderships.is_empty());
    let admission = consensus.admit_leader(head.vote, history.as_ref()).await;

    // openraft checks the vote again, and discards the snapshot if this node has committed as much meanwhile.
    let snapshot = Snapshot { meta: head.meta, snapshot: SnapshotData::Received { fresh, state } };
    match admission {
        Admission::Admitted | Admission::Deposed => {}
        Admission::NeedsNewTerm(vote) => return answer(&SnapshotResponse { vote }),
        Admission::Diverged => {
            consensus.note_diverged(proved, true);
            return Err(Error::conflict("the snapshot lacks entries that this node has committed"));
        }
    }
    let installed = consensus.raft().install_full_snapshot(head.vote, snapshot).await.map_err(stopped)?;
    answer(&SnapshotResponse { vote: installed.vote })
}
