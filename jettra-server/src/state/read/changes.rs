//! Reads the change log.
//!
//! A record has the names that its database and collection had at its revision, so a lagging watcher sees the same
//! events as a current one. Renames and drops are therefore changes too.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use jettra_client::wire::Position;

use crate::document::ValueModel;
use crate::state::machine::State;
use crate::state::model::{Change, Changed, Envelope, Halt, created_revision, id_text, named_at, position_of, system};
use crate::state::versions::Versions;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{ChunkLimit, Order};

/// The result of one read of the change log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Changes {
    /// The selected changes after the position.
    Run {
        /// The changes, in log order.
        changes: Vec<Changed>,
        /// The position from which to continue.
        through: Position,
    },
    /// Some changes after the position were compacted or purged.
    Compacted {
        /// A revision after which the changes are complete.
        oldest: u64,
    },
}

/// The limits of one read of the change log.
#[derive(Debug, Clone, Copy)]
pub struct ChangesLimit {
    /// The number of records to examine, and of changes in those with a wanted name.
    pub records: usize,
    /// The read ends once its changes and documents reach this size in bytes.
    pub bytes: usize,
}

/// The rights of a user who may read only some databases.
pub struct ChangeAccess<'a> {
    /// Whether the user may read the database that has a name now.
    pub may_read: &'a dyn Fn(&str) -> bool,
    /// The rights have not changed since this revision.
    pub since: u64,
}

impl State {
    /// Like [`State::all_changes`], for a restricted user. A change that precedes the user's rights must belong to a
    /// database that the user may read, and not to an earlier one with the same name.
    pub fn changes_within(
        &self,
        access: &ChangeAccess<'_>,
        after: Position,
        upto: u64,
        wanted: impl Fn(&str, &str) -> bool,
        limit: ChangesLimit,
    ) -> Result<Changes, Halt> {
        let view = self.view();
        let mut collections = BTreeSet::new();
        let mut revisions = BTreeMap::new();
        if after < Position::after(access.since) {
            for (name, database) in view.core.catalog.databases().filter(|(name, _)| (access.may_read)(name.as_str())) {
                let record = Versions::of(self.store(), system::CATALOG, &id_text(database.id)).current()?;
                revisions.insert(
                    name.as_str(),
                    (created_revision(database.id), record.as_ref().map_or(Ok(u64::MAX), named_at)?),
                );
                collections.extend(database.collections.values().copied());
            }
        }

        self.changes_of(after, upto, wanted, limit, |collection, changed| {
            let rev = changed.position.rev;
            if rev > access.since {
                return changed.names().any(|(db, _)| (access.may_read)(db));
            }

            // This includes collections that were dropped since. A database that was replaced at `named_at` has only
            // drops there.
            let is_own = revisions.get(changed.db.as_str()).is_some_and(|&(created_at, named_at)| {
                if changed.change == Change::Dropped { rev > created_at } else { rev >= named_at }
            });
            is_own || collections.contains(&collection)
        })
    }

    /// The next changes after `after`, up to revision `upto`, whose names are `wanted`. A rename matches by either
    /// name. Nothing is pinned, so a concurrent compaction gives `Changes::Compacted`.
    pub fn changes(
        &self,
        after: Position,
        upto: u64,
        wanted: impl Fn(&str, &str) -> bool,
        limit: ChangesLimit,
    ) -> Result<Changes, Halt> {
        self.changes_of(after, upto, wanted, limit, |_, changed| changed.change != Change::Defined)
    }

    /// Like [`State::changes`], including the changes of options and indexes.
    pub fn all_changes(
        &self,
        after: Position,
        upto: u64,
        wanted: impl Fn(&str, &str) -> bool,
        limit: ChangesLimit,
    ) -> Result<Changes, Halt> {
        self.changes_of(after, upto, wanted, limit, |_, _| true)
    }

    /// Visits the ids that the next changes wrote or deleted in a collection, whatever its name was. Returns the position
    /// that was reached, or `None` if the changes are no longer retained.
    pub(super) fn written_ids(
        &self,
        collection: CollectionId,
        after: Position,
        upto: u64,
        limit: ChangesLimit,
        mut visit: impl FnMut(&str),
    ) -> Result<Option<Position>, Halt> {
        let mut has_erased = false;
        let inspect = |of: CollectionId, changed: &Changed| {
            if of == collection {
                has_erased |= changed.change == Change::Erased;
                changed.change.id().into_iter().for_each(&mut visit);
            }
            // Accepting the change would read its document.
            false
        };
        Ok(match self.changes_of(after, upto, |_, _| true, limit, inspect)? {
            // A redacted record has lost its ids.
            Changes::Run { .. } if has_erased => None,
            Changes::Run { through, .. } => (after.rev >= self.view().meta.redacted_below()).then_some(through),
            Changes::Compacted { .. } => None,
        })
    }

