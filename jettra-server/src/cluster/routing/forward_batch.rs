//! Sends the small writes that a follower forwards at about the same time in one call.
//!
//! A call between nodes costs both of them more than the write that it carries. A write leaves at once while few calls are
//! in flight. Otherwise it waits briefly for others to join it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};

use super::messages::{Forward, Forwarded, wrong_answer};
use crate::error::Result;
use crate::peers::{Peer, PeerError};
use crate::raft::Envelope;
use crate::sys::task;

/// The largest command that shares a call.
pub const MAX_COMMAND_BYTES: usize = 4 << 10;
/// The commands of one call.
pub const MAX_COMMANDS: usize = 128;
/// The calls that may be in flight before writes wait.
const EAGER_CALLS: usize = 2;
const MAX_DELAY: Duration = Duration::from_millis(2);

type Reply = Result<Forwarded, PeerError>;

struct Waiting {
    peer: Arc<Peer>,
    call: Envelope<Forward>,
    reply: oneshot::Sender<Reply>,
}

/// The writes that wait for the next call. Each belongs to a request of a client, which limits their number.
pub struct ForwardBatcher {
    waiting: Mutex<Vec<Waiting>>,
    calls: Arc<Semaphore>,
}

impl Default for ForwardBatcher {
    fn default() -> Self {
        ForwardBatcher { waiting: Mutex::default(), calls: Arc::new(Semaphore::new(EAGER_CALLS)) }
    }
}

impl ForwardBatcher {
    /// Forwards a command, and waits up to `limit` for its result.
    pub async fn send(self: &Arc<Self>, peer: Arc<Peer>, call: Envelope<Forward>, limit: Duration) -> Reply {
        let (reply, replied) = oneshot::channel();
        let is_first = {
            let mut waiting = self.waiting.lock();
            waiting.push(Waiting { peer: peer.clone(), call, reply });
            waiting.len() == 1
        };
        if is_first {
            task::spawn(self.clone().flush());
        }
        tokio::time::timeout(limit, replied).await.ok().and_then(Result::ok).unwrap_or_else(|| Err(peer.silent(limit)))
    }

    async fn flush(self: Arc<Self>) {
        let _permit = tokio::time::timeout(MAX_DELAY, self.calls.clone().acquire_owned()).await;
        let mut waiting = std::mem::take(&mut *self.waiting.lock());
        let mut calls = Vec::new();
        while let Some(first) = waiting.first() {
            let count =
                waiting.iter().take(MAX_COMMANDS).take_while(|other| Arc::ptr_eq(&other.peer, &first.peer)).count();
            calls.push(call(waiting.drain(..count).collect()));
        }
        futures_util::future::join_all(calls).await;
    }
}

/// Sends commands that are all for the same leader.
async fn call(batch: Vec<Waiting>) {
    let Some(Waiting { peer, call: first, .. }) = batch.first() else { return };
    let body: Vec<&Forward> = batch.iter().map(|waiting| &waiting.call.body).collect();
    let limit = Duration::from_millis(body.iter().map(|forward| forward.limit_ms).max().unwrap_or(0));
    let envelope = Envelope { cluster: first.cluster.clone(), from: first.from, to: first.to, body };
    let mut results =
        peer.call_json::<Vec<Result<Forwarded>>>("/raft/rpc/forward-batch", &envelope, limit).await.map(Vec::into_iter);
    for waiting in batch {
        let result = match &mut results {
            Ok(results) => results.next().unwrap_or_else(|| Err(wrong_answer())).map_err(PeerError::Refused),
            Err(error) => Err(error.clone()),
        };
        waiting.reply.send(result).ok();
    }
}
