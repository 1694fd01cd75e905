//! Change streams: committed changes in log order, from any node.
//!
//! A watcher first catches up by reading the changes after its position from the state, in steps. It then subscribes to
//! the broadcast and costs nothing until a watched collection changes. If it falls behind the broadcast, it catches up again; if its
//! client stalls, it is disconnected. It holds no pin or lock between steps, so a snapshot can be installed at any time.
//!
//! - `watcher`: the task that serves one stream
//! - `broadcast`: the newest changes, read once for all watchers
//! - `filter`: the documents that one client wants
//! - `outbox`: the events that one client has not read yet
//! - `memory`: the memory budget of all watchers
//! - `change_selection`: the changes that one user may read
//! - [`resume_point`]: how far back a stream can start
//! - [`changes`], [`tail`]: the feed for clients that poll, and the inserts of a capped collection

mod broadcast;
pub(super) mod change_selection;
pub mod changes;
mod filter;
mod format;
mod memory;
mod outbox;
pub mod resume_point;
pub mod tail;
mod watcher;

use std::sync::Arc;

use futures_util::StreamExt as _;
use jettra_client::wire::{ErrorCode, Position};
use tokio::sync::Semaphore;

use self::broadcast::Broadcast;
use self::change_selection::Selection;
use self::filter::WatchFilter;
pub use self::format::EventFormat;
use self::memory::Memory;
use self::outbox::Outbox;
use self::watcher::Watcher;
use super::access::Grant;
use super::context::{Context, ReadLevel};
use super::shared::Service;
use super::stream::ChunkStream;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::service::frame::Need;
use crate::state::State;
use crate::sys::log_limiter::LogLimiter;
use crate::sys::task;

/// The changes that a client wants.
pub struct WatchSpec {
    /// One database, or all that the user may read.
    pub db: Option<DatabaseName>,
    /// One collection, or all of the database.
    pub col: Option<CollectionName>,
    /// A filter as JSON, which selects among saved documents. Deletes are always sent.
    pub filter: Option<String>,
    /// The position to resume after, with the name of the option that gave it. The default is the newest revision.
    pub resume_after: Option<(&'static str, Position)>,
}

/// The change streams of one protocol on this node.
pub struct Watches {
    format: &'static EventFormat,
    permits: Arc<Semaphore>,
    broadcast: Arc<Broadcast>,
    memory: Arc<Memory>,
    disconnect_log: LogLimiter,
}

impl Watches {
    /// Watchers may use half of the node's connections.
    pub fn new(format: &'static EventFormat, service: &Service) -> Self {
        let max_connections = service.config.max_connections;
        let permits = Arc::new(Semaphore::new((max_connections / 2).clamp(1, limits::WATCHERS)));
        let memory =
            Arc::new(Memory::new(format.change, service.memory().clone(), service.environment().blocking.clone()));
        Watches {
            format,
            permits,
            broadcast: Arc::new(Broadcast::new(memory.clone())),
            memory,
            disconnect_log: LogLimiter::default(),
        }
    }

    /// Opens a change stream. Returns its events and the log index at which it was opened.
    pub async fn open(&self, service: &Service, context: &Context, spec: WatchSpec) -> Result<(ChunkStream, u64)> {
        let need = spec.db.as_ref().map_or(Need::Login, |db| Need::Read(db, spec.col.as_ref()));
        let reading = service.read(context, need).await?;
        let filter = match (&spec.filter, &spec.db) {
            (Some(text), Some(db)) => {
                let model = service.model(context, db).await.unwrap_or(ValueModel::Json);
                Some(WatchFilter::parse(text, model)?)
            }
            (Some(text), None) => Some(WatchFilter::parse_in_either_model(text)?),
            (None, _) => None,
        };

        let permit = self.permits.clone().try_acquire_owned().map_err(|_| {
            Error::busy("this node has reached its limit of watchers: use another node, or raise MaxConnections")
        })?;
        let quota = service.quotas.watchers.try_acquire(&context.principal, 1)?;
        let namespace = spec.db.as_ref().zip(spec.col.as_ref());
        let (documents, feed) = reading.feed(namespace).await?;
        if let Some((db, col)) = namespace {
            documents.check_stored(db, col)?;
        }

        let scope = change_selection::scope(spec.db.as_ref(), spec.col.as_ref());
        let position = start_position(&documents, context, spec.resume_after)?;
        let outbox = Arc::new(Outbox::default());
        let watcher = Watcher {
            format: self.format,
            cluster: service.cluster.clone(),
            broadcast: self.broadcast.clone(),
            memory: self.memory.clone(),
            selection: Arc::new(Selection::new(scope, &context.principal)),
            filter: filter.map(Arc::new),
            grant: Grant::of_stream(&context.principal),
            feed,
            position,
            disconnect_log: self.disconnect_log.clone(),
            last_sent: None,
            outbox: outbox.clone(),
            _permits: (permit, quota),
        };
        task::spawn(watcher.run());
        let reader = outbox::Reader::new(outbox);
        let chunks = futures_util::stream::unfold(reader, |reader| async move { Some((reader.take().await, reader)) });
        Ok((chunks.boxed(), documents.index))
    }
}

fn start_position(state: &State, context: &Context, resume_after: Option<(&str, Position)>) -> Result<Position> {
    let newest = state.applied().rev;
    let Some((option, position)) = resume_after else { return Ok(Position::after(newest)) };
    // With a local read, this node may simply not have reached the position yet.
    if position.rev > newest && context.read_options.clone()?.level != ReadLevel::Local {
        return Err(Error::bad_request(format!(
            "{option}: {position} is ahead of the newest revision, {newest}: is it a position of another cluster?"
        )));
    }
    if let Some(oldest) = state.oldest_change_position().filter(|oldest| position < Position::after(*oldest)) {
        let message = format!(
            "{option}: the changes after {position} were compacted: read the data again, then watch from there"
        );
        return Err(Error::new(ErrorCode::Compacted, message).with("oldest", oldest));
    }
    Ok(position)
}
