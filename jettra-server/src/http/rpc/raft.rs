//! Raft's messages, and the transfer of snapshots in both directions.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;

use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use hyper_util::server::conn::auto::upgrade::downcast;
use tokio::io::{ReadHalf, WriteHalf};
use tokio_util::either::Either;

use super::entry::Incoming;
use super::{Caller, between_members};
use crate::cluster::{Call, Consistency};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::conn::request_line::RequestLineFilter;
use crate::http::conn::tls::{Channel, Encrypted};
use crate::limits;
use crate::peers::{Admitted, Line, Receiver, Sender};
use crate::raft::{fetch, incoming};
use crate::sys::environment::BoxSocket;

macro_rules! raft_calls {
    ($($(#[$doc:meta])* $name:ident = $call:literal;)*) => {
        $($(#[$doc])* pub(super) async fn $name(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
            // Serve these calls even during shutdown, so that leadership can be transferred.
            let consensus = app.service.cluster.running().map_or_else(|| app.service.cluster.consensus(), Ok)?;
            let from = caller.member()?;
            app.service.cluster.local.upgrade.check_caller(from)?;
            incoming::call(&consensus, $call, &body, from).await
        })*
    };
}

raft_calls! {
    /// `vote`: an election.
    vote = "vote";
    /// `pre-vote`: a candidate asks whether it would win an election.
    pre_vote = "pre-vote";
    /// `transfer`: the leader transfers its leadership.
    transfer = "transfer";
    /// `log-floor`: the index after which members still need the log.
    log_floor = "log-floor";
}

/// `append`: upgrades the connection to a replication stream for log entries and heartbeats.
pub(super) async fn append(app: &Arc<App>, by: Admitted, body: Bytes, upgrade: OnUpgrade) -> Result<()> {
    let consensus = app.service.cluster.running().map_or_else(|| app.service.cluster.consensus(), Ok)?;
    let incumbents = app.service.cluster.incumbents.clone();
    let from = by.from;
    let local = app.service.cluster.local.clone();
    local.upgrade.check_caller(from)?;
    let tenure = incumbents.note_call(from);
    let admits =
        move || tenure.is_some() && incumbents.note_call(from) == tenure && local.upgrade.check_caller(from).is_ok();
    incoming::append(&consensus, &body, from, admits, line(upgrade, by))
}

/// The allowance in a replication message, beyond the largest command, for other entries and framing.
const MESSAGE_OVERHEAD_BYTES: usize = 64 << 20;

/// The connection of a replication stream, with or without TLS.
type Transport = Either<BoxSocket, Encrypted>;

/// Takes the connection over from the HTTP server, and moves it to the runtime that awaits this.
async fn line(upgrade: OnUpgrade, by: Admitted) -> Option<Line<ReadHalf<Transport>, WriteHalf<Transport>>> {
    let upgraded = upgrade.await.ok()?;
    let parts = downcast::<TokioIo<RequestLineFilter<Channel>>>(upgraded).ok()?;
    let (channel, ahead) = parts.io.into_inner().into_parts();
    let buffered = [&parts.read_buf[..], &ahead[..]].concat();

    let transport = match channel {
        Either::Left(wire) => Either::Left(wire.into_stream().move_to_current_runtime().ok()?),
        Either::Right(encrypted) => Either::Right(encrypted),
    };
    let (read, write) = tokio::io::split(transport);
    Some(Line {
        sender: Sender::new(write, by.key.answers(by.sequence)),
        receiver: Receiver::new(read, by.key.stream(by.sequence), &buffered, limits::COMMAND + MESSAGE_OVERHEAD_BYTES),
    })
}

/// `snapshot`: receives the leader's full state, because the log entries that this node needs were purged.
pub(super) async fn snapshot(app: &Arc<App>, call: Incoming) -> Result<Vec<u8>> {
    let consensus = app.service.cluster.consensus()?;
    let (stream, head) = (call.stream, call.head);
    let mut was_let_in = false;
    let admit = |sealed: Bytes| {
        let opened = head.admit(app, sealed)?;
        app.service.cluster.local.upgrade.check_caller(opened.0.from)?;
        was_let_in = true;
        Ok(opened)
    };
    let received = incoming::snapshot(&consensus, stream, admit).await;
    if let Err(e) = &received
        && was_let_in
    {
        tracing::warn!(error = %e, "a snapshot was not installed");
    }
    received
}

/// How long `fetch-state` tries to catch up with the leader. Its caller waits 2 s for the response.
const CATCH_UP_WAIT: Duration = Duration::from_millis(750);

/// `fetch-state`: streams the full state to a member that has lost its own. The state must include the requested index.
pub(super) async fn fetch_state(app: &Arc<App>, admitted: Admitted, body: Bytes) -> Result<Body> {
    let (consensus, call) = between_members::<u64>(app, admitted.from, body)?;

    // This node may not have applied its own quarantine yet. A repair must also work without a majority.
    app.service.cluster.ready_to_read(&Call::internal(CATCH_UP_WAIT), Consistency::Linearizable, None).await.ok();
    let state = consensus.state();
    state.check_source(consensus.id())?;

    let pin = state.pin();
    if pin.index().is_none_or(|index| index < call.body) {
        return Err(Error::unavailable("this member's state is older than the caller requires: try another member"));
    }
    tracing::info!(to = admitted.from, "sending the state to a member that has lost its own");
    Ok(Body::from_stream(fetch::stream(&consensus, admitted.from, state, pin, admitted.key.stream(admitted.sequence))))
}