    fn changes_of(
        &self,
        after: Position,
        upto: u64,
        wanted: impl Fn(&str, &str) -> bool,
        limit: ChangesLimit,
        mut may: impl FnMut(CollectionId, &Changed) -> bool,
    ) -> Result<Changes, Halt> {
        // Changes after the view's revision may be only partly visible.
        let upto = self.view().rev().min(upto);
        let mut through = Position::after(upto);
        if after >= through {
            return Ok(Changes::Run { changes: Vec::new(), through: after });
        }

        metrics::counter!("jettra_change_log_reads_total").increment(1);
        let (from, to) = (keys::change(after.rev, after.n), keys::change(upto, u32::MAX));
        let pairs = ChunkLimit { pairs: limit.records, bytes: limit.bytes };
        let chunk = self.store().chunk(Bound::Excluded(&from), Bound::Included(&to), Order::Ascending, pairs)?;
        let size: usize = chunk.iter().map(|(key, value)| key.len() + value.len()).sum();
        let ends = chunk.len() < limit.records && size < limit.bytes;
        if let Some((key, _)) = chunk.last().filter(|_| !ends) {
            through = position_of(key)?;
        }
        let (mut changes, mut bytes, mut looked_at) = (Vec::new(), 0, 0);
        let mut examined = after;
        // After the scan, so that the view covers every record that was found redacted.
        let view = self.view();
        let is_purged = view.purged_changes();
        'chunk: for (key, value) in chunk {
            if Changed::is_nameless(&value) {
                return Ok(Changes::Compacted { oldest: upto });
            }
            if Changed::only_collection(&value).is_some_and(|(db, col)| !wanted(db, col)) {
                continue;
            }

            let (collection, of_record) = Changed::decode(&key, &value)?;
            let share = value.len() / of_record.len();
            for changed in of_record.into_iter().filter(|changed| changed.position > after) {
                let position = changed.position;
                if changed.names().any(|(db, col)| wanted(db, col)) && may(collection, &changed) {
                    if is_purged(collection, &changed) {
                        return Ok(Changes::Compacted {
                            oldest: view.meta.redacted_below().max(view.meta.changes_floor) - 1,
                        });
                    }
                    let version = match &changed.change {
                        Change::Saved { id } => Versions::of(self.store(), collection, id).written_at(position.rev)?,
                        _ => None,
                    };
                    let is_new = version.as_ref().is_some_and(|new| new.created == new.rev && new.body().is_some());
                    let doc = version.and_then(Envelope::into_body);
                    bytes += share + changed.db.len() + changed.col.len() + doc.as_ref().map_or(0, Bytes::len);
                    let before = self.pre_image(collection, &changed)?;
                    bytes += before.as_ref().map_or(0, Bytes::len);

                    let lacks_version = matches!(changed.change, Change::Saved { .. }) && doc.is_none();
                    let lacks_pre_image = before.is_none() && changed.detail_member("beforeRev").is_some();
                    if (lacks_version || lacks_pre_image) && self.store().get(&key)?.is_some_and(|now| now != value) {
                        // An erasure has overtaken this read. The next one finds the redacted record.
                        through = examined;
                        break 'chunk;
                    }
                    changes.push(Changed { doc, is_new, before, ..changed });
                }
                looked_at += 1;
                examined = position;
                if bytes >= limit.bytes || looked_at >= limit.records {
                    through = position;
                    break 'chunk;
                }
            }
        }
        // Checked last, because the reclaimer may have run during the scan.
        match self.oldest_change_position() {
            Some(oldest) if after < Position::after(oldest) => Ok(Changes::Compacted { oldest }),
            _ => Ok(Changes::Run { changes, through }),
        }
    }

    /// The version that a change superseded, if its record names one that is still retained.
    fn pre_image(&self, collection: CollectionId, changed: &Changed) -> Result<Option<Bytes>, Halt> {
        let (Change::Saved { id } | Change::Deleted { id } | Change::Expired { id }, Some(detail)) =
            (&changed.change, &changed.detail)
        else {
            return Ok(None);
        };
        let part = |name| ValueModel::Json.value(detail).member(name);
        match part("beforeRev").and_then(|rev| rev.integer()) {
            Some(rev) => self.written_at(collection, id, rev.unsigned_abs()),
            None => Ok(part("before").map(|body| detail.slice_ref(body.bytes()))),
        }
    }

    /// The revision up to which the change log is compacted, if any. A purge can leave later gaps in single
    /// collections.
    pub fn oldest_change_position(&self) -> Option<u64> {
        self.view().meta.changes_floor.checked_sub(1)
    }

    /// The body that revision `rev` wrote, if it is still stored.
    fn written_at(&self, collection: CollectionId, id: &str, rev: u64) -> Result<Option<Bytes>, Halt> {
        Ok(Versions::of(self.store(), collection, id).written_at(rev)?.and_then(Envelope::into_body))
    }
}
