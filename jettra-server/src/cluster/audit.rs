//! What becomes an entry of the audit log: who asked to change what, from where, and what came of it.

use std::sync::Arc;

use super::journal::LIMIT;
use super::route::OWN;
use super::{Call, Cluster};
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::feature;
use crate::state::{Action, Audit, Command, Op, RULES, Settings, Write};

/// Documents of rules that one entry names.
const NAMED: usize = 20;

/// What is done, and of what.
pub type Deed = (&'static str, String);

impl Cluster {
    /// Writes down what `call` asked for, beside the answer. Where that cannot be written, only the log line is left of it.
    pub fn audit<T>(self: &Arc<Self>, call: &Call, (action, target): Deed, answered: &Result<T>) {
        let outcome = answered.as_ref().map_or_else(|e| e.code().as_str(), |_| "ok");
        tracing::info!(user = call.principal, action, target, outcome, "asked to change");
        let level = self.state().map_or(0, |state| state.feature_level());
        if level < feature::AUDIT {
            return;
        }
        let entry = Audit {
            user: call.principal.clone(),
            address: call.address.map(|address| address.to_string()),
            node: self.name(),
            action: action.to_owned(),
            target,
            outcome: outcome.to_owned(),
        };
        let node = self.clone();
        tokio::spawn(async move {
            if let Err(e) = node.carry_out(&Call::internal(LIMIT), &Command::new(Op::Audit(entry))).await {
                tracing::warn!(error = %e, "the line before is not in the audit log");
            }
        });
    }
}

impl Call {
    /// Whether what it asks for is told: not what nodes do by themselves, nor the steps of something larger.
    pub(super) fn is_told(&self) -> bool {
        self.principal != OWN && !self.is_step
    }
}

/// What a command does that an administrator should be able to look up; nothing for documents, logins and what nodes do by
/// themselves.
pub(super) fn deed(op: &Op) -> Option<Deed> {
    let col = |db: &DatabaseName, col: &CollectionName| format!("{db}/{col}");
    Some(match op {
        Op::Write(write) => return rules(std::slice::from_ref(write)),
        Op::Batch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => return rules(writes),
        Op::CreateDatabase { name, .. } => ("create_db", name.to_string()),
        Op::DeleteDatabase { name } => ("delete_db", name.to_string()),
        Op::RenameDatabase { from, to, .. } => ("rename_db", format!("{from} to {to}")),
        Op::CreateCollection { db, name } => ("create_collection", col(db, name)),
        Op::DeleteCollection { db, name } => ("delete_collection", col(db, name)),
        Op::RenameCollection { db, from, to } => ("rename_collection", format!("{db}/{from} to {to}")),
        Op::CreateIndex { db, col: name, definition } => {
            ("create_index", format!("{} {}", col(db, name), definition.name))
        }
        Op::DeleteIndex { db, col: name, name: index, .. } => ("delete_index", format!("{} {index}", col(db, name))),
        Op::SetUser { user, .. } => ("set_user", user.name.clone()),
        Op::DeleteUser { name } => ("delete_user", name.clone()),
        Op::RotateTokenKey { .. } => ("rotate_token_key", "all tokens".to_owned()),
        Op::SetSettings(changes) => {
            let told = serde_json::to_string(&Settings::told(changes.clone())).unwrap_or_default();
            ("set_settings", told.chars().take(5_000).collect())
        }
        _ => return None,
    })
}

fn rules(writes: &[Write]) -> Option<Deed> {
    let changed = writes.iter().filter(|write| write.col.as_str() == RULES);
    let changed = changed.filter(|write| !matches!(write.action, Action::Check { .. }));
    let mut names: Vec<String> = changed.map(|write| format!("{}/{}", write.db, write.action.id())).collect();
    names.dedup();
    let more = names.len().saturating_sub(NAMED);
    names.truncate(NAMED);
    let named = names.join(", ");
    (!names.is_empty()).then(|| ("change_rules", if more > 0 { format!("{named} and {more} more") } else { named }))
}
