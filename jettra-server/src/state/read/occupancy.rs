//! How much of each cluster-wide limit the state uses.

use crate::document::validation::rule::MAX_RULE_BYTES;
use crate::limits;
use crate::state::apply::{MAX_DEFINITION_BYTES, rule_sizes};
use crate::state::machine::State;
use crate::state::model::access::audit::{MAX_BYTES as MAX_AUDIT_BYTES, MAX_ENTRIES as MAX_AUDIT_ENTRIES};
use crate::state::model::{AuditKind, MAX_DROPPED_COLLECTIONS, Window, system};

/// The use of one limit, in that limit's unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fill {
    pub used: u64,
    pub max: u64,
}

/// The use of the limits on the replicated state, counted as `apply` counts it.
#[derive(Debug, Clone, Copy)]
pub struct Occupancy {
    pub databases: Fill,
    pub collections: Fill,
    pub users: Fill,
    pub definition_bytes: Fill,
    pub rule_bytes: Fill,
    /// Nothing counts while the window is locked, because the limit does not apply then.
    pub window_bytes: Fill,
    pub dropped_collections: Fill,
    pub requests: Fill,
    pub request_bytes: Fill,
    pub sessions: Fill,
    pub tokens: Fill,
    pub events: Fill,
    pub event_bytes: Fill,
    /// The kind with the most entries.
    pub audit_entries: Fill,
    /// The largest kind.
    pub audit_bytes: Fill,
}

impl State {
    /// Reads only memory.
    pub(crate) fn occupancy(&self) -> Occupancy {
        let view = self.view();
        let core = &view.core;
        let settings = &core.settings;
        let fill = |used, max| Fill { used, max };

        let window = view.meta.window.as_ref().filter(|_| !settings.is_window_locked());
        let requests = view.stats.get(system::REQUESTS);
        let events = view.stats.get(system::EVENTS);
        let audit = AuditKind::ALL.map(|kind| view.stats.get(kind.collection()));

        Occupancy {
            databases: fill(core.catalog.database_count() as u64, settings.max_databases.into()),
            collections: fill(core.catalog.collection_count() as u64, settings.max_collections.into()),
            users: fill(core.users.len() as u64, limits::USERS as u64),
            definition_bytes: fill(core.catalog.definition_bytes(), MAX_DEFINITION_BYTES),
            rule_bytes: fill(rule_sizes(core, &core.rules).values().sum(), MAX_RULE_BYTES),
            window_bytes: fill(window.map_or(0, Window::bytes), settings.window_bytes()),
            dropped_collections: fill(core.policies.dropped().count() as u64, MAX_DROPPED_COLLECTIONS as u64),
            requests: fill(requests.count, settings.max_requests),
            request_bytes: fill(requests.bytes, settings.max_request_bytes),
            sessions: fill(view.stats.get(system::SESSIONS).count, settings.max_sessions),
            tokens: fill(view.stats.get(system::TOKENS).count, settings.max_sessions),
            events: fill(events.count, settings.max_events),
            event_bytes: fill(events.bytes, settings.max_event_bytes),
            audit_entries: fill(audit.iter().map(|kind| kind.count).max().unwrap_or(0), MAX_AUDIT_ENTRIES),
            audit_bytes: fill(audit.iter().map(|kind| kind.bytes).max().unwrap_or(0), MAX_AUDIT_BYTES),
        }
    }
}
