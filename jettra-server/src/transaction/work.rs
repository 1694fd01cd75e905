//! What a transaction has read and written.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;

use super::writes::{Entries, Place, WriteKind, Writes};
use crate::document::{DocumentId, IdentifiedDocument, ValueModel};
use crate::error::{Error, Result};
use crate::query::source::Index;
use crate::state::{Action, By, Command, Op, Range, Reads, RequestKey, Seen, Write, WriteResult};
use crate::{feature, limits};

/// Documents that one may write.
pub const WRITES: usize = 10_000;
/// Bytes that it may write.
pub const WRITE_BYTES: usize = 16 << 20;
/// Bytes that it may write to `bson` databases from [`feature::BSON_SIZES`] on: enough for the largest document and its id.
pub const BSON_WRITE_BYTES: usize = limits::DOCUMENT_TEXT + (1 << 20);
/// Documents and ranges that it may read.
pub const READS: usize = 100_000;
/// Bytes that their ids and bounds may have together.
const READ_BYTES: usize = 32 << 20;

/// What it takes to know a document, beside its bytes.
const ENTRY: usize = 200;

/// How many documents a write was about, and what became of those that were written.
type Answered = (u64, Vec<WriteResult>);

/// The behaviour of a transaction that depends on its client's protocol.
#[derive(Debug, Default)]
pub struct Options {
    /// Whether each statement must satisfy the unique indexes. Otherwise only the final documents must.
    pub checks_statements: bool,
    /// The key of the commit, for a client that retries it on another node without the transaction's id.
    pub commit_key: Option<RequestKey>,
}

/// What a transaction has done so far.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub options: Options,
    pub writes: Writes,
    pub has_bypassed_validation: bool,
    /// The value model of the first write to each database.
    pub models: BTreeMap<String, ValueModel>,
    read: BTreeMap<Place, Known>,
    /// How many things were read, and their bytes.
    reads: (usize, usize),
    /// What all of it takes, about.
    size: Arc<AtomicUsize>,
    /// What it is committed with.
    command: Option<Command>,
    /// Whether it was rolled back.
    is_over: bool,
    /// What was answered to writes with a key, and how many documents they were about.
    answers: HashMap<String, (String, Answered)>,
    /// Bytes that these take, about.
    answered: usize,
    /// Functions that record how far the scans of open cursors have read.
    open_scans: Vec<Weak<RecordRange>>,
}

pub(super) type RecordRange = dyn Fn() + Send + Sync;

/// Something that was read of a collection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Read {
    /// A document with its revision; 0: it was not there.
    Document(String, u64),
    /// A range of ids.
    Ids(Range<String>),
    /// A range of an index, by its number. The keys are hexadecimal.
    Keys(u64, Range<String>),
    /// The assumption that no document has several keys in an index.
    SingleKey(u64),
}

impl Read {
    fn bytes(&self) -> usize {
        match self {
            Read::Document(id, _) => id.len(),
            Read::SingleKey(_) => 0,
            Read::Ids((from, to)) | Read::Keys(_, (from, to)) => from.len() + to.as_ref().map_or(0, String::len),
        }
    }
}

/// What was read of a collection.
#[derive(Debug, Clone)]
struct Known {
    /// See [`Seen::mark`].
    mark: String,
    reads: BTreeSet<Read>,
}

impl From<Known> for Seen {
    fn from(known: Known) -> Seen {
        let mut seen = Seen { mark: known.mark, ..Seen::default() };
        for read in known.reads {
            match read {
                Read::Document(id, rev) => seen.documents.push((id, rev)),
                Read::Ids(range) => seen.ids.push(range),
                Read::Keys(index, range) => seen.keys.push((index, range)),
                Read::SingleKey(index) => seen.single_key.push(index),
            }
        }
        seen
    }
}

impl Work {
    /// What it takes, about, from now on.
    pub fn size(&self) -> Arc<AtomicUsize> {
        Arc::clone(&self.size)
    }

    fn measure(&self) {
        let entries = self.reads.0 + self.writes.count() + self.answers.len();
        let bytes = self.writes.bytes() + self.writes.entry_bytes() + self.reads.1 + self.answered;
        self.size.store(bytes + entries * ENTRY, Ordering::Relaxed);
    }

    /// Whether somebody has asked to commit it.
    pub fn is_being_committed(&self) -> bool {
        self.command.is_some()
    }

    /// Ends it without a trace; `false` where it is being committed.
    pub fn roll_back(&mut self) -> bool {
        self.is_over |= self.command.is_none();
        self.is_over
    }

    /// Undoes all writes after the first `count`. Reads stay recorded, since the client has learned from them.
    pub fn take_back(&mut self, count: usize) {
        self.writes.truncate(count);
        self.measure();
    }

    fn check_open(&self) -> Result<()> {
        if self.command.is_some() {
            return Err(Error::conflict("this transaction is being committed and accepts no more writes"));
        }
        if self.is_over {
            return Err(super::not_found("", "it was rolled back"));
        }
        Ok(())
    }

    /// What was answered to a write with this key, and the hash of that request.
    pub fn answer(&self, key: &str) -> Option<(String, Answered)> {
        self.answers.get(key).cloned()
    }

