//! The feature level that an operation needs: the highest level of any of its parts.
//!
//! A member halts at an entry that it cannot decode, so a forgotten level breaks a rolling upgrade. The patterns here
//! therefore name every variant and every field: a new one does not compile until it has a level.
#![deny(clippy::wildcard_enum_match_arm)]

use jettra_client::wire::EventKind;

use super::collection::{CollectionAction, IndexChange};
use super::history::HistoryOp;
use super::modify::Modify;
use super::op::{NewUser, NodeChange, Op, Search};
use super::write::{Action, Write};
use crate::document::index::key::KeyVersion;
use crate::document::names::MAX_DOCUMENT_ID;
use crate::document::options::INSERTION_ORDER;
use crate::document::{DocumentId, Filter, IndexDefinition, ValueModel};
use crate::feature;
use crate::state::model::OldPassword;
use crate::sys::age_key;

/// The level that every release supports.
const FIRST: u64 = 1;

impl Op {
    /// The lowest feature level at which this may be proposed. Older versions could not decode it.
    pub fn feature_level(&self) -> u64 {
        match self {
            Op::Write(write) => of_write(write),
            Op::Batch(writes) => {
                let has_check = writes.iter().any(|write| matches!(write.action, Action::Check { .. }));
                of_writes(writes).max(needed_if(has_check, feature::TRANSACTIONS))
            }
            Op::UnorderedBatch(writes) => feature::UNORDERED_BATCHES.max(of_writes(writes)),
            Op::InsertSlice { writes, step_len: _, skips_rejected: _, returns_ids: _ } => {
                feature::INSERT_SLICES.max(of_writes(writes))
            }
            Op::Amend { matched: _, writes, search, returned } => highest([
                feature::INDEXES,
                of_writes(writes),
                search.as_ref().map_or(FIRST, of_search),
                needed_if(returned.is_some(), feature::MODIFY),
            ]),
            Op::Modify(modify) => of_modify(modify),
            Op::Sequence { commands, is_ordered: _ } => {
                feature::SEQUENCES.max(highest(commands.iter().map(|command| command.op.feature_level())))
            }
            Op::Commit { since: _, reads, writes } => highest([
                feature::TRANSACTIONS,
                of_writes(writes),
                needed_if(reads.iter().any(|read| read.seen.has_observations()), feature::OBSERVED_READS),
                needed_if(reads.iter().any(|read| !read.seen.definitions.is_empty()), feature::DEFINITION_READS),
            ]),
            Op::Load { db: _, col: _, documents } => {
                feature::BULK.max(highest(documents.iter().map(|document| of_id(&document.id))))
            }

            Op::CreateDatabase { name, engine: _, model } => of_names(name.is_plain()).max(of_model(*model)),
            Op::AlterDatabase { name: _, insertion_order: _ } => feature::INSERTION_ORDER,
            Op::DeleteDatabase { name } => of_names(name.is_plain()),
            Op::RenameDatabase { from, to, replaces } => {
                of_names(from.is_plain() && to.is_plain()).max(needed_if(*replaces, feature::TRANSACTIONS))
            }
            Op::FinishRestore { staging: _, fingerprint: _, only_new } => {
                feature::VERIFIED_RESTORES.max(needed_if(*only_new, feature::HISTORY))
            }

            Op::CreateCollection { db, name } | Op::DeleteCollection { db, name } => {
                of_names(db.is_plain() && name.is_plain())
            }
            Op::Collection { db: _, name: _, action } => feature::COLLECTION_OPTIONS.max(of_collection(action)),
            Op::RenameCollection { db, from, to } => of_names(db.is_plain() && from.is_plain() && to.is_plain()),

            Op::CreateIndex { db: _, col: _, definition } => of_index(definition),
            Op::DeleteIndex { db: _, col: _, name: _, by } => {
                feature::INDEXES.max(needed_if(by.is_some(), feature::INDEX_NAMES))
            }
            Op::BuildIndex { collection: _, index: _ } | Op::Expire => feature::INDEXES,
            Op::BuildIndexUpTo { collection: _, index: _, documents: _ } | Op::ExpireUpTo { documents: _ } => {
                feature::SIZED_STEPS
            }
            Op::History(action) => of_history(action),

            Op::ClusterInit { cluster_id: _, token_key: _, settings: _, feature_level: _ }
            | Op::ClusterDeregister { id: _ }
            | Op::ClusterStop { id: _ }
            | Op::DigestCheck
            | Op::RaiseFeatureLevel { level: _ } => FIRST,
            Op::ClusterRegister { id: _, url: _, incarnation: _, description: _, replica } => {
                needed_if(*replica, feature::REPLICAS)
            }
            Op::ClusterUpdateNode { nodes } => highest(nodes.iter().map(of_node_change)),
            Op::ClusterEvent(event) => needed_if(event.kind == EventKind::Backup, feature::SCHEDULE),
            Op::SetSettings(changes) => highest(changes.iter().map(|(name, value)| of_setting(name, value))),

            Op::SetUser { user, only_if_no_admin: _, expected } => {
                of_user(user).max(needed_if(expected.is_some(), feature::USERS))
            }
            Op::SetVerifier { name: _, password_hash: _, verifier: _ } => feature::SCRAM,
            Op::NotePasswordUse { name: _, password_id: _ } => feature::RETAINED_PASSWORDS,
            Op::DeleteUser { name: _ } => feature::USERS,
            Op::TokenIssue { id: _, user: _, user_rev: _, issued_ms: _, expires_ms: _ } => feature::LOGINS,
            Op::TokenRenew { id: _, user: _, expires_ms: _ } => FIRST,
            Op::TokenEnd { id: _, user: _, until_ms: _ } => feature::RIGHTS,
            Op::RotateTokenKey { token_key: _ } => feature::TOKEN_KEY,
            Op::Audit(_) => feature::AUDIT,
            Op::AuditEvents(_) => feature::ATOMIC_AUDIT,
        }
    }
}

