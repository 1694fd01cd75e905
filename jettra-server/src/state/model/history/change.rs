//! The records of the change log.
//!
//! `collection u64 | operation u8 | database name | collection name | rest`. A name is `length u8 | bytes`, or from 255
//! bytes on `255 | length u16 | bytes`. The rest is the document id, the two new names of a rename, or empty for a
//! drop. Operations 1 and 2 are legacy records without names, which count as compacted.
//!
//! From feature level 7 on, consecutive saves of one revision in one collection share a record (operation 8). The rest is
//! their ids, each encoded like a name. The record's key is the position of the last save.
//!
//! In a `bson` database, 8 is added to the operations of a saved, deleted or expired document (11, 12, 15). The rest is its id,
//! written as a name, and then the JSON of [`Changed::detail`].
//!
//! From [`crate::replay::SCHEMA_EVENTS`] on, a `bson` database also has operation 17, with an empty id and a detail.
//!
//! A purge redacts a record: it becomes the deletion of an empty id, with only the time as its detail.
//!
//! An erasure turns a record into operation 10, or into 18 with such a detail. In a shared record it empties the id.

use bytes::Bytes;
use jettra_client::wire::Position;
use smallvec::SmallVec;

use super::erasure::ErasedIds;
use crate::document::{Value, ValueModel};
use crate::state::model::halt::Halt;
use crate::storage::keys::{self, CollectionId};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Saved {
        id: String,
    },
    Deleted {
        id: String,
    },
    /// A TTL index deleted the document.
    Expired {
        id: String,
    },
    /// A change of a document that has since been erased.
    Erased,
    /// The collection was created, or its options or indexes changed. The detail has `event` (`create`, `modify`,
    /// `createIndexes` or `dropIndexes`) and `time`, and may have `options`, `index`, `oldOptions` and `oldIndex`.
    Defined,
    Dropped,
    /// The collection or its database was renamed to these names.
    Renamed {
        db: String,
        col: String,
    },
}

/// A change as a watcher receives it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Changed {
    /// The revision and the position within it.
    pub position: Position,
    /// The id of the collection.
    pub collection: u64,
    /// The name of the database before the change.
    pub db: String,
    /// The name of the collection before the change.
    pub col: String,
    pub change: Change,
    /// The saved document, if that version is still stored. If a revision writes a document twice, this is the last
    /// version.
    pub doc: Option<Bytes>,
    /// Whether `doc` is present and this revision created it.
    pub is_new: bool,
    /// The previous version of the document, if its collection records pre-images and the version is still retained.
    pub before: Option<Bytes>,
    /// For a document of a `bson` database, `{"op":…,"_id":…,"time":…,"update":…}`: `insert`, `update`, `replace` or `delete`,
    /// the exact `_id`, cluster time in milliseconds, and for an update the fields that it changed. If the same revision writes
    /// the document again, `doc` is the version that this change wrote.
    ///
    /// With pre-images, in either value model, `beforeRev` is the revision of the previous version, or `before` is that
    /// version if the same revision wrote it. `txn` is the tag of a driver's transaction.
    pub detail: Option<Bytes>,
}

/// Marks a name whose length follows as a `u16`.
const LONG: u8 = u8::MAX;

const RENAMED: u8 = 6;
const DEFINED: u8 = 9;
const ERASED: u8 = 10;
/// The operation code of a record that contains several saves.
const SAVES: u8 = 8;
/// Added to the operation of a record that has a detail.
const DETAILED: u8 = 8;
/// The size limit of a shared record. It affects the retention of changes, so changing it needs a feature level.
const SAVES_BYTES: usize = 1 << 10;

/// The header of a record, with capacity for `rest` more bytes.
fn begin(collection: CollectionId, operation: u8, (db, col): (&str, &str), rest: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(11 + db.len() + col.len() + rest);
    out.extend_from_slice(&collection.0.to_be_bytes());
    out.push(operation);
    push_name(&mut out, db);
    push_name(&mut out, col);
    out
}

fn push_name(out: &mut Vec<u8>, name: &str) {
    match u8::try_from(name.len()) {
        Ok(length) if length < LONG => out.push(length),
        _ => {
            out.push(LONG);
            // The lengths of names and ids fit into 16 bits.
            out.extend_from_slice(&(name.len() as u16).to_be_bytes());
        }
    }
    out.extend_from_slice(name.as_bytes());
}

