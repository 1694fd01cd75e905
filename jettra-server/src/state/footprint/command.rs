//! The footprint of a command: the documents that it may change.

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use crate::document::{CollectionName, DatabaseName};
use crate::planted::inject;
use crate::state::command::{Command, HistoryOp, Modify, Op, Write};
use crate::storage::keys::CollectionId;

/// A command that writes to more collections touches everything.
const MAX_COLLECTIONS: usize = 64;
/// A command that names more documents of a collection touches all of them.
const MAX_IDS: usize = 16_384;

/// An upper bound of the changes that a log entry makes outside `_system`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Footprint {
    /// The leader's clock at the proposal, in milliseconds since 1970.
    pub time_ms: u64,
    pub(super) touches_everything: bool,
    /// Whether it may delete from any collection that has a TTL index.
    pub(super) expires: bool,
    /// Whether it may add a document, which creates a missing collection.
    pub(super) may_insert: bool,
    pub(super) targets: Vec<Target>,
    /// The database whose collections, options or indexes it may change.
    pub(super) redefines: Option<DatabaseName>,
    /// The collection whose index builds it advances.
    pub(super) builds: Option<CollectionId>,
}

/// The writes of a command to one collection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Target {
    pub db: DatabaseName,
    pub col: CollectionName,
    /// The sorted [hashes](hash_id) of the ids; `None` if any document may change.
    pub ids: Option<Vec<u64>>,
}

/// The hash of an id in its stored form, which is canonical. A collision only makes a read wait.
pub(super) fn hash_id(id: &str) -> u64 {
    xxh3_64(id.as_bytes())
}

impl Footprint {
    /// The footprint of an entry that no read may skip.
    pub fn everything() -> Self {
        Footprint { touches_everything: true, ..Footprint::default() }
    }

    /// The footprint of an encoded command. An invalid one touches everything, and `apply` reports it.
    pub fn of(command: &Bytes) -> Self {
        let Ok((command, head)) = Command::decode(command) else { return Footprint::everything() };
        let Some(time_ms) = head.time_ms else { return Footprint::everything() };
        Footprint::of_op(&command.op, time_ms)
    }

    /// The footprint of an operation that is stamped with `time_ms`.
    pub fn of_op(op: &Op, time_ms: u64) -> Self {
        let mut footprint = Footprint { time_ms, ..Footprint::default() };
        footprint.add(op);
        for ids in footprint.targets.iter_mut().filter_map(|target| target.ids.as_mut()) {
            ids.sort_unstable();
        }
        footprint
    }

    /// An estimate of its size in memory.
    pub fn memory_bytes(&self) -> usize {
        let owned = self.targets.iter().map(|target| {
            let ids = target.ids.as_ref().map_or(0, Vec::capacity);
            target.db.as_str().len() + target.col.as_str().len() + ids * size_of::<u64>()
        });
        let redefined = self.redefines.as_ref().map_or(0, |db| db.as_str().len());
        size_of::<Self>() + redefined + self.targets.capacity() * size_of::<Target>() + owned.sum::<usize>()
    }

    /// The match has no wildcard, so that a new command must be classified. If in doubt, it touches everything.
    fn add(&mut self, op: &Op) {
        inject!(ReadPastWrite => if matches!(op, Op::Write(_)) { return });
        inject!(ReadPastDrop => if matches!(op, Op::DeleteCollection { .. }) { return });
        inject!(ReadPastRevocation => if matches!(op, Op::SetUser { .. } | Op::DeleteUser { .. }) { return });
        inject!(ReadPastLogout => if matches!(op, Op::TokenEnd { .. }) { return });

        match op {
            Op::Write(write) => self.add_write(write),
            Op::Batch(writes)
            | Op::UnorderedBatch(writes)
            | Op::InsertSlice { writes, .. }
            | Op::Amend { writes, .. }
            | Op::Commit { writes, .. } => {
                inject!(ReadPastBatch, writes = &writes[..writes.len().min(1)]);
                writes.iter().for_each(|write| self.add_write(write));
            }
            Op::Load { db, col, documents } => {
                self.may_insert = true;
                documents.iter().for_each(|document| self.touch(db, col, Some(document.id.as_str())));
            }
            Op::Modify(modify) => self.add_modify(modify),
            Op::Sequence { commands, .. } => commands.iter().for_each(|command| self.add(&command.op)),
            Op::Expire | Op::ExpireUpTo { .. } => self.expires = true,
            Op::BuildIndex { collection, .. } | Op::BuildIndexUpTo { collection, .. } => {
                self.builds = Some(*collection)
            }

            // Unlike the drop or the renaming of a database, these change no user's roles.
            Op::CreateCollection { db, .. }
            | Op::DeleteCollection { db, .. }
            | Op::Collection { db, .. }
            | Op::RenameCollection { db, .. }
            | Op::CreateIndex { db, .. }
            | Op::DeleteIndex { db, .. } => self.redefines = Some(db.clone()),

            // A login revokes no credentials.
            Op::TokenIssue { .. } | Op::TokenRenew { .. } | Op::SetVerifier { .. } | Op::NotePasswordUse { .. } => {}

            // These change only logs in `_system`, and data that is already dropped.
            Op::Audit(_)
            | Op::AuditEvents(_)
            | Op::ClusterEvent(_)
            | Op::DigestCheck
            | Op::History(HistoryOp::Advance | HistoryOp::ReportCleanup { .. }) => {}

            Op::CreateDatabase { .. }
            | Op::AlterDatabase { .. }
            | Op::DeleteDatabase { .. }
            | Op::RenameDatabase { .. }
            | Op::FinishRestore { .. }
            | Op::History(_)
            | Op::ClusterInit { .. }
            | Op::ClusterRegister { .. }
            | Op::ClusterDeregister { .. }
            | Op::ClusterStop { .. }
            | Op::ClusterUpdateNode { .. }
            | Op::SetUser { .. }
            | Op::DeleteUser { .. }
            | Op::TokenEnd { .. }
            | Op::RotateTokenKey { .. }
            | Op::SetSettings(_)
            | Op::RaiseFeatureLevel { .. } => self.touches_everything = true,
        }
    }

