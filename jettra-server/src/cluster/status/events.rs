//! The cluster event log. `apply` records most events itself; this module adds those that only a node can observe.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::{ClusterEvent, ErrorCode, EventKind};

use super::alarms::open_alarms;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::{Call, NODE_PRINCIPAL};
use crate::cluster::routing::write::Writer;
use crate::error::{Error, Result};
use crate::raft::Consensus;
use crate::state::{Audit, Command, NewEvent, Op, RequestKey};
use crate::storage::Order;

/// The time limit for writing one event.
pub const EVENT_TIMEOUT: Duration = Duration::from_secs(5);
/// An alarm may quote the response of another server, which could exceed the size limit of an event.
const MAX_ALARM_CHARS: usize = 1_000;
/// The number of newest events that are searched for alarms.
const RECENT_EVENTS: usize = 2_000;

/// Selects a page of the cluster event log.
#[derive(Debug, Clone, Copy)]
pub struct EventQuery {
    /// Only events with a higher revision are returned.
    pub after: u64,
    /// Whether the oldest or the newest event comes first.
    pub order: Order,
    /// The number of events to skip.
    pub offset: usize,
    /// The maximum number of events to return.
    pub limit: usize,
}

/// Writes and reads cluster events.
pub struct EventLog {
    local: Arc<LocalNode>,
    writer: Arc<Writer>,
}

impl EventLog {
    pub fn new(local: &Arc<LocalNode>, writer: &Arc<Writer>) -> Arc<Self> {
        Arc::new(EventLog { local: local.clone(), writer: writer.clone() })
    }

    /// Appends an event through the leader, at most once. If that fails, the event appears only in this node's log.
    pub async fn record(&self, event: NewEvent) {
        let written = self.write(&Call::internal(EVENT_TIMEOUT), self.new_key(), &event).await;
        if let Err(error) = self.local.failures.track(&Task::EVENT_LOG, written) {
            let kind = event.kind.as_str();
            tracing::warn!(event = event.message, kind, %error, "failed to write to the cluster event log");
        }
    }

    /// A new idempotency key for [`Self::write`].
    pub fn new_key(&self) -> String {
        self.local.environment.random.hex::<16>()
    }

    /// Raises an alarm for `node` or for the cluster, unless it is open in `events`.
    pub async fn raise_alarm(&self, events: &[ClusterEvent], alarm: &str, node: Option<&str>, message: &str) {
        if !is_open(events, alarm, node) {
            tracing::warn!(alarm, problem = message, "raising an alarm");
            self.record(alarm_event(EventKind::Alarm, alarm, node, message)).await;
        }
    }

    /// Ends an alarm for `node` or for the cluster, if it is open in `events`.
    pub async fn end_alarm(&self, events: &[ClusterEvent], alarm: &str, node: Option<&str>, message: &str) {
        if is_open(events, alarm, node) {
            self.record(alarm_event(EventKind::AlarmOver, alarm, node, message)).await;
        }
    }

    /// Records that `principal` has requested the operation `call` on `what`, before it is executed.
    pub async fn record_request(&self, principal: &str, call: &str, what: &str) {
        self.record(self.request_event(principal, call, what)).await;
    }

    /// Like [`Self::record_request`], for a membership change on the leader. Such a change takes several log entries,
    /// so an audit entry precedes them in the log.
    ///
    /// # Errors
    /// `busy` if the log has not accepted the entry. A timeout is not an error, because later entries cannot commit
    /// without this one.
    pub async fn record_intent(&self, principal: &str, action: &str, target: &str) -> Result<()> {
        let mut call = Call::internal(EVENT_TIMEOUT);
        if principal != NODE_PRINCIPAL {
            call.audit = Some(Arc::new(Audit {
                user: principal.to_owned(),
                address: None,
                node: self.local.name(),
                action: action.to_owned(),
                target: target.to_owned(),
                outcome: Audit::STARTED.to_owned(),
            }));
        }

        let verb = match action {
            "deregister" => "remove",
            "transfer" => "hand leadership to",
            action => action,
        };
        let event = self.request_event(principal, verb, target);
        match self.write(&call, self.new_key(), &event).await {
            Err(error) if error.code() == ErrorCode::Busy && call.audit.is_some() => return Err(error),
            Err(error) => tracing::warn!(event = event.message, %error, "failed to write to the cluster event log"),
            Ok(()) => {}
        }
        Ok(())
    }

    fn request_event(&self, principal: &str, call: &str, what: &str) -> NewEvent {
        let (who, by) =
            if principal == NODE_PRINCIPAL { ("the node itself", None) } else { (principal, Some(principal)) };
        let mut event = NewEvent::new(EventKind::Asked, format!("{who} asked to {call} {what}")).with("call", call);
        event.by = by.map(str::to_owned);
        if self.local.find_member(what).is_ok_and(|member| member.is_some()) {
            event = event.node(what);
        }
        event
    }

    pub async fn write(&self, call: &Call, key: String, event: &NewEvent) -> Result<()> {
        let request =
            RequestKey::Key { principal: NODE_PRINCIPAL.to_owned(), key, hash: event.kind.as_str().to_owned() };
        let command = Command { request: Some(request), op: Op::ClusterEvent(event.clone()) };
        self.writer.commit_or_recall(call, &command).await?.outcome.into_result().map(drop)
    }

    /// Returns the JSON of the events that match `query` and the filter `passes`, from this node's local state.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member; `internal` if the state cannot be read.
    pub async fn query(
        &self,
        query: EventQuery,
        passes: impl Fn(&[u8]) -> bool + Send + 'static,
    ) -> Result<Vec<Bytes>> {
        let state = self.local.state()?;
        let EventQuery { after, order, offset, limit } = query;
        let blocking = &self.local.environment.blocking;
        let read = blocking.spawn(move || state.events_where(after, order, offset, limit, passes));
        read.await.map_err(|e| Error::internal(e.to_string()))?.map_err(|e| Error::internal(e.to_string()))
    }
}

fn is_open(events: &[ClusterEvent], alarm: &str, node: Option<&str>) -> bool {
    open_alarms(events).contains_key(&(alarm.to_owned(), node.map(str::to_owned), None))
}

fn alarm_event(kind: EventKind, alarm: &str, node: Option<&str>, message: &str) -> NewEvent {
    let message: String = message.chars().take(MAX_ALARM_CHARS).collect();
    NewEvent { node: node.map(str::to_owned), ..NewEvent::new(kind, message).with("alarm", alarm) }
}

/// The events that are searched for alarms, oldest first. A read error is logged and yields no events.
pub async fn recent_events(consensus: &Consensus) -> Vec<ClusterEvent> {
    let state = consensus.state();
    match consensus.environment().blocking.spawn(move || state.newest_events(RECENT_EVENTS)).await {
        Ok(Ok(events)) => events,
        Ok(Err(e)) => {
            tracing::warn!(error = %e, "cannot read the cluster event log");
            Vec::new()
        }
        Err(e) => {
            tracing::warn!(error = %e, "cannot read the cluster event log");
            Vec::new()
        }
    }
}