    /// Keeps what is answered to one.
    pub fn keep_answer(&mut self, key: String, answer: (String, Answered)) {
        let written = &answer.1.1;
        self.answered += key.len() + written.iter().map(|result| result.id.len() + ENTRY / 2).sum::<usize>();
        self.answers.insert(key, answer);
        self.measure();
    }

    /// The entries of its own documents in an index.
    pub fn own_entries(&mut self, place: &Place, index: &Index) -> Arc<Entries> {
        let entries = self.writes.entries(place, index);
        self.measure();
        entries
    }

    /// Writes a document, or deletes it.
    pub fn write(&mut self, place: &Place, id: &str, body: Option<Bytes>, kind: WriteKind, level: u64) -> Result<()> {
        self.check_open()?;
        let bytes = self.writes.bytes() + id.len() + body.as_ref().map_or(0, Bytes::len);
        let limit = if kind.model.is_json() || level < feature::BSON_SIZES { WRITE_BYTES } else { BSON_WRITE_BYTES };
        if self.writes.count() >= WRITES || bytes > limit {
            let message = format!(
                "a transaction can write at most {WRITES} documents and {} MiB: commit it, and continue in a new \
                 transaction",
                limit >> 20
            );
            return Err(Error::too_large(message).with("limit", WRITES as u64));
        }
        // Not a part of a request's body: that would keep all of it.
        let body = body.map(|body| Bytes::copy_from_slice(&body));
        self.writes.push(place, id, body, kind);
        self.measure();
        Ok(())
    }

    pub fn add_open_scan(&mut self, record: Weak<RecordRange>) {
        self.open_scans.retain(|scan| scan.strong_count() > 0);
        self.open_scans.push(record);
    }

    pub fn take_open_scans(&mut self) -> Vec<Weak<RecordRange>> {
        std::mem::take(&mut self.open_scans)
    }

    fn check_reads(&self) -> Result<()> {
        if self.reads.0 <= READS && self.reads.1 <= READ_BYTES {
            return Ok(());
        }
        let message = format!(
            "a transaction can read at most {READS} documents and ranges, with at most {} MiB of ids and bounds: \
             narrow its queries",
            READ_BYTES >> 20
        );
        Err(Error::too_large(message).with("limit", READS as u64))
    }

    /// Notes what was read; it counts once, however often that is. `mark` is that of its collection.
    ///
    /// # Errors
    /// `too_large`, and then it cannot be committed either.
    pub fn read(&mut self, place: &Place, mark: impl FnOnce() -> String, read: Read) -> Result<()> {
        self.check_reads()?;
        let known = self.read.entry(place.clone()).or_insert_with(|| Known { mark: mark(), reads: BTreeSet::new() });
        let bytes = read.bytes();
        if known.reads.insert(read) {
            self.reads = (self.reads.0 + 1, self.reads.1 + bytes);
            self.measure();
        }
        self.check_reads()
    }

    /// The command that commits it; none where it has written nothing.
    ///
    /// # Errors
    /// `too_large` where it has read too much; `not_found` once it was rolled back.
    pub fn commit(&mut self, id: &str, by: Option<&By>, since: u64, level: u64) -> Result<Option<Command>> {
        if self.command.is_none() {
            self.check_open()?;
        }
        if self.command.is_none() && self.writes.count() > 0 {
            self.check_reads()?;
            let key = self.options.commit_key.clone().unwrap_or_else(|| key(id, by));
            let command = Command { request: Some(key), op: self.op(since, level) };
            self.command = Some(command);
        }
        Ok(self.command.clone())
    }

    fn op(&mut self, since: u64, level: u64) -> Op {
        let mut writes = Vec::new();
        for ((db, col), id, body, is_update) in self.writes.to_commit(level) {
            // It was an id when it was written.
            let Ok(id) = DocumentId::parse(id) else { continue };
            let action = match body {
                Some(json) if is_update => Action::Rewrite(IdentifiedDocument { id, json: json.clone() }),
                Some(json) => Action::Save(IdentifiedDocument { id, json: json.clone() }),
                None => Action::Delete { id },
            };
            writes.push(Write { db: db.clone(), col: col.clone(), action, condition: None });
        }
        let reads = std::mem::take(&mut self.read).into_iter();
        let reads = reads.map(|((db, col), known)| Reads { db, col, seen: known.into() });
        Op::Commit { since, reads: reads.collect(), writes }
    }
}

/// By which a commit is carried out once, however often it is asked for.
pub fn key(id: &str, by: Option<&By>) -> RequestKey {
    let principal = by.map_or_else(String::new, |by| by.user.clone());
    // No Idempotency-Key of a client has a control character.
    RequestKey::Key { principal, key: format!("tx\u{1f}{id}"), hash: String::new() }
}

/// The same key for another request: whichever of the two comes first, the other one is refused.
pub fn end_key(id: &str, by: Option<&By>) -> RequestKey {
    match key(id, by) {
        RequestKey::Key { principal, key, .. } => RequestKey::Key { principal, key, hash: "end".to_owned() },
        other => other,
    }
}
