//! Validates Raft's incoming calls and passes them to openraft.

use std::cmp::Ordering;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::storage::Snapshot;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;

use super::appends;
use super::consensus::Consensus;
use super::machine::SnapshotData;
use super::snapshot::{Head, Reader};
use super::store::Fresh;
use super::types::TypeConfig;
use super::wire::Envelope;
use crate::error::{Error, Refusal, Result};
use crate::peers::{Admitted, Line, StreamKey, not_let_in};
use crate::state::{Importer, State};
use crate::sys::task;

/// Refuses a call that is not between members of this cluster, before openraft sees it.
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

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<Envelope<T>> {
    serde_json::from_slice(body).map_err(|e| unreadable(&e))
}

/// The error of a call that this version does not understand.
pub fn unreadable(e: &serde_json::Error) -> Error {
    not_let_in("unreadable", Error::bad_request(format!("invalid RPC for this version: {e}")))
}

fn answer(value: &impl Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(value).map_err(|e| Error::internal(e.to_string()))
}

fn stopped(e: impl std::fmt::Display) -> Error {
    Error::unavailable(format!("Raft has stopped on this node: {e}"))
}

/// Serves a replication stream once `line` opens. `proved` is the caller's authenticated Raft id, and `hears` is called for
/// each request.
///
/// # Errors
/// As [`check`].
pub fn append<R: AsyncRead + Unpin + Send + 'static, W: AsyncWrite + Unpin + Send + 'static>(
    consensus: &Arc<Consensus>,
    body: &[u8],
    proved: u64,
    hears: impl Fn() + Send + Sync + 'static,
    line: impl Future<Output = Option<Line<R, W>>> + Send + 'static,
) -> Result<()> {
    check(consensus, &parse::<()>(body)?, proved)?;
    let own = consensus.clone();
    task::spawn(async move {
        let Some(line) = line.await else { return };
        let members = own.clone();
        let may_go_on = move || {
            hears();
            removed(&members, proved).is_none()
        };
        appends::answer(own, line, proved, may_go_on).await;
    });
    Ok(())
}

/// Answers `vote`, `pre-vote`, `transfer` or `log-floor` from the node that proved Raft id `proved`.
///
/// # Errors
/// `bad_request`, `conflict`, `unavailable`; `unsupported` for other calls.
pub async fn call(consensus: &Consensus, name: &str, body: &Bytes, proved: u64) -> Result<Vec<u8>> {
    let raft = consensus.raft();
    match name {
        "vote" => {
            let call = parse::<VoteRequest<TypeConfig>>(body)?;
            check(consensus, &call, proved)?;
            may_vote(consensus, &call.body)?;
            let voted = consensus.unless_promised(call.body.leadership_transfer, raft.vote(call.body.clone())).await;
            let Some(voted) = voted else { return answer(&refusal(consensus)?) };
            let voted = voted.map_err(stopped)?;
            if voted.vote_granted {
                consensus.candidates().note_vote(&call.body);
            }
            answer(&voted)
        }
        "pre-vote" => {
            let call = parse::<VoteRequest<TypeConfig>>(body)?;
            check(consensus, &call, proved)?;
            may_vote(consensus, &call.body)?;
            let request = call.body;
            let answered = consensus.unless_promised(request.leadership_transfer, raft.pre_vote(request.clone())).await;
            let Some(answered) = answered else { return answer(&refusal(consensus)?) };
            let mut answered = answered.map_err(stopped)?;
            if !answered.vote_granted && answered.last_log_id > request.last_log_id {
                consensus.contact().refused_one_behind();
            }
            answered.vote_granted &= !consensus.candidates().must_wait(&request, consensus.contact().silence());
            if answered.vote_granted {
                consensus.candidates().note_pre_vote(&request);
            }
            answer(&answered)
        }
        "transfer" => {
            let call = parse::<TransferLeaderRequest<TypeConfig>>(body)?;
            check(consensus, &call, proved)?;
            if *call.body.to_node_id() == consensus.id() {
                consensus.contact().handed_over(proved);
            }
            answer(&raft.handle_transfer_leader(call.body).await.map_err(stopped)?)
        }
        "log-floor" => {
            check(consensus, &parse::<()>(body)?, proved)?;
            answer(&consensus.log_floor())
        }
        other => Err(Error::new(
            jettra_client::wire::ErrorCode::Unsupported,
            format!("this version does not support the RPC {other:?}"),
        )),
    }
}

/// Denies a vote while the leader's lease may hold. An error instead would leave the candidate waiting.
fn refusal(consensus: &Consensus) -> Result<VoteResponse<TypeConfig>> {
    let vote = consensus
        .log()
        .vote()
        .ok_or_else(|| Error::internal("this node is in contact with a leader but has no stored vote"))?;
    Ok(VoteResponse { vote, vote_granted: false, last_log_id: consensus.log().ends().1 })
}

