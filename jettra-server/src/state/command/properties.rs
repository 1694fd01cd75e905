//! Properties of an operation that decide whether it may be proposed: its effect on disk space and on restores, and its
//! feature level.

use jettra_client::wire::EventKind;

use super::collection::CollectionAction;
use super::op::Op;
use super::write::{Action, Write};
use crate::document::ValueModel;
use crate::document::index_key::KeyVersion;
use crate::document::names::MAX_DOCUMENT_ID;
use crate::document::options::INSERTION_ORDER;
use crate::document::{CollectionName, DatabaseName, DocumentId, Filter};
use crate::feature;
use crate::state::model::staging_name;
use crate::state::model::{BACKUP_BACKLOG, BACKUP_CONTINUOUS, BACKUP_REMOVE_UPLOADED, SCRAM_VERIFIERS, Settings};

impl Op {
    /// Whether the operation adds data, and so is rejected while a disk is nearly full. The others free space, or are
    /// small and needed to administer the cluster.
    pub fn brings_in(&self) -> bool {
        match self {
            Op::Write(write) => write.brings_in(),
            Op::Modify(modify) => modify.update.is_some(),
            Op::Sequence { commands, .. } => commands.iter().any(|command| command.op.brings_in()),
            Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                writes.iter().any(Write::brings_in)
            }
            Op::Load { .. }
            | Op::CreateDatabase { .. }
            | Op::RenameDatabase { .. }
            | Op::FinishRestore { .. }
            | Op::CreateCollection { .. }
            | Op::Collection { .. }
            | Op::RenameCollection { .. }
            | Op::CreateIndex { .. }
            | Op::BuildIndex { .. }
            | Op::BuildIndexUpTo { .. } => true,
            Op::DeleteDatabase { .. }
            | Op::AlterDatabase { .. }
            | Op::DeleteCollection { .. }
            | Op::DeleteIndex { .. }
            | Op::Expire
            | Op::ExpireUpTo { .. }
            | Op::History(_)
            | Op::ClusterInit { .. }
            | Op::ClusterRegister { .. }
            | Op::ClusterDeregister { .. }
            | Op::ClusterStop { .. }
            | Op::ClusterUpdateNode { .. }
            | Op::SetUser { .. }
            | Op::SetVerifier { .. }
            | Op::DeleteUser { .. }
            | Op::TokenIssue { .. }
            | Op::TokenRenew { .. }
            | Op::TokenEnd { .. }
            | Op::RotateTokenKey { .. }
            | Op::Audit(_)
            | Op::AuditEvents(_)
            | Op::ClusterEvent(_)
            | Op::DigestCheck
            | Op::SetSettings(_)
            | Op::RaiseFeatureLevel { .. } => false,
        }
    }

    /// Whether it contains ids or values in the value model of a database, or creates a database implicitly.
    pub fn depends_on_model(&self) -> bool {
        matches!(
            self,
            Op::Write(_)
                | Op::Batch(_)
                | Op::UnorderedBatch(_)
                | Op::Amend { .. }
                | Op::Modify(_)
                | Op::Sequence { .. }
                | Op::Commit { .. }
                | Op::Load { .. }
                | Op::CreateCollection { .. }
                | Op::Collection { .. }
                | Op::CreateIndex { .. }
        )
    }

    /// Whether it modifies the staging area of a restore other than by dropping all of it.
    pub fn modifies_staging(&self) -> bool {
        let is_staging = |name: &str| staging_name(name).is_some();
        let inside = |db: &DatabaseName, col: &CollectionName| is_staging(db.as_str()) || is_staging(col.as_str());
        match self {
            Op::Write(write) => inside(&write.db, &write.col),
            Op::Modify(modify) => inside(&modify.db, &modify.col),
            Op::Sequence { commands, .. } => commands.iter().any(|command| command.op.modifies_staging()),
            Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                writes.iter().any(|write| inside(&write.db, &write.col))
            }
            Op::Load { db, col, .. }
            | Op::CreateCollection { db, name: col }
            | Op::CreateIndex { db, col, .. }
            | Op::DeleteIndex { db, col, .. } => inside(db, col),
            Op::RenameCollection { db, from, to } => inside(db, from) || inside(db, to),
            Op::CreateDatabase { name: db, .. } | Op::DeleteCollection { db, .. } => is_staging(db.as_str()),
            Op::RenameDatabase { from, to, .. } => is_staging(from.as_str()) || is_staging(to.as_str()),
            _ => false,
        }
    }

    fn names_insertion_order(&self) -> bool {
        match self {
            Op::AlterDatabase { .. } => true,
            Op::SetSettings(changes) => changes.contains_key(INSERTION_ORDER),
            Op::Collection { action: CollectionAction::Create { options, .. }, .. } => {
                ValueModel::Json.value(options.as_bytes()).member(INSERTION_ORDER).is_some()
            }
            _ => false,
        }
    }

    fn has_long_id(&self) -> bool {
        let is_long = |id: &DocumentId| id.as_str().len() > MAX_DOCUMENT_ID;
        match self {
            Op::Write(write) => is_long(write.action.id()),
            Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                writes.iter().any(|write| is_long(write.action.id()))
            }
            Op::Load { documents, .. } => documents.iter().any(|document| is_long(&document.id)),
            _ => false,
        }
    }

    /// The lowest feature level at which this may be proposed. Older versions could not decode it.
    pub fn feature_level(&self) -> u64 {
        let plain = |db: &DatabaseName, col: &CollectionName| db.is_plain() && col.is_plain();
        let is_plain = match self {
            Op::Modify(modify) if modify.extension.is_some() => return feature::EXTENDED_MODIFY,
            Op::Amend { search: Some(search), .. } if search.environment.is_some() => return feature::EXTENDED_MODIFY,
            Op::Commit { reads, .. } if reads.iter().any(|read| read.seen.has_observations()) => {
                return feature::OBSERVED_READS;
            }
            Op::CreateIndex { definition, .. } if definition.key_version == KeyVersion::PerElement => {
                return feature::ELEMENT_KEYS;
            }
            Op::CreateIndex { definition, .. }
                if definition.filter.as_ref().is_some_and(|filter| filter.test.has_region()) =>
            {
                return feature::STORED_REGIONS;
            }
            Op::CreateIndex { definition, .. } if definition.vector().is_some() => return feature::VECTOR_INDEXES,
            Op::Collection { action: CollectionAction::Alter { index: Some(change), .. }, .. }
                if change.vector_fields.is_some() =>
            {
                return feature::VECTOR_INDEXES;
            }
            Op::CreateIndex { definition, .. } if definition.prepares_unique => return feature::UNIQUE_CONVERSION,
            Op::Collection { action: CollectionAction::Alter { index: Some(change), .. }, .. }
                if change.prepares_unique.is_some() || change.replacement.is_some() =>
            {
                return feature::UNIQUE_CONVERSION;
            }
            Op::Collection {
                action: CollectionAction::Install { .. } | CollectionAction::DropCopied { .. }, ..
            } => {
                return feature::COLLECTION_COPIES;
            }
            Op::SetUser { user, .. } if user.keeps_logins || !user.roles.is_uniform() => {
                return feature::DATABASE_ROLES;
            }
            Op::SetSettings(changes) if changes.contains_key(Settings::WINDOW_LOCKED) => return feature::WINDOW_LOCK,
            _ if self.names_insertion_order() => return feature::INSERTION_ORDER,
            Op::UnorderedBatch(_) => return feature::UNORDERED_BATCHES,
            _ if self.has_long_id() => return feature::LONG_IDS,
            Op::Sequence { commands, .. } => {
                return commands.iter().map(|command| command.op.feature_level()).fold(feature::SEQUENCES, u64::max);
            }
            Op::Modify(modify) if modify.has_sql_form() => return feature::SQL_MODIFY,
            Op::Modify(modify) if modify.max_bson_bytes.is_some() => return feature::BSON_SIZES,
            Op::Modify(_) | Op::Amend { returned: Some(_), .. } => return feature::MODIFY,
            Op::CreateDatabase { model: ValueModel::Bson, .. } => return feature::BSON,
            Op::CreateIndex { definition, .. } if definition.is_extended() => return feature::INDEX_TYPES,
            Op::CreateIndex { definition, .. } if !definition.model.is_json() => return feature::BSON,
            Op::Collection { action: CollectionAction::Create { validator_level: Some(level), .. }, .. } => {
                return *level;
            }
            Op::SetSettings(changes) if changes.contains_key(Settings::SCRUB_INTERVAL) => {
                return feature::SCRUB_INTERVAL;
            }
            Op::SetSettings(changes) if changes.contains_key(Settings::BACKUP_RECIPIENTS) => {
                return feature::ENCRYPTED_BACKUPS;
            }
            Op::Collection { .. } => return feature::COLLECTION_OPTIONS,
            Op::SetSettings(changes)
                if [BACKUP_CONTINUOUS, BACKUP_BACKLOG, BACKUP_REMOVE_UPLOADED]
                    .iter()
                    .any(|name| changes.contains_key(*name)) =>
            {
                return feature::CONTINUOUS_BACKUP;
            }
            Op::BuildIndexUpTo { .. } | Op::ExpireUpTo { .. } => return feature::SIZED_STEPS,
            Op::History(_) => return feature::HISTORY,
            Op::SetSettings(changes) if changes.keys().any(|name| name.starts_with("recoveryWindow")) => {
                return feature::HISTORY;
            }
            Op::SetVerifier { .. } => return feature::SCRAM,
            Op::SetSettings(changes) if changes.contains_key(SCRAM_VERIFIERS) => return feature::SCRAM,
            Op::CreateIndex { definition, .. } if definition.filter.as_ref().is_some_and(Filter::has_date) => {
                return feature::DATES;
            }
            Op::DeleteIndex { by: Some(_), .. } => return feature::INDEX_NAMES,
            Op::Amend { .. } | Op::CreateIndex { .. } | Op::DeleteIndex { .. } | Op::BuildIndex { .. } | Op::Expire => {
                return feature::INDEXES;
            }
            Op::SetUser { expected: Some(_), .. } | Op::DeleteUser { .. } => return feature::USERS,
            Op::Commit { .. } => return feature::TRANSACTIONS,
            Op::Batch(writes) if writes.iter().any(|write| matches!(write.action, Action::Check { .. })) => {
                return feature::TRANSACTIONS;
            }
            Op::SetSettings(changes) if changes.keys().any(|name| name.starts_with("backup")) => {
                return feature::SCHEDULE;
            }
            Op::ClusterEvent(event) if event.kind == EventKind::Backup => return feature::SCHEDULE,
            Op::Load { .. } => return feature::BULK,
            Op::FinishRestore { only_new: true, .. } => return feature::HISTORY,
            Op::FinishRestore { .. } => return feature::VERIFIED_RESTORES,
            Op::Audit(_) => return feature::AUDIT,
            Op::AuditEvents(_) => return feature::ATOMIC_AUDIT,
            Op::RotateTokenKey { .. } => return feature::TOKEN_KEY,
            Op::TokenEnd { .. } => return feature::RIGHTS,
            Op::TokenIssue { .. } => return feature::LOGINS,
            Op::ClusterRegister { replica: true, .. } => return feature::REPLICAS,
            Op::ClusterUpdateNode { nodes } if nodes.iter().any(|node| node.replica.is_some()) => {
                return feature::REPLICAS;
            }
            Op::Write(write) => plain(&write.db, &write.col),
            Op::Batch(writes) => writes.iter().all(|write| plain(&write.db, &write.col)),
            Op::CreateDatabase { name, .. } | Op::DeleteDatabase { name } => name.is_plain(),
            Op::RenameDatabase { replaces: true, .. } => return feature::TRANSACTIONS,
            Op::RenameDatabase { from, to, .. } => from.is_plain() && to.is_plain(),
            Op::CreateCollection { db, name } | Op::DeleteCollection { db, name } => plain(db, name),
            Op::RenameCollection { db, from, to } => plain(db, from) && to.is_plain(),
            _ => true,
        };
        if is_plain { 1 } else { feature::UNICODE_NAMES }
    }
}

impl Write {
    /// Whether it can only add a document.
    pub fn is_insert(&self) -> bool {
        matches!((&self.action, self.condition), (Action::Save(_), Some(super::Condition::Absent)))
    }

    fn brings_in(&self) -> bool {
        !matches!(self.action, Action::Delete { .. } | Action::Check { .. })
    }
}
