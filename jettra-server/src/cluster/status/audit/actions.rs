//! The commands that are audited, and their names in the audit log.

use crate::document::{CollectionName, DatabaseName};
use crate::state::{Action, CollectionAction, ErasureStep, HistoryOp, Op, RULES, Settings, Write};

/// The documents of `_rules` that one target names.
const MAX_NAMED_RULES: usize = 20;

/// An action and its target.
pub type AuditedAction = (&'static str, String);

/// The action of a command; `None` for ordinary documents, the caller's own tokens and maintenance.
pub(super) fn audited_action(op: &Op, caller: &str) -> Option<AuditedAction> {
    let col = |db: &DatabaseName, col: &CollectionName| format!("{db}/{col}");
    Some(match op {
        Op::Write(write) => return rules(std::slice::from_ref(write)),
        Op::Batch(writes)
        | Op::UnorderedBatch(writes)
        | Op::InsertSlice { writes, .. }
        | Op::Amend { writes, .. }
        | Op::Commit { writes, .. } => {
            return rules(writes);
        }
        Op::History(HistoryOp::Erase(ErasureStep::Begin { db, col, count })) => {
            ("begin_erasure", format!("{db}/{col} ids={count}"))
        }
        Op::History(HistoryOp::Erase(ErasureStep::Finish { db, col, counts, .. })) => {
            ("erase_documents", format!("{db}/{col} documents={}", counts.documents))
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
            CollectionAction::DropCopied { .. } => ("delete_collection", col(db, name)),
            CollectionAction::Install { drops_target: true, .. } => ("replace_collection", col(db, name)),
            CollectionAction::Install { .. } => ("create_collection", col(db, name)),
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
        Op::TokenEnd { user, .. } if user != caller => ("revoke_token", user.clone()),
        Op::RotateTokenKey { .. } => ("rotate_token_key", "all tokens".to_owned()),
        Op::ClusterUpdateNode { nodes } => {
            let change = nodes.first()?;
            ("set_placement", format!("{} {}", change.id, serde_json::to_string(change.placement.as_ref()?).ok()?))
        }
        Op::SetSettings(changes) => {
            let told = serde_json::to_string(&Settings::for_report(changes.clone())).unwrap_or_default();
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
    let more = names.len().saturating_sub(MAX_NAMED_RULES);
    names.truncate(MAX_NAMED_RULES);
    let named = names.join(", ");
    (!names.is_empty()).then(|| ("change_rules", if more > 0 { format!("{named} and {more} more") } else { named }))
}
