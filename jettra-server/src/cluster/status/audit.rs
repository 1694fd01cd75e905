//! The audit log: which user requested which change, from where, and with what outcome.

use std::sync::Arc;

use tracing::Instrument as _;

use super::events::EVENT_TIMEOUT;
use crate::cluster::local::node::LocalNode;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::write::Writer;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Cause, Error, Result};
use crate::feature;
use crate::raft::Committed;
use crate::state::{Action, Answer, Audit, CollectionAction, Command, HistoryOp, Op, RULES, Settings, Write};

/// Documents of rules that one entry names.
const NAMED: usize = 20;

/// What is done, and of what.
pub type AuditedAction = (&'static str, String);

/// Records administrative changes.
pub struct AuditLog {
    local: Arc<LocalNode>,
    writer: Arc<Writer>,
}

impl AuditLog {
    pub fn new(local: &Arc<LocalNode>, writer: &Arc<Writer>) -> Arc<Self> {
        Arc::new(AuditLog { local: local.clone(), writer: writer.clone() })
    }

    /// Proposes `command` where the leader is, and waits until it is applied there. What administrators should be able to look
    /// up gets into the audit log.
    ///
    /// # Errors
    /// `busy`, `no_leader`, `not_leader` (forwarding forbidden), `timeout` (outcome unknown).
    pub async fn write(self: &Arc<Self>, call: &Call, command: &Command) -> Result<Committed> {
        let Some(audited) = audited_action(&command.op).filter(|_| call.is_audited()) else {
            return self.writer.submit(call, command).await;
        };
        // Whoever asked may be gone before it is done.
        let (node, call, command) = (self.clone(), call.clone(), command.clone());
        let doing = async move {
            let done = node.writer.submit(&call, &command).await;
            match done.as_ref().map(|done| &done.outcome.result) {
                // What was so before is no change.
                Ok(Ok(Answer::Done { changed: false })) => {}
                // Nor was this asked for by somebody who still had the right to.
                Ok(Err(error)) if error.has_cause(Cause::UserChanged) => {}
                Ok(Err(error)) => node.record::<()>(&call, audited, &Err(error.clone())),
                _ => node.record(&call, audited, &done),
            }
            done
        };
        tokio::spawn(doing.in_current_span()).await.unwrap_or_else(|e| Err(Error::internal(e.to_string())))
    }

    /// Writes down what `call` asked for, beside the answer. Where that cannot be written, only the log line is left of it.
    pub fn record<T>(self: &Arc<Self>, call: &Call, audited: AuditedAction, answered: &Result<T>) {
        let (action, target) = audited;
        let outcome = answered.as_ref().map_or_else(|e| e.code().as_str(), |_| "ok");
        tracing::info!(user = call.principal, action, target, outcome, "administrative request");
        let level = self.local.state().map_or(0, |state| state.feature_level());
        if level < feature::AUDIT {
            return;
        }
        let entry = Audit {
            user: call.principal.clone(),
            address: call.address.map(|address| address.to_string()),
            node: self.local.name(),
            action: action.to_owned(),
            target,
            outcome: outcome.to_owned(),
        };
        let node = self.clone();
        tokio::spawn(async move {
            if let Err(e) = node.writer.commit(&Call::internal(EVENT_TIMEOUT), &Command::new(Op::Audit(entry))).await {
                tracing::warn!(error = %e, "failed to write an entry to the audit log");
            }
        });
    }
}

/// What a command does that an administrator should be able to look up; nothing for documents, logins and what nodes do by
/// themselves.
fn audited_action(op: &Op) -> Option<AuditedAction> {
    let col = |db: &DatabaseName, col: &CollectionName| format!("{db}/{col}");
    Some(match op {
        Op::Write(write) => return rules(std::slice::from_ref(write)),
        Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
            return rules(writes);
        }
        Op::History(HistoryOp::SetRetention { db, col, .. }) => ("set_retention", format!("{db}/{col}")),
        Op::History(HistoryOp::Purge { db, col }) => {
            ("purge_history", [db, col].map(|name| name.as_deref().unwrap_or("*")).join("/"))
        }
        Op::CreateDatabase { name, .. } => ("create_db", name.to_string()),
        Op::AlterDatabase { name, .. } => ("alter_db", name.to_string()),
        Op::DeleteDatabase { name } => ("delete_db", name.to_string()),
        Op::RenameDatabase { from, to, .. } => ("rename_db", format!("{from} to {to}")),
        Op::CreateCollection { db, name } => ("create_collection", col(db, name)),
        Op::DeleteCollection { db, name } => ("delete_collection", col(db, name)),
        Op::Collection { db, name, action } => match action {
            CollectionAction::Create { .. } => ("create_collection", col(db, name)),
            CollectionAction::Alter { .. } | CollectionAction::Convert { .. } => ("alter_collection", col(db, name)),
            CollectionAction::Replace { from, .. } => ("replace_collection", format!("{db}/{name} with {from}")),
        },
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

fn rules(writes: &[Write]) -> Option<AuditedAction> {
    let changed = writes.iter().filter(|write| write.col.as_str() == RULES);
    let changed = changed.filter(|write| !matches!(write.action, Action::Check { .. }));
    let mut names: Vec<String> = changed.map(|write| format!("{}/{}", write.db, write.action.id())).collect();
    names.dedup();
    let more = names.len().saturating_sub(NAMED);
    names.truncate(NAMED);
    let named = names.join(", ");
    (!names.is_empty()).then(|| ("change_rules", if more > 0 { format!("{named} and {more} more") } else { named }))
}
