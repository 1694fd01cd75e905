//! The entries of the cluster event log.

use jettra_client::wire::EventKind;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// A cluster event to which `apply` has not yet assigned a revision and a time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NewEvent {
    pub kind: EventKind,
    /// The `NodeID` of the affected member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The user who requested the action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// A description for operators.
    pub message: String,
    /// Additional fields. They must not be named `rev`, `time`, `kind`, `node`, `by` or `message`.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub details: Map<String, Value>,
}

impl NewEvent {
    pub fn new(kind: EventKind, message: impl Into<String>) -> Self {
        NewEvent { kind, node: None, by: None, message: message.into(), details: Map::new() }
    }

    /// A decision of the autopilot about `node`. It has no kind of its own, because the client of 0.7.0 rejects unknown kinds.
    pub fn autopilot(action: &str, node: &str, reason: &str) -> Self {
        let event = NewEvent::new(EventKind::Asked, format!("the autopilot decided to {reason}"));
        event.node(node).with("call", action).with("autopilot", action)
    }

    /// Sets the affected member.
    #[must_use]
    pub fn node(mut self, node: impl Into<String>) -> Self {
        self.node = Some(node.into());
        self
    }

    /// Sets the requesting user.
    #[must_use]
    #[cfg(test)]
    pub fn by(mut self, user: impl Into<String>) -> Self {
        self.by = Some(user.into());
        self
    }

    /// Adds a detail.
    #[must_use]
    pub fn with(mut self, field: &str, value: impl Into<Value>) -> Self {
        self.details.insert(field.to_owned(), value.into());
        self
    }
}

/// The id of the `n`-th event of a revision.
pub fn event_id(rev: u64, n: u32) -> String {
    format!("{rev:016x}{n:08x}")
}