fn highest(levels: impl IntoIterator<Item = u64>) -> u64 {
    levels.into_iter().fold(FIRST, u64::max)
}

fn needed_if(is_used: bool, level: u64) -> u64 {
    if is_used { level } else { FIRST }
}

fn of_names(are_plain: bool) -> u64 {
    needed_if(!are_plain, feature::UNICODE_NAMES)
}

fn of_id(id: &DocumentId) -> u64 {
    needed_if(id.as_str().len() > MAX_DOCUMENT_ID, feature::LONG_IDS)
}

fn of_model(model: ValueModel) -> u64 {
    match model {
        ValueModel::Json => FIRST,
        ValueModel::Bson => feature::BSON,
    }
}

fn of_writes(writes: &[Write]) -> u64 {
    highest(writes.iter().map(of_write))
}

fn of_write(write: &Write) -> u64 {
    let Write { db, col, action, condition: _ } = write;

    let of_action = match action {
        Action::Save(_)
        | Action::Update { id: _, patch: _ }
        | Action::Delete { id: _ }
        | Action::Check { id: _ }
        | Action::RestoreVersion { id: _, version: _ } => FIRST,
        Action::Rewrite(_) => feature::BSON,
        Action::Edit { id: _, updates: _ } => feature::OBSERVED_READS,
    };
    highest([of_names(db.is_plain() && col.is_plain()), of_id(action.id()), of_action])
}

fn of_search(search: &Search) -> u64 {
    let Search { since: _, filter: _, environment } = search;
    needed_if(environment.is_some(), feature::EXTENDED_MODIFY)
}

fn of_modify(modify: &Modify) -> u64 {
    let Modify {
        db: _,
        col: _,
        model: _,
        filter: _,
        access: _,
        update: _,
        upsert_id: _,
        returns: _,
        max_bson_bytes,
        extension,
    } = modify;

    highest([
        feature::MODIFY,
        needed_if(modify.has_sql_form(), feature::SQL_MODIFY),
        needed_if(max_bson_bytes.is_some(), feature::BSON_SIZES),
        needed_if(extension.is_some(), feature::EXTENDED_MODIFY),
        needed_if(modify.access.has_walk(), feature::INDEX_WALKS),
    ])
}

fn of_collection(action: &CollectionAction) -> u64 {
    match action {
        CollectionAction::Create { options, validator_level } => {
            let names_order = ValueModel::Json.value(options.as_bytes()).member(INSERTION_ORDER).is_some();
            needed_if(names_order, feature::INSERTION_ORDER).max(validator_level.unwrap_or(FIRST))
        }
        CollectionAction::Alter { changes: _, index } => index.as_ref().map_or(FIRST, of_index_change),
        CollectionAction::Replace { from: _, created_at: _ }
        | CollectionAction::Convert { from: _, created_at: _, digest: _, old_options: _ } => {
            feature::COLLECTION_OPTIONS
        }
        CollectionAction::Install { from: _, created_at: _, drops_target: _ }
        | CollectionAction::DropCopied { digest: _ } => feature::COLLECTION_COPIES,
    }
}

fn of_index(definition: &IndexDefinition) -> u64 {
    let filter = definition.filter.as_ref();

    highest([
        feature::INDEXES,
        of_model(definition.model),
        needed_if(filter.is_some_and(Filter::has_date), feature::DATES),
        needed_if(filter.is_some_and(|filter| filter.test.has_region()), feature::STORED_REGIONS),
        needed_if(definition.is_extended(), feature::INDEX_TYPES),
        needed_if(definition.key_version == KeyVersion::PerElement, feature::ELEMENT_KEYS),
        needed_if(definition.vector().is_some(), feature::VECTOR_INDEXES),
        needed_if(definition.prepares_unique, feature::UNIQUE_CONVERSION),
    ])
}

