//! The state of one transaction: its read set, its buffered writes and its commit command.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Weak};

use bytes::Bytes;

use super::entries::{Entries, EntryOrder};
use super::memory::Charge;
use super::own_document::OwnDocument;
use super::reads::{Recorder, TransactionReads};
use super::writes::{Namespace, WriteKind, Writes};
use crate::document::ValueModel;
use crate::document::path::set::PathSet;
use crate::error::{Error, Result};
use crate::limits;
use crate::state::{AuthContext, Command, Op, RequestKey, WriteResult};

/// The maximum number of writes in a transaction.
pub const WRITES: usize = 10_000;
/// The maximum total size of the ids and documents that a transaction writes, in bytes.
pub const WRITE_BYTES: usize = 16 << 20;
/// The same limit in `bson` databases: enough for the largest document and its id.
pub const BSON_WRITE_BYTES: usize = limits::DOCUMENT_TEXT + (1 << 20);

/// The estimated memory overhead of a buffered write or a stored result, in bytes.
const ENTRY_OVERHEAD_BYTES: usize = 200;

/// The result of a write request: the number of matched documents, and the result of each write.
type RequestResult = (u64, Vec<WriteResult>);

/// The behaviour of a transaction that depends on its client's protocol.
#[derive(Debug, Default)]
pub struct Options {
    /// Whether each statement must satisfy the unique indexes. Otherwise only the final documents must.
    pub checks_statements: bool,
    /// The key of the commit, for a client that retries it on another node without the transaction's id.
    pub commit_key: Option<RequestKey>,
    /// Identifies the transaction in change streams.
    pub tag: Option<Arc<str>>,
}

/// The mutable state of a transaction.
#[derive(Debug, Default)]
pub(super) struct TransactionState {
    pub options: Options,
    pub writes: Writes,
    pub has_bypassed_validation: bool,
    /// The value model of the first write to each database.
    pub models: BTreeMap<String, ValueModel>,
    /// See [`Entered::assume`](super::Entered::assume).
    pub assumed_models: BTreeMap<String, ValueModel>,
    /// The steps that `apply` needs for the deferred updates.
    pub deferred_steps: u64,
    pub reads: TransactionReads,
    /// The unique indexes whose inputs a write has changed, with the id of its document while it is the only such write.
    pub key_changes: HashMap<u64, Option<String>>,
    /// Its estimated memory, without index entries.
    pub memory: Charge,
    /// The commit command, once a commit was requested.
    command: Option<Command>,
    /// Whether the transaction was rolled back.
    is_over: bool,
    /// The request hash and the result of each idempotent write request, by its key.
    answers: HashMap<String, (String, RequestResult)>,
    /// The estimated size of `answers`, in bytes.
    answered: usize,
    /// Functions that record how far the scans of open cursors have read.
    open_scans: Vec<Weak<RecordRange>>,
}

pub(super) type RecordRange = dyn Fn() + Send + Sync;

impl TransactionState {
    pub fn new(memory: Charge) -> Self {
        TransactionState { memory, ..TransactionState::default() }
    }

    fn measure(&mut self) {
        let entries = self.writes.count() + self.answers.len();
        let bytes = self.writes.bytes() + self.reads.memory() + self.answered;
        self.memory.set(bytes + entries * ENTRY_OVERHEAD_BYTES);
    }

    /// Whether a commit command was built, and so may have been proposed.
    pub fn is_being_committed(&self) -> bool {
        self.command.is_some()
    }

    /// Marks the transaction as rolled back. Returns `false`, and does nothing, if it is being committed.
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

    /// The hash and the result of the earlier request with this key.
    pub fn answer(&self, key: &str) -> Option<(String, RequestResult)> {
        self.answers.get(key).cloned()
    }

    /// Stores the hash and the result of a request for its retries.
    pub fn keep_answer(&mut self, key: String, answer: (String, RequestResult)) {
        let written = &answer.1.1;
        self.answered +=
            key.len() + written.iter().map(|result| result.id.len() + ENTRY_OVERHEAD_BYTES / 2).sum::<usize>();
        self.answers.insert(key, answer);
        self.measure();
    }

    /// The entries of its own documents.
    pub fn own_entries(&mut self, place: &Namespace, order: EntryOrder<'_>) -> Result<Arc<Entries>> {
        self.writes.entries(place, order, &self.memory)
    }