fn take_name<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    let (length, after) = match rest.split_first()? {
        (&LONG, after) => after.split_first_chunk().map(|(length, after)| (u16::from_be_bytes(*length), after))?,
        (length, after) => (u16::from(*length), after),
    };
    let (name, after) = after.split_at_checked(usize::from(length))?;
    *rest = after;
    std::str::from_utf8(name).ok()
}

impl Change {
    /// The id of the changed document, if the change has one.
    pub fn id(&self) -> Option<&str> {
        match self {
            Change::Saved { id } | Change::Deleted { id } | Change::Expired { id } => Some(id),
            Change::Erased | Change::Defined | Change::Dropped | Change::Renamed { .. } => None,
        }
    }

    /// A change of a shared record.
    fn of_shared(id: &str) -> Change {
        if id.is_empty() { Change::Erased } else { Change::Saved { id: id.to_owned() } }
    }

    /// Encodes the change. `db` and `col` are the names before it.
    pub(in crate::state) fn encode(
        &self,
        collection: CollectionId,
        db: &str,
        col: &str,
        detail: Option<&[u8]>,
    ) -> Bytes {
        let (operation, id) = match self {
            Change::Saved { id } => (3, id.as_str()),
            Change::Deleted { id } => (4, id.as_str()),
            Change::Dropped => (5, ""),
            Change::Defined => (DEFINED, ""),
            Change::Erased => (ERASED, ""),
            Change::Renamed { .. } => (RENAMED, ""),
            Change::Expired { id } => (7, id.as_str()),
        };
        if let Some(detail) = detail {
            let mut out = begin(collection, operation + DETAILED, (db, col), 3 + id.len() + detail.len());
            push_name(&mut out, id);
            out.extend_from_slice(detail);
            return out.into();
        }
        let mut out = begin(collection, operation, (db, col), id.len());
        out.extend_from_slice(id.as_bytes());
        if let Change::Renamed { db, col } = self {
            push_name(&mut out, db);
            push_name(&mut out, col);
        }
        out.into()
    }
}

/// Builds the shared record of consecutive saves in one collection.
#[derive(Debug)]
pub struct Saves {
    collection: CollectionId,
    record: Vec<u8>,
}

impl Saves {
    pub fn of(collection: CollectionId, db: &str, col: &str, id: &str) -> Saves {
        let mut record = begin(collection, SAVES, (db, col), 1 + id.len());
        push_name(&mut record, id);
        Saves { collection, record }
    }

    /// Returns false if the document is in another collection or the record is full.
    pub fn add(&mut self, collection: CollectionId, id: &str) -> bool {
        let fits = collection == self.collection && self.record.len() + id.len() < SAVES_BYTES;
        if fits {
            push_name(&mut self.record, id);
        }
        fits
    }

    pub fn finish(self) -> Bytes {
        self.record.into_boxed_slice().into()
    }
}

impl Changed {
    /// A member of [`Changed::detail`].
    pub fn detail_member(&self, name: &str) -> Option<Value<'_>> {
        ValueModel::Bson.value(self.detail.as_ref()?).member(name)
    }

    /// The value model of the changed document.
    pub fn model(&self) -> ValueModel {
        if self.detail_member("op").is_some() { ValueModel::Bson } else { ValueModel::Json }
    }

    /// The database and the collection, followed by the new names if this is a rename.
    pub fn names(&self) -> impl Iterator<Item = (&str, &str)> {
        let renamed = match &self.change {
            Change::Renamed { db, col } => Some((db.as_str(), col.as_str())),
            _ => None,
        };
        std::iter::once((self.db.as_str(), self.col.as_str())).chain(renamed)
    }

    /// Whether a record has the legacy format without names, which cannot be delivered.
    pub(in crate::state) fn is_nameless(value: &[u8]) -> bool {
        matches!(value.get(8), Some(1 | 2))
    }

    /// The database and the collection that a record affects; `None` for a rename, which affects two.
    pub(in crate::state) fn only_collection(value: &[u8]) -> Option<(&str, &str)> {
        let (operation, mut rest) = value.get(8..)?.split_first()?;
        if *operation == RENAMED || Changed::is_nameless(value) {
            return None;
        }
        Some((take_name(&mut rest)?, take_name(&mut rest)?))
    }

    /// The database and the collection of a record, followed by the new names if it is a rename.
    pub(in crate::state) fn collections(value: &[u8]) -> impl Iterator<Item = (&str, &str)> {
        let count = if value.get(8) == Some(&RENAMED) { 2 } else { 1 };
        let mut rest = value.get(9..).unwrap_or_default();
        std::iter::from_fn(move || Some((take_name(&mut rest)?, take_name(&mut rest)?))).take(count)
    }

    /// The collection's id and the changes of a record, in order and without their documents.
    pub(in crate::state) fn decode(key: &[u8], value: &[u8]) -> Result<(CollectionId, Vec<Changed>), Halt> {
        let record = ChangeRecord::decode(key, value)?;
        let detail = record.detail.map(Bytes::copy_from_slice);

        let changes = record.changes.into_iter().zip(record.first.n..=u32::MAX).map(|(change, n)| Changed {
            position: Position { n, ..record.first },
            collection: record.collection.0,
            db: record.db.to_owned(),
            col: record.col.to_owned(),
            change,
            doc: None,
            is_new: false,
            before: None,
            detail: detail.clone(),
        });
        Ok((record.collection, changes.collect()))
    }
}