fn of_index_change(change: &IndexChange) -> u64 {
    let IndexChange { name: _, prepares_unique, replacement, expire_after: _, hidden: _, vector_fields } = change;

    highest([
        needed_if(prepares_unique.is_some() || replacement.is_some(), feature::UNIQUE_CONVERSION),
        needed_if(vector_fields.is_some(), feature::VECTOR_INDEXES),
    ])
}

fn of_history(action: &HistoryOp) -> u64 {
    match action {
        HistoryOp::Erase(_) => feature::ERASURE,
        HistoryOp::Advance
        | HistoryOp::Shorten
        | HistoryOp::SetRetention { db: _, col: _, retention: _ }
        | HistoryOp::Purge { db: _, col: _ } => feature::HISTORY,
        HistoryOp::Clean | HistoryOp::ReportCleanup { raft_id: _, progress: _, seen: _ } => feature::FILE_CLEANUP,
    }
}

fn of_node_change(change: &NodeChange) -> u64 {
    let NodeChange {
        id: _,
        role: _,
        status: _,
        paused: _,
        url: _,
        keeps_alias,
        description: _,
        replica,
        placement,
        quarantine,
        entry_capacity,
    } = change;
    highest([
        needed_if(replica.is_some(), feature::REPLICAS),
        needed_if(placement.is_some(), feature::AUTOPILOT),
        needed_if(quarantine.is_some(), feature::QUARANTINE),
        needed_if(entry_capacity.is_some(), feature::MEMBER_CAPACITY),
        needed_if(*keeps_alias, feature::MEMBER_ALIASES),
    ])
}

fn of_user(user: &NewUser) -> u64 {
    let NewUser { name: _, roles, password_hash: _, keeps_logins, old_password } = user;
    needed_if(*keeps_logins || !roles.is_uniform(), feature::DATABASE_ROLES)
        .max(needed_if(*old_password != OldPassword::Replace, feature::RETAINED_PASSWORDS))
}

fn of_setting(name: &str, value: &serde_json::Value) -> u64 {
    match name {
        "backupUsers" if value.as_str().is_some_and(|keys| !keys.is_empty() && !age_key::is_post_quantum(keys)) => {
            feature::ENCRYPTED_BACKUPS
        }
        "maxDocumentBytes" | "maxVersions" | "maxVersionBytes" | "tombstoneMs" | "maxChangeRevisions" | "requestMs"
        | "maxRequests" | "maxRequestBytes" | "sessionMs" | "maxSessions" | "maxSessionOutcomes" | "maxDatabases"
        | "maxCollections" | "maxEvents" | "maxEventBytes" | "eventMs" | "digestCheckMs" => FIRST,
        "backupEveryMs" | "backupKeep" | "backupTo" | "backupUsers" => feature::SCHEDULE,
        "scramVerifiers" => feature::SCRAM,
        "dropRevokesRoles" => feature::ROLES_AFTER_DROPS,
        "backupContinuous" | "backupBacklogBytes" | "backupRemoveUploaded" => feature::CONTINUOUS_BACKUP,
        "recoveryWindowMs" | "recoveryWindowBytes" => feature::HISTORY,
        "recoveryWindowLocked" => feature::WINDOW_LOCK,
        "insertionOrder" => feature::INSERTION_ORDER,
        "scrubIntervalMs" => feature::SCRUB_INTERVAL,
        "backupRecipients" => feature::ENCRYPTED_BACKUPS,
        "autopilotVoters" | "autopilotReplaceAfterMs" | "autopilotRemoveAfterMs" | "autopilotStableMs" => {
            feature::AUTOPILOT
        }
        "autopilotRebalance" => feature::REBALANCING,
        "manualMoves" => feature::MANUAL_MOVES,
        "changeStreamMs" => feature::STREAM_RETENTION,
        "describeAppends" => feature::DESCRIBED_APPENDS,
        // The compiler cannot check names. At the highest level, no older member can receive a forgotten setting.
        _ => feature::LEVEL,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::model::Settings;

    fn set(names: &[&str]) -> Op {
        Op::SetSettings(names.iter().map(|name| ((*name).to_owned(), 1.into())).collect())
    }

    #[test]
    fn the_highest_part_decides() {
        let options = r#"{"insertionOrder":true}"#.to_owned();
        let action = CollectionAction::Create { options, validator_level: Some(11) };
        let create = Op::Collection { db: "d".parse().unwrap(), name: "c".parse().unwrap(), action };

        assert_eq!(create.feature_level(), 11);
        assert_eq!(set(&["backupKeep", "recoveryWindowMs", "maxVersions"]).feature_level(), 9);
    }

    #[test]
    fn only_the_original_settings_need_no_level() {
        assert_eq!(Op::SetSettings(Settings::default().to_map()).feature_level(), 1);
        assert_eq!(set(&["maxVersions", "forgotten"]).feature_level(), feature::LEVEL);
    }
}
