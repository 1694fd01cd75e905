//! The limits that give way to a restore, which must bring back data that was stored under higher settings.

use super::users;
use crate::document::DatabaseName;
use crate::replay;
use crate::state::command::{Head, Op};
use crate::state::model::{ALL_DATABASES, Permission, staging_name};
use crate::state::stage::Stage;

/// The highest values of the settings at [`replay::RESTORE_LIMITS`].
const MAX_DOCUMENT_BYTES: u64 = 16 << 20;
const MAX_DATABASES: u32 = 100_000;
const MAX_COLLECTIONS: u32 = 1_000_000;

/// Whether a command fills the staging area of a restore. Any writer can give a collection a staging name, but only a
/// restore sends a `load` that bypasses validation.
pub(super) fn is_restore(stage: &Stage<'_>, head: &Head, op: &Op) -> bool {
    if !head.bypasses_validation || !stage.core.has(replay::RESTORE_LIMITS) {
        return false;
    }

    let is_staging = |db: &DatabaseName| staging_name(db.as_str()).is_some();
    match op {
        Op::CreateDatabase { name, .. } => is_staging(name),
        Op::Commit { writes, .. } => writes.iter().all(|write| is_staging(&write.db)),
        Op::Load { db, col, .. }
        | Op::CreateIndex { db, col, .. }
        | Op::CreateCollection { db, name: col }
        | Op::Collection { db, name: col, .. } => is_staging(db) || staging_name(col.as_str()).is_some(),
        _ => false,
    }
}

pub(super) fn max_document_bytes(stage: &Stage<'_>) -> u64 {
    let limit = stage.core.settings.max_document_bytes;
    if stage.is_restore { limit.max(MAX_DOCUMENT_BYTES) } else { limit }
}

pub(super) fn max_databases(stage: &Stage<'_>) -> u32 {
    if may_exceed_counts(stage) { MAX_DATABASES } else { stage.core.settings.max_databases }
}

pub(super) fn max_collections(stage: &Stage<'_>) -> u32 {
    if may_exceed_counts(stage) { MAX_COLLECTIONS } else { stage.core.settings.max_collections }
}

/// Not for an owner, who could repeat an undo to evade the limits.
fn may_exceed_counts(stage: &Stage<'_>) -> bool {
    stage.is_restore && users::is_allowed(stage, Permission::Restore, ALL_DATABASES)
}