    fn add_write(&mut self, write: &Write) {
        self.may_insert |= write.action.document().is_some();
        self.touch(&write.db, &write.col, Some(write.action.id().as_str()));
    }

    fn add_modify(&mut self, modify: &Modify) {
        // An upsert takes its id from the filter, the update or the command, so it need not be among the candidates.
        let may_insert = modify.upsert_id.is_some();
        inject!(ReadPastUpsert, may_insert = false);
        self.may_insert |= may_insert;
        inject!(ReadPastSearch => if modify.access.ids().is_none() { return });
        match modify.access.ids() {
            Some(ids) if !may_insert => ids.into_iter().for_each(|id| self.touch(&modify.db, &modify.col, Some(id))),
            _ => self.touch(&modify.db, &modify.col, None),
        }
    }

    /// Adds one document, or without an id all documents of the collection.
    fn touch(&mut self, db: &DatabaseName, col: &CollectionName, id: Option<&str>) {
        if let Some(target) = self.targets.iter_mut().rfind(|target| target.col == *col && target.db == *db) {
            match (&mut target.ids, id) {
                (Some(ids), Some(id)) if ids.len() < MAX_IDS => ids.push(hash_id(id)),
                _ => target.ids = None,
            }
            return;
        }

        // Saving a rule can create indexes on other collections.
        let is_definition = col.is_reserved();
        inject!(ReadPastRule, is_definition = false);
        if is_definition || self.targets.len() == MAX_COLLECTIONS {
            self.touches_everything = true;
        } else {
            self.targets.push(Target { db: db.clone(), col: col.clone(), ids: id.map(|id| vec![hash_id(id)]) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::DocumentId;
    use crate::state::command::Action;

    fn of_deletes(collections: usize, ids: usize) -> Footprint {
        let delete = |n: usize| Write {
            db: DatabaseName::parse("shop").unwrap(),
            col: CollectionName::parse(&format!("c{}", n % collections)).unwrap(),
            action: Action::Delete { id: DocumentId::parse(&n.to_string()).unwrap() },
            condition: None,
        };
        Footprint::of(&Command::new(Op::Batch((0..collections * ids).map(delete).collect())).encode(7))
    }

    #[test]
    fn a_footprint_widens_at_its_limits() {
        let exact = of_deletes(1, MAX_IDS);
        assert_eq!(exact.time_ms, 7);
        assert!(exact.targets[0].ids.as_ref().is_some_and(|ids| ids.len() == MAX_IDS && ids.is_sorted()));
        assert!(of_deletes(1, MAX_IDS + 2).targets[0].ids.is_none());

        assert!(!of_deletes(MAX_COLLECTIONS, 2).touches_everything);
        assert!(of_deletes(MAX_COLLECTIONS + 1, 1).touches_everything);
    }

    #[test]
    fn the_footprint_of_an_import_has_each_of_its_ids() {
        let load = r#"{"v":1,"time":7,"op":"load","db":"shop","col":"c","docs":{"a":{"_id":"a"},"b":{"_id":"b"}}}"#;
        let footprint = Footprint::of(&load.into());
        assert!(footprint.may_insert && !footprint.touches_everything);

        let ids = footprint.targets[0].ids.as_ref().unwrap();
        assert_eq!(["a", "b", "c"].map(|id| ids.contains(&hash_id(id))), [true, true, false]);
    }

    #[test]
    fn an_unknown_command_touches_everything() {
        for command in ["", r#"{"v":1,"time":7,"op":"new"}"#, r#"{"v":1,"op":"digest_check"}"#] {
            assert!(Footprint::of(&command.into()).touches_everything, "{command}");
        }
    }
}