    /// Buffers a write of the document `id`. `None` deletes it.
    pub fn write(&mut self, place: &Namespace, id: &str, document: Option<OwnDocument>, kind: WriteKind) -> Result<()> {
        self.check_open()?;
        let bytes = self.writes.bytes() + id.len() + document.as_ref().map_or(0, |document| document.body.len());
        let limit = if kind.model.is_json() { WRITE_BYTES } else { BSON_WRITE_BYTES };
        if self.writes.count() >= WRITES || bytes > limit {
            let message = format!(
                "a transaction can write at most {WRITES} documents and {} MiB: commit it, and continue in a new \
                 transaction",
                limit >> 20
            );
            return Err(Error::too_large(message).with("limit", WRITES as u64));
        }
        self.memory.check_growth(bytes - self.writes.bytes())?;

        // The body is copied, because a slice would keep the entire request in memory.
        let document =
            document.map(|document| OwnDocument { body: Bytes::copy_from_slice(&document.body), ..document });
        self.writes.push(place, id, document, kind, &self.memory);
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

    /// Records reads of a collection. `mark` returns its fingerprint in the snapshot.
    pub fn record<T>(
        &mut self,
        place: &Namespace,
        mark: impl FnOnce() -> String,
        record: impl FnOnce(&mut Recorder<'_>) -> T,
    ) -> T {
        let result = record(&mut self.reads.of(place, mark));
        self.measure();
        result
    }

    /// The commit command; `None` if the transaction is read-only.
    ///
    /// # Errors
    /// `too_large` if the read set exceeds its limit; `not_found` after a rollback.
    pub fn commit(&mut self, id: &str, by: Option<&AuthContext>, since: u64) -> Result<Option<Command>> {
        if self.command.is_none() {
            self.check_open()?;
        }
        // The command is built only once. Every retry sends the same request key, so it is applied at most once.
        if self.command.is_none() && self.writes.count() > 0 {
            // `apply` needs the same memory again.
            self.writes.clear_entries();
            self.finish_reads();
            // A read that could not be recorded cannot be validated, so it must fail the commit.
            self.reads.check()?;
            let key = self.options.commit_key.clone().unwrap_or_else(|| key(id, by));
            let command = Command { request: Some(key), op: self.op(since) };
            self.command = Some(command);
        }
        Ok(self.command.clone())
    }

    /// Adds the dependencies that are known only after the last write.
    fn finish_reads(&mut self) {
        // A body would overwrite concurrent changes. A commit that bypasses validators could not check a merged document.
        for (place, id, is_deferred) in self.writes.iter() {
            if (!is_deferred || self.has_bypassed_validation)
                && let Some(mut reads) = self.reads.existing(place)
            {
                reads.observe_own(id, &PathSet::All);
            }
        }

        for (place, documents) in self.writes.documents() {
            if let Some(mut reads) = self.reads.existing(&place) {
                reads.finish(&documents);
            }
        }
    }

    fn op(&mut self, since: u64) -> Op {
        // Without a merge the read set has the whole document, so its updates yield exactly the buffered version.
        let repeated = if self.has_bypassed_validation { HashSet::new() } else { self.writes.shorter_as_updates() };
        let is_deferred =
            |place: &Namespace, id: &str| self.reads.allows_merge(place, id) || repeated.contains(&(place, id));

        let writes = self.writes.to_commit(is_deferred);
        Op::Commit { since, reads: std::mem::take(&mut self.reads).into_command(), writes }
    }
}

/// The idempotency key of a transaction's commit, which ensures that retries are applied at most once.
pub fn key(id: &str, by: Option<&AuthContext>) -> RequestKey {
    let principal = by.map_or_else(String::new, |by| by.user.to_string());
    // A client's `Idempotency-Key` cannot contain a control character, so it never collides with this key.
    RequestKey::Key { principal, key: format!("tx\u{1f}{id}"), hash: String::new() }
}

/// The commit's key with a different request hash. Of a commit and a request with this key, `apply` rejects the later one.
pub fn end_key(id: &str, by: Option<&AuthContext>) -> RequestKey {
    match key(id, by) {
        RequestKey::Key { principal, key, .. } => RequestKey::Key { principal, key, hash: "end".to_owned() },
        other => other,
    }
}
