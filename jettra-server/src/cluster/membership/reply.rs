//! The leader's reply to a change of a member, which tells the asking node whether the member was already as requested.

use jettra_client::wire::Effect;
use serde_json::{Value, json};

use crate::cluster::ClusterCall;

/// The field with the note of the effect. Clients get it in a header, so it is no part of their response.
const UNCHANGED: &str = "unchanged";

/// `{"status": status}`, with `note` if the member was already as requested.
pub(super) fn with_status(status: &str, note: Option<String>) -> Value {
    with_note(json!({ "status": status }), note)
}

pub(super) fn with_note(mut reply: Value, note: Option<String>) -> Value {
    if let Some(note) = note {
        reply[UNCHANGED] = note.into();
    }
    reply
}

impl ClusterCall {
    /// Removes the effect from the reply to a change of a member.
    pub fn take_effect(reply: &mut Value) -> Effect {
        match reply.as_object_mut().and_then(|fields| fields.remove(UNCHANGED)) {
            Some(Value::String(note)) => Effect::unchanged(1, note),
            _ => Effect::new(1, 1, None),
        }
    }
}