/// A record of the change log that borrows its names and its detail, which may be as large as a document.
pub struct ChangeRecord<'a> {
    /// The position of the first change.
    pub first: Position,
    pub collection: CollectionId,
    pub db: &'a str,
    pub col: &'a str,
    pub changes: SmallVec<Change, 1>,
    /// The end of the record.
    pub detail: Option<&'a [u8]>,
}

impl<'a> ChangeRecord<'a> {
    pub fn decode(key: &[u8], value: &'a [u8]) -> Result<Self, Halt> {
        let last = position_of(key)?;
        Self::up_to(last, value).ok_or_else(|| Halt::damage(format!("the record of change {last} cannot be read")))
    }

    /// The record without the ids and values of erased documents; `None` if it has none. Its changes keep their positions.
    pub fn without(&self, ids: &ErasedIds) -> Option<Bytes> {
        let is_erased = |change: &Change| change.id().is_some_and(|id| ids.has_key(id));
        if !self.changes.iter().any(is_erased) {
            return None;
        }

        if self.changes.len() == 1 {
            // Streams find their start by the times of records.
            let time = self.detail.and_then(|detail| ValueModel::Bson.value(detail).member("time")?.integer());
            let detail = time.map(|ms| format!(r#"{{"time":{ms}}}"#).into_bytes());
            return Some(Change::Erased.encode(self.collection, self.db, self.col, detail.as_deref()));
        }

        let mut record = begin(self.collection, SAVES, (self.db, self.col), 0);
        for change in &self.changes {
            push_name(&mut record, change.id().filter(|_| !is_erased(change)).unwrap_or_default());
        }
        Some(record.into())
    }

    fn up_to(last: Position, value: &'a [u8]) -> Option<Self> {
        let (collection, rest) = value.split_first_chunk()?;
        let (operation, mut rest) = rest.split_first()?;
        let db = take_name(&mut rest)?;
        let col = take_name(&mut rest)?;

        let mut operation = *operation;
        let mut detail = None;
        if matches!(operation.checked_sub(DETAILED), Some(3 | 4 | 7 | DEFINED | ERASED)) {
            let id = take_name(&mut rest)?;
            operation -= DETAILED;
            detail = Some(rest);
            rest = id.as_bytes();
        }

        let id = move || Some(std::str::from_utf8(rest).ok()?.to_owned());
        let change = match operation {
            3 => Change::Saved { id: id()? },
            4 => Change::Deleted { id: id()? },
            5 => Change::Dropped,
            DEFINED => Change::Defined,
            ERASED => Change::Erased,
            RENAMED => Change::Renamed { db: take_name(&mut rest)?.to_owned(), col: take_name(&mut rest)?.to_owned() },
            7 => Change::Expired { id: id()? },
            SAVES => Change::of_shared(take_name(&mut rest)?),
            _ => return None,
        };
        let mut changes = SmallVec::<Change, 1>::from([change]);
        while operation == SAVES && !rest.is_empty() {
            changes.push(Change::of_shared(take_name(&mut rest)?));
        }

        let first = Position { n: last.n.checked_sub(u32::try_from(changes.len() - 1).ok()?)?, ..last };
        Some(ChangeRecord {
            first,
            collection: CollectionId(u64::from_be_bytes(*collection)),
            db,
            col,
            changes,
            detail,
        })
    }
}

/// The position in the key of a change record.
pub fn position_of(key: &[u8]) -> Result<Position, Halt> {
    let n = key.get(9..13).and_then(|n| n.try_into().ok()).map(u32::from_be_bytes);
    let position = keys::number(key, 1).zip(n).map(|(rev, n)| Position { rev, n });
    position.ok_or_else(|| Halt::damage(format!("the change key {key:?} is invalid")))
}
