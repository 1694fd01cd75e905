//! Records the `json` databases to which drivers have written typed values. MongoDB's protocol has no warnings, so
//! the doctor reports them.
//!
//! The record is a cluster event, so that every node has it, also after a restart.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{ClusterEvent, EventKind};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::events::{EVENT_TIMEOUT, EventLog, recent_events};
use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::call::Call;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::raft::Consensus;
use crate::state::NewEvent;
use crate::sys::task;

/// The `call` of the event.
const CALL: &str = "store_typed_values";
/// After this time a node checks again that the event of a database is among the recent ones.
const RECHECK: Duration = Duration::from_secs(600);
/// The maximum number of reported databases. More events could displace the alarms from the recent events.
const MAX_DATABASES: usize = 200;

/// The first recorded conversion in a database.
pub struct TypeLoss {
    /// The current name of the database.
    pub database: DatabaseName,
    pub collection: String,
    /// Milliseconds since 1970.
    pub since: u64,
}

/// Writes the events.
pub struct TypeLosses {
    local: Arc<LocalNode>,
    events: Arc<EventLog>,
    /// When this node last checked the event of a database, by database id.
    checked: Mutex<BTreeMap<u64, Instant>>,
}

impl TypeLosses {
    pub fn new(local: &Arc<LocalNode>, events: &Arc<EventLog>) -> Arc<Self> {
        Arc::new(TypeLosses { local: local.clone(), events: events.clone(), checked: Mutex::default() })
    }

    /// Records a conversion in the background, unless the database has a record.
    pub fn record(self: &Arc<Self>, db: &DatabaseName, col: &CollectionName) {
        let Some(id) = self.local.state().ok().and_then(|state| state.database_id(db)) else { return };
        if !self.begin_check(id) {
            return;
        }

        let collection = format!("{db}/{col}");
        let losses = self.clone();
        task::spawn(async move {
            if let Err(error) = losses.write(id, collection).await {
                tracing::warn!(%error, "failed to record a conversion of typed values");
                losses.checked.lock().remove(&id);
            }
        });
    }

    /// Returns whether the check of a database is due, and if so marks it as done.
    fn begin_check(&self, id: u64) -> bool {
        let mut checked = self.checked.lock();
        if checked.get(&id).is_some_and(|time| time.elapsed() < RECHECK) {
            return false;
        }

        checked.retain(|_, time| time.elapsed() < RECHECK);
        if checked.len() >= MAX_DATABASES {
            return false;
        }
        checked.insert(id, Instant::now());
        true
    }

    async fn write(&self, id: u64, collection: String) -> Result<()> {
        let consensus = self.local.consensus()?;
        let known = recorded(&consensus).await;
        if known.contains_key(&id) || known.len() >= MAX_DATABASES {
            return Ok(());
        }

        tracing::warn!(collection, "a json database stores a driver's ObjectIds and dates as strings");
        let message = format!("a driver sent ObjectIds or dates to {collection}, which stores them as strings");
        let event = NewEvent::new(EventKind::Asked, message)
            .with("call", CALL)
            .with("collection", collection)
            .with("databaseId", id);
        self.events.write(&Call::internal(EVENT_TIMEOUT), self.events.new_key(), &event).await
    }
}

/// The conversions in the databases that still exist, by database id.
pub async fn recorded(consensus: &Consensus) -> BTreeMap<u64, TypeLoss> {
    let events = recent_events(consensus).await;
    let state = consensus.state();
    let parse = |event: &ClusterEvent| {
        event.details.get("call").filter(|call| *call == CALL)?;
        let id = event.details.get("databaseId")?.as_u64()?;
        let (_, collection) = event.details.get("collection")?.as_str()?.split_once('/')?;
        Some((
            id,
            TypeLoss { database: state.database_name(id)?, collection: collection.to_owned(), since: event.time },
        ))
    };

    // Several nodes may have written an event. The oldest is collected last, and replaces the others.
    events.iter().rev().filter_map(parse).collect()
}