/// A restarted node has forgotten any lease that it granted, so it does not vote for one election timeout.
fn may_vote(consensus: &Consensus, request: &VoteRequest<TypeConfig>) -> Result<()> {
    if consensus.is_quiet() && !request.leadership_transfer {
        return Err(Error::unavailable("this node has just started and cannot vote yet"));
    }
    Ok(())
}

/// Receives a snapshot into a new store, which openraft then installs. `admit` authenticates and decrypts the header.
///
/// # Errors
/// `bad_request` for a stream that breaks off or is damaged; the state in use is untouched then.
pub async fn snapshot<S, E>(
    consensus: &Consensus,
    mut body: S,
    admit: impl FnOnce(Bytes) -> Result<(Admitted, Bytes)>,
) -> Result<Vec<u8>>
where
    S: Stream<Item = std::result::Result<Bytes, E>> + Unpin,
    E: std::fmt::Display,
{
    let mut reader = Reader::new(consensus.store().dir());
    let head = loop {
        if let Some(head) = reader.head().map_err(Error::bad_request)? {
            break head;
        }
        reader
            .push(&next(&mut body).await?.ok_or_else(|| Error::bad_request("the snapshot transfer was interrupted"))?);
    };
    let (Admitted { from: proved, key, sequence }, head) = admit(head)?;
    let call: Envelope<Head> = parse(&head)?;
    check(consensus, &call, proved)?;
    let head = call.body;
    head.check().map_err(Error::bad_request)?;
    let is_deposed =
        || consensus.log().vote().is_some_and(|own| head.vote.partial_cmp(&own).is_none_or(Ordering::is_lt));
    let superseded = || Error::conflict("the snapshot is superseded by a later leader or a later snapshot");
    if is_deposed() {
        return Err(superseded());
    }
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
    let (fresh, state) = tokio::select! {
        imported = import(consensus, &head, reader, key.stream(sequence), body) => imported?,
        () = obsolete => return Err(superseded()),
    };
    consensus.contact().set_snapshot_error(None);
    let snapshot = Snapshot { meta: head.meta, snapshot: SnapshotData::Received { fresh, state } };
    let installed = consensus.raft().install_full_snapshot(head.vote, snapshot).await.map_err(stopped)?;
    answer(&installed)
}

/// Writes the records of `body` into a fresh store. If this future is dropped, the import ends and the store is removed.
async fn import<S, E>(
    consensus: &Consensus,
    head: &Head,
    mut reader: Reader,
    key: StreamKey,
    mut body: S,
) -> Result<(Fresh, State)>
where
    S: Stream<Item = std::result::Result<Bytes, E>> + Unpin,
    E: std::fmt::Display,
{
    let (pieces, mut incoming) = mpsc::channel::<Bytes>(8);
    let store = consensus.store().clone();
    let head = head.clone();
    let import = task::spawn_blocking(move || -> std::result::Result<(Fresh, State), String> {
        let fresh = store.fresh().map_err(|e| e.to_string())?;
        head.check_space(store.dir())?;
        let mut importer = Importer::new(fresh.store().map_err(|e| e.to_string())?).map_err(|e| e.to_string())?;
        reader.import(&key, &mut importer)?;
        while let Some(piece) = incoming.blocking_recv() {
            reader.push(&piece);
            reader.import(&key, &mut importer)?;
        }
        if !reader.is_complete() {
            return Err("the snapshot transfer was interrupted".into());
        }
        importer.finish().map_err(|e| e.to_string())?;
        let store = fresh.store().map_err(|e| e.to_string())?;
        Ok((fresh, State::open(store).map_err(|e| e.to_string())?))
    });
    while let Some(piece) = next(&mut body).await? {
        if pieces.send(piece).await.is_err() {
            break; // the importer ended early and says why
        }
    }
    drop(pieces);
    let imported = import.await.map_err(|e| Error::internal(e.to_string()))?;
    imported.map_err(|e| {
        consensus.contact().set_snapshot_error(Some(e.clone()));
        Error::bad_request(e)
    })
}

async fn next<S, E>(body: &mut S) -> Result<Option<Bytes>>
where
    S: Stream<Item = std::result::Result<Bytes, E>> + Unpin,
    E: std::fmt::Display,
{
    let idle = Duration::from_secs(30);
    let piece = tokio::time::timeout(idle, body.next()).await;
    let piece = piece.map_err(|_| Error::bad_request("the snapshot transfer stalled for 30 s"))?;
    piece.transpose().map_err(|e| Error::bad_request(format!("the snapshot transfer was interrupted: {e}")))
}
