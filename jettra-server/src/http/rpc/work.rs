//! The calls that other nodes make on behalf of their clients.

use std::sync::Arc;

use bytes::Bytes;

use super::{Caller, between_members, json_bytes};
use crate::cluster::MemoryRequest;
use crate::cluster::{Forward, MAX_FORWARDED_COMMANDS, Transport};
use crate::error::Error;
use crate::error::Result;
use crate::http::app::App;
use crate::http::proxy::{self, Relayed};
use crate::service::contention::{self, ConflictNotice};
use crate::service::relay::{self, Collector};

/// `forward`, `read-index`: executes a forwarded operation. Reads have their own call, so that they can be recognized by
/// path and do not compete with writes for memory.
pub(super) async fn forward(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<Forward>(app, caller.member()?, body)?;
    json_bytes(&app.service.cluster.do_forwarded(call.body, Transport::Alone).await?)
}

/// `forward-batch`: several independent writes, each with its own result.
pub(super) async fn forward_batch(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<Vec<Forward>>(app, caller.member()?, body)?;
    if call.body.len() > MAX_FORWARDED_COMMANDS {
        return Err(Error::too_large(format!("a batch may forward at most {MAX_FORWARDED_COMMANDS} commands")));
    }

    // A single command delays no other while it waits.
    let transport = if call.body.len() == 1 { Transport::Alone } else { Transport::Batch };
    let writes = call.body.into_iter().map(|forward| app.service.cluster.do_forwarded(forward, transport));
    json_bytes(&futures_util::future::join_all(writes).await)
}

/// `relay`: serves an HTTP request that another node received.
pub(super) async fn relay(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<Relayed>(app, caller.member()?, body)?;
    let mut collector = Collector::default();
    json_bytes(&proxy::server::serve(app, call.body, &mut collector).await?)
}

/// `transaction`: an operation of a transaction that this node owns.
pub(super) async fn transaction(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<relay::Request>(app, caller.member()?, body)?;
    relay::server::execute(&app.service, call.body).await
}

/// `conflict`: a transaction has failed on another node, and may be retried on this one.
pub(super) async fn conflict(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (_, call) = between_members::<ConflictNotice>(app, caller.member()?, body)?;
    contention::receive(&app.service, call.body);
    json_bytes(&())
}

/// `entry-memory`: reserves or releases the memory for a large log entry.
pub(super) async fn entry_memory(app: &Arc<App>, caller: Caller, body: Bytes) -> Result<Vec<u8>> {
    let (consensus, call) = between_members::<MemoryRequest>(app, caller.member()?, body)?;
    json_bytes(&app.service.cluster.routing.writer.entry_memory.serve(consensus, call.from, call.body).await?)
}
