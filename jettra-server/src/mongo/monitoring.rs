//! The streaming protocol of MongoDB's server monitoring specification.
//!
//! A driver that polls would notice a draining node only at its next `hello`, 10 s later by default. If the reply has a
//! `topologyVersion`, the driver keeps an awaitable `hello` pending instead, which the node fails as soon as it drains.

use std::time::Duration;

use super::frame::Message;
use super::server::Server;
use super::{commands, fields};

/// Limits the rate of replies that a single request can cause.
const MIN_WAIT: Duration = Duration::from_millis(100);
/// After an error, a driver avoids the node until the next reply, so that reply must come soon.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// How long to delay each reply, if `message` is an awaitable `hello` from a driver that already knows this process.
pub fn reply_interval(server: &Server, message: &Message<'_>) -> Option<Duration> {
    let (name, _) = message.body.iter().next()?.ok()?;
    if !commands::is_hello(name.as_str()) || !message.wants_reply {
        return None;
    }
    let process = message.body.get_document("topologyVersion").ok()?.get_object_id("processId").ok()?;
    let wait = u64::try_from(fields::integer(message.body.get("maxAwaitTimeMS").ok()??)?).ok()?;
    (process == server.process_id).then(|| Duration::from_millis(wait).clamp(MIN_WAIT, MAX_WAIT))
}

/// Whether a reply reports success. A failure ends the stream.
pub fn is_success(reply: &[u8]) -> bool {
    bson::RawDocument::from_bytes(reply).is_ok_and(|reply| reply.get_f64("ok").is_ok_and(|ok| ok > 0.0))
}

/// The version of the topology that a request or a reply describes.
pub fn topology_version(document: &[u8]) -> Option<i64> {
    bson::RawDocument::from_bytes(document).ok()?.get_document("topologyVersion").ok()?.get_i64("counter").ok()
}

/// Completes once a monitor that knows this version needs a new reply. A router's topology never changes.
pub async fn topology_changed(server: &Server, version: Option<i64>) {
    match server.replica_set.as_ref().zip(version) {
        Some((set, version)) => set.changed_since(version).await,
        None => std::future::pending().await,
    }
}
