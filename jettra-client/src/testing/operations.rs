//! The autopilot's settings and the log level. They are stored and listed, but neither validated nor acted on.

use std::collections::HashMap;

use serde_json::{Map, Value, json};

use super::call::{Call, Reply};
use crate::wire::{AutopilotPolicy, MemberPlacement};

/// The fields that clients have set.
#[derive(Debug, Clone, Default)]
pub(super) struct Operations {
    policy: Map<String, Value>,
    /// By `NodeID`.
    placements: HashMap<String, Map<String, Value>>,
    /// By `NodeID`.
    log_levels: HashMap<String, String>,
}

impl Operations {
    /// Serves the routes of the policy and of placements.
    pub(super) fn autopilot(&mut self, call: &Call, leader: &str, members: Vec<MemberPlacement>) -> Reply {
        let mut changed = self.clone();
        let mut fields = call.json().as_object().cloned().unwrap_or_default();
        match fields.remove("node") {
            Some(Value::String(node)) if members.iter().any(|member| member.id == node) => {
                changed.placements.entry(node).or_default().extend(fields);
            }
            Some(_) => return Reply::not_found("node"),
            None => changed.policy.extend(fields),
        }

        let policy = with_fields(json!(AutopilotPolicy::default()), Some(&changed.policy));
        let members: Vec<Value> =
            members.iter().map(|member| with_fields(json!(member), changed.placements.get(&member.id))).collect();
        let dry_run = call.param("dry_run") == "true";
        if !dry_run {
            *self = changed;
        }
        Reply::json(&json!({
            "policy": policy, "leader": leader, "members": members, "zones": [], "steps": [], "dryRun": dry_run,
        }))
    }

    pub(super) fn log_level(&mut self, call: &Call, node: &str) -> Reply {
        if call.method == "PUT" {
            self.log_levels.insert(node.to_owned(), call.field("level"));
        } else if call.method == "DELETE" {
            self.log_levels.remove(node);
        }

        let level = self.log_levels.get(node).map_or("info", String::as_str);
        Reply::json(&json!({"node": node, "level": level, "configured": "info"}))
    }
}

fn with_fields(mut object: Value, fields: Option<&Map<String, Value>>) -> Value {
    for (name, value) in fields.into_iter().flatten() {
        object[name] = value.clone();
    }
    object
}
